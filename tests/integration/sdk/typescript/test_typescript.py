"""The TypeScript library's tarball with the real programs, Sentry and a browser."""
import json
import os
import pathlib
import re
import shutil
import signal
import tempfile

from lib import page, sdk
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.pages import FENCED
from lib.programs import marked, wait_for
from lib.sentry import start_fake_sentry
from lib.web import WebCase

FILES = pathlib.Path(__file__).resolve().parent / "apps"
SECRET = "made-up-key-4711"
GUIDE = (sdk.TOP / "docs/reference/typescript.md").read_text(encoding="utf-8")
SENTRY, = (text for _, text in FENCED.findall(GUIDE) if "Sentry.init" in text)
CAPTURE_CONSOLE = """import * as Sentry from "@sentry/node";
Sentry.init({ integrations: [Sentry.captureConsoleIntegration({ levels: ["error"] })] });
"""
BOTH = 'Sentry.addIntegration(Sentry.captureConsoleIntegration({ levels: ["error"] }));'
# Added for the test: SIGHUP ends the process, after Sentry has sent all its events.
FOR_TEST = """export const { setTag } = Sentry;
process.on("SIGHUP", () => Sentry.flush().then(() => process.exit()));"""
POOL = """console.log("opened");
process.once("SIGTERM", (signal) => setTimeout(() => {
  console.log("closed by", signal);
  process.exit();
}));"""


class Library(WebCase):
    broker_first = False  # This test starts no worker with --exec.
    # A browser can keep the processors busy for a while.
    settings = {"heartbeat": "5s", "lease": "60s", **SMALL_PAYLOAD}

    @classmethod
    def setUpClass(cls):
        library, = (path for path in sdk.pack_tarballs() if "linux" not in path.name)
        cls.project = pathlib.Path(tempfile.mkdtemp(prefix="muster-typescript-"))
        cls.addClassCleanup(shutil.rmtree, cls.project)
        (cls.project / "package.json").write_text('{"type": "module"}')
        shutil.copy(FILES / "jobs.js", cls.project)
        sdk.npm_install_offline(cls.project, library)
        for tool in "@sentry", "zod":
            (cls.project / "node_modules" / tool).symlink_to(sdk.LIBRARY / "node_modules" / tool)

    def start_web(self, *flags):
        self.cluster.start_broker()
        super().start_web(*flags)
        self.gate = str(self.cluster.folder / "gate")

    def start_worker(self, slots=10, **environment):
        return self.cluster.start_worker(f"--app=exec node {self.project}/jobs.js", slots=slots,
                                         environment={"API_KEY": SECRET, **environment})

    def handlers_pid(self):
        """Returns the ID of the process that runs the handlers."""
        pid, = (pid for pid, command in marked(self.cluster.marker) if command.startswith("node "))
        return pid

    def submit_job(self, kind, args=None, **options):
        return self.post("/v1/jobs", {"kind": kind, "args": args or {}, "max_attempts": 1,
                                      **options}, 201)

    def wait_for_end(self, job):
        return self.get(f"/v1/jobs/{job['id']}?wait=50s")

    def start_and_wait_for_progress(self, kind, args, **options):
        job = self.submit_job(kind, args, **options)
        wait_for(lambda: self.get(f"/v1/jobs/{job['id']}")["progress"], f"{kind} has begun")
        return job

    def cancel_and_assert_cancelled(self, job):
        self.assertLess(self.ask("POST", f"/v1/jobs/{job['id']}/cancel").status, 300)
        self.assertEqual(self.wait_for_end(job)["state"], "cancelled")

    def test_console_context_and_children(self):
        worker = self.start_worker()
        with self.subTest("wrappers of the console"):
            job = self.wait_for_end(self.submit_job("warn"))
            self.assertEqual(job["result"], ["after: a line", "before: a line"])
            self.assertEqual(job["attempts"][0]["log"], "a line\na group\n")
            self.assertEqual(worker.log().count("a line\n"), 1)
        with self.subTest("AsyncLocalStorage"):
            self.cancel_and_assert_cancelled(self.start_and_wait_for_progress("tenant",
                                                                              {"name": "acme"}))
            job = self.wait_for_end(self.submit_job("tenant"))
            self.assertEqual((job["state"], job["result"]), ("completed", None))
        with self.subTest("children that log, and that SIGTERM ends"):
            self.assertEqual(self.wait_for_end(self.submit_job("children"))["result"], "SIGTERM")

    def test_logs_lack_what_is_attached_to_an_error(self):
        worker = self.start_worker(slots=1)
        for kind in "throw", "forget", "crash", "rethrow":
            with self.subTest(kind):
                job = self.wait_for_end(self.submit_job(kind, {"message": "refused"}))
                self.assertRegex(job["attempts"][0]["log"], r"(?s)TypeError: refused\n +at .*"
                                 r"jobs\.js.*\nCaused by RangeError: the cause of .*\n")
                self.assertNotIn(SECRET, json.dumps(job))
                self.assertIn("uncaught exception: TypeError" if kind == "crash" else
                              f"job {job['id']} ({kind}) failed on attempt 1: TypeError",
                              worker.log())
                if kind != "rethrow":  # The handler `rethrow` prints the whole error itself.
                    self.assertNotIn(SECRET, worker.log())

    def test_sigterm_cuts_no_job(self):
        worker = self.start_worker()
        job = self.start_and_wait_for_progress("hold", {"file": self.gate})
        os.kill(self.handlers_pid(), signal.SIGTERM)
        worker.signal(signal.SIGTERM)
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual([attempt["outcome"] for attempt in self.wait_for_end(job)["attempts"]],
                         ["completed"])

    def test_shutdown_handlers_run_after_the_last_job(self):
        (self.project / "pool.js").write_text(POOL)
        worker = self.start_worker(SETUP="./pool.js")
        job = self.start_and_wait_for_progress("hold", {"file": self.gate})
        os.kill(self.handlers_pid(), signal.SIGTERM)
        wait_for(lambda: worker.out().count("opened") == 2, "another process has started")
        self.assertEqual(self.wait_for_end(self.submit_job("warn"))["state"], "completed")
        self.assertNotIn("closed", worker.out())
        self.cluster.open_gate()
        self.assertEqual([attempt["outcome"] for attempt in self.wait_for_end(job)["attempts"]],
                         ["completed"])
        wait_for(lambda: "closed" in worker.out(), "the old process has closed its pool")
        self.assertEqual(worker.stop(), 0)  # Stopping the worker sends no signal to the handlers.
        self.assertEqual(worker.out().count("closed by SIGTERM"), 2)

    def test_new_args_wait_for_new_code(self):
        old = self.start_worker()
        jobs = [self.submit_job("mail", args, max_attempts=1000, backoff="fixed:200ms")
                for args in ({"language": "de"}, {"language": "en", "cc": "ada"})]
        for job in jobs:
            error = wait_for(lambda job=job: self.show(job["id"])["error"], "a failure")
            self.assertEqual(error["code"], "invalid_args")
        old.stop()
        self.start_worker(LANGUAGES="en,de")
        self.assertEqual([self.wait_for_end(job)["state"] for job in jobs], ["completed"] * 2)

    def test_the_guides_keys_for_job_ids(self):
        guide = (sdk.TOP / "docs/moving/removing-bullmq.md").read_text(encoding="utf-8")
        advice = re.findall(r"(?m)^\| `jobId`.*?\| `(\w+)`(.*)", guide)
        self.assertEqual([(key, '`"ended"` for `removeOnComplete' in how) for key, how in advice],
                         [("idempotencyKey", True), ("idempotencyKey", False)])
        self.start_worker()
        tied = {"idempotency_key": "k", "idempotency_until": "ended"}
        job = self.start_and_wait_for_progress("hold", {"file": self.gate}, **tied)
        self.assertEqual(self.post("/v1/jobs", {"kind": "hold", **tied})["id"], job["id"])
        self.cancel_and_assert_cancelled(job)
        self.assertFalse(self.submit_job("hold", {"file": self.gate}, **tied)["duplicate"])

    def test_sentry_gets_each_failure_once(self):
        setups = {"hooks": SENTRY, "console": CAPTURE_CONSOLE, "both": SENTRY + BOTH}
        for name, setup in setups.items():
            with self.subTest(name):
                received = []
                (self.project / f"{name}.js").write_text(f"{setup}\n{FOR_TEST}")
                self.end_jobs_in_every_way(SETUP=f"./{name}.js",
                                           SENTRY_DSN=start_fake_sentry(self, received.append))
                events = {event["exception"]["values"][-1]["value"]: event for event in received}
                self.assertCountEqual(events, ["tagged", "throw", "forget", "rethrow", "parked",
                                               "The operation was aborted"])
                self.assertEqual(len(received), len(events))
                cause, error = events["throw"]["exception"]["values"]
                self.assertEqual((cause["type"], error["type"]), ("RangeError", "TypeError"))
                self.assertEqual(error["stacktrace"]["frames"][-1]["function"], "errorWithSecret")
                self.assertNotIn(SECRET, json.dumps(events["tagged"]))
                self.assertEqual(events["tagged"]["tags"]["own"], "set")
                if name != "console":
                    self.assertNotIn("own", events["throw"].get("tags", {}))

    def start_worker_with_sentry(self, **environment):
        """Returns a worker that is set up as the guide says, and the list of Sentry's events."""
        events = []
        (self.project / "guide.js").write_text(
            f'{SENTRY}Sentry.setTag("region", "eu");\nexport const {{ setTag }} = Sentry;')
        dsn = start_fake_sentry(self, events.append)
        return self.start_worker(SETUP="./guide.js", SENTRY_DSN=dsn, **environment), events

    def test_sentry_gets_equal_failures_with_tags_but_no_sleep_or_deploy(self):
        worker, events = self.start_worker_with_sentry(MUSTER_URL=self.url)
        jobs = [self.submit_job(kind, {"message": "same", "tag": "own"}, max_attempts=2,
                                backoff="fixed:1ms") for kind in ("throw", "throw", "steps")]
        for job in jobs:
            self.wait_for_end(job)
        drained = self.start_and_wait_for_progress("resumable", {"file": self.gate})
        worker.stop()
        self.assertEqual(self.show(drained["id"])["attempts"][0]["outcome"], "released")
        self.assertCountEqual(
            [event["tags"] for event in events],
            [{"region": "eu", "own": "set", "muster.job_id": job["id"], "muster.queue": "default"}
             for job in jobs * 2])

    def test_memory_stays_flat_with_sentry(self):
        """One job in 200 fails. Keeping only 100 bytes of each job would exceed the limit."""
        file = self.cluster.folder / "args.jsonl"
        file.write_text("".join(f'{{"args": {n}}}\n' for n in range(2_000)))

        def heap_after(rounds):
            for _ in range(rounds):
                self.muster("submit", "flaky", "--file", file, "--backoff=fixed:1ms", "--wait")
            return self.wait_for_end(self.submit_job("heap"))["result"]
        worker, events = self.start_worker_with_sentry(NODE_OPTIONS="--expose-gc")
        before = heap_after(rounds=1)
        self.assertLess(heap_after(rounds=10) - before, 2_000_000)
        worker.stop()
        self.assertEqual(len(events), 110)

    def end_jobs_in_every_way(self, **environment):
        worker = self.start_worker(**environment)
        self.wait_for_end(self.submit_job("throw", {"message": "tagged", "tag": "own"}))
        jobs = [self.submit_job(kind, {"message": kind}) for kind in ("throw", "forget", "rethrow")]
        jobs += [self.submit_job("verdict", {"name": name, "text": text}) for name, text in
                 (("Park", "parked"), ("Snooze", "1ms"), ("Hold", "1ms"), ("Discard", ""))]
        jobs.append(self.submit_job("hold", {"file": self.gate}, run_timeout="50ms"))
        self.assertEqual([self.wait_for_end(job)["state"] for job in jobs],
                         ["parked"] * 4 + ["completed"] * 2 + ["cancelled", "parked"])
        self.cancel_and_assert_cancelled(self.start_and_wait_for_progress("hold",
                                                                          {"file": self.gate}))
        pid = self.handlers_pid()
        os.kill(pid, signal.SIGHUP)
        wait_for(lambda: pid not in dict(marked(self.cluster.marker)), "Sentry has sent all")
        worker.stop()

    def test_progress_bars_leave_the_browser_its_connections(self):
        page.skip_without_browser()
        self.start_worker()
        results = [("date", "invalid_result"), ("large", 100_000), ("cut", "too_big"), (None, 1)]
        jobs = []
        for result, expected in results * 2:
            job = self.submit_job("hold", {"file": self.gate, "result": result})
            jobs.append({"url": self.url, "id": job["id"], "watchToken": job["watch_token"],
                         "expected": expected})
        page.run_browser_script(FILES / "watch.js",
                                self.project / "node_modules/muster-jobs/dist/esm",
                                json.dumps(jobs), steps={"open the gate": self.cluster.open_gate})


if __name__ == "__main__":
    main(browser=True)
