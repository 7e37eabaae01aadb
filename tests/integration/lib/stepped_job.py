"""A job whose runs and steps the test plays itself: a raw worker holds it, and its steps are
written through muster web."""
from lib import wire


class SteppedJob:
    """Submits a job and starts its first run. `case` is a WebCase whose workers do not handle
    `kind`."""

    def __init__(self, case, kind, args=None, **options):
        self.case, self.reports = case, 0
        self.worker = case.cluster.raw_worker(kinds=[kind], name="app-1", credit=1)
        self.id = case.post("/v1/jobs", {"kind": kind, "args": args, **options}, 201)["id"]
        self.await_next_run()

    def await_next_run(self):
        """Waits until the job is handed out."""
        self.runs = self.worker.jobs(1)

    def write_step(self, name, step_type="run", state="done", **more):
        token = f"{self.id}.{self.runs[wire.id_number(self.id)]}"
        return self.case.post(f"/v1/jobs/{self.id}/steps", {
            "token": token, "name": name, "type": step_type, "state": state, **more})

    def snooze_at_step(self, name, step_type, **more):
        """Opens a sleep, wait or call, and ends the run with a snooze."""
        row = self.write_step(name, step_type, "open", **more)
        self.end_run(wire.SNOOZED, delay_ms=row["left_ms"])

    def fail_step_and_await_retry(self, name, message):
        """Fails a step and its run, and waits for the next run."""
        error = {"code": "Error", "message": message}
        self.write_step(name, state="open", error=error)
        self.end_run(wire.FAILED, delay_ms=10, **error)
        self.await_next_run()

    def end_run(self, outcome, **detail):
        self.reports += 1
        packed = wire.nested("DETAIL", **detail)
        self.worker.results(self.reports, self.runs, outcome, detail_lengths=[len(packed)],
                            details=packed)
        self.worker.expect("RESULTS_ACK")
