"""Limits, groups and unique jobs through muster web: its calls, its metrics and its page."""
import json
import re
import signal
from urllib.parse import urlencode

from lib.main import main
from lib.page import PageCase
from lib.programs import wait_for
from lib.web_access import TokenCase

ODD = '<b>Müller & "Söhne"</b> \u202e/?#%+'  # A group's name may be any text.

WRONG = (
    ("", "must be an object"),
    ("[1]", "must be an object"),
    ("{", "line 1"),
    ({"concurrency": 1}, "needs the queue or kind option"),
    ({"queue": "q"}, "nothing to set"),
    ({"queue": "q", "kind": "k", "concurrency": 1}, "not both"),
    ({"queue": "q q", "concurrency": 1}, "not a valid name"),
    ({"queue": 5, "concurrency": 1}, "queue must be a string"),
    ({"queue": "q", "group": "g", "rate": "1/s"}, 'unknown key "group"; valid keys'),
    ({"queue": "q", "concurrency": -1}, "from 0 to"),
    ({"queue": "q", "concurrency": 1.5}, "concurrency must be"),
    ({"queue": "q", "concurrency": 1, "rate": 5}, "rate: "),
    ({"queue": "q", "rate": "5/0s"}, "rate: "),
    ({"queue": "q", "burst": 5}, "rate"),
    ({"queue": "q", "hold": "25h"}, "hold: "),
    ({"queue": "q", "each_group": "yes", "rate": "1/s"}, "true or false"),
    ({"queue": "q", "group_key": "g" * 300, "rate": "1/s"}, "256 bytes"),
    ({"queue": "q", "group_key": "", "rate": "1/s"}, "empty"),
    ({"queue": "q", "group_key": "a\0b", "rate": "1/s"}, "group_key"),
)


class Calls(TokenCase):
    def ask(self, method, path, body=None, **headers):
        return super().ask(method, path, body, **(headers or self.auth_header("operate")))

    def put_limit(self, body, status=200, **headers):
        return self.expect_status_and_parse(status, self.ask("PUT", "/v1/limits", body, **headers))

    def delete_limit(self, status=200, who="operate", **scope):
        return self.expect_status_and_parse(status,
                                            self.ask("DELETE", f"/v1/limits?{urlencode(scope)}",
                                                     **self.auth_header(who)))

    def post_job(self, **job):
        return self.post("/v1/jobs", {"kind": "hold", **job}, 201)["id"]

    def metric_lines(self):
        return re.sub(r'broker="[^"]*",?', "", self.get("/metrics").body).splitlines()

    def test_limits(self):
        for body, words in WRONG:
            with self.subTest(body):
                self.assert_problem(self.ask("PUT", "/v1/limits", body), 400, "invalid", words)
        self.delete_limit(400)
        self.assertEqual(self.get("/v1/limits"), [])

        self.put_limit({"queue": "default", "concurrency": 1, "rate": "600/1m"})
        limit = self.put_limit({"queue": "default", "rate": None})
        self.assertEqual((limit["concurrency"], limit["rate"]), (1, None))
        self.assertTrue(self.put_limit({"kind": "good", "concurrency": 7,
                                        "hold": "1h"})["held_until"])
        self.assertIsNone(self.put_limit({"kind": "good", "hold": "0s"})["held_until"])
        self.put_limit({"queue": "default", "each_group": True, "concurrency": 9})
        self.wait_state(self.post_job(), "running")
        self.assertEqual(self.get(f"/v1/jobs/{self.post_job()}")["waits"]["reason"], "limit")
        lines = self.metric_lines()
        self.assertEqual([line for line in lines if line.startswith("muster_limit_")], [
            'muster_limit_used{queue="default"} 1', 'muster_limit_used{kind="good"} 0',
            'muster_limit_max{queue="default"} 1', 'muster_limit_max{kind="good"} 7'])
        self.assertIn('muster_queue_oldest_waiting_seconds{queue="default"} 0', lines)
        self.assertIn('muster_holds_total{queue="default"} 0', lines)

        self.delete_limit(kind="good")
        removed, last = self.get("/v1/orders?limit=2")
        self.assertEqual((removed["about"], removed["what"], removed["params"]),
                         ("limits", "DELETE", "kind=good"))
        self.assertEqual(last["params"], '{"queue":"default","each_group":true,"concurrency":9}')
        self.assertIn(f"token=operate {last['params']}", self.web.log())

        # A token limited to some queues can neither see nor change the limits of other queues, or
        # of kinds.
        self.put_limit({"kind": "good", "concurrency": 7})
        self.make_token("shop", "--role", "operate", "--queue", "shop.*")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        shop, before = self.auth_header("shop"), self.get("/v1/limits")
        for scope in {"queue": "default"}, {"kind": "good"}, {"queue": "default", "group_key": "g"}:
            self.put_limit({**scope, "concurrency": 0}, 403, **shop)
            self.delete_limit(403, "shop", **scope)
        self.get("/v1/queues/default/groups", 403, **shop)
        self.post("/v1/jobs/cancel?group_key=g", status=403, **shop)
        self.assertEqual(self.get("/v1/limits"), before)
        own = self.put_limit({"queue": "shop.a", "concurrency": 2}, **shop)
        self.assertEqual(self.get("/v1/limits", **shop), [own])
        self.cluster.open_gate()

    def test_max_waiting(self):
        self.assertEqual(self.put_limit({"queue": "q", "max_waiting": 1})["max_waiting"], 1)
        self.post_job(queue="q")
        self.assert_problem(self.ask("POST", "/v1/jobs", {"kind": "k", "queue": "q"}), 409,
                            "queue_full",
                            "queue q is full")
        self.assertIsNone(self.delete_limit(queue="q")["max_waiting"])
        self.post_job(queue="q")

    def test_delete_finished(self):
        self.make_token("shop", "--role", "operate", "--queue", "shop")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        shop, path = self.auth_header("shop"), "/v1/jobs/delete-finished"
        own, other = self.post_job(queue="shop", args="bob"), self.post_job(queue="other",
                                                                            args="ada")
        self.post("/v1/jobs/cancel?all=true")
        waiting = self.post_job(queue="shop", args="ada")
        self.post(path, status=400)
        self.post(f"{path}?all=true", status=400)
        self.post(path, {"ids": [own]}, status=403, **self.auth_header("submit"))
        self.post(f"/v1/jobs/{waiting}/delete", status=409)
        self.post(f"/v1/jobs/{other}/delete", status=410, **shop)
        self.assertEqual(self.post("/v1/jobs/delete?all=true"), {"deleted": 0})
        answer = self.post(path, {"ids": [own, other, waiting]}, **shop)
        self.assertEqual((answer["deleted"], [one["error"]["code"] for one in answer["refused"]]),
                         (1, ["gone", "wrong_state"]))
        self.assertEqual([job["id"] for job in self.get("/v1/jobs")["jobs"]], [waiting, other])
        order = self.get("/v1/orders?limit=1")[0]
        self.assertEqual((order["who"], order["what"]), ("shop", "delete-finished"))

    def test_groups(self):
        self.put_limit({"queue": "default", "each_group": True, "concurrency": 0})
        self.put_limit({"queue": "default", "group_key": ODD, "concurrency": 0, "rate": "5/s"})
        odd = self.post_job(group_key=ODD, ordered=True, unique_key="u", unique_until="ended")
        other = self.post_job(group_key="b")
        self.assertIn('muster_jobs{queue="default",state="blocked"} 2', self.metric_lines())

        def get_group_keys(**query):
            page = self.get(f"/v1/queues/default/groups?{urlencode(query)}")
            return [group["group_key"] for group in page["groups"]], page["next"]
        self.assertEqual(get_group_keys(limit=1), ([ODD], ODD))
        self.assertEqual(get_group_keys(after=ODD), (["b"], None))
        self.assertEqual(get_group_keys(limited="true"), ([ODD], None))
        self.assertEqual(get_group_keys(group_key="b"), (["b"], None))
        for path in ("queues/default/groups?limit=0", "queues/q%20q/groups", "jobs?group_key=",
                     f"queues/default/groups?after={'g' * 300}", f"jobs?group_key={'g' * 300}"):
            self.get(f"/v1/{path}", 400)
        self.post("/v1/jobs/cancel?queue=default&group_key=", status=400)

        self.assertEqual(json.loads(self.ask("POST", "/v1/jobs/export", {"ids": [odd]}).body), {
            "kind": "hold", "queue": "default", "args": {}, "group_key": ODD, "ordered": True,
            "unique_key": "u", "unique_until": "ended"})
        query = urlencode({"group_key": ODD})
        self.assertEqual([job["id"] for job in self.get(f"/v1/jobs?{query}")["jobs"]], [odd])
        self.assertEqual(self.post(f"/v1/jobs/cancel?{query}")["cancelled"], 1)
        self.assertTrue(self.get(f"/v1/jobs/{other}")["blocked"])
        self.delete_limit(queue="default", group_key=ODD)
        self.assertEqual(get_group_keys(), (["b"], None))

    def test_retry_and_delete_a_group(self):
        jobs = [self.post_job(kind="bad", max_attempts=1, **group)
                for group in ({"group_key": "x"}, {"group_key": "y"}, {})]
        for job in jobs:
            self.wait_state(job, "parked")
        self.assertEqual(self.post("/v1/jobs/delete?group_key=x"), {"deleted": 1})
        self.assertEqual(self.post("/v1/jobs/retry?group_key=y"), {"retried": 1})
        self.wait_state(jobs[1], "parked")
        self.assertEqual(self.post("/v1/jobs/delete?kind=bad"), {"deleted": 2})


class Page(PageCase):
    def test_page(self):
        def post_job(**told):
            return self.post("/v1/jobs", {"kind": "good", **told}, 201)["id"]
        failed = post_job(kind="bad", group_key=ODD, ordered=True, max_attempts=1,
                          unique_key="doc:42")
        behind = post_job(group_key=ODD, ordered=True)
        post_job(delay="1h")
        self.wait_state(failed, "parked")
        for limit in {"each_group": True, "concurrency": 0}, {"group_key": ODD, "concurrency": 1}:
            self.expect_status_and_parse(200, self.ask("PUT", "/v1/limits",
                                                       {"queue": "default", **limit}))
        self.expect_status_and_parse(200,
                                     self.ask("PUT", "/v1/limits", {"kind": "none", "hold": "1h"}))
        self.expect_status_and_parse(200, self.ask("PUT", "/v1/limits",
                                                   {"kind": "good", "concurrency": 9}))
        self.ask("POST", "/v1/jobs/bulk", "".join(
            f'{{"kind": "good", "group_key": "tenant-{i:02}"}}\n' for i in range(21)))
        self.run_browser_script("limits.js", failed, behind)


if __name__ == "__main__":
    main(browser=True)
