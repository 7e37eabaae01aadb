"""Tests what people see in muster web: secrets are hidden, and the activity log shows who did
what."""
from lib.events import Reader
from lib.main import main
from lib.web import WebCase
from lib.web_access import TokenCase

SECRET = "s3cret-4711"


class Hidden(WebCase):
    flags = ("--hide=password,token",)
    kinds = {"echo": "cat", "bad": "exit 65"}

    def test_wherever_a_job_is_told(self):
        args = {"to": "ann", "Token": SECRET, "more": [{"password": [SECRET]}]}
        shown = {"to": "ann", "Token": "[hidden]", "more": [{"password": "[hidden]"}]}
        reader = Reader(self, "/v1/events?topic=job")
        later = self.post("/v1/jobs", {"kind": "echo", "args": args, "delay": "1h"}, 201)["id"]
        self.assertEqual(self.get(f"/v1/jobs/{later}")["args"], shown)
        self.assertEqual(self.get("/v1/jobs")["jobs"][0]["args"], shown)
        self.assertEqual(len(self.get("/v1/jobs?text=echo")["jobs"]), 1)
        self.assertEqual(self.get("/v1/jobs?text=s3cret")["jobs"], [], "guessed by looking for it")
        job = self.post("/v1/jobs", {"kind": "echo", "args": args}, 201)["id"]
        self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s")["result"], shown)
        follower = Reader(self, f"/v1/jobs/{job}/events")
        follower.wait_until(lambda r: r.data_of_type("end"))
        reader.wait_until(lambda r: any(data["topic"].startswith("job.completed")
                                        for data in r.data_of_type("message")))
        for one in (reader, follower):
            self.assertNotIn(SECRET, str([event.data for event in one.events]))
        self.assertEqual(self.muster("show", later, "--json").json()["args"], args)

    def test_schedules(self):
        self.muster("schedule", "put", "nightly", "--every=1d", "--kind=echo",
                    "--args", '{"to": "ann", "Token": "%s"}' % SECRET)
        for told in (self.get("/v1/schedules")[0], self.get("/v1/schedules/nightly")):
            self.assertEqual(told["entry"]["args"], {"to": "ann", "Token": "[hidden]"})

    def test_orders_answer_with_the_job(self):
        job = self.post("/v1/jobs", {"kind": "bad", "args": {"token": SECRET}}, 201)["id"]
        self.get(f"/v1/jobs/{job}?wait=30s")
        self.assertEqual(self.post(f"/v1/jobs/{job}/retry")["args"], {"token": "[hidden]"})


class Orders(TokenCase):
    def test_who_did_what(self):
        """The activity log leaves out refused requests, and requests that only read."""
        operate, submit = self.auth_header("operate"), self.auth_header("submit")
        job = self.post("/v1/jobs", {"kind": "good", "delay": "1h"}, 201, **submit)["id"]
        self.post("/v1/queues/default/pause", **operate)
        self.assert_problem(self.ask("POST", "/v1/queues/default/resume", **submit), 403, "denied")
        self.post("/v1/jobs/cancel?queue=mail&kind=x", **operate)
        self.post(f"/v1/jobs/{job}/cancel", **submit)
        told = self.get("/v1/orders", **self.auth_header("read"))
        rows = [(one["who"], one["what"], one["about"], one["name"], one["params"]) for one in told]
        self.assertEqual(rows, [("submit", "cancel", "jobs", job, None),
                                ("operate", "cancel", "jobs", None, "queue=mail kind=x"),
                                ("operate", "pause", "queues", "default", None)])
        self.assertEqual(self.get(f"/v1/orders?name={job}", **self.auth_header("read")), told[:1])
        self.assertEqual([one["status"] for one in told], [200, 200, 200])

    def test_jobs_in_the_body(self):
        operate = self.auth_header("operate")
        later = {"kind": "good", "delay": "1h"}
        first, second = (self.post("/v1/jobs", later, 201, **operate)["id"] for _ in range(2))
        self.post("/v1/jobs/cancel", {"ids": [first]}, **operate)
        self.post("/v1/jobs/cancel", {"ids": [second, first]}, **operate)
        told = self.get("/v1/orders", **operate)
        self.assertEqual([(one["name"], one["params"]) for one in told],
                         [(second, "and 1 more"), (first, None)])
        self.assertEqual(self.get(f"/v1/orders?name={first}", **operate), told[1:])
        self.assertIn(f"audit: jobs token=operate count=2 first={second}", self.web.log())

    def test_what_came_of_it(self):
        operate = self.auth_header("operate")
        self.assert_problem(self.ask("POST", "/v1/queues/none/pause", **operate), 404, "not_found")
        [order] = self.get("/v1/orders", **self.auth_header("read"))
        self.assertEqual((order["what"], order["name"], order["status"]), ("pause", "none", 404))


if __name__ == "__main__":
    main()
