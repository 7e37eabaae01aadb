"""After the machine was suspended, whatever became due meanwhile happens as soon as it wakes."""
import os

from lib.cluster import Case, Cluster
from lib.main import main
from lib.programs import preload, wait_for

HOUR = 3600
# Seconds, enough for a busy machine. A timer that ignores the suspension fires half an hour late.
SOON = 15


class Machine(Cluster):
    """A cluster on a machine whose suspension the test simulates, by faking the programs'
    clocks."""

    def __init__(self):
        super().__init__()
        self.slept = self.folder / "slept"
        self.slept.touch()
        self.environment.update(preload("sleep_clock", SLEEP_CLOCK=str(self.slept)))

    def add_fake_suspend_time(self, seconds):
        os.truncate(self.slept, self.slept.stat().st_size + seconds)


class Sleep(Case):
    def make_cluster(self):
        return Machine()

    def test_delays_and_retries(self):
        self.cluster.start_worker(kinds={"bad": "exit 9", "good": "true"})
        retried = self.submit("bad", "--backoff", "fixed:1h", "--max-attempts", "2")
        delayed = self.submit("good", "--delay", "1h")
        wait_for(lambda: self.show(retried)["failures"] == 1, "the first failure")
        self.cluster.add_fake_suspend_time(HOUR // 2)
        later = self.submit("good", "--delay", "1h")
        self.cluster.add_fake_suspend_time(HOUR // 2)
        self.wait_state(delayed, "completed", timeout=SOON)
        self.wait_state(retried, "parked", timeout=SOON)
        self.assertEqual(self.show(later)["state"], "scheduled")
        self.cluster.add_fake_suspend_time(HOUR // 2)
        self.wait_state(later, "completed", timeout=SOON)
        self.assertEqual(self.json("stats")["lapses"], 0)

    def test_schedules(self):
        """After the suspension, the scheduler fires the run whose time has passed."""
        self.muster("schedule", "put", "hourly", "--every", "1h", "--kind", "nobody")
        self.cluster.start_muster("scheduler", "scheduler").wait_ready("ready")
        self.assertEqual(self.json("list"), [])
        self.cluster.add_fake_suspend_time(HOUR)
        jobs = wait_for(lambda: self.json("list"), "a run", timeout=SOON)
        self.assertEqual(len(jobs), 1)


if __name__ == "__main__":
    main()
