"""The base class for tests that store steps and signals, and look for them afterwards."""
from typing import Any

import msgpack

from lib import wire
from lib.cluster import Case

DONE, WAIT = 1, 2  # the step state "done" and the step type "wait"
DAY_MS = 86_400_000
LARGE = "large " * 2000  # more than a page of the data file


class WithSteps(Case):
    """Sets up four jobs with steps: one asleep, one running, one parked and one completed."""

    broker_first = False
    settings = {"lease": "10m", "disk-reserve": "1MiB"}

    def request_expecting_success(self, client: wire.Client, symbol: str, **fields: Any) -> Any:
        body, reply = client.ask(symbol, **fields)
        self.assertIsNone(reply.code, reply)
        return body

    def start_job_with_steps(self, client: wire.Client, queue: str, outcome: int | None) -> int:
        """Starts a job with the steps `charge` and `large`, the signal `early`, and the open wait
        `approved`."""
        [job] = client.submit("order", queue=queue)
        worker = self.cluster.raw_worker(queues=[queue], slots=1, credit=1)
        run = {"id": job, "run": worker.jobs(1)[job]}
        for name, value in ("charge", f"receipt of {queue}"), ("large", LARGE):
            self.request_expecting_success(client, "STEP", **run, name=name, state=DONE,
                                           value=msgpack.packb(value))
        self.request_expecting_success(client, "SIGNAL", id=job, name="early")
        self.request_expecting_success(client, "STEP", **run, name="approved", type=WAIT)
        if outcome is not None:
            detail = wire.nested("DETAIL", delay_ms=DAY_MS)
            worker.results(1, {job: run["run"]}, outcome, detail_lengths=[len(detail)],
                           details=detail)
            worker.expect("RESULTS_ACK")
            worker.send("GOODBYE")
        return job

    def add_jobs_with_steps(self) -> None:
        client = self.cluster.client()
        self.jobs = {
            queue: self.start_job_with_steps(client, queue, outcome) for queue, outcome in (
                ("asleep", wire.SNOOZED), ("parked", wire.PARKED), ("completed", wire.COMPLETED),
                ("running", None))}
        self.before = self.steps_by_queue()
        self.assertEqual([len(steps) for steps in self.before.values()], [4] * 4)

    def steps_by_queue(self) -> dict[str, Any]:
        found = self.cluster.client().jobs(list(self.jobs.values()))
        return {queue: found[job].get("steps") for queue, job in self.jobs.items()}

    def read_steps_in_next_run(self, queue: str) -> dict[str, Any]:
        """Returns the step results, by name, that the next run of this queue's job reads."""
        job = self.jobs[queue]
        run = self.cluster.raw_worker(queues=[queue], slots=1, credit=1).jobs(1)[job]
        return {step["name"]: step["result"]
                for step in self.request_expecting_success(self.cluster.client(), "STEPS", id=job,
                                                           run=run)}

    def assert_steps_and_signals_kept(self) -> None:
        """Asserts that the steps are unchanged, that signals are still recognized as duplicates,
        and that a signal wakes the sleeping job."""
        self.assertEqual(self.steps_by_queue(), self.before)
        client = self.cluster.client()
        for job in self.jobs.values():
            self.assertTrue(self.request_expecting_success(client, "SIGNAL", id=job,
                                                           name="early")["duplicate"])
        self.request_expecting_success(client, "SIGNAL", id=self.jobs["asleep"], name="approved")
        self.assertEqual(self.read_steps_in_next_run("asleep"),
                         {"charge": "receipt of asleep", "large": LARGE,
                          "early": True, "approved": True})
