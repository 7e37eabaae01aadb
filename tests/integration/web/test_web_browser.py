"""muster web's page in a browser, as an operator uses it."""
import gzip
import http.client
import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from lib.main import main
from lib.page import BROWSERS
from lib.web import WebCase

PAGE = pathlib.Path(__file__).resolve().parents[2] / "page"
SOURCE = PAGE.parents[1] / "client/web/page"
POLICY = "Content-Security-Policy"
MESSAGE = "connection refused: <img src=x onerror=hacked=1>"


class Files(WebCase):
    """Tests the static files that a browser loads."""

    def get_gzipped(self, path):
        connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("GET", path, headers={"Accept-Encoding": "gzip"})
        answer = connection.getresponse()
        return answer, answer.read()

    def test_files(self):
        """Every view is the same document. The files that it names exist, are gzipped, and may be
        cached."""
        answer, index = self.get_gzipped("/")
        self.assertIn("default-src 'none'; script-src 'self'", answer.headers[POLICY])
        self.assertNotIn(b"<script>", index)
        table = (SOURCE / "files.def").read_text(encoding="utf-8")
        for view in re.findall(r'^PAGE_VIEW\("(.+)"\)', table, re.M):
            self.assertEqual(self.get_gzipped(f"{view}?q=state:parked")[1], index, view)
        first = set(re.findall(r'"page/\w+/([^"]+)"', index.decode()))
        files = re.findall(r'^PAGE_FILE\(\w+, "(.+)",', table, re.M)
        self.assertLess(first, set(files))
        folder = re.search(r"page/\w+/", index.decode()).group()
        bytes_sent = len(index)
        for file in files:
            answer, body = self.get_gzipped(f"/{folder}{file}")
            self.assertEqual((answer.status, answer.headers["Content-Encoding"]), (200, "gzip"))
            self.assertIn("immutable", answer.headers["Cache-Control"])
            self.assertEqual(gzip.decompress(body), (SOURCE / file).read_bytes())
            bytes_sent += len(body) if file in first else 0
        self.assertLess(bytes_sent, 64_200)

    def test_nothing_there(self):
        self.assert_problem(self.ask("GET", "/page/0123456789ab/main.js"), 404, "not_found")
        self.assert_problem(self.ask("GET", "/page/../routes.def"), 404, "not_found")
        self.assert_problem(self.ask("POST", "/"), 404, "not_found")


@unittest.skipUnless(shutil.which("node"), "node is not installed")
class Text(unittest.TestCase):
    def test_numbers_and_times(self):
        for zone in ("UTC", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe"):
            with self.subTest(zone):
                done = subprocess.run(["node", PAGE / "text.js"], env={**os.environ, "TZ": zone},
                                      capture_output=True, text=True, timeout=60, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_forecast(self):
        subprocess.run(["node", PAGE / "forecast.js"], timeout=60, check=True)

    def test_which_kinds_got_worse(self):
        subprocess.run(["node", PAGE / "changes.js"], timeout=120, check=True)


@unittest.skipUnless(shutil.which("node"), "node is not installed")
@unittest.skipUnless((PAGE / "node_modules/playwright-core").exists(),
                     "playwright-core is not there: npm ci --prefix tests/page")
@unittest.skipUnless(any(map(shutil.which, BROWSERS)), "there is no chromium")
class Browser(WebCase):
    flags = ("--hide=password",)
    # The handler fails the first time only.
    kinds = {"mail.send": f"mkdir tried && {{ echo '{MESSAGE}' >&2; exit 1; }}; "
                          "echo '\"sent after all\"'",
             "WelcomeJob": "exit 65", "mail": "cat"}

    def run_browser_script(self, script, *words):
        done = subprocess.run(["node", PAGE / script, self.url, *words], capture_output=True,
                              text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_failed_job(self):
        """An operator finds a failed job, sees why it failed, and retries it. HTML in the job's
        data is shown as text."""
        self.submit("mail.send", '{"body": "<script>hacked = 1</script>"}', "--max-attempts", "1")
        self.run_browser_script("failed_job.js", MESSAGE)

    def test_sidekiq_job(self):
        kept = {"class": "WelcomeJob", "retry": 5, "tenant": 2 ** 60 + 1}
        fields = {**kept, "jid": "b4a5", "created_at": 1.7e9, "retry_count": 1, "error_class": "E"}
        jobs = [self.submit("WelcomeJob", json.dumps(args)) for args in (
            {"args": ["ann", {"password": "secret"}], "sidekiq": fields},
            {"args": [], "sidekiq": {"password": "secret"}})]
        self.run_browser_script("sidekiq.js", *jobs)
        copies = [job["args"] for job in self.get("/v1/jobs")["jobs"] if job["id"] not in jobs]
        self.assertEqual(copies, [{"args": ["bob"], "sidekiq": kept}])

    def test_rails_mail(self):
        kind = "ActionMailer::MailDeliveryJob"
        keywords = {"amount": 20.0, "count": 2, "currency": "EURO",
                    "_aj_ruby2_keywords": ["amount", "count", "currency"]}
        mail = ["OrderMailer", "receipt", "deliver_now",
                {"args": [{"_aj_globalid": "gid://shop/Order/17"}, keywords]}]
        own = {"job_id": "b4a5", "enqueued_at": "2027-01-05T08:00:00Z", "executions": 2}
        job = self.submit(kind, json.dumps({"arguments": mail, **own, "locale": "de"}))
        answer = json.dumps({"id": job, "park": {"code": "KeyError", "message": "'FR'"}})
        worker = self.cluster.start_worker(f'--serve={kind}=read job; echo "$ANSWER"; cat',
                                           name="rails", environment={"ANSWER": answer})
        self.wait_state(job, "parked")
        worker.stop()
        self.run_browser_script("active_job.js", job)
        [copy] = [one["args"] for one in self.get("/v1/jobs")["jobs"] if one["id"] != job]
        keywords["currency"] = "EUR"
        self.assertEqual(json.dumps(copy), json.dumps({"arguments": mail, "locale": "de"}))

    def test_celery_task(self):
        headers = {"task": "shop.mail", "id": "b4a5", "retries": 1, "argsrepr": "('secret',)"}
        jobs = [self.submit("WelcomeJob", json.dumps({**body, "celery": {"headers": headers}}),
                            "--max-attempts=1000000", "--on-failure=celery.cancelled")
                for body in ({"args": [], "kwargs": {"password": "secret"}, "canvas": {}},
                             {"body": "eJwDAAAAAAE="})]
        self.run_browser_script("celery.js", *jobs)
        copies = [job["args"] for job in self.get("/v1/jobs?kind=WelcomeJob")["jobs"]
                  if job["id"] not in jobs]
        self.assertEqual(copies, [{"args": ["bob"], "celery": {"headers": {"task": "shop.mail"}}}])

    def test_bullmq_job(self):
        def submit(kind, args, name, **opts):
            fields = {"bullmq": name, "opts": opts, "at": 1, "v": 2, "moved": {"saved": {}}}
            meta = json.dumps(fields, separators=",:")
            return self.submit(kind, json.dumps(args), "--max-attempts=1000000", f"--meta={meta}")
        # The handler returns its args, so these stand for a result with saved state.
        jobs = [submit("mail", {"$bullmq": {"attemptsMade": 2}, "returnvalue": "sent"},
                       "<b>welcome</b>", attempts=3, jobId="welcome-7"),
                submit("mail", {}, ""), submit("WelcomeJob", {"to": "ann"}, "007"),
                self.submit("mail", "{}", '--meta={"bullmq":"cut')]
        self.run_browser_script("bullmq.js", jobs[0])
        [copy] = [json.loads(job["meta"]) for job in self.get("/v1/jobs?kind=mail")["jobs"]
                  if job["id"] not in jobs]
        self.assertGreater(copy.pop("at"), 1)
        self.assertEqual(copy, {"bullmq": "<b>welcome</b>", "opts": {"attempts": 3}, "v": 2})


if __name__ == "__main__":
    main(browser=True)
