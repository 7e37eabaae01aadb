"""The tests of idempotency_until and retain_for that run on each store."""
from typing import Any

from lib import wire
from lib.programs import wait_for
from lib.web import WebCase

ONCE = {"max_attempts": 1}


class Lifetime(WebCase):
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
