"""Tests what `muster up` says about settings, and a reload whose parts hang."""
import json
import os
import pathlib
import re
import shutil
import signal
import socket

from lib.main import main
from lib.programs import Program, bin_folder, wait_for
from lib.up import ANY_PORT, UpCase

ROOT = pathlib.Path(__file__).resolve().parents[3]
TABLES = {"broker": "broker/run/config/config.def", "web": "client/web/options.def",
          "worker": "worker/config.def"}
WORKER = {"exec": {"work": "cat"}}
ALERTS = {"parked": {"when": "parked", "command": "true"}}

# Stands in for `muster`. If the file hang-COMMAND exists, that command hangs once.
HANGING_MUSTER = """#!/bin/sh
trap '' TERM HUP
if rm "hang-$2" 2>/dev/null; then
    echo "muster $2: ready "
    exec sleep 600
fi
trap - TERM HUP
exec "$REAL_MUSTER" "$@"
"""


class Settings(UpCase):
    def configure(self, **sections: object) -> None:
        self.save_file("muster.yaml", json.dumps(sections))

    def reload(self, up: Program) -> dict[str, set[str]]:
        """Returns the settings that need a restart, by section. The worker is reloaded last."""
        before = len(up.log())
        up.signal(signal.SIGHUP)
        wait_for(lambda: "nothing to reload, because `exec`" in up.log()[before:], up.log)
        warnings = re.findall(r"restart `muster up` .* `(\w+)`: (.*)", up.log()[before:])
        return {section: set(keys.split(", ")) for section, keys in warnings}

    def test_every_setting_is_named_without_its_value(self) -> None:
        self.configure(worker=WORKER)
        up = self.start("up", *ANY_PORT)
        keys = {section: set(re.findall(r'^SETTING\(\w+, "(.+?)"', (ROOT / path).read_text(), re.M))
                for section, path in TABLES.items()}
        self.configure(**{section: dict.fromkeys(keys[section], "s3cret") for section in keys})
        self.assertEqual(self.reload(up), keys)
        self.configure(worker=WORKER, broker={"store:postgresql://me:s3cret@db": None})
        self.assertEqual(self.reload(up), {"broker": {"store"}})
        self.assertNotIn("s3cret", up.log())

    def test_the_warning_lasts_as_long_as_the_difference(self) -> None:
        self.configure(worker={**WORKER, "slots": 2}, web={"hide": ["a"]})
        up = self.start("up", *ANY_PORT)
        self.configure(worker={"exec": {"work": "cat", "new": "cat"}, "slots": 2})
        for _ in range(2):
            self.assertEqual(self.reload(up), {"worker": {"exec"}, "web": {"hide"}})
        self.save_file("muster.yaml", "web: {hide: [a]} # as before\nlimits: {}\n"
                                      "worker:\n  slots: 2\n  exec: {work: 'cat'}\n")
        self.assertEqual(self.reload(up), {})

    def test_a_part_that_starts_later_has_the_settings_of_that_time(self) -> None:
        up = self.start("up", *ANY_PORT)
        self.configure(worker=WORKER)
        up.signal(signal.SIGHUP)
        self.run_for_result()
        self.assertEqual(self.reload(up), {})
        self.configure(worker={"exec": {"other": "cat"}})
        os.kill(self.find_child_pid(up, "^muster-worker"), signal.SIGKILL)
        self.run_for_result("other")
        self.configure(worker=WORKER)
        self.assertEqual(self.reload(up), {"worker": {"exec"}})

    def test_errors_suggest_only_flags_that_exist(self) -> None:
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        taken = f"127.0.0.1:{listener.getsockname()[1]}"
        usage = self.start_without_waiting("up", "--help")
        usage.wait()
        flags = set(re.findall(r"^ +(--[a-z-]+)", usage.out(), re.M))
        cases: list[tuple[str, object, str]] = [
            *(("broker", {key: f"tcp://{taken}"}, f"another port with `{key}` under `broker`")
              for key in ("frontend", "backend", "feed")),
            ("broker", {"frontend": "tcp://0.0.0.0:*"}, "`insecure: true`"),
            ("worker", {**WORKER, "app": "true"}, "`exec`/`serve` are mutually exclusive"),
            ("worker", {**WORKER, "app-fd": 9}, "`app-fd`"),
            ("worker", {**WORKER, "processes": 2}, "`processes`"),
            ("worker", {**WORKER, "max-memory": "1GiB"}, "`max-memory`"),
            ("worker", {"app-listen": taken}, "`app-listen` needs a secret"),
        ]
        for section, settings, advice in cases:
            with self.subTest(settings):
                self.configure(**{section: settings})
                up = self.start_without_waiting("up", *ANY_PORT)
                self.assertNotEqual(up.wait(), 0)
                self.assertIn(advice, up.log())
                self.assertLessEqual(set(re.findall(r"(?<![\w-])--[a-z-]+", up.log())), flags)

    def start_with_hanging(self, *commands: str) -> Program:
        """`muster up` looks for the programs of its parts next to its own."""
        programs = self.folder / "bin"
        self.save_file("bin/muster", HANGING_MUSTER)
        (programs / "muster").chmod(0o755)
        shutil.copy(bin_folder() / "muster", programs / "supervisor")
        for name in "musterd", "muster-web":
            (programs / name).symlink_to(bin_folder() / name)
        for command in commands:
            self.save_file(f"hang-{command}", "")
        return self.wait_ready(self.cluster.start("up", [programs / "supervisor", "up", *ANY_PORT],
                                                  {"REAL_MUSTER": str(bin_folder() / "muster")}))

    def test_parts_that_hang_during_a_reload_are_killed(self) -> None:
        up = self.start_with_hanging("scheduler", "alerts")
        self.configure(alerts=ALERTS, defaults={}, limits={})
        up.signal(signal.SIGHUP)
        wait_for(lambda: not list(self.folder.glob("hang-*")), up.log)
        self.configure(defaults={"kinds": {"work": {"priority": 1}}}, limits={},
                       schedules={"hourly": {"every": "1h", "kind": "work"}})
        up.signal(signal.SIGHUP)
        for part in "the scheduler", "muster alerts":
            self.wait_printed(up, f"{part} did not stop in time; killing it")
        wait_for(lambda: "hourly" in json.dumps(self.call_api("schedules")), up.log)
        wait_for(lambda: self.call_api(f"jobs/{self.post_job()}")["priority"] == 1, up.log)
        wait_for(lambda: not self.find_child_pid(up, "^sleep"), "the hung parts to end")


if __name__ == "__main__":
    main()
