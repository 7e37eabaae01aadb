"""Programs on a machine that is suspended: what was due meanwhile comes as soon as it wakes."""
import os

from lib.cluster import Case, Cluster
from lib.main import main
from lib.programs import bin_folder, preloaded, wait_for

HOUR = 3600
SOON = 15  # seconds, on a busy machine; what is late by its sleep comes after half an hour


class Machine(Cluster):
    """All its programs have clocks that go on, or stand still, for as long as the test says."""

    def __init__(self):
        super().__init__()
        library = bin_folder().parent / "tests" / "libsleep_clock.so"
        self.slept = self.folder / "slept"
        self.slept.touch()
        self.environment.update(preloaded(str(library), SLEEP_CLOCK=str(self.slept)))

    def sleep(self, seconds):
        os.truncate(self.slept, self.slept.stat().st_size + seconds)


class Sleep(Case):
    def make_cluster(self):
        return Machine()

    def test_delays_and_retries(self):
        self.cluster.start_worker(kinds={"bad": "exit 9", "good": "true"})
        retried = self.submit("bad", "--backoff", "fixed:1h", "--max-attempts", "2")
        delayed = self.submit("good", "--delay", "1h")
        wait_for(lambda: self.show(retried)["failures"] == 1, "the first failure")
        self.cluster.sleep(HOUR // 2)
        later = self.submit("good", "--delay", "1h")
        self.cluster.sleep(HOUR // 2)
        self.wait_state(delayed, "completed", timeout=SOON)
        self.wait_state(retried, "parked", timeout=SOON)
        self.assertEqual(self.show(later)["state"], "scheduled")
        self.cluster.sleep(HOUR // 2)
        self.wait_state(later, "completed", timeout=SOON)
        self.assertEqual(self.json("stats")["lapses"], 0)

    def test_schedules(self):
        """The scheduler fires the time that has passed, too."""
        self.muster("schedule", "put", "hourly", "--every", "1h", "--kind", "nobody")
        self.cluster.start_muster("scheduler", "scheduler").wait_ready("ready")
        self.assertEqual(self.json("list"), [])
        self.cluster.sleep(HOUR)
        jobs = wait_for(lambda: self.json("list"), "a run", timeout=SOON)
        self.assertEqual(len(jobs), 1)


if __name__ == "__main__":
    main()
