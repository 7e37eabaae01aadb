"""MUSTER_KEY may hold the key itself, which must appear in no output and on no command line."""
import base64
import json

from lib.keys import Keys
from lib.main import main
from lib.programs import bin_folder, marked
from lib.up import ANY_PORT, UpCase


def line_of(key):
    return f"{key.name} {key.public} {key.secret}"


class KeyVariable(UpCase):
    def setUp(self):
        super().setUp()
        self.keys = Keys(self.cluster)
        self.key = self.keys.admin
        self.cluster.environment["MUSTER_SERVER_KEY"] = self.keys.broker.public
        self.save_file("muster.yaml", "{limits: {}, schedules: {a: {every: 1h, kind: other}},"
                                      " alerts: {a: {on: job.parked, command: cat}}}")

    def health(self, value):
        return self.cluster.muster("health", environment={"MUSTER_KEY": value})

    def test_the_line_or_the_whole_file_is_accepted(self):
        self.cluster.start_broker()
        text = self.key.path.read_text()
        for value in line_of(self.key), text, "\ufeff" + text.replace("\n", "\r\n"):
            self.assertEqual(self.health(value).out, "healthy\n")

    def test_an_existing_file_wins(self):
        self.cluster.start_broker()
        name = line_of(self.keys.make("stranger"))
        (self.folder / name).symlink_to(self.key.path)
        self.assertEqual(self.health(name).out, "healthy\n")

    def assert_refused_quietly(self, command, variable, value):
        environment = {"MUSTER_KEY": str(self.key.path), variable: value}
        program = self.cluster.start("refused", [bin_folder() / command[0], *command[1:]],
                                     environment)
        self.assertNotEqual(program.wait(), 0, command)
        output = program.out() + program.log()
        self.assertRegex(output, "(?i)key", command)
        for secret in self.key.secret[:12], value[-30:-10]:
            self.assertNotIn(secret, output, command)

    def test_a_damaged_or_misplaced_key_is_not_printed(self):
        line = line_of(self.key)
        worker = ["muster-worker", "--exec=a=cat"]
        for value in (f'"{line}"', self.key.secret, line.replace(" ", "/"), f"{line} more",
                      base64.b64encode(line.encode()).decode()):
            self.assert_refused_quietly(worker, "MUSTER_KEY", value)
        for command in (worker, ["muster", "--json", "health"], ["muster", "monitor"],
                        ["muster", "scheduler"], ["muster", "web", *ANY_PORT],
                        ["muster", "alerts", "muster.yaml"], ["muster", "up", *ANY_PORT]):
            self.assert_refused_quietly(command, "MUSTER_KEY", line[:-1])
        self.assert_refused_quietly(worker, "MUSTER_SERVER_KEY", line)
        for command in worker, ["muster", "up", *ANY_PORT]:
            self.assert_refused_quietly([*command, "--key", line], "UNUSED", line)
        self.assert_refused_quietly(self.cluster.broker_command(key=None), "MUSTERD_KEY", line)

    def test_muster_up_serves_a_remote_worker_without_showing_a_key(self):
        worker_key = self.keys.add("worker", "worker")
        self.cluster.endpoints["backend"] = f"ipc://{self.folder}/backend"
        up = self.start("up", *ANY_PORT, environment={
            "MUSTERD_KEY": str(self.keys.broker.path), "MUSTERD_KEYS": str(self.keys.file),
            "MUSTERD_BACKEND": self.cluster.endpoints["backend"], "MUSTER_KEY": line_of(self.key)})
        worker = self.cluster.start_worker(kinds={"work": 'echo "${#MUSTER_KEY}"'},
                                           environment={"MUSTER_KEY": line_of(worker_key)})
        self.assertEqual(self.run_for_result(), len(line_of(worker_key)))
        visible = f"{marked(self.cluster.marker)}{up.out()}{up.log()}{worker.out()}{worker.log()}"
        self.assertIn(" scheduler ", visible)
        for key in self.key, worker_key:
            self.assertNotIn(key.secret[:12], visible)

    def test_muster_up_runs_its_own_worker_whose_handlers_lack_the_admin_key(self):
        worker, admin = self.keys.add("worker", "worker"), self.keys.admin
        handlers = {"exec": {"work": 'echo "${MUSTER_KEY:-none}"'}}
        own = {"worker": {**handlers, "key": str(worker.path)}}
        web = {"web": {"key": str(admin.path), "server-key": admin.server}}
        for settings, options, variables, inherited in (
                (own, (), admin.environment(), "none"),
                (own, (), {**admin.environment(), "MUSTER_KEY": line_of(admin)}, "none"),
                ({**own, **web}, (), {"MUSTER_KEY": "", "MUSTER_SERVER_KEY": ""}, "none"),
                ({"worker": handlers}, ("--key", admin.path), worker.environment(),
                 str(worker.path))):
            self.save_file("muster.yaml", json.dumps(settings))
            up = self.start("up", *ANY_PORT, *options, environment={
                "MUSTERD_KEY": str(self.keys.broker.path), "MUSTERD_KEYS": str(self.keys.file),
                **variables})
            self.assertEqual(self.run_for_result(), inherited)
            self.assertEqual(up.stop(), 0)


if __name__ == "__main__":
    main()
