"""Checks what the tables in docs/moving say about emptying a queue, keys and rates."""
import datetime
import re

from lib.main import main
from lib.pages import TOP
from lib.web import WebCase


def table_row(guide, name):
    """Returns muster's side of the row whose other side has this name."""
    text = (TOP / f"docs/moving/removing-{guide}.md").read_text(encoding="utf-8")
    row, = re.findall(rf"(?m)^\|[^|\n]*{re.escape(name)}[^|\n]*\|(.*)", text)
    return row


class Tables(WebCase):
    queues = ("default", "mail")

    def submit_job(self, kind, status=201, **fields):
        return self.post("/v1/jobs", {"kind": kind, "queue": "mail", **fields}, status)["id"]

    def test_emptying_a_queue_leaves_only_running_jobs(self):
        running = self.submit_job("hold")
        self.wait_state(running, "running")
        for guide, name in (("bullmq", "drain()"), ("celery", "control.purge()"),
                            ("sidekiq", "Queue#clear")):
            with self.subTest(guide):
                self.submit_job("unhandled")
                for n in range(9):
                    self.submit_job("unhandled", group_key=f"tenant{n % 3}")
                for route in re.findall(r"`POST (\S+)`", table_row(guide, name)):
                    self.post(f"/v1/{route}")
                self.assertEqual([job["id"] for job in self.json("list")
                                  if job["state"] != "cancelled"], [running])
        self.cluster.open_gate()

    def test_a_completed_job_keeps_its_key_even_if_deleted(self):
        job = self.submit_job("good", idempotency_key="k")
        self.wait_state(job, "completed")
        self.assertEqual(self.get("/v1/jobs?idempotency_key=k")["jobs"][0]["id"], job)
        other = {"kind": "good", "queue": "mail", "idempotency_key": "k", "args": 2}
        self.assertIn(f"`{self.ask('POST', '/v1/jobs', other).json()['code']}`",
                      table_row("bullmq", "`jobId` of an order"))
        self.post(f"/v1/jobs/{job}/delete")
        self.assertEqual(self.submit_job("good", 200, idempotency_key="k"), job)

    def test_cancelling_a_job_or_deleting_a_parked_one_frees_its_key(self):
        for kind, state, order in ("unhandled", "ready", "cancel"), ("bad", "parked", "delete"):
            job = self.submit_job(kind, idempotency_key=kind, max_attempts=1)
            self.wait_state(job, state)
            self.post(f"/v1/jobs/{job}/{order}")
            self.assertNotEqual(self.submit_job(kind, idempotency_key=kind), job)

    def test_the_limiter_allows_no_sixth_start_within_a_second(self):
        command, = re.findall("`muster (.*?)`", table_row("bullmq", "limiter:"))
        self.muster(*command.split())
        jobs = [self.submit_job("good") for _ in range(6)]
        first, *_, sixth = (self.wait_state(job, "completed") for job in jobs)
        parse = datetime.datetime.fromisoformat
        took = parse(sixth["finished_at"]) - parse(first["created_at"])
        self.assertGreater(took.total_seconds(), 0.95)


if __name__ == "__main__":
    main()
