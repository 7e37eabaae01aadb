"""For options whose default is not 0, an explicit 0 means 0 in every way to submit a job."""
import datetime
import json

from lib.cluster import Case
from lib.ledger import READY
from lib.main import main

BACKOFFS = ("fixed:0s", "linear:0s", "exponential:0s", "exponential:0s:0s")


def to_unix_seconds(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


class Zeros(Case):
    def setUp(self):
        super().setUp()
        self.cluster.start_worker(kinds={"bad": "exit 3"})

    def check_zeros_applied(self, jobs):
        """Checks that each job has priority 0, and has failed three times without a pause. The
        default backoff would pause for at least 11 s."""
        self.assertEqual(len(jobs), len(BACKOFFS))
        for backoff, job in zip(BACKOFFS, self.json("wait", *jobs, status=1)):
            with self.subTest(backoff):
                self.assertEqual((job["state"], job["priority"], len(job["attempts"])),
                                 ("parked", 0, 3))
                for before, after in zip(job["attempts"], job["attempts"][1:]):
                    pause = (to_unix_seconds(after["started_at"]) -
                             to_unix_seconds(before["ended_at"]))
                    self.assertLess(pause, 8)

    def test_command_line(self):
        self.check_zeros_applied([
            self.submit("bad", "--backoff", backoff, "--max-attempts", 3, "--priority", 0,
                        "--delay", "0s") for backoff in BACKOFFS])

    def test_file_of_jobs(self):
        lines = [json.dumps({"kind": "bad", "backoff": backoff, "max_attempts": 3, "priority": 0,
                             "delay": "0s"}) + "\n" for backoff in BACKOFFS]
        self.muster("submit", "--file=-", stdin="".join(lines))
        self.check_zeros_applied([job["id"] for job in self.json("list")])

    def trigger_schedules(self, names):
        return [self.muster("schedule", "trigger", name).out.split()[-1] for name in names]

    def test_schedules_put_by_hand(self):
        names = [f"s{n}" for n in range(len(BACKOFFS))]
        for name, backoff in zip(names, BACKOFFS):
            self.muster("schedule", "put", name, "--cron", "0 0 1 1 *", "--kind", "bad",
                        "--backoff", backoff, "--max-attempts", 3, "--priority", 0, "--delay", "0s",
                        "--jitter", "0s")
        self.check_zeros_applied(self.trigger_schedules(names))

    def test_schedules_of_a_file(self):
        names = [f"s{n}" for n in range(len(BACKOFFS))]
        entries = {name: {"cron": "0 0 1 1 *", "kind": "bad", "backoff": backoff,
                          "max_attempts": 3, "priority": 0, "delay": "0s", "jitter": "0s"}
                   for name, backoff in zip(names, BACKOFFS)}
        path = self.cluster.folder / "schedules.yaml"
        path.write_text(json.dumps({"schedules": entries}))
        self.cluster.start_muster("scheduler", "scheduler", path).wait_ready(READY)
        self.check_zeros_applied(self.trigger_schedules(names))


if __name__ == "__main__":
    main()
