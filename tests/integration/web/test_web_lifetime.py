"""What an application needs to treat a key as its job's name: idempotency_until and retain_for, a
cancel that spares running jobs, the pause of a new queue, and a token that manages its queues."""
import signal
import subprocess
from typing import Any

from lib import wire
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.web import WebCase
from lib.web_access import TokenCase

ONCE = {"max_attempts": 1}


class Lifetime(WebCase):
    """tests/integration/postgres/test_sql_lifetime.py runs these with PostgreSQL."""

    settings = {"lease": "1m"}  # The raw worker here sends no heartbeats.

    def add(self, kind: str, key: str, until: str = "deleted", status: int = 201,
            **more: Any) -> str:
        body = {"kind": kind, "idempotency_key": key, "idempotency_until": until, **more}
        return str(self.post("/v1/jobs", body, status)["id"])

    def find(self, key: str) -> list[str]:
        found = self.get(f"/v1/jobs?queue=default&idempotency_key={key}")
        return [job["id"] for job in found["jobs"]]

    def assert_held(self, key: str, job: str) -> None:
        self.assertEqual(self.add("other", key, "ended", 200, args=[1]), job)
        plain = {"kind": "other", "idempotency_key": key}
        self.assertEqual(self.post("/v1/jobs", plain)["id"], job)
        self.assertEqual(self.find(key), [job])

    def wait_gone(self, job: str) -> None:
        wait_for(lambda: self.ask("GET", f"/v1/jobs/{job}").status != 200, f"{job} is gone")
        self.assertEqual(self.ask("GET", f"/v1/jobs/{job}").json()["code"], "gone")

    def check_keys(self) -> None:
        jobs = {"ended": self.add("good", "ended", "ended"), "done": self.add("good", "done"),
                "parked": self.add("bad", "parked", **ONCE), "running": self.add("hold", "running"),
                "later": self.add("good", "later", delay="1h"),
                "discarded": self.add("bad", "discarded", discard_failed=True, **ONCE),
                "expired": self.add("nobody", "expired", expires_in="1ms")}
        for key, job in jobs.items():
            self.wait_state(job, {"ended": "completed", "done": "completed", "later": "scheduled",
                                  "discarded": "cancelled"}.get(key, key))
        self.cluster.restart_broker()
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "muster web is connected")
        for key, order in (("done", "delete"), ("parked", "delete"), ("running", "cancel"),
                           ("later", "cancel")):
            self.assert_held(key, jobs[key])
            self.post(f"/v1/jobs/{jobs[key]}/{order}")
        for key, job in jobs.items():
            self.assertEqual(self.find(key), [] if key in ("done", "parked") else [job])
            self.assert_held(key, self.add("nobody", key))

    def check_retention(self) -> None:
        large = "x" * 100_000
        kept = self.add("good", "kept", retain_for="1h", args=large)
        self.assertEqual(self.get(f"/v1/jobs/{kept}?wait=30s")["args"], large)
        parked = self.add("bad", "stays", retain_for="0s", **ONCE)
        self.assertEqual(self.get(f"/v1/jobs/{parked}?wait=30s")["state"], "parked")
        for time in "0s", "20ms":
            job = self.add("good", time, retain_for=time)
            self.wait_gone(job)
            self.assertEqual(self.find(time), [])
            self.assertNotIn(job, [one["id"] for one in self.json("list")])
            job = self.add("nobody", time, retain_for=time)
            self.assertEqual(self.post(f"/v1/jobs/{job}/cancel")["state"], "cancelled")
            self.wait_gone(job)
        called = self.add("nobody", "called", retain_for="0s", batch="call", keep_result=True)
        self.post(f"/v1/jobs/{called}/cancel")
        self.assertEqual(self.show(called)["state"], "cancelled")
        self.assertEqual(self.muster("submit", "good", "--retain-for=0s", "--wait").out, "5\n")
        self.muster("defaults", "set", "--queue=brief", "--retain-for=0s")
        self.muster("schedule", "put", "s", "--every=1h", "--kind=k", "--retain-for=0s")
        for job, time in ((self.submit("k", "--queue=brief"), "0ms"),
                          (self.submit("k", "--queue=brief", "--retain-for=none"), None),
                          (self.json("schedule", "trigger", "s")[0]["job"], "0ms")):
            self.assertEqual(self.show(job)["retain_for"], time)
        self.assertEqual(self.get("/v1/schedules/s")["entry"]["retain_for"], "0s")
        self.muster("schedule", "put", "s", "--every=1h", "--kind=k")
        self.assertIsNone(self.get("/v1/schedules/s")["entry"]["retain_for"])

    def test_keys_and_retention(self) -> None:
        self.check_keys()
        self.check_retention()

    def test_pause_and_cancel(self) -> None:
        self.post("/v1/queues/new/pause", status=404)
        self.post("/v1/queues/new/pause?create=true")
        self.muster("pause", "--create", "unused")
        self.cluster.restart_broker()
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "muster web is connected")
        self.post("/v1/queues/unused/resume")
        worker = self.cluster.raw_worker(queues=["new"], credit=1)
        first, second = (self.submit("k", "--queue=new") for _ in range(2))
        self.assertEqual(self.show(first)["waits"]["reason"], "paused")
        self.post("/v1/queues/new/resume")
        runs = worker.jobs(1)
        self.assertEqual([wire.id_text(job) for job in runs], [first])
        spare = f"/v1/jobs/{first}/cancel?unless_running=true"
        self.assert_problem(self.ask("POST", spare), 409, "wrong_state", "a worker may already")
        many = "/v1/jobs/cancel?unless_running=true"
        counts = self.post(many, {"ids": [first, self.submit("k", "--queue=new")]})
        self.assertEqual((counts["cancelled"], counts["refused"][0]["id"]), (1, first))
        self.assert_problem(self.ask("POST", f"{many}&queue=new"), 400, "invalid",
                            "requires a list of job IDs")
        cancelled = self.post(f"/v1/jobs/{second}/cancel?unless_running=true")
        self.assertEqual((cancelled["state"], self.show(first)["state"]), ("cancelled", "running"))
        self.cluster.restart_broker(restart_grace="1h")  # Now the job is in doubt.
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "muster web is connected")
        self.assert_problem(self.ask("POST", spare), 409, "wrong_state", "may already be running")


class Copies(WebCase):
    def test_backup_and_salvage(self) -> None:
        cluster = self.cluster
        tied = "--idempotency-key=k", "--idempotency-until=deleted", "--retain-for=1h"
        job = self.submit("good", *tied)
        self.wait_state(job, "completed")
        self.muster("backup", cluster.folder / "backup")
        self.assertEqual(cluster.broker.stop(), 0)
        restored = cluster.folder / "restored"
        for data, flag in ((restored, f"--restore={cluster.folder / 'backup'}"),
                           (cluster.data, "--salvage")):
            for one in flag, "--verify":
                subprocess.run([bin_folder() / "musterd", f"--data={data}", one], check=True,
                               capture_output=True)
            cluster.start_broker(data=data)
            self.assertEqual(self.submit("other", *tied), job)
            self.assertEqual(self.show(job)["retain_for"], "1h")
            self.assertEqual(cluster.broker.stop(), 0)


class Rights(TokenCase):
    queues = "default", "mail"

    def test_manage_queues(self) -> None:
        self.make_token("mail", "--role=submit", "--manage-queues", "--queue=mail")
        self.make_token("all", "--role=submit", "--manage-queues", "--manage-schedules")
        self.muster("web", "token", "no", "--role=read", "--manage-queues", "--tokens", self.file,
                    status=2)
        self.assertIn(" +manage-schedules +manage-queues\n", self.file.read_text())
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new tokens")
        for queue, who in ("default", "submit"), ("default", "mail"), ("mail", "mail"):
            self.check_orders(queue, who)
        for method, path, body in (("PUT", "/v1/limits", {"kind": "k", "concurrency": 1}),
                                   ("DELETE", "/v1/limits?kind=k", None),
                                   ("DELETE", "/v1/queues/mail", None),
                                   ("POST", "/v1/workers/worker/drain", None),
                                   ("POST", "/v1/schedules/s/backfill", None),
                                   ("POST", "/v1/schedules/s/pause", None)):
            self.assert_problem(self.ask(method, path, body, **self.auth_header("all")), 403,
                                "denied", "operate")
        self.post("/v1/jobs/cancel?all=true", status=403, **self.auth_header("mail"))

    def check_orders(self, queue: str, who: str) -> None:
        """Only a token for the queue may give these orders, and then they have an effect."""
        allowed, header = queue == who, self.auth_header(who)
        parked, done, other = (self.submit(kind, f"--queue={queue}", "--max-attempts=1")
                               for kind in ("bad", "good", "good"))
        later = self.submit("nobody", f"--queue={queue}", "--delay=1h")
        for job in parked, done, other:
            self.wait_state(job, "parked", "completed")
        for method, path, body in (
                ("POST", f"/v1/queues/{queue}/pause?create=true", None),
                ("PUT", "/v1/limits", {"queue": queue, "concurrency": 1}),
                ("DELETE", f"/v1/limits?queue={queue}", None),
                ("POST", f"/v1/jobs/{parked}/retry", None),
                ("POST", f"/v1/jobs/{later}/run-now", None),
                ("POST", f"/v1/jobs/{done}/delete", None),
                *(("POST", f"/v1/jobs/{order}?queue={queue}", None)
                  for order in ("retry", "delete", "cancel")),
                ("POST", f"/v1/queues/{queue}/resume", None)):
            answer = self.ask(method, path, body, **header)
            self.assertIn(answer.status, (200,) if allowed else (403, 404, 410), (path, answer))
        self.ask("POST", "/v1/jobs/delete-finished", {"ids": [other]}, **header)
        left = {job["id"]: job["state"] for job in self.json("list", f"--queue={queue}")}
        self.assertEqual([left.get(job) for job in (parked, later, done, other)],
                         ["cancelled", "cancelled", None, None] if allowed else
                         ["parked", "scheduled", "completed", "completed"])


if __name__ == "__main__":
    main()
