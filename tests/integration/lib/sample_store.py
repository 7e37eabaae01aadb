"""The base class for tests that open the sample of a broker's store, in files or in PostgreSQL."""
from typing import Any

from lib.ledger import start_scheduler
from lib.programs import wait_for
from lib.sample_contents import DEBOUNCED, HANDLERS, KEYED, KEYED_ARGS, SAGA, ask_broker
from lib.samples import WRITTEN_AT, WithSample
from lib.stored_steps import WithSteps

NOT_STORED = {"waits"}  # This depends on which workers are connected.


def keep_known_keys(found: Any, model: Any) -> Any:
    """Returns `found` without the keys that `model` lacks, because a later version may add keys."""
    if isinstance(found, dict) and isinstance(model, dict):
        return {key: keep_known_keys(value, model[key]) for key, value in found.items()
                if key in model.keys() - NOT_STORED}
    if isinstance(found, list) and isinstance(model, list) and len(found) == len(model):
        return list(map(keep_known_keys, found, model))
    return found


class StoreCase(WithSample, WithSteps):
    settings = {"lease": "10m", "restart-grace": "10m"}  # A job with steps is still running.

    def assert_same_answers(self) -> None:
        then = self.answers["broker"]
        self.assertEqual(keep_known_keys(ask_broker(self, then), then), keep_known_keys(then, then))
        failing = [self.answers["failing"]]
        if self.sample.format >= 11:
            failing += [self.answers["retries"][name] for name in ("triggered", "older")]
        # The first releases do not count the failing jobs.
        self.assertEqual(sum(queue["failing"] for queue in self.json("queues")), len(failing))
        self.assertCountEqual([job["id"] for job in self.json("list", "--failing")], failing)

    def assert_keys_are_kept(self) -> None:
        self.assertTrue(self.json(*KEYED, KEYED_ARGS)["duplicate"])
        self.assertIn("key_conflict", self.cluster.muster("--json", *KEYED, '{"to": "Bob"}').err)
        reordered = self.cluster.muster("--json", *KEYED, '{"order": 7, "to": "Ada"}')
        if self.sample.is_since("a71977c"):
            self.assertTrue(reordered.json()["duplicate"])
            self.assertTrue(self.json(*DEBOUNCED.split())["duplicate"])
        else:  # These releases hashed the bytes of the args.
            self.assertEqual(reordered.error()["code"], "key_conflict")

    def assert_cancel_runs_handler_and_frees_key(self) -> None:
        stored = self.json(*SAGA.split())
        self.assertTrue(stored["duplicate"])
        self.muster("cancel", stored["id"])
        self.assertEqual(len(self.json("list", "--kind=undo")), 1)
        self.assertFalse(self.json(*SAGA.split())["duplicate"])

    def assert_newer_version_supersedes_older(self) -> None:
        jobs = self.answers["retries"]
        self.muster("run-now", jobs["newer"])
        self.assertEqual(self.wait_state(jobs["older"], "cancelled")["error"]["code"], "superseded")

    def assert_triggered_run_keeps_its_retries(self) -> None:
        self.clock.set(WRITTEN_AT + 30 * 60)
        start_scheduler(self.cluster, "scheduler")

        def verdicts() -> list[str]:
            return [row["verdict"] for row in self.json("schedule", "history", "twice")]
        wait_for(lambda: verdicts() == ["skipped", "fired", "missed"], verdicts)
        job = self.show(self.answers["retries"]["triggered"])
        self.assertEqual((job["state"], job["group_key"]), ("scheduled", "g"))

    def assert_waiting_jobs_run(self) -> None:
        waiting = [job for job in self.answers["broker"]["list"]
                   if job["kind"] == "work" and job["state"] in ("ready", "scheduled")]
        self.cluster.start_worker(kinds=HANDLERS, queues=["default", "paused"])
        self.muster("resume", "paused")
        self.muster("run-now", *(job["id"] for job in self.json("list", "--state=scheduled")
                                 if job["queue"] == "default" and not job["blocked"]))
        for job in waiting:
            self.assertEqual(self.wait_state(job["id"], "completed")["result"], job["args"])
        if self.sample.format >= 4:
            self.assertEqual(self.wait_state(self.answers["failing"], "completed")["result"], 7)

    def assert_data_intact(self) -> None:
        self.assert_same_answers()
        self.assert_keys_are_kept()
        if self.sample.format >= 9:
            self.jobs, self.before = self.answers["jobs with steps"], self.answers["steps"]
            self.assert_steps_and_signals_kept()
        if self.sample.format >= 10:
            self.assert_cancel_runs_handler_and_frees_key()
        self.assert_waiting_jobs_run()
        if self.sample.format >= 11:
            self.assert_newer_version_supersedes_older()
            self.assert_triggered_run_keeps_its_retries()

    def start_and_assert_data_intact(self) -> None:
        self.cluster.start_broker()
        self.assert_data_intact()
