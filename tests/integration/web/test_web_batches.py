"""Batches through muster web: its calls, rights, watch tokens, metrics and page."""
import json
import re
import signal

from lib.main import main
from lib.page import PageCase
from lib.programs import wait_for
from lib.web_access import TokenCase

COUNTS = {"name", "state", "members", "pending", "parked", "completed", "lost"}


class Calls(TokenCase):
    queues = ("default", "shop")

    def ask(self, method, path, body=None, **headers):
        """Sends a request as `operate`, unless the path has a watch token, which must be the only
        token."""
        own = {} if "token=" in path else self.auth_header("operate")
        return super().ask(method, path, body, **(headers or own))

    def post_job(self, kind="good", **job):
        return self.post("/v1/jobs", {"kind": kind, **job}, 201)

    def post_bulk(self, *jobs, **headers):
        body = "\n".join(json.dumps({"kind": "none", **job}) for job in jobs)
        return self.ask("POST", "/v1/jobs/bulk?watch_tokens=true", body, **headers).json_lines()

    def list_batch_names(self, query, **headers):
        page = self.get(f"/v1/batches?{query}", **headers)
        return [batch["name"] for batch in page["batches"]], page["next"]

    def test_calls(self):
        kept = [self.post_job(batch="a/1", keep_result=True)["id"] for _ in range(2)]
        self.post_job("hold", batch="a/1")
        bad = self.post_job("bad", batch="a/2", after="a/1", max_attempts=1)["id"]
        self.post_job(batch="b", after=["a/2"])
        self.assertEqual(self.get("/v1/batches/a%2F1?wait=1ms")["state"], "running")
        self.connection.request("GET", "/v1/batches/a%2F2?wait=1m",
                                headers=self.auth_header("read"))
        self.cluster.open_gate()
        batch = json.load(self.connection.getresponse())
        self.assertEqual((batch["state"], [job["id"] for job in batch["held_by"]]),
                         ("parked", [bad]))

        self.assertEqual(self.list_batch_names("name=a/*&limit=1"), (["a/1"], "a/1"))
        self.assertEqual(self.list_batch_names("name=a/*&after=a/1"), (["a/2"], None))
        self.assertEqual(self.list_batch_names("state=open"), (["b"], None))
        first = self.get("/v1/batches/a%2F1/results?limit=1")
        rest = self.get(f"/v1/batches/a%2F1/results?after={first['next']}")
        self.assertEqual((first["results"] + rest["results"], rest["next"]),
                         ([{"id": job, "queue": "default", "result": 5} for job in kept], None))
        for path in ("batches?name=*a", "batches?state=done", "batches?after=a*", "batches/a*",
                     "batches/a%2F1/results?after=x", "jobs?batch="):
            self.get(f"/v1/{path}", 400)
        for order in "cancel", "retry", "delete":
            self.post(f"/v1/jobs/{order}?batch=", status=400)
        self.get("/v1/batches/nothing", 404)
        self.assert_problem(self.ask("POST", "/v1/jobs", {"kind": "good", "batch": "a/1"}), 409,
                            "batch_ended")

        metrics = re.sub(r'broker="[^"]*",?', "", self.get("/metrics").body)
        self.assertEqual(re.findall(r'^muster_batches\{state="(\w+)"\} 1$', metrics, re.M),
                         ["open", "parked", "completed"])
        self.assertIn("\nmuster_batch_oldest_seconds{} ", metrics)

        # None of the orders may touch this job.
        self.wait_state(self.post_job("bad", max_attempts=1)["id"], "parked")
        self.assertEqual([job["id"] for job in self.get("/v1/jobs?batch=a/2")["jobs"]], [bad])
        self.assertEqual(self.post("/v1/jobs/export", {"ids": [bad]}).keys(),
                         {"kind", "queue", "args", "max_attempts"})
        self.assertEqual(self.post("/v1/jobs/retry?batch=a/*"), {"retried": 1})
        self.post_job(delay="1h")
        self.assertEqual(self.post("/v1/jobs/cancel?batch=b")["cancelled"], 1)
        self.wait_state(bad, "parked")
        self.assertEqual(self.post("/v1/jobs/delete?batch=a/2"), {"deleted": 1})

    def test_tokens(self):
        one = self.post_job("none", batch="one")
        lines = self.post_bulk({"batch": "two"}, {"kind": ""}, {}, {"batch": "one"})
        self.assertEqual(["batch_watch_token" in line for line in lines],
                         [True, False, False, True])
        for name, line in ("one", one), ("two", lines[0]), ("one", lines[3]):
            batch = self.get(f"/v1/batches/{name}?token={line['batch_watch_token']}")
            self.assertEqual((batch["name"], batch.keys()), (name, COUNTS))
        for path in "batches/two", "batches/one/results", "batches", f"jobs/{one['id']}":
            self.get(f"/v1/{path}?token={one['batch_watch_token']}", 403)
        self.get(f"/v1/batches/{one['id']}?token={one['watch_token']}", 403)

        # A token for some queues neither sees nor changes the batches of others.
        self.make_token("shop", "--role", "operate", "--queue", "shop")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        shop, before = self.auth_header("shop"), self.get("/v1/batches/one")
        jobs = [{"queue": "shop", **job} for job in (
            {"batch": "own"}, {"batch": "one"}, {"batch": "own"}, {"after": ["own", "one"]},
            {"batch": "next", "after": "own"})]
        self.assertEqual([line.get("error", {}).get("code")
                          for line in self.post_bulk(*jobs, **shop)],
                         [None, "denied", None, "denied", None])
        for job, status in zip(jobs, (201, 403, 201, 403, 201)):
            self.post("/v1/jobs", {"kind": "none", **job}, status, **shop)
        for path in "batches/one", "batches/one/results":
            self.get(f"/v1/{path}", 403, **shop)
        self.post("/v1/jobs/cancel?batch=one", status=403, **shop)
        self.assertEqual(self.post("/v1/jobs/cancel?batch=one&queue=shop", **shop)["cancelled"], 0)
        self.assertEqual(self.get("/v1/batches/one"), before)
        self.assertEqual(self.list_batch_names("", **shop), (["next", "own"], None))
        self.post_job("none", batch="own")
        self.assertEqual(len(self.get("/v1/batches/own", **shop)["held_by"]), 4)
        self.assertEqual(self.post("/v1/jobs/cancel?batch=own&queue=shop", **shop)["cancelled"], 4)


class Page(PageCase):
    def test_page(self):
        for step, kind, after in (("pay", "good", None), ("pack", "bad", ["pay"]),
                                  ("ship", "good", ["pay", "pack"])):
            self.post("/v1/jobs", {"kind": kind, "batch": f"order/{step}", "max_attempts": 1,
                                   "after": after and [f"order/{one}" for one in after]}, 201)
        self.get("/v1/batches/order%2Fpack?wait=30s")
        self.run_browser_script("batches.js")


if __name__ == "__main__":
    main(browser=True)
