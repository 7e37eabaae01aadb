"""Tests the example cron-service. A schedule calls an application's route with its secret, retries
until it succeeds, and records each run. A remote caller triggers a schedule over HTTP."""
import http.server
import json
import pathlib
import shlex
import shutil
import subprocess
import threading
import unittest

from lib.main import main
from lib.programs import wait_for
from lib.web import WebCase

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/cron-service"
SECRET = "s3cret"


class Application(http.server.BaseHTTPRequestHandler):
    """A typical cron route: it checks the secret, and then does its work."""

    def record_and_answer(self):
        calls = self.server.calls
        calls.append(self)
        size = int(self.headers.get("Content-Length", 0))
        self.sent = self.rfile.read(size).decode()
        status, text = 401, "who are you?"
        if self.headers["Authorization"] == f"Bearer {SECRET}":
            status, text = self.server.faults.pop(0) if self.server.faults else (
                200, json.dumps({"calls": len(calls)}))
        self.send_response(status)
        if status == 302:
            self.send_header("Location", f"http://localhost:{self.server.server_port}/elsewhere")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = record_and_answer

    def log_message(self, *_):
        pass


class Cron(WebCase):
    kinds = {"cron.call": f"exec {shlex.quote(str(EXAMPLE))}/call.py"}

    def setUp(self):
        self.application = http.server.HTTPServer(("127.0.0.1", 0), Application)
        self.application.calls, self.application.faults = [], []
        thread = threading.Thread(target=self.application.serve_forever, args=(0.02,))
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(self.application.server_close)
        self.addCleanup(self.application.shutdown)
        super().setUp()

    def make_cluster(self):
        cluster = super().make_cluster()
        url = f"http://127.0.0.1:{self.application.server_port}/"
        cluster.environment.update(APP_URL=url, CRON_SECRET=SECRET)
        return cluster

    def start_example_scheduler(self, **changes):
        """Starts a scheduler with the example's schedules, changed to shorter times."""
        text = (EXAMPLE / "schedules.yaml").read_text()
        for old, new in {"exponential:30s:1h": "fixed:20ms", **changes}.items():
            self.assertIn(old, text)
            text = text.replace(old, new)
        file = self.cluster.folder / "schedules.yaml"
        file.write_text(text)
        self.cluster.start_muster("scheduler", "scheduler", file).wait_ready(
            "^muster scheduler: ready")

    def submit_cron_call(self, args, **more):
        return self.submit("cron.call", json.dumps(args), "--backoff=fixed:20ms", **more)

    def test_on_schedule(self):
        """The route is busy, then broken; the third call is answered."""
        self.application.faults = [(503, "busy"), (500, "broken")]
        self.start_example_scheduler(**{'cron: "0 7 * * mon-fri"': "every: 1s",
                                        "timezone: Europe/Berlin": "priority: 5"})

        def fired_runs():
            runs = self.json("schedule", "history", "digest")
            return [run for run in runs if run["verdict"] == "fired"]
        run = wait_for(fired_runs, "a run")[-1]
        job = self.wait_state(run["job"], "completed")
        self.assertEqual((job["result"]["status"], job["result"]["answer"]), (200, {"calls": 3}))
        self.assertEqual([attempt["outcome"] for attempt in job["attempts"]],
                         ["failed", "failed", "completed"])
        self.assertEqual(job["attempts"][0]["message"],
                         "/api/cron/digest: 503 Service Unavailable busy")
        first, second = self.application.calls[:2]
        self.assertEqual((first.command, first.path), ("GET", "/api/cron/digest"))
        self.assertEqual({call.headers["Idempotency-Key"] for call in (first, second)},
                         {job["id"]})
        self.assertEqual(first.headers["X-Nominal-Time"], run["nominal_time"].replace(".000", ""))

    def test_what_is_refused(self):
        """A permanent refusal parks the job, and the secret is not sent on to a redirect's
        target."""
        self.application.faults = [(404, ""), (302, "")]
        for code in (404, 302):
            job = self.wait_state(self.submit_cron_call({"path": "/gone"}), "parked")
            self.assertIn(f"/gone: {code} ", job["error"]["message"])
        self.assertEqual({call.path for call in self.application.calls}, {"/gone"})
        for args in ({}, {"path": "http://elsewhere/"}, "/gone"):
            job = self.wait_state(self.submit_cron_call(args), "parked")
            self.assertIn('a "path" that begins with /', job["error"]["message"])

    def test_a_body(self):
        job = self.submit_cron_call({"path": "/x", "method": "POST", "body": {"n": 1}})
        self.wait_state(job, "completed")
        [call] = self.application.calls
        self.assertEqual((call.command, call.sent), ("POST", '{"n": 1}'))

    @unittest.skipUnless(shutil.which("curl"), "needs curl")
    def test_from_elsewhere(self):
        self.start_example_scheduler()

        def run_trigger_script(name):
            return subprocess.run(
                [EXAMPLE / "trigger.sh", name], capture_output=True, text=True, check=False,
                env={"PATH": "/usr/bin:/bin", "MUSTER_URL": self.url, "MUSTER_WEB_TOKEN": "t"})
        done = run_trigger_script("digest")
        self.assertEqual(done.returncode, 0, done)
        job = json.loads(done.stdout)["job"]
        self.assertEqual(self.wait_state(job, "completed")["result"]["answer"], {"calls": 1})
        [run] = self.json("schedule", "history", "digest")
        self.assertEqual((run["reason"], run["job"]), ("trigger", job))
        done = run_trigger_script("no/such")
        self.assertEqual((done.returncode, json.loads(done.stdout)["detail"]),
                         (22, "no such schedule: no/such"))


if __name__ == "__main__":
    main()
