"""Tests that a blocked Node.js process keeps only the jobs that it has started. A withdrawal takes
seconds, so each test runs its variants side by side, on a queue each."""
import json
import os
import signal
from typing import Any

from lib.bullmq import ON_MUSTER, BullmqCase
from lib.main import main
from lib.programs import Program, let_time_pass, wait_for
from lib.relay import Link

# "work" has a worker as its child, and "app" has one as its parent.
MODES = ("bullmq", "work", "app")
RETURNING = "that it has not started"


class Variant:
    """A queue, whose jobs are numbered from 0, and the process that serves it first."""

    def __init__(self, case: BullmqCase, mode: str, jobs: list[dict[str, Any]], *flags: str,
                 **environment: str) -> None:
        self.case = case
        self.mode = mode
        self.queue = f"{mode}{case.cluster.started}"
        self.ids: list[str] = []
        for args in jobs:
            self.submit(**args)
        self.first = self.start(*flags, **environment)

    def submit(self, **args: Any) -> None:
        text = json.dumps({"n": [self.queue, len(self.ids)], **args})
        self.ids.append(self.case.submit(self.queue, "-", f"--queue={self.queue}",
                                         "--max-attempts=1", stdin=text))

    def start(self, *flags: str, **environment: str) -> Program:
        case = self.case
        cluster = case.cluster
        environment["QUEUE"] = self.queue
        if self.mode != "app":
            imports = () if self.mode == "work" else ON_MUSTER
            return case.start_node(*imports, "blocked.cjs", self.mode, folder=None, **environment)
        name = f"worker{cluster.started}"
        command = cluster.worker_command("--app=exec node blocked.cjs work", *flags, name=name,
                                         slots=10)
        return cluster.start(name, command, environment, cwd=case.folder)

    def started(self, program: Program | None = None) -> list[int]:
        return [number for (queue, number), pid in self.case.notes("started")
                if queue == self.queue and (not program or pid in program.tree())]

    def await_starts(self, count: int) -> None:
        wait_for(lambda: len(self.started()) >= count,
                 lambda: f"{count} starts on {self.queue}: {self.started()}")

    def await_withdrawal(self) -> None:
        wait_for(lambda: RETURNING in self.first.log(), f"a withdrawal on {self.queue}")

    def outcomes(self, number: int) -> list[str]:
        job = self.case.wait_state(self.ids[number], "completed", "parked")
        return [attempt["outcome"] for attempt in job["attempts"]]

    def assert_each_ran_once(self) -> None:
        for job in self.ids:
            self.case.wait_state(job, "completed")
        self.case.assertCountEqual(self.started(), range(len(self.ids)), self.queue)
        self.case.assertEqual(self.case.notes("error"), [])


class Blocked(BullmqCase):
    def await_only_first_workers(self, count: int) -> None:
        """The base class has a worker too."""
        wait_for(lambda: len(self.json("workers")) == count + 1, "the other workers have left")

    def test_read_unread_and_half_written_jobs_go_to_another_worker(self) -> None:
        variants = [Variant(self, mode, [{"wait": "gate"}, {"block": "gate"}, {}, {}, {}, {}])
                    for mode in MODES]
        for one in variants:
            one.await_starts(2)
            for size in 0, 200_000, 200_000, 200_000:
                one.submit(padding="x" * size)
        others = [one.start() for one in variants]
        for one, other in zip(variants, others):
            for number in range(2, 10):
                self.assertEqual(one.outcomes(number), ["completed"])
            other.stop()
        self.await_only_first_workers(len(variants))
        (self.folder / "gate").touch()
        for one in variants:
            for _ in range(10):
                one.submit(wait="all slots")
        for one in variants:
            one.await_starts(20)
        (self.folder / "all slots").touch()
        for one in variants:
            one.assert_each_ran_once()
            self.assertCountEqual(one.started(one.first), [0, 1, *range(10, 20)])

    def test_a_process_is_suspended_at_each_point_of_a_start(self) -> None:
        kept = {"before the mark": [], "after the mark": [0], "after the check": [0]}
        variants = {Variant(self, mode, [{}, {}], STOP_AT=point): numbers
                    for mode in ("bullmq", "work") for point, numbers in kept.items()}
        self.await_notes("stopped", len(variants))
        others = [one.start() for one in variants]
        for one, other in zip(variants, others):
            for job in one.ids[len(variants[one]):]:
                self.wait_state(job, "completed")
            other.stop()
        self.await_only_first_workers(len(variants))
        for one, numbers in variants.items():
            one.first.signal(signal.SIGCONT)
            one.submit()
            one.assert_each_ran_once()
            self.assertEqual(one.started(one.first), [*numbers, 2])

    def test_a_lone_worker_returns_its_jobs_once_and_keeps_their_order(self) -> None:
        """A process that idles regains its slots, so the second job must not wait for the disk."""
        self.let_jobs_start_without_a_write()
        jobs: list[dict[str, Any]] = [{"block": "first"}, {"block": "second"}, *[{}] * 10]
        variants = [Variant(self, mode, jobs) for mode in MODES]
        for one in variants:
            one.await_withdrawal()
            self.wait_state(one.ids[1], "ready")
        (self.folder / "first").touch()
        for one in variants:
            one.await_starts(2)
        for one in variants:
            self.assertEqual(self.show(one.ids[2])["state"], "ready", one.queue)
        (self.folder / "second").touch()
        for one in variants:
            one.assert_each_ran_once()
            self.assertEqual(one.started(), list(range(12)), one.queue)
            self.assertEqual(one.first.log().count(RETURNING), 1)

    def test_returned_jobs_keep_their_order_if_the_broker_stores_them_late(self) -> None:
        hold = self.restart_broker_with_sync_hold()
        self.let_jobs_start_without_a_write()
        variants = [Variant(self, mode, [{"block": "gate"}, *[{}] * 11]) for mode in MODES]
        for one in variants:
            one.await_starts(1)
        hold.touch()
        for one in variants:
            one.await_withdrawal()
        (self.folder / "gate").touch()
        let_time_pass(2, "the slow commit")
        hold.unlink()
        for one in variants:
            one.assert_each_ran_once()
            self.assertEqual(one.started(), list(range(12)), one.queue)

    def test_started_jobs_end_as_usual_after_a_long_block(self) -> None:
        manual = Variant(self, "manual", [{}, {"block": "gate"}])
        crashing = Variant(self, "app", [{"block": "gate", "crash": True}], "--slots=1")
        manual.await_starts(2)
        crashing.await_starts(1)
        draining = Variant(self, "app", [{"block": "gate"}, {}])
        draining.await_starts(1)
        self.wait_state(draining.ids[1], "running")
        draining.first.signal(signal.SIGTERM)
        draining.await_withdrawal()
        (self.folder / "gate").touch()
        manual.assert_each_ran_once()
        self.assertEqual(crashing.outcomes(0), ["failed"])
        self.assertEqual((draining.first.wait(), draining.started()), (0, [0]))
        self.assertEqual(self.notes("stop hook"), [[]])

    def test_a_worker_keeps_its_job_through_a_stall_but_not_a_crash(self) -> None:
        link = Link()
        self.addCleanup(link.close)
        stalled = Variant(self, "bullmq", [{"wait": "gate"}],
                          MUSTER_BACKEND=link.to(self.cluster.endpoints["backend"]))
        killed = Variant(self, "bullmq", [{"wait": "gate"}])
        for one in stalled, killed:
            one.await_starts(1)
            one.start()
        link.stall()
        let_time_pass(float(os.environ.get("MUSTER_STALL_SECONDS", 1)), "the stall")
        killed.first.signal_tree(signal.SIGKILL)
        killed.await_starts(2)  # so the stall has outlasted a lease
        link.resume()
        (self.folder / "gate").touch()
        self.assertEqual(stalled.outcomes(0), ["completed"])
        self.assertEqual(stalled.started(), [0])


if __name__ == "__main__":
    main()
