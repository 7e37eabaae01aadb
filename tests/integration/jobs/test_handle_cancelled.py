"""Tests handle_cancelled. Each way to be cancelled or to expire submits exactly one handler job,
which does not start while the cancelled run may go on."""
import json
from typing import Any

from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

HANDLED = "--on-failure=undo", "--handle-cancelled"
# The store keeps each of these jobs in another way.
SHAPES = (), ("--idempotency-key=k",), ("--batch=b",), ("--group=g", "--ordered", "--batch=b")


class Handled(Case):
    settings = {"lease": "60s"}  # Raw workers send no heartbeats.

    def handlers(self) -> list[dict[str, Any]]:
        return list(self.json("list", "--kind=undo", "--limit=10000"))

    def assert_handled(self, codes: dict[str, str]) -> None:
        """Asserts that just these jobs have a handler, one each, with these codes."""
        failures = [json.loads(handler["meta"]) for handler in self.handlers()]
        self.assertCountEqual([(one["id"], one["code"]) for one in failures], codes.items())

    def kill_broker_and_verify(self) -> None:
        self.cluster.broker.kill()
        check = self.cluster.start("check", [*self.cluster.broker_command(), "--verify"])
        self.assertEqual(check.wait(), 0, check.out() + check.log())


class Ends(Handled):
    def test_cancels(self) -> None:
        codes = {}
        for way in "id", "queue", "batch":
            jobs = [self.submit("k", "[1]", *HANDLED, f"--queue={way}", f"--batch={way}", *flags)
                    for flags in [(), ("--delay=1h",), *[("--group=g", "--ordered")] * 2]]
            self.muster("cancel", *(jobs if way == "id" else [f"--{way}={way}"]))
            self.cluster.muster("cancel", *jobs)
            codes.update(dict.fromkeys(jobs, "cancelled"))
        self.cluster.restart_broker()
        self.assert_handled(codes)
        for handler in self.handlers():
            self.assertEqual((handler["state"], handler["args"]), ("ready", [1]))

    def test_expiry_and_batches_with_a_default(self) -> None:
        member = self.submit("k", "--batch=lost")
        self.muster("defaults", "set", "--queue=default", *HANDLED)
        codes = {self.submit("k", "--expires-in=1ms", *flags): "expired" for flags in SHAPES}
        codes[self.submit("k", "--after=lost")] = "batch_failed"
        self.muster("cancel", member)
        wait_for(lambda: len(self.handlers()) == len(codes), "the handlers")
        self.muster("cancel", "--kind=undo")  # A handler has no handler.
        self.assert_handled(codes)

    def test_replacement_by_a_schedule(self) -> None:
        self.cluster.start_muster("scheduler", "scheduler")
        self.muster("schedule", "put", "s", "--every=1s", "--kind=k", "--overlap=cancel_old",
                    *HANDLED)
        wait_for(self.handlers, "a handler")
        self.muster("schedule", "delete", "s")
        self.assert_handled({old["id"]: "cancelled"
                             for old in self.json("list", "--state=cancelled")})

    def test_outcomes_of_runs(self) -> None:
        worker = self.cluster.raw_worker(kinds=["k"], credit=1)
        jobs = []
        for outcome, flag, state in ((wire.COMPLETED, "--batch=good", "completed"),
                                     (wire.DISCARDED, "--discard-failed", "cancelled"),
                                     (wire.PARKED, "--discard-failed", "cancelled"),
                                     (wire.PARKED, "--batch=bad", "parked")):
            jobs.append(self.submit("k", *HANDLED, flag))
            worker.results(len(jobs), worker.jobs(1), outcome=outcome)
            self.wait_state(jobs[-1], state)
        self.cluster.muster("cancel", *jobs)
        self.muster("parked", "delete", jobs[-1])
        self.wait_state(self.submit("k", *HANDLED, "--after=good", "--run-if=failed"), "cancelled")
        self.assert_handled(dict(zip(jobs[1:], ["discarded", "parked", "parked"])))

    def test_a_kill_while_a_backlog_is_cancelled(self) -> None:
        count = 20_000
        self.muster("submit", "--file=-", *HANDLED, stdin='{"kind": "k"}\n' * count)
        self.cluster.restart_broker()  # Now the jobs are not in memory.
        cancel = self.cluster.start_muster("cancel", "cancel", "--kind=k")
        wait_for(lambda: self.json("queues")[0]["cancelled"], "the first slice")
        self.cluster.restart_broker()
        self.assertEqual(cancel.wait(), 0)
        [queue] = self.json("queues")
        self.assertEqual((queue["cancelled"], queue["ready"]), (count, count))


class Running(Handled):
    def setUp(self) -> None:
        super().setUp()
        self.jobs = [self.submit("k", "[1]", *HANDLED, *flags) for flags in SHAPES]
        self.worker = self.cluster.raw_worker(kinds=["k"], credit=len(SHAPES))
        self.runs = self.worker.jobs(len(SHAPES))

    def assert_handlers_wait(self) -> None:
        self.assert_handled(dict.fromkeys(self.jobs, "cancelled"))
        for handler in self.handlers():
            self.assertIn("must stop first", self.muster("show", handler["id"]).out)

    def assert_handlers_run(self) -> None:
        self.cluster.start_worker(kinds={"undo": "cat"})
        for handler in self.handlers():
            self.assertEqual(self.wait_state(handler["id"], "completed")["result"], [1])
        self.assert_handled(dict.fromkeys(self.jobs, "cancelled"))
        self.assertEqual(self.json("groups", "default"), [])
        self.kill_broker_and_verify()

    def stop_runs(self) -> None:
        self.assert_handlers_wait()
        self.worker.results(1, self.runs, outcome=wire.CANCELLED)

    def reconnect_worker(self) -> None:
        old, self.worker = self.worker, self.cluster.raw_worker(hello=False)
        self.worker.session, self.worker.number = old.session, old.number
        self.worker.hello(kinds=["k"], held=[(job, run, 1) for job, run in self.runs.items()])

    def test_the_handler_waits_for_the_run(self) -> None:
        self.muster("cancel", "--all", "--state=running")
        self.stop_runs()
        self.assert_handlers_run()

    def test_a_kill_after_the_cancel(self) -> None:
        self.muster("cancel", *self.jobs)
        self.kill_broker_and_verify()
        self.cluster.start_broker()
        self.assert_handlers_wait()
        self.reconnect_worker()
        self.stop_runs()
        self.assert_handlers_run()

    def test_a_cancel_before_the_worker_is_back(self) -> None:
        self.cluster.restart_broker()
        self.muster("cancel", *self.jobs)
        self.reconnect_worker()
        self.stop_runs()
        self.assert_handlers_run()

    def test_the_run_has_stopped_while_the_broker_was_down(self) -> None:
        self.cluster.restart_broker()
        self.muster("cancel", *self.jobs)
        self.runs = {}
        self.reconnect_worker()
        self.assert_handlers_run()

    def test_the_worker_never_comes_back(self) -> None:
        self.muster("cancel", *self.jobs)
        self.cluster.restart_broker(restart_grace="100ms")
        self.assert_handlers_run()

    def test_cancelled_handlers_leave_no_groups(self) -> None:
        for _ in range(2):
            self.muster("cancel", "--all")
        self.worker.results(1, self.runs, outcome=wire.CANCELLED)
        wait_for(lambda: not self.json("groups", "default"), "no groups")
        self.kill_broker_and_verify()


if __name__ == "__main__":
    main()
