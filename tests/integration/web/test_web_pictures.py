"""The pictures of docs/web.md, taken of a cluster at work.

MUSTER_PICTURES=docs/pictures python3 test_web_pictures.py BIN_FOLDER puts them into the pages.
The charts of home.png stay empty here: the one in the pages shows a cluster after an hour of work.
"""
import os
import pathlib
import re

from lib.main import main
from lib.page import PageCase
from lib.stepped_job import SteppedJob

TOP = pathlib.Path(__file__).resolve().parents[3]
DAY_MS = 86400 * 1000
SCHEDULES = {"daily-report": ("0 7 * * mon-fri", "report.daily"),
             "sync": ("*/5 * * * *", "crm.sync")}


class Pictures(PageCase):
    kinds = {
        "mail.send": 'echo "connecting to smtp.example.com" >&2; '
                     'echo "connect smtp.example.com:25: connection refused" >&2; exit 1',
        "report.daily": 'echo "{\\"rows\\": 1200}"',
        "crm.sync": 'echo "progress 420/1000 contacts" >&3; exec sh "$HANDLERS/gate.sh" gate',
        "invoice.send": 'echo "billing answered 503 for customer $(cat)" >&2; exit 1',
        "image.resize": "exec true"}

    def create_sample_work(self):
        """Fills the cluster with sample work, and returns the ID of a job that has failed for
        good."""
        for name, (cron, kind) in SCHEDULES.items():
            self.muster("schedule", "put", name, "--cron", cron, "--kind", kind)
        for number in range(30):
            self.submit("image.resize", f'{{"path": "cat-{number}.png", "width": 800}}')
        self.submit("crm.sync", '{"account": "north"}')
        self.submit("video.cut", '{"path": "party.mp4"}')  # No worker handles this kind.
        self.submit("report.daily", "--delay", "1h")
        for customer in ("17", "58"):
            self.submit("invoice.send", customer, "--backoff", "fixed:10m")
        failed = [self.submit("mail.send", f'{{"to": "{name}@example.com", "template": "welcome"}}',
                              "--max-attempts", "2", "--backoff", "fixed:10ms")
                  for name in ("ada", "grace", "edsger")]
        for job in failed:
            self.wait_state(job, "parked")
        return failed[-1]

    def create_stepped_job(self):
        """Plays an order through its steps, and returns the ID of the job, which then waits for a
        signal."""
        job = SteppedJob(self, "order.fulfil", {"id": 4711})
        job.write_step("reserve", result={"warehouse": "north"}, took_ms=20)
        job.fail_step_and_await_retry("charge", "the gateway did not answer")
        job.write_step("charge", result={"charge": "ch_3Nq8", "cents": 12900})
        job.snooze_at_step("cool-off", "sleep", timeout_ms=300)
        job.await_next_run()
        job.write_step("cool-off", "sleep", "open")
        job.write_step("ask for approval", result="sent to ada@example.com", took_ms=5)
        job.snooze_at_step("approved", "wait", timeout_ms=7 * DAY_MS)
        return job.id

    def test_pictures(self):
        job = self.create_sample_work()
        folder = pathlib.Path(os.environ.get("MUSTER_PICTURES", self.cluster.folder)).absolute()
        folder.mkdir(exist_ok=True)
        views = {"home": "./", "job": f"job?id={job}", "errors": "errors",
                 "steps": f"job?id={self.create_stepped_job()}"}
        self.run_browser_script("pictures.js", folder,
                                *(f"{name}={view}" for name, view in views.items()))
        named = re.findall(r"\]\(pictures/(\w+)\.png\)", (TOP / "docs/web.md").read_text("utf-8"))
        self.assertEqual(set(named), set(views))
        for name in views:
            self.assertGreater((folder / f"{name}.png").stat().st_size, 10000, name)


if __name__ == "__main__":
    main(browser=True)
