"""Several hosts each run a scheduler with a copy of one file of schedules. An old copy must not
undo a newer copy's changes, whichever program restarts and when."""
import itertools
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import save_atomically, wait_for

READY = r"^muster scheduler: ready entries=(\d+)$"
ENTRY = "{cron: '0 3 * * *', kind: work}"
OLD = "is an old copy"
UNRELATED = "choose another source with --source"
HEARD = "another scheduler has an old copy of jobs.yaml"


class Host:
    """A simulated host: a folder with a jobs.yaml, and a scheduler."""

    def __init__(self, test, name):
        self.test, self.name, self.starts = test, name, itertools.count(1)
        self.file = test.cluster.folder / name / "jobs.yaml"
        self.file.parent.mkdir()
        self.program = None

    def write_schedules(self, *names, comment=""):
        entries = "".join(f"  {name}: {ENTRY}\n" for name in names)
        text = f"{comment}schedules:\n{entries}" if names else "schedules: {}\n"
        save_atomically(self.file, text)

    def start(self, *names, options=()):
        """Starts the scheduler. If schedule names are given, the file is first rewritten with
        them."""
        if names:
            self.write_schedules(*names)
        self.program = self.test.cluster.start_muster(f"{self.name}-{next(self.starts)}",
                                                      "scheduler", self.file, *options)
        self.program.wait_ready(READY)

    def log(self):
        return self.program.log()

    def wait_log(self, text, count=1):
        wait_for(lambda: self.log().count(text) >= count, lambda: f"{text}\n{self.program.tail()}")


class Files(Case):
    def setUp(self):
        super().setUp()
        self.one, self.two = Host(self, "one"), Host(self, "two")

    def sources_by_schedule(self):
        return {one["name"]: one["source"] for one in self.json("schedule", "list")}

    def wait_for_schedules(self, *names):
        wait_for(lambda: set(self.sources_by_schedule()) == set(names),
                 lambda: f"{names}: {self.sources_by_schedule()}")

    def start_old_and_new_hosts(self):
        """Starts both hosts: `one` with the new file (schedules a and b), and `two` with the old
        file (only a)."""
        self.two.start("a")
        self.one.start("a")
        self.one.write_schedules("a", "b")
        self.wait_for_schedules("a", "b")


class Old(Files):
    settings = {"restart-grace": "20s"}  # Every scheduler reconnects within this time.

    def test_started_anew(self):
        self.start_old_and_new_hosts()
        self.two.program.kill()
        self.two.start()
        self.two.wait_log(OLD)
        self.assertIn("jobs.yaml on ", self.two.log())
        self.one.wait_log(HEARD)
        self.assertIn("is an old copy", self.cluster.broker.log())
        self.assertEqual(set(self.sources_by_schedule()), {"a", "b"})
        self.two.program.signal(signal.SIGHUP)
        self.two.wait_log(OLD, 2)
        self.assertEqual(set(self.sources_by_schedule()), {"a", "b"})
        self.two.write_schedules("b", "a", comment="# the same\n")
        self.two.wait_log("2 schedules, 0 new or changed, 0 deleted")
        self.one.program.kill()
        self.one.start()
        self.assertNotIn(OLD, self.one.log())
        self.two.write_schedules("a", "b", "c")
        self.wait_for_schedules("a", "b", "c")

    def test_broker_started_anew(self):
        """After a broker restart, the new file wins, whichever scheduler reconnects first."""
        self.start_old_and_new_hosts()
        for count, later in enumerate((self.one, self.two), 1):
            later.program.signal(signal.SIGSTOP)
            self.cluster.restart_broker()
            client = self.cluster.client()
            wait_for(lambda: client.stats()["clients"] == 2, lambda: client.stats())
            later.program.signal(signal.SIGCONT)
            self.two.wait_log(OLD, count)
            self.assertEqual(set(self.sources_by_schedule()), {"a", "b"})

    def test_without_schedules(self):
        """An empty file counts as a newer copy too, so the old copy brings no schedule back."""
        self.start_old_and_new_hosts()
        self.one.write_schedules()
        self.wait_for_schedules()
        self.two.program.stop()
        self.two.start()
        self.two.wait_log(OLD)
        self.assertEqual(self.sources_by_schedule(), {})

    def test_not_taken_meanwhile(self):
        """A scheduler whose file is broken, missing or refused still defends the schedules that it
        has put."""
        self.start_old_and_new_hosts()
        done = self.muster("schedule", "put", "theirs", "--every", "1h", "--kind", "work")
        self.assertEqual(done.status, 0, done)
        wrong = (lambda: self.one.file.write_text("schedules: [\n"), self.one.file.unlink,
                 lambda: self.one.write_schedules("a", "theirs"))
        for count, spoil in enumerate(wrong, 1):
            told = self.one.log().count("keeping the current schedules")
            spoil()
            self.one.wait_log("keeping the current schedules", told + 1)
            self.cluster.restart_broker()
            self.two.wait_log(OLD, count)
            self.assertEqual(set(self.sources_by_schedule()), {"a", "b", "theirs"})


class Back(Files):
    def test_everybody_has_the_old_one(self):
        """Restarting the hosts one by one with the old file rolls the change back."""
        self.start_old_and_new_hosts()
        self.two.write_schedules("a", "b")
        self.two.wait_log("2 schedules, 0 new")
        for host in (self.one, self.two):
            self.assertEqual(host.program.stop(), 0)
            host.start("a")
        self.assertEqual(set(self.sources_by_schedule()), {"a"})
        self.assertIn(OLD, self.one.log())
        self.assertNotIn(OLD, self.two.log())

    def test_alone(self):
        self.one.start("a")
        self.one.write_schedules("a", "b")
        self.wait_for_schedules("a", "b")
        self.one.program.kill()
        self.one.start("a")
        self.assertEqual(set(self.sources_by_schedule()), {"a"})
        self.assertNotIn(OLD, self.one.log())

    def test_a_rolling_restart_with_entirely_new_names(self):
        self.start_old_and_new_hosts()
        for host in (self.one, self.two):
            self.assertEqual(host.program.stop(), 0)
            host.start("x")
        self.assertEqual(set(self.sources_by_schedule()), {"x"})

    def test_under_a_running_one(self):
        """When a running scheduler's file changes from A to B and back to A, the last version
        applies."""
        self.start_old_and_new_hosts()
        self.one.write_schedules("a")
        self.wait_for_schedules("a")
        self.two.write_schedules("a", "b")
        self.wait_for_schedules("a", "b")
        self.one.program.kill()
        self.one.start()
        self.one.wait_log(OLD)
        self.assertEqual(set(self.sources_by_schedule()), {"a", "b"})


class Teams(Files):
    """Two teams have each called their file jobs.yaml."""

    settings = {"restart-grace": "20s"}  # Every scheduler reconnects within this time.

    def setUp(self):
        super().setUp()
        self.one.start("a", "b")
        self.two.start("x")
        self.two.wait_log(UNRELATED)

    def test_the_second_file_never_applies_by_itself(self):
        self.one.wait_log(HEARD)
        events = (lambda: self.two.program.signal(signal.SIGHUP), self.cluster.restart_broker,
                  lambda: self.two.write_schedules("y"), self.two.write_schedules)
        for count, event in enumerate(events, 2):
            event()
            self.two.wait_log(UNRELATED, count)
            self.assertEqual(set(self.sources_by_schedule()), {"a", "b"})

    def test_the_ways_out(self):
        self.two.program.stop()
        self.two.start(options=["--source=theirs"])
        self.assertEqual(self.sources_by_schedule(),
                         {"a": "jobs.yaml", "b": "jobs.yaml", "x": "theirs"})
        self.two.program.stop()
        self.two.start("y", options=["--force"])
        self.assertEqual(self.sources_by_schedule(), {"y": "jobs.yaml", "x": "theirs"})

    def test_one_team_that_renames_everything(self):
        self.one.write_schedules("x")
        self.wait_for_schedules("x")
        self.two.write_schedules("y")
        self.wait_for_schedules("y")
        self.one.program.stop()
        self.one.start("y", "z")
        self.assertEqual(set(self.sources_by_schedule()), {"y", "z"})


class Others(Files):
    def test_sources_and_hands(self):
        """Another source's files are independent, and a change by hand needs no scheduler's
        consent."""
        self.start_old_and_new_hosts()
        other = Host(self, "three")
        other.file = other.file.with_name("team.yaml")
        other.start("x")
        other.write_schedules("x", "y")
        self.wait_for_schedules("a", "b", "x", "y")
        other.program.kill()
        other.start("x")
        self.wait_for_schedules("a", "b", "x")
        done = self.muster("schedule", "put", "hand", "--source", "jobs.yaml", "--every", "1h",
                           "--kind", "work")
        self.assertEqual(done.status, 0, done)
        self.assertEqual(self.sources_by_schedule()["hand"], "jobs.yaml")
        self.assertEqual(self.muster("schedule", "delete", "b").status, 0)
        # The reload restores b, because the file still has it.
        self.one.program.signal(signal.SIGHUP)
        self.wait_for_schedules("a", "b", "x")


if __name__ == "__main__":
    main()
