"""Steps and signals survive a kill of the broker, a backup, a compaction and a salvage."""
from typing import Any

import msgpack

from lib import wire
from lib.cluster import Case
from lib.main import main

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

    def run_musterd(self, *flags: str, status: int = 0, **settings: Any) -> str:
        """Runs musterd to its end, and returns all that it has printed."""
        name = f"musterd-{self.cluster.started}"
        command = self.cluster.placed("musterd", self.cluster.broker_command(**settings))
        program = self.cluster.start(name, [*command, *flags])
        self.assertEqual(program.wait(), status, program.log())
        return str(program.out() + program.log())


class Kept(WithSteps):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.start_broker()
        self.add_jobs_with_steps()

    def test_after_a_kill_and_a_compaction(self) -> None:
        self.cluster.restart_broker()
        self.assertEqual(self.steps_by_queue(), self.before)
        self.cluster.broker.kill()
        self.assertRegex(self.run_musterd("--verify"), r"step +15\n")
        self.run_musterd("--compact")
        self.cluster.start_broker()
        self.assert_steps_and_signals_kept()

    def test_a_restore_undoes_later_signals(self) -> None:
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.request_expecting_success(self.cluster.client(), "SIGNAL", id=self.jobs["asleep"],
                                       name="approved",
                                       value=msgpack.packb("undone"))
        self.cluster.broker.kill()
        self.cluster.data = self.cluster.folder / "restored"
        self.run_musterd(f"--restore={backup}")
        self.cluster.start_broker()
        self.assert_steps_and_signals_kept()

    def corrupt_and_salvage(self, text: bytes) -> str:
        self.assertEqual(self.cluster.broker.stop(), 0)
        path = self.cluster.data / "data.mdb"
        path.write_bytes(path.read_bytes().replace(text, text.upper()))
        self.assertIn("table step", self.run_musterd("--verify", status=3))
        report = self.run_musterd("--salvage")
        self.run_musterd("--verify")
        self.cluster.start_broker()
        return report

    def test_salvage_parks_only_the_job_that_has_lost_a_step(self) -> None:
        job = wire.id_text(self.jobs["asleep"])
        report = self.corrupt_and_salvage(b"receipt of asleep")
        self.assertIn(f"parked: job {job}: steps or signals may be lost", report)
        self.assertEqual(report.count(": job "), 1, report)
        self.assertEqual(self.show(job)["error"]["code"], "salvaged")
        after = self.steps_by_queue()
        self.assertEqual(after["asleep"].pop(0)["name"], "(lost step 1)")
        self.assertEqual(after, {**self.before, "asleep": self.before["asleep"][1:]})
        self.muster("retry", job)
        self.assertEqual(self.read_steps_in_next_run("asleep"),
                         {"(lost step 1)": None, "large": LARGE,
                          "early": True, "approved": None})

    def test_salvage_without_the_log_lets_no_job_repeat_its_steps(self) -> None:
        self.cluster.broker.stop()
        self.cluster.start_broker()
        client = self.cluster.client()
        client.submit("plain")  # The first commits go to data.mdb, not to the log.
        self.request_expecting_success(client, "SIGNAL", id=self.jobs["asleep"], name="approved")
        self.cluster.broker.kill()
        (self.cluster.data / "data.wal").unlink()
        self.assertIn("may be lost: any change since", self.run_musterd("--salvage"))
        self.cluster.start_broker()
        self.assertEqual(self.steps_by_queue(), self.before)
        self.assertEqual(len(self.json("list", "--state=parked", "--text=salvaged")), 2)


if __name__ == "__main__":
    main()
