"""The base class for tests of `muster-worker --app`, with handlers/app.py as the application."""
import json

from lib.cluster import HANDLERS, WORKER_READY, Case
from lib.programs import bin_folder, save_atomically, wait_for

PYTHON = ["/usr/bin/python3", "-IS", str(HANDLERS / "app.py")]
# `exit` keeps a shell as the parent.
APP = '--app=/usr/bin/python3 -IS "$HANDLERS/app.py"; exit $?'


class App(Case):
    def write_hello_file(self, text=None, **more):
        line = {"hello": 1, "slots": 10, "kinds": ["a"], "later": True, **more}
        save_atomically(self.cluster.folder / "hello.json", text or json.dumps(line))

    def launch_worker(self, *flags, **more):
        command = [bin_folder() / "muster-worker", "--broker", self.cluster.endpoints["backend"]]
        return self.cluster.start("worker", [*command, *flags], **more)

    def start_app_worker(self, *flags, hello=None, **more):
        self.write_hello_file(**hello or {})
        worker = self.launch_worker(APP, *flags, **more)
        worker.wait_ready(WORKER_READY)
        return worker

    def submit_with_args(self, *words, kind="a", **args):
        return self.submit(kind, json.dumps(args), *words)

    def submit_and_wait_for_start(self, *words, **args):
        """Submits a job, waits until a process has received it, and returns (job ID, process
        ID)."""
        job = self.submit_with_args(*words, **args)
        return job, int(self.wait_handled("job", job)[0][2])

    def run_for_result(self, *words, kind="a", **args):
        return self.json("submit", kind, json.dumps(args), *words, "--wait")["result"]

    def wait_for_log_text(self, worker, text):
        wait_for(lambda: text in worker.log(), lambda: f"{text!r} in {worker.log()}")

    def assert_completed_without_failures(self, *jobs):
        for job in jobs:
            self.assertEqual(self.wait_state(job, "completed", "parked")["failures"], 0)
            self.assertEqual(self.show(job)["state"], "completed")

    def wait_parked_error(self, job):
        error = self.wait_state(job, "parked")["error"]
        return error["code"], error["message"]
