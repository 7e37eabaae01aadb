"""When a host cannot start its jobs, the jobs run elsewhere without harm, and operators are
told."""
import json

from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.wire import id_text

MAIL = "exec ./mail"


class Hosts(Case):
    # The lease is long enough for a busy worker to keep its jobs, and short enough that a trial job
    # given to the silent raw worker soon runs elsewhere.
    settings = {"heartbeat": "2s", "lease": "10s"}

    def worker_failing_field(self, name="bad"):
        return next(one["failing"] for one in self.json("workers") if one["name"] == name)

    def submit_many(self, count, **more):
        return [id_text(job) for job in self.cluster.client().submit("mail", [{}] * count, **more)]

    def test_a_missing_program(self):
        """One host lacks the program and fails faster than the other host works. All jobs still
        complete."""
        monitor = self.cluster.start_muster("monitor", "monitor", "--json", "worker")
        text = self.cluster.start_muster("text", "monitor", "worker")
        wait_for(lambda: "snapshot" in monitor.out() and "0 workers" in text.out(), "snapshots")
        self.cluster.start_worker(kinds={"mail": MAIL, "other": "echo done"}, name="bad")
        self.cluster.start_worker(kinds={"mail": "sleep 0.02; echo sent"}, name="good", slots=2)
        jobs = self.json("wait", *self.submit_many(60, max_attempts=1))
        self.assertEqual({(job["state"], job["worker"], job["failures"]) for job in jobs},
                         {("completed", "good", 0)})
        queue = self.json("queues")[0]
        self.assertEqual((queue["completed"], queue["failed"], queue["parked"]), (60, 0, 0))
        tried = [job["attempts"][0] for job in jobs if len(job["attempts"]) > 1]
        self.assertTrue(tried)
        self.assertEqual({(one["outcome"], one["worker"], one["code"], one["exit_status"])
                          for one in tried}, {("released", "bad", "not_executable", 127)})
        # The failure is reported, other kinds keep running, and the broker stays healthy.
        [told] = self.worker_failing_field()
        self.assertEqual((told["kind"], told["code"]), ("mail", "not_executable"))
        self.assertIn("not found", told["message"])
        self.assertLessEqual(told["since"], told["retry_at"])
        self.assertEqual(self.worker_failing_field("good"), [])
        self.assertRegex(self.muster("workers").out, r"(?m)^bad +mail .* not_executable ")
        self.assertRegex(self.cluster.broker.log(),
                         "warn +worker.failing worker=bad kind=mail code=not_executable reason=")
        self.assertEqual(self.json("submit", "other", "--wait")["worker"], "bad")
        self.muster("health")
        # Once the program is installed, the next trial finds it without any restart.
        program = self.cluster.folder / "mail"
        program.write_text("#!/bin/sh\necho sent\n")
        program.chmod(0o755)

        def run_job_and_poll_recovery():
            self.json("submit", "mail", "--wait")
            return not self.worker_failing_field()
        wait_for(run_job_and_poll_recovery, lambda: f"a trial: {self.worker_failing_field()}",
                 timeout=60)
        wait_for(lambda: "worker.recovered" in monitor.out(), monitor.out)
        wait_for(lambda: "worker.recovered" in text.out(), text.out)
        self.assertRegex(text.out(), "worker.failing +kind=mail  worker=bad  code=not_executable")
        events = [json.loads(line) for line in monitor.out().splitlines()]
        self.assertEqual([(one["topic"], one["worker"], one["kind"], one.get("code"))
                          for one in events if one.get("topic") in ("worker.failing",
                                                                    "worker.recovered")],
                         [("worker.failing", "bad", "mail", "not_executable"),
                          ("worker.recovered", "bad", "mail", None)])

    def test_no_other_host(self):
        """Without a working host, the jobs wait and show why. A new worker then takes them."""
        bad = self.cluster.raw_worker(credit=3, name="bad")
        jobs = self.submit_many(5, max_attempts=1)
        runs = bad.jobs(3)
        detail = wire.nested("DETAIL", code="cannot_start", message="out of descriptors")
        bad.results(1, runs, wire.FAILED, detail_lengths=[len(detail)] * 3, details=detail * 3)
        bad.expect("RESULTS_ACK")
        waits = self.show(jobs[4])["waits"]
        self.assertEqual(waits["reason"], "cannot_start")
        self.assertIn("failed to start it", waits["text"])
        self.cluster.start_worker(kinds={"mail": "echo sent"}, name="good")
        self.assertEqual({(job["state"], job["failures"]) for job in self.json("wait", *jobs[:3])},
                         {("completed", 0)})

    def test_a_job_that_nobody_can_start(self):
        """A job that no host can start is given back three times, and then fails like any other."""
        self.cluster.start_worker(kinds={"mail": MAIL}, name="bad")
        job = self.json("submit", "mail", "--wait", "--max-attempts", "2",
                        "--backoff", "fixed:50ms", status=1)
        self.assertEqual((job["state"], job["failures"], job["error"]["code"]),
                         ("parked", 2, "not_executable"))
        self.assertEqual([one["outcome"] for one in job["attempts"]],
                         ["released"] * 3 + ["failed"] * 2)


if __name__ == "__main__":
    main()
