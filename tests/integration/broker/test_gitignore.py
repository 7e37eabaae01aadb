"""Git ignores a data directory that muster creates, and no directory that was already there."""
from lib.main import main
from lib.programs import bin_folder
from lib.up import ANY_PORT, UpCase

RULES = "alerts: {parked: {on: job.parked, command: 'true'}}"


class Gitignore(UpCase):
    def check(self, run):
        """`run` is called with the path of a data directory."""
        (self.folder / "existing").mkdir()
        for path in "new", "slash/", "existing":
            run(path)
        found = {str(file.parent.relative_to(self.folder)): file.read_text()
                 for file in self.folder.glob("*/.gitignore") if file.parent != self.cluster.data}
        self.assertEqual(found, {"new": "*\n", "slash": "*\n"})

    def run_until_ready(self, program, *words):
        started = self.cluster.start(program, [bin_folder() / program, *words])
        started.wait_ready(": ready")
        self.assertEqual(started.stop(), 0)

    def test_up(self):
        self.check(lambda path: self.start("up", "--data", path, *ANY_PORT).stop())

    def test_musterd(self):
        self.check(lambda path: self.cluster.start_broker(data=path).stop())

    def test_parents_get_none(self):
        self.start("up", "--data=up/data", *ANY_PORT)
        self.cluster.start_broker(data="broker/data")
        for parent in "up", "broker":
            self.assertTrue((self.folder / parent / "data/.gitignore").exists())
            self.assertFalse((self.folder / parent / ".gitignore").exists())

    def test_web(self):
        self.cluster.start_broker()
        broker = f"--broker={self.cluster.endpoints['frontend']}"
        self.check(lambda path: self.run_until_ready("muster-web", broker, *ANY_PORT,
                                                     "--data", path))

    def test_alerts(self):
        self.cluster.start_broker()
        self.save_file("rules.yaml", RULES)
        broker = f"--broker={self.cluster.endpoints['frontend']}"
        self.check(lambda path: self.run_until_ready("muster-alerts", "rules.yaml", broker,
                                                     "--data", path))

    def test_restore(self):
        def restore(path):
            command = [bin_folder() / "musterd", "--restore=backup", "--data", path]
            self.assertEqual(self.cluster.start("restore", command).wait(), 0)
        self.cluster.start_broker()
        self.assertEqual(self.muster("backup", self.folder / "backup").status, 0)
        self.check(restore)
        for file in (self.folder / "new").glob("[!.]*"):  # as `rm new/*` does
            file.unlink()
        restore("new")


if __name__ == "__main__":
    main()
