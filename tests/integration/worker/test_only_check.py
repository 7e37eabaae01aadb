"""A check refuses what the start refuses: each case runs both, with the same settings."""
import json
import re

from lib.main import main
from lib.pages import TOP
from lib.programs import bin_folder, free_ports, wait_for
from lib.up import ANY_PORT, UpCase

TABLES = {"broker": "broker/run/config/config.def", "web": "client/web/options.def",
          "worker": "worker/config.def"}
ABSENT = "192.0.2.1"  # reserved for examples; it is only bound, which sends nothing
# Wrong values for each kind of setting. "file" is a file of text, and "folder" a directory.
WRONG = {"ENDPOINT": ["nonsense", f"{ABSENT}:1", f"tcp://{ABSENT}:1", "ipc://missing/socket",
                      "ipc://file"],
         "PATH": ["file", "file/below", "~/data"], "FILE": ["missing", "file", "folder"],
         "ADDRESS": ["mysql://a", "postgresql://127.0.0.1:port/a", "host=127.0.0.1 sslmode=on",
                     "postgresql://127.0.0.1:70000/a", "service=missing", "colour=red"],
         "DURATION": ["soon", "9999d"], "SIZE": ["big", "1"], "NUMBER": ["-1", "999"],
         "SWITCH": ["maybe", "true"], "NAME": ["a b"], "FORMAT": ["xml"], "LEVEL": ["loud"],
         "ENDPOINTS": ["nonsense"], "QUEUES": ["a b"], "KEYS": [""], "COMMANDS": ["a"],
         "QUEUE_SLOTS": ["a"], "COMMAND": [""]}
# What a wrong value needs beside it, so that it is not refused for another reason.
BESIDE = {"broker": {"insecure": True}, "web": {}, "worker": {"exec": {"a": "true"}}}
PUBLIC = "--listen=0.0.0.0:0"
READY = r"muster(d| up| web): ready "


def settings_of(section):
    table = (TOP / TABLES[section]).read_text()
    return re.findall(r'^SETTING\(\w+, "([\w-]+)", (\w+),', table, re.M)


class CheckCase(UpCase):
    def setUp(self):
        super().setUp()
        self.save_file("file", "some text\n")
        (self.folder / "folder").mkdir()

    def run_check(self, *command):
        """Returns the finished check, which must not have created or changed a file."""
        def list_files():
            return {path: path.stat().st_ctime_ns for path in self.folder.rglob("*")
                    if not path.name.startswith("check.")}
        before = list_files()
        check = self.cluster.start("check", [bin_folder() / command[0], *command[1:]])
        check.wait()
        self.assertEqual(list_files(), before)
        return check

    def starts(self, *command):
        program = self.cluster.start("start", [bin_folder() / command[0], *command[1:]])
        wait_for(lambda: not program.alive() or re.search(READY, program.out()), program.tail)
        started = program.alive()
        program.stop()
        return started

    def compare(self, *command, flag="--only-check"):
        """Returns the check's log if it refuses, after the start has done the same."""
        check = self.run_check(*command, flag)
        refused = check.wait() != 0
        self.assertIn(check.wait(), (0, 2) if flag == "--only-check" else (0, 1, 2))
        self.assertEqual(self.starts(*command), not refused, check.log())
        return refused and check.log()

    def compare_up(self, settings, *options):
        self.save_file("muster.yaml", json.dumps(settings))
        return self.compare("muster", "up", *options)


class EachSetting(CheckCase):
    def for_each_wrong_value(self, section, compare):
        for key, kind in settings_of(section):
            with self.subTest(section=section, key=key):
                refusals = [compare(key, value) for value in WRONG[kind]]
                self.assertTrue(any(refusals) or (section, key) == ("web", "data"))

    def test_muster_up(self):
        for section in TABLES:
            def compare(key, value):
                # These two come from the file too, so that no option overrides a wrong one.
                settings = {"broker": {"data": f"data{self.cluster.started}"},
                            "web": {"listen": "127.0.0.1:0"}, "worker": {}}
                settings[section].update({**BESIDE[section], key: value})
                return self.compare_up(settings)
            self.for_each_wrong_value(section, compare)

    def test_musterd(self):
        def compare(key, value):
            return self.compare(*self.cluster.broker_command(
                **{"data": f"data{self.cluster.started}", "insecure": "true", key: value}))
        self.for_each_wrong_value("broker", compare)

    def test_muster_web(self):
        for option in ("--listen=7680", f"--listen={ABSENT}:0", "--listen=0.0.0.0:0",
                       "--public-url=jobs.example", "--public-url=https://jobs.example",
                       "--tokens=missing", "--tokens=file"):
            self.assertTrue(self.compare("muster-web", *ANY_PORT, "--broker=ipc://nobody", option,
                                         flag="--only-check"), option)


class Together(CheckCase):
    def test_addresses(self):
        one, two = (f"127.0.0.1:{port}" for port in free_ports(2))
        for broker, refused in (({"frontend": f"tcp://{two}", "feed": f"tcp://{two}"}, True),
                                ({"backend": f"tcp://{one}"}, True),
                                ({"backend": f"tcp://{two}"}, False),
                                ({"feed": "ipc://fresh/feed", "data": "./fresh/"}, False),
                                ({"feed": "ipc://above/feed", "data": "above/data"}, False)):
            settings = {"broker": {"data": "data", **broker}}
            self.assertEqual(bool(self.compare_up(settings, f"--listen={one}")), refused, broker)

    def test_a_running_muster_passes(self):
        options = "--data=data", f"--listen=127.0.0.1:{free_ports(1)[0]}"
        self.start("up", *options)
        self.assertEqual(self.start_without_waiting("up", "--only-check", *options).wait(), 0)

    def test_keys_that_do_not_match(self):
        self.paste("muster keygen broker --role broker >broker.pub && muster keygen web --role "
                   "admin >keys && muster keygen other --role broker >other.pub && "
                   "muster keygen unlisted --role admin")
        broker, web = {"key": "broker.key", "keys": "keys"}, {"key": "web.key"}
        for settings, text in (
                ({"broker": broker}, "need keys too"),
                ({"web": {**web, "server-key": "broker.pub"}}, "the broker has none"),
                ({"broker": broker, "web": {**web, "server-key": "other.pub"}}, "server key is"),
                ({"broker": broker, "web": {"key": "unlisted.key", "server-key": "broker.pub"}},
                 "not in the broker's keys file")):
            self.assertIn(text, self.compare_up(settings, "--data=data", *ANY_PORT))
        settings = {"broker": broker, "web": {**web, "server-key": "broker.pub"}}
        self.assertFalse(self.compare_up(settings, "--data=data", *ANY_PORT))

    def test_keys_of_the_worker(self):
        self.paste("muster keygen broker --role broker >broker.pub && muster keygen web --role "
                   "admin >keys && muster keygen other --role broker >other.pub && "
                   "muster keygen unlisted --role worker")

        def compare(**worker):
            return self.compare_up({"worker": {"exec": {"a": "true"}, **worker}}, "--data=data",
                                   *ANY_PORT)
        self.assertIn("the broker has none",
                      compare(**{"key": "unlisted.key", "server-key": "broker.pub"}))
        self.cluster.environment.update(MUSTERD_KEY="broker.key", MUSTERD_KEYS="keys",
                                        MUSTER_KEY="web.key", MUSTER_SERVER_KEY="broker.pub")
        self.assertIn("lacks the `worker` role", compare(key="web.key"))
        self.assertIn("not in the broker's keys file", compare(key="unlisted.key"))
        self.paste(re.search("`(muster keygen .*) KEYS_FILE`", compare())[1] + " keys")
        self.assertFalse(compare(key="worker.key"))
        self.cluster.environment["MUSTER_KEY"] = "worker.key"
        self.assertIn("own key has the `worker` role", compare(key="worker.key"))

    def test_a_backup_as_the_data_directory(self):
        self.cluster.start_broker()
        self.muster("backup", self.folder / "backup")
        self.cluster.broker.stop()
        self.assertIn("is a backup", self.compare_up({}, "--data=backup", *ANY_PORT))

    def test_a_channel_address(self):
        self.cluster.environment["MUSTER_CHANNEL_TOKEN"] = "secret"
        self.assertIn("invalid address", self.compare_up({"worker": {"app-listen": "7681"}},
                                                         "--data=data", *ANY_PORT))


class PublicUrl(CheckCase):
    settings_file = {"web": {"public-url": "https://shop.example/muster"}}

    def test_it_needs_tokens_which_a_public_address_turns_on(self):
        self.assertIn("tokens are required",
                      self.compare_up(self.settings_file, "--data=data", *ANY_PORT))
        for _ in "before the first token", "with it":
            self.assertFalse(self.compare_up(self.settings_file, "--data=data", PUBLIC))
        (self.folder / "data/tokens").write_text("ann read\n")
        self.assertIn("tokens:1:", self.compare_up(self.settings_file, "--data=data", PUBLIC))

    def test_the_released_deploy_commands_only_warn(self):
        self.save_file("muster.yaml", json.dumps(self.settings_file))
        self.cluster.environment["HOME"] = "/nonexistent/home"
        check = self.run_check("muster", "up", "--only-check", "--config", "muster.yaml")
        self.assertEqual(check.wait(), 0)
        self.assertRegex(check.log(), "warn .*public-url.*--listen")
        self.save_file("muster.yaml", "web: {public-url: shop.example}")
        self.assertEqual(self.run_check("muster", "up", "--only-check").wait(), 2)

    def test_a_standby(self):
        self.start("up", "--data=data", *ANY_PORT)
        self.save_file("muster.yaml", json.dumps(self.settings_file))
        standby = "up", "--data=data", "--standby"
        self.assertEqual(self.start_without_waiting(*standby, *ANY_PORT).wait(), 2)
        self.wait_printed(self.start_without_waiting(*standby, PUBLIC), "web: standby")


if __name__ == "__main__":
    main()
