"""Jobs that ignore their stop are interrupted before their process is killed.

The worker's times are fixed, and a busy machine may miss them. So each end of the channel is tested
alone, while the test plays the other one."""
import collections
import contextlib
import itertools
import json
import pathlib
import shlex
import shutil
import signal
import socket
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from lib import sdk
from lib.cluster import Case
from lib.conformance.peers import Worker
from lib.main import main
from lib.programs import PATIENCE, alive, wait_for
from lib.sdk import DJANGO_PYTHON

JOBS = pathlib.Path(__file__).resolve().parent / "hung"
PYTHON = [sys.executable, "-B", JOBS / "jobs.py"]
GEVENT = [DJANGO_PYTHON, "-Bm", "gevent.monkey", JOBS / "jobs.py"]
DJANGO = [DJANGO_PYTHON, "-B", JOBS / "jobs.py", "django"]
RUBY = ["ruby", "-I", sdk.TOP / "client/sdk/ruby/lib", JOBS / "jobs.rb"]
REASONS = "timeout", "cancel", "drain"

needs_frameworks = unittest.skipUnless(DJANGO_PYTHON.exists(),
                                       "tests/integration/sdk/frameworks.sh has not been run")


class Libraries(Case):
    broker_first = False
    ids = map(str, itertools.count())

    @contextlib.contextmanager
    def process(self, command, slots=10, **case):
        self.worker = Worker(self.cluster, command, MUSTER_SLOTS=str(slots),
                             PYTHONPATH=str(sdk.TOP / "client/sdk/python"))
        with self.subTest(slots=slots, **case):
            self.assertIn("hello", self.worker.hello)
            yield
        self.worker.program.kill()

    def send_job(self, kind, how="waits", **more):
        id = next(self.ids)
        self.worker.send({"id": id, "token": id, "kind": kind, "queue": "default", "attempt": 1,
                          "args": {"how": how}, **more})
        return id

    def start_job(self, kind="hang", how="waits", **more):
        self.wait_handled("start", id := self.send_job(kind, how, **more))
        if how == "blocks":  # an exception that comes before the system call is another case
            threads = pathlib.Path(f"/proc/{self.worker.program.pid}/task")
            wait_for(lambda: all("State:\tS" in path.read_text()
                                 for path in threads.glob("*/status")), "all threads sleep")
        return id

    def stop(self, reason, *jobs, **more):
        """Sends all lines in one write, as the worker does."""
        lines = [json.dumps({"stop": reason, "token": job, **more}) + "\n" for job in jobs]
        self.worker.socket.sendall("".join(lines).encode())

    def await_report(self, job, key="answered"):
        deadline = time.monotonic() + PATIENCE  # a hung job may report progress for ever
        while not self.worker.said.get(job, {}).get(key):
            self.assertLess(time.monotonic(), deadline, f"job {job} lacks `{key}`")
            if "token" in (line := self.worker.receive()):
                self.worker.merge_report_line(line)
        return self.worker.said[job]

    def list_events(self, job):
        return [event for event, id in self.cluster.handled() if id == job]

    def assert_still_runs(self, job):
        """The answer to a later job shows that the event loop has handled the stop."""
        self.await_report(self.send_job("ping"))
        self.assertFalse(self.worker.said.get(job, {}).get("answered"))
        self.assertNotIn("unlock", self.list_events(job))

    def assert_interrupted(self, job, reason, logs="ask_the_bank"):
        said = self.await_report(job)
        self.assertNotIn("ok", said)
        self.assertIn(logs, said["log"])
        if reason == "drain":
            self.assertNotIn("failed with", said["log"])
        if reason == "timeout":
            self.wait_handled("error", job)
        events = self.list_events(job)
        self.assertEqual(events.count("error"), reason == "timeout")
        self.assertEqual([event for event in events if event != "error"],
                         ["start", "cleanup", "unlock"])

    def check_hang(self, command, kind="hang", how="waits", reason="timeout", slots=10, **more):
        with self.process(command, slots, kind=kind, how=how, reason=reason):
            count = 2 if reason == "drain" else 1
            jobs = [self.start_job(kind, how, **more) for _ in range(count)]
            self.stop(reason, *jobs)
            if kind != "hang" and how != "blocks":
                self.assert_still_runs(jobs[0])
            self.stop(reason, *jobs, interrupt=True)
            for job in jobs:
                self.assert_interrupted(job, reason)
            if reason == "cancel":
                self.assert_summary_names_the_bank(jobs[0])

    @unittest.skipUnless(shutil.which("ruby"), "ruby is not installed")
    def test_ruby_cleans_up_and_only_a_time_limit_is_an_error(self):
        for reason in REASONS:
            self.check_hang(RUBY, reason=reason)
        self.check_hang(RUBY, how="logs", reason="drain")

    def test_python_cleans_up_and_only_a_time_limit_is_an_error(self):
        for reason in REASONS:
            self.check_hang(PYTHON, reason=reason)
        self.check_hang(PYTHON, how="spins", reason="drain")
        self.check_hang(PYTHON, how="blocks", slots=1)

    def assert_summary_names_the_bank(self, job):
        self.assertRegex(self.await_report(job)["log"],
                         r"\nfailed with .*Stopped.*\n(  at .*\n)?  at .*ask_the_bank\n(.*\n)?\Z")

    @unittest.skipUnless(shutil.which("ruby"), "ruby is not installed")
    def test_a_ruby_handler_that_returns_late_shows_where_it_was(self):
        with self.process(RUBY):
            self.stop("timeout", job := self.start_job(how="finishes"))
            self.assert_summary_names_the_bank(job)

    def test_a_python_handler_that_returns_late_shows_where_it_was(self):
        with self.process(PYTHON):
            self.stop("timeout", job := self.start_job())
            self.assert_still_runs(job)
            self.cluster.open_gate(job)
            self.assert_summary_names_the_bank(job)

    def test_a_thread_that_never_wakes_is_reported(self):
        with self.process(PYTHON):
            self.stop("timeout", job := self.start_job(how="blocks"), interrupt=True)
            self.assertIn("ask_the_bank", self.await_report(job, "log")["log"])
            self.wait_handled("error", job)

    def test_a_python_hook_cannot_complete_an_interrupted_job(self):
        self.check_hang(PYTHON, reason="drain", meta="swallow")
        self.check_hang(PYTHON, "async", "awaits twice", "drain", meta="swallow")

    def test_a_handler_that_swallows_its_stop_does_not_complete(self):
        with self.process(PYTHON):
            self.stop("drain", job := self.start_job("swallow", "sleeps"))
            self.assertIn("release", self.await_report(job))

    def test_a_coroutine_may_await_in_its_cleanup(self):
        for kind, how in itertools.product(("async", "decorated"), ("awaits twice", "blocks")):
            self.check_hang(PYTHON, kind, how)
        with self.process(PYTHON, how="sleeps"):
            self.stop("cancel", job := self.start_job("async", "sleeps"))
            self.assert_interrupted(job, "cancel")

    def test_the_other_coroutines_of_a_blocked_loop_clean_up_too(self):
        with self.process(PYTHON):
            jobs = [self.start_job("async", how) for how in ["awaits"] * 8 + ["blocks"]]
            self.stop("drain", *jobs)
            self.stop("drain", *reversed(jobs), interrupt=True)
            for job in jobs:
                self.assert_interrupted(job, "drain")

    def test_the_threads_of_a_coroutine_are_interrupted(self):
        for kind in "to_thread", "decorated_to_thread", "executor":
            self.check_hang(PYTHON, kind)

    def test_a_stopped_coroutine_answers_when_its_thread_has_ended(self):
        with self.process(PYTHON):
            self.stop("drain", job := self.start_job("to_thread"))
            self.assert_still_runs(job)
            self.cluster.open_gate(job)
            self.assertIn("release", self.await_report(job))

    def test_a_process_pool_gets_the_function_itself(self):
        with self.process(PYTHON):
            self.assertEqual(self.await_report(self.send_job("process_pool", "a"))["ok"], "A")

    @needs_frameworks
    def test_gevent_wakes_a_blocked_job(self):
        self.check_hang(GEVENT, how="blocks")
        self.check_hang(GEVENT, "to_thread")

    @needs_frameworks
    def test_djangos_thread_does_not_block_the_loop(self):
        self.check_hang(DJANGO, "sync_to_async")
        with self.process(DJANGO):
            other = self.start_job("async", "awaits")
            self.stop("timeout", job := self.start_job("sync_to_async", "blocks"))
            self.assert_still_runs(job)
            self.stop("drain", job, other, interrupt=True)
            self.assert_interrupted(other, "drain")
            self.assert_still_runs(job)

    def test_typescript_hooks_wait_for_the_handler(self):
        sdk.skip_without_node_tools()
        bundle = self.cluster.folder / "jobs.cjs"
        sdk.run_for_stdout("node_modules/.bin/esbuild", JOBS / "jobs.js", "--bundle",
                           "--platform=node", "--alias:muster-jobs=./src/node.ts",
                           "--alias:muster-jobs/worker=./src/worker.ts", f"--outfile={bundle}",
                           cwd=sdk.LIBRARY)
        with self.process(["node", bundle]):
            for reason, hook in itertools.product(REASONS, ("none", "swallow", "retry")):
                self.stop(reason, job := self.start_job(how="gives up", meta=hook))
                self.stop(reason, job, interrupt=True)
                self.assert_still_runs(job)
                self.assertEqual(self.list_events(job).count("error"), reason == "timeout")
                self.cluster.open_gate(job)
                self.assert_interrupted(job, reason, logs="the job did not stop")
            self.stop("drain", job := self.start_job(how="finishes"), interrupt=True)
            self.assert_still_runs(job)
            self.cluster.open_gate(job)
            self.assertIn("ok", self.await_report(job))


Job = collections.namedtuple("Job", "id token")


class Process:
    """Starts a worker for a queue, and speaks for its first process. Later processes never get
    ready, so no job runs twice."""

    def __init__(self, case, queue, drain_timeout="0s"):
        self.case, self.queue = case, queue
        listener = case.enterContext(
            socket.create_server(str(case.cluster.folder / queue), family=socket.AF_UNIX))
        listener.settimeout(PATIENCE)
        command = shlex.join([sys.executable, str(JOBS / "lend_channel.py"), queue])
        self.worker = case.cluster.start_worker(
            f"--app=exec {command}", f"--drain-timeout={drain_timeout}", name=queue, queues=[queue],
            wait=False)
        with listener.accept()[0] as child:
            child.sendall(b'{"hello":1,"kinds":["hang"]}\n')
            pid, [channel], *_ = socket.recv_fds(child, 32, 1)
        self.pid, self.socket = int(pid), case.enterContext(socket.socket(fileno=channel))
        self.socket.settimeout(PATIENCE)
        lines = map(json.loads, case.enterContext(self.socket.makefile()))
        self.lines = (line for line in lines if "token" in line)

    def start_job(self, *options):
        id = self.case.submit("hang", f"--queue={self.queue}", "--max-attempts=1", *options)
        return Job(id, next(self.lines)["token"])

    def send(self, job, **line):
        with contextlib.suppress(ConnectionError):  # the kill does not wait for the test
            self.socket.sendall(json.dumps({"token": job.token, **line}).encode() + b"\n")

    def expect_stop(self, reason, *jobs, **more):
        self.case.assertCountEqual([next(self.lines) for _ in jobs],
                                   [{"stop": reason, "token": job.token, **more} for job in jobs])


class RealWorker(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}

    def assert_killed(self, process, job, state, not_before):
        """The job's last words are kept, but its answer does not count."""
        process.send(job, log="it hung here\n", discard=True)
        was_in_time = time.monotonic() < not_before
        wait_for(lambda: not alive(process.pid), "the kill")
        self.assertGreaterEqual(time.monotonic(), not_before)
        self.assertEqual(self.wait_state(job.id, state)["failures"], state == "parked")
        if was_in_time:
            wait_for(lambda: "it hung here" in str(self.show(job.id)["attempts"]), "the log")

    def check_time_limit(self):
        process, began = Process(self, "timeout"), time.monotonic()
        job = process.start_job("--run-timeout=1s")
        process.expect_stop("timeout", job)
        process.expect_stop("timeout", job, interrupt=True)
        self.assert_killed(process, job, "parked", not_before=began + 1 + 5 + 2)

    def check_cancel(self):
        process = Process(self, "cancel")
        job, began = process.start_job(), time.monotonic()
        self.muster("cancel", job.id)
        process.expect_stop("cancel", job)
        process.expect_stop("cancel", job, interrupt=True)
        self.assert_killed(process, job, "cancelled", not_before=began + 10 + 2)

    def check_deploy(self):
        process = Process(self, "deploy")
        jobs, began = [process.start_job(), process.start_job()], time.monotonic()
        process.worker.signal(signal.SIGTERM)
        process.expect_stop("drain", *jobs)
        process.expect_stop("drain", *jobs, interrupt=True)
        for job in jobs:
            self.assert_killed(process, job, "ready", not_before=began + 2 + 1)
        self.assertEqual(process.worker.wait(), 0)

    def check_other_job_is_interrupted_too(self):
        process = Process(self, "hurried")
        other, late = process.start_job(), process.start_job("--run-timeout=1s")
        process.expect_stop("timeout", late)
        process.expect_stop("drain", other, late, interrupt=True)
        for job in other, late:
            attempts = wait_for(lambda: self.show(job.id)["attempts"], "the process has ended")
            self.assertEqual(attempts[0]["outcome"], "released")

    def check_other_job_finishes_first(self):
        process = Process(self, "patient", drain_timeout="1m")
        other, late = process.start_job(), process.start_job("--run-timeout=1s")
        process.expect_stop("timeout", late)
        wait_for(lambda: "is not stopping" in process.worker.log(), "the job counts as stuck")
        process.send(other, ok=True)
        process.expect_stop("timeout", late, interrupt=True)
        self.wait_state(other.id, "completed")

    def test_the_interrupt_comes_before_the_kill(self):
        checks = [self.check_time_limit, self.check_cancel, self.check_deploy,
                  self.check_other_job_is_interrupted_too, self.check_other_job_finishes_first]
        with ThreadPoolExecutor(len(checks)) as pool:  # they mostly wait
            for future in [pool.submit(check) for check in checks]:
                future.result()


if __name__ == "__main__":
    main()
