"""A process of Python handlers: its one event loop, what Sentry gets, and its memory."""
import itertools
import json
import pathlib
import sys
import unittest

from lib.cluster import Case
from lib.conformance.peers import Worker
from lib.main import main
from lib.pages import TOP
from lib.programs import bin_folder, wait_for
from lib.sdk import DJANGO_PYTHON

JOBS = pathlib.Path(__file__).resolve().parent / "apps"
ENVIRONMENT = {"PYTHONPATH": f"{TOP}/client/sdk/python:{JOBS}", "PYTHONDONTWRITEBYTECODE": "1"}
KINDS = "plain", "async", "decorated"
CHECK_WORKER = """import muster
def run(kind, **options):
    return muster.wait_for(muster.prepare(kind, {}, max_attempts=1, **options).submit().id)
assert run("exit", on_failure="exit:failed").error["code"] == "SystemExit"
assert muster.wait_for(muster.list_jobs(kind="exit:failed")[0].id).result is True
assert "killed" not in run("wait", run_timeout="200ms").error["message"]
for kind in "decorated", "lambda", "partial", "object", "step", "own-loop":
    assert (job := run(kind)).result is True, job
"""
CHECK_FAKE = """import asyncio, loops, muster.testing
async def test():
    await loops.Pool().start()
    with muster.testing.Fake() as fake:
        await loops.step.asubmit()
        assert [job.result for job in await fake.arun()] == [True]
asyncio.run(test())
"""


class OneLoop(Case):
    broker_first = False

    def run_python(self, code, **more):
        program = self.cluster.start("python", [sys.executable, "-c", code], ENVIRONMENT | more)
        self.assertEqual(program.wait(), 0, program.log())

    def test_each_coroutine_runs_on_the_loop_of_the_start_hook(self):
        for slots in 1, 10:
            up = self.cluster.start("up", [
                bin_folder() / "muster", "up", "--data", self.cluster.folder / f"data{slots}",
                "--listen=127.0.0.1:0", f"--slots={slots}", "--", sys.executable, "-m", "muster",
                "loops"], ENVIRONMENT)
            self.run_python(CHECK_WORKER, MUSTER_URL=up.wait_ready(r"up: ready url=(\S+)")[1])
            up.stop()

    def test_the_fake_uses_the_loop_of_the_test(self):
        self.run_python(CHECK_FAKE)


@unittest.skipUnless(DJANGO_PYTHON.exists(), "tests/integration/sdk/frameworks.sh has not been run")
class Sentry(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.worker = Worker(self.cluster, [DJANGO_PYTHON, JOBS / "tracked.py"], **ENVIRONMENT)
        self.assertIn("hello", self.worker.hello)
        self.ids = map(str, itertools.count())

    def start_job(self, kind, **args):
        id = next(self.ids)
        self.worker.send({"id": id, "token": id, "kind": kind, "queue": "default", "attempt": 1,
                          "args": args})
        return id

    def await_report(self, id, key="answered"):
        while not (value := self.worker.said.get(id, {}).get(key)):
            self.worker.merge_report_line(self.worker.receive())
        return value

    def test_each_failure_is_one_error_with_its_own_tags_and_trace(self):
        failed = []
        for kind, how in itertools.product(KINDS, ("ok", "fail", "snooze", "hang")):
            id = self.start_job(kind, how=how)
            failed += [{id: how}] * (how in ("fail", "hang"))
            self.await_report(id, "log" if how == "hang" else "answered")
            if how == "hang":
                self.worker.send({"stop": "timeout", "token": id, "interrupt": True})
            wait_for(lambda: self.worker.program.out().count("\n") >= len(failed), "the error")
        self.worker.hang_up()
        events = [*map(json.loads, self.worker.program.out().splitlines())]
        self.assertEqual([event["tags"] for event in events],
                         [{"region": "eu", "started": "yes", "trace": event["trace"], **own}
                          for event, own in zip(events, failed)])
        self.assertEqual(len({event["trace"] for event in events}), len(failed))

    def count_blocks_after(self, jobs):
        plans = zip(itertools.cycle(KINDS), itertools.cycle(["fail", "snooze"] + ["ok"] * 198))
        for _ in range(jobs // 10):
            for id in [self.start_job(kind, how=how) for kind, how in itertools.islice(plans, 10)]:
                self.await_report(id)
        return self.await_report(self.start_job("memory"), "ok")

    def test_memory_stays_flat(self):
        before = self.count_blocks_after(1000)
        # Keeping one object of each job, or the run of each failure, would exceed this.
        self.assertLess(self.count_blocks_after(20000) - before, 2000)


if __name__ == "__main__":
    main()
