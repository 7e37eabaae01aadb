"""Jobs that ignore their stop get an exception before their process is killed, in each library.

The worker's times are fixed, so the cases of a test run at once, each with a worker of its own."""
import collections
import json
import pathlib
import shlex
import shutil
import signal
import sys

from lib import sdk
from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for

JOBS = pathlib.Path(__file__).resolve().parent / "hung"
PYTHON = [sys.executable, "-B", JOBS / "jobs.py"]
RUBY = ["ruby", "-I", sdk.TOP / "client/sdk/ruby/lib", JOBS / "jobs.rb"]
GEVENT = [sdk.TOP / "build/frameworks/python/bin/python", "-Bm", "gevent.monkey", JOBS / "jobs.py"]

Hang = collections.namedtuple("Hang", "command how kind slots cleans_up logs",
                              defaults=("waits", "hang", 10, True, "ask_the_bank"))


class HungJobs(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # many processes start at once

    def setUp(self):
        sdk.skip_without_node_tools()
        if not shutil.which("ruby"):
            self.skipTest("ruby is not installed")
        super().setUp()
        bundle = self.cluster.folder / "jobs.cjs"
        sdk.run_for_stdout("node_modules/.bin/esbuild", JOBS / "jobs.js", "--bundle",
                           "--platform=node", "--alias:muster-jobs=./src/node.ts",
                           "--alias:muster-jobs/worker=./src/worker.ts", f"--outfile={bundle}",
                           cwd=sdk.LIBRARY)
        self.in_each_library = [Hang(RUBY), Hang(PYTHON),
                                Hang(["node", bundle], logs="the job did not stop")]
        self.workers = []

    def start_worker(self, hang, drain_timeout="0s"):
        """Starts a worker for a new queue, and returns the option that names the queue."""
        queue = f"--queue=q{len(self.workers)}"
        self.workers.append(self.cluster.start("worker", [
            bin_folder() / "muster-worker", "--broker", self.cluster.endpoints["backend"], queue,
            f"--slots={hang.slots}", f"--drain-timeout={drain_timeout}",
            f"--app=exec {shlex.join(map(str, hang.command))}"],
            {"PYTHONPATH": str(sdk.TOP / "client/sdk/python")}))
        return queue

    def submit_hang(self, hang, *options):
        return self.submit(hang.kind, json.dumps({"how": hang.how}), "--max-attempts=1", *options)

    def list_events(self, job):
        return sorted(event for event, id in self.cluster.handled() if id == job)

    def assert_interrupted(self, hang, job, state, errors):
        with self.subTest(hang=hang, state=state):
            self.assertEqual(self.wait_state(job, state)["failures"], errors)
            log = wait_for(lambda: self.show(job)["attempts"][0]["log"], "the process has ended")
            self.assertIn(hang.logs, log)
            self.assertEqual(self.list_events(job),
                             ["cleanup"] * hang.cleans_up + ["error"] * errors + ["start"])

    def test_a_time_limit_is_one_error_and_a_cancel_is_none(self):
        cancelled = [(hang, self.submit_hang(hang, self.start_worker(hang)))
                     for hang in self.in_each_library]
        for _, job in cancelled:
            self.wait_handled("start", job)
            self.muster("cancel", job)
        hangs = [*self.in_each_library, Hang(PYTHON, "blocks", cleans_up=False),
                 Hang(PYTHON, "blocks", slots=1), Hang(PYTHON, "blocks", "async"),
                 Hang(PYTHON, "waits", "async"), Hang(PYTHON, "waits", "decorated"),
                 *[Hang(GEVENT, "blocks")] * GEVENT[0].exists()]
        late = [(hang, self.submit_hang(hang, self.start_worker(hang), "--run-timeout=1s"))
                for hang in hangs]
        for hang, job in late:
            self.assert_interrupted(hang, job, "parked", errors=1)
        for hang, job in cancelled:
            self.assert_interrupted(hang, job, "cancelled", errors=0)

    def test_a_deploy_is_no_error(self):
        hangs = [*self.in_each_library, Hang(RUBY, "logs"), Hang(PYTHON, "spins")]
        jobs = [(hang, self.submit_hang(hang, queue))
                for hang in hangs for queue in [self.start_worker(hang)] * 2]
        for _, job in jobs:
            self.wait_handled("start", job)
        for worker in self.workers:
            worker.signal(signal.SIGTERM)
        for worker in self.workers:
            self.assertEqual(worker.wait(), 0)
            self.assertNotIn("invalid line", worker.log())
        for hang, job in jobs:
            self.assert_interrupted(hang, job, "ready", errors=0)

    def test_the_other_jobs_of_the_process_finish_first_or_clean_up_too(self):
        def start_pair(command, drain_timeout):
            hang = Hang(command, "ends late")
            queue = self.start_worker(hang, drain_timeout)
            return self.submit_hang(hang, queue), self.submit_hang(hang, queue, "--run-timeout=1s")
        patient = [start_pair(command, "1m") for command in (RUBY, PYTHON)]
        hurried = [start_pair(command, "0s") for command in (RUBY, PYTHON)]
        for other, late in hurried:
            for job in other, late:
                wait_for(lambda: self.show(job)["attempts"], "the process has ended")
                self.assertEqual(self.show(job)["attempts"][0]["outcome"], "released")
                self.assertEqual({*self.list_events(job)}, {"start", "cleanup"})
        for _, late in patient:
            self.assertEqual(self.list_events(late), ["start"])
        self.cluster.open_gate()
        for other, _ in patient + hurried:
            self.wait_state(other, "completed")


if __name__ == "__main__":
    main()
