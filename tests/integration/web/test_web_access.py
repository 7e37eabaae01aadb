"""Tests who may do what in muster web: each route of routes.def is called with each role."""
import http.client
import json
import signal

from lib import wire
from lib.events import Reader
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.web import Answer, WebCase, read_routes
from lib.web_access import ROLES, TokenCase, read_roles_by_right, sign_watch_token

JOB = "0000000000001"


def sample_requests():
    """Yields each route as (method, path with sample values filled in, right, parameters)."""
    for _, method, path, right, _, params in read_routes():
        yield method, path.replace("{ID}", JOB).replace("{NAME}", "some"), right, params


class Roles(TokenCase):
    settings = {"heartbeat": "20s", "lease": "60s"}  # A frozen broker must not count as dead.
    flags = ("--timeout=50s",)

    def path_and_headers_for(self, path, who):
        """Returns the (path, headers) with which `who` calls this path."""
        if who in ROLES:
            return path, self.auth_header(who)
        subject = "some" if path.startswith("/v1/batches/") else 1
        return (f"{path}?token={sign_watch_token(self.tokens['submit'], subject)}" if who == "watch"
                else path), {}

    def test_each_route_for_everybody(self):
        table = read_roles_by_right()
        for method, path, right, params in sample_requests():
            for who in ("anyone", "watch", *ROLES):
                with self.subTest(f"{method} {path} by {who}"):
                    status, headers, text = self.fetch_first_bytes(
                        method, *self.path_and_headers_for(path, who))
                    if who == "watch" and right == "ANYONE":
                        self.assertEqual(status, 400, "there is no such parameter")
                    elif who in table[right]:
                        self.assertNotIn(status, (401, 403), text)
                    else:
                        self.assertEqual(status, 401 if who == "anyone" else 403, text)
                        self.assertEqual("WWW-Authenticate" in headers, status == 401)
                        self.assertTrue(json.loads(text)["detail"])
            self.assertEqual("token" in params, right == "WATCH", path)

    def test_orders_are_logged(self):
        """The audit log names who gave each order, and never contains a token's secret."""
        for method, path, right, _ in sample_requests():
            if right in ("ORDER", "SCHEDULE", "OPERATE"):
                self.fetch_first_bytes(method, path, self.auth_header("operate"))
                self.assertIn(f'audit: order token=operate order="{method} {path}"', self.web.log())
        self.fetch_first_bytes("GET", f"/v1/stats?token={self.tokens['read']}")
        self.assertIn('audit: refused order="GET /v1/stats"', self.web.log())
        for token in self.tokens.values():
            self.assertNotIn(token, self.web.log())

    def test_reading_the_tokens_again(self):
        whole = self.file.read_text()
        lines = [line for line in whole.splitlines(True) if not line.startswith("read ")]

        def reload_tokens(text, said):
            before = self.web.log().count(said)
            self.file.write_text(text)
            self.web.signal(signal.SIGHUP)
            wait_for(lambda: self.web.log().count(said) > before, said)

        self.get("/v1/session", **self.auth_header("read"))
        reload_tokens(whole + "nonsense\n", f"{self.file}:7: nonsense: the role is missing")
        self.get("/v1/session", **self.auth_header("read"))
        reload_tokens("".join(lines), "tokens reloaded: 2")
        self.get("/v1/session", 401, **self.auth_header("read"))
        self.get("/v1/session", **self.auth_header("submit"))

    def revoke_token(self, name):
        lines = self.file.read_text().splitlines(True)
        self.file.write_text("".join(line for line in lines if not line.startswith(f"{name} ")))
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "it is revoked")

    def test_what_lasts_ends_with_its_token(self):
        """Revoking a token ends its event stream and its upload. The upload's answer says what
        became of its jobs."""
        reader = Reader(self, "/v1/events", headers=self.auth_header("submit"))
        self.cluster.broker.signal(signal.SIGSTOP)
        line = b'{"kind":"none"}\n'
        upload = self.open_raw_socket(f"POST /v1/jobs/bulk HTTP/1.1\r\nHost: localhost\r\n"
                                      f"Authorization: Bearer {self.tokens['submit']}\r\n"
                                      f"Content-Length: {3 * len(line)}\r\n\r\n".encode() + line)
        self.get("/healthz")  # After this round trip, the first job has been sent.
        self.revoke_token("submit")
        reader.wait_end()
        upload.sendall(2 * line)
        self.cluster.broker.signal(signal.SIGCONT)
        response = http.client.HTTPResponse(upload)
        response.begin()
        stored, refused = Answer(response).json_lines()
        self.assertEqual((stored["line"], stored["duplicate"]), (1, False))
        self.assertEqual((refused["line"], refused["error"]["code"]), (2, "denied"))
        self.assertIn("this line and the following lines", refused["error"]["message"])

    def test_waiting_ends_with_its_token(self):
        """A request that waits for a job gets no result if its token is revoked before the job
        ends."""
        job = self.post("/v1/jobs", {"kind": "hold"}, 201, **self.auth_header("submit"))["id"]
        self.connection.request("GET", f"/v1/jobs/{job}?wait=1m", headers=self.auth_header("read"))
        self.fetch_first_bytes("GET", "/healthz")  # After this round trip, the request is waiting.
        self.revoke_token("read")
        self.cluster.open_gate()
        self.assert_problem(Answer(self.connection.getresponse()), 403, "denied")

    def test_long_orders_end_with_their_token(self):
        """An order for many jobs runs in slices. If its token is revoked midway, the answer says
        how much was done."""
        later = '{"kind":"none","delay":"1h"}\n' * 5000
        self.ask("POST", "/v1/jobs/bulk", later, **self.auth_header("operate"))
        self.cluster.broker.signal(signal.SIGSTOP)
        self.connection.request("POST", "/v1/jobs/cancel?all=true",
                                headers=self.auth_header("operate"))
        wait_for(lambda: "jobs/cancel?all=true" in self.web.log(), "it has begun")
        self.revoke_token("operate")
        self.cluster.broker.signal(signal.SIGCONT)
        self.assert_problem(Answer(self.connection.getresponse()), 403, "denied",
                            "repeat it for the remaining jobs")

    def test_a_browser(self):
        """A browser exchanges its token for a cookie, which stays valid after a restart."""
        answer = self.ask("POST", "/v1/session", **self.auth_header("operate"))
        self.assertEqual(answer.json(), {"name": "operate", "role": "operate", "queues": [],
                                         "schedules": []})
        cookie = answer.headers["Set-Cookie"]
        for word in ("HttpOnly", "SameSite=Strict", "Path=/"):
            self.assertIn(word, cookie)
        self.assertNotIn(self.tokens["operate"], cookie)
        self.connection.close()
        self.web.stop()
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        sent = {"Cookie": cookie.split(";")[0]}
        self.get("/v1/queues", **sent)
        # With a cookie, a request that changes something must come from muster's own page.
        ours = {**sent, "Origin": self.url, "Sec-Fetch-Site": "same-origin"}
        order = "/v1/jobs/cancel?all=true"
        self.post(order, status=403, **sent)
        self.post(order, status=403, **{**ours, "Origin": "http://a.example"})
        self.post(order, **ours)
        self.assertIn(f'audit: order token=operate order="POST {order}"', self.web.log())
        ended = self.ask("DELETE", "/v1/session", **ours)
        self.assertIn("Max-Age=0", ended.headers["Set-Cookie"])

    def test_two_at_one_host(self):
        """A browser sends the cookies of both servers on a host to each. Signing in to one must not
        sign the user out of the other."""
        def sign_in(**sent):
            answer = self.ask("POST", "/v1/session", **self.auth_header("operate"), **sent)
            return answer.headers["Set-Cookie"].split(";")[0]

        first, port = sign_in(), self.port
        self.connection.close()
        self.start_web(*self.flags)
        second = sign_in(Cookie=first)
        self.assertNotEqual(first.split("=")[0], second.split("=")[0])
        end = self.ask("DELETE", "/v1/session", Cookie=f"{first}; {second}", Origin=self.url)
        self.assertIn(f"{second.split('=')[0]}=;", end.headers["Set-Cookie"])
        self.get("/v1/queues", 401, Cookie=first)
        self.connection.close()
        self.connection = http.client.HTTPConnection(self.host, port, timeout=60)
        self.get("/v1/queues", Cookie=first)


class Reach(TokenCase):
    """Tests tokens that are limited to some queues or schedules."""

    def setUp(self):
        super().setUp()
        self.make_token("shop", "--role", "operate", "--queue", "shop.*")
        self.make_token("cron", "--role", "submit", "--schedule", "nightly")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded: 5" in self.web.log(), "the new tokens")
        self.jobs = {queue: self.post("/v1/jobs", {"kind": "none", "queue": queue}, 201,
                                      **self.auth_header("submit"))["id"]
                     for queue in ("shop.a", "other")}

    def test_jobs(self):
        shop = self.auth_header("shop")
        ours, others = self.jobs["shop.a"], self.jobs["other"]
        self.get(f"/v1/jobs/{ours}", **shop)
        self.get(f"/v1/jobs/{others}", 410, **shop)
        for order in ("cancel", "retry", "delete"):
            self.post(f"/v1/jobs/{others}/{order}", status=410, **shop)
        self.assertEqual([job["id"] for job in self.get("/v1/jobs", **shop)["jobs"]], [ours])
        self.get("/v1/jobs?queue=other", 403, **shop)
        self.post("/v1/jobs", {"kind": "none", "queue": "other", "args": "secret"}, 201,
                  **self.auth_header("submit"))
        self.assertEqual(self.get("/v1/jobs?text=secret&limit=1", **shop),
                         # The token does not even learn that the job exists.
                         {"jobs": [], "next": None, "looked_to": None})
        self.post("/v1/jobs/cancel?all=true", status=403, **shop)
        self.post("/v1/jobs/cancel?queue=other", status=403, **shop)
        self.post("/v1/jobs/cancel?queue=", status=400, **shop)
        self.assertEqual(self.show(others)["state"], "ready")
        self.assertEqual(self.post("/v1/jobs/cancel?queue=shop.a", **shop)["cancelled"], 1)

    def test_events_while_the_broker_is_away(self):
        """A limited token's streams wait for the broker like any other. A job of another queue then
        looks missing, whether or not somebody else follows it."""
        follower = Reader(self, f"/v1/jobs/{self.jobs['other']}/events",
                          headers=self.auth_header("read"))
        follower.wait_until(lambda r: r.data_of_type("state"))
        self.cluster.broker.kill()
        jobs = (self.jobs["shop.a"], self.jobs["other"], wire.id_text(1 << 40))
        ours, *others = [Reader(self, f"/v1/jobs/{job}/events", headers=self.auth_header("shop"))
                         for job in jobs]
        self.assertFalse(any(reader.events for reader in (ours, *others)))
        self.cluster.start_broker()
        for job, reader in zip(jobs[1:], others):
            reader.wait_end(60)
            absent = {"id": job, "state": None}
            self.assertEqual([(event.id, event.type, event.data) for event in reader.events],
                             [(None, "state", absent), (None, "end", absent)])
        ours.wait_until(lambda r: r.data_of_type("state"), 60)
        self.post(f"/v1/jobs/{jobs[0]}/cancel", **self.auth_header("shop"))
        ours.wait_end()
        self.assertEqual(ours.data_of_type("end")[0]["state"], "cancelled")

    def test_submits(self):
        shop = self.auth_header("shop")
        self.post("/v1/jobs", {"kind": "none", "queue": "shop.b"}, 201, **shop)
        self.post("/v1/jobs", {"kind": "none"}, 403, **shop)
        self.assertIn('audit: refused order="POST /v1/jobs" text="the token shop does not have '
                      'access to the queue default"', self.web.log())
        lines = self.ask("POST", "/v1/jobs/bulk", '{"kind":"none","queue":"shop.b"}\n'
                         '{"kind":"none","queue":"other"}\n', **shop).json_lines()
        self.assertNotIn("error", lines[0])
        self.assertEqual(lines[1]["error"]["code"], "denied")

    def test_queues_and_figures(self):
        shop = self.auth_header("shop")
        self.assertEqual([queue["queue"] for queue in self.get("/v1/queues", **shop)], ["shop.a"])
        self.post("/v1/queues/other/pause", status=403, **shop)
        self.post("/v1/queues/shop.a/pause", **shop)
        self.get("/v1/workers", 403, **shop)
        self.get("/v1/stats", 403, **shop)
        self.get("/metrics", 403, **shop)

    def test_workers_for_a_control_queue(self):
        self.make_token("default", "--role=submit", "--queue=celery*")
        self.make_token("named", "--role=submit", "--queue=shop.*,shop.control")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded: 7" in self.web.log(), "the new tokens")

        def listed(token):
            return {one.pop("name"): one
                    for one in self.get("/v1/workers", **self.auth_header(token))}

        self.assertEqual(listed("default"), {})
        for name, queues in (("mixed", ["celery", "other"]), ("theirs", ["other"]), ("idle", []),
                             ("shop", ["shop.a"])):
            kinds = [f"celery.control/{name}/1", "celery.cancelled", "other.task", "celery/task"]
            self.cluster.start_worker(name=name, queues=[*queues, "celery.control"],
                                      kinds=dict.fromkeys(kinds, "true"))
        workers = listed("default")
        self.assertCountEqual(workers, ["mixed", "idle"])
        self.assertCountEqual(workers["mixed"], ["state", "queues", "kinds"])
        self.assertCountEqual(workers["mixed"]["queues"], ["celery", "celery.control"])
        self.assertCountEqual(workers["mixed"]["kinds"],
                              ["celery.control/mixed/1", "celery.cancelled"])
        self.assertEqual([(name, one["kinds"]) for name, one in listed("named").items()],
                         [("shop", ["celery.cancelled"])])
        self.get("/v1/workers/history", 403, **self.auth_header("default"))
        self.get("/v1/workers", 403, **self.auth_header("cron"))

    def test_schedules(self):
        shop, cron = self.auth_header("shop"), self.auth_header("cron")
        for name, queue in (("nightly", "other"), ("weekly", "shop.a")):
            self.muster("schedule", "put", name, "--every", "1h", "--kind", "none",
                        "--queue", queue)
        for who, reached, hidden, status in ((shop, "weekly", "nightly", 404),
                                             (cron, "nightly", "weekly", 403)):
            told = self.get("/v1/schedules", **who)
            self.assertEqual([one["name"] for one in told], [reached])
            self.get(f"/v1/schedules/{reached}/runs", **who)
            self.post(f"/v1/schedules/{reached}/trigger", status=201, **who)
            for path in ("", "/runs"):
                self.get(f"/v1/schedules/{hidden}{path}", status, **who)
            self.post(f"/v1/schedules/{hidden}/trigger", status=status, **who)
        self.post("/v1/schedules/nightly/pause", status=404, **shop)
        self.post("/v1/schedules/nightly/pause", status=403, **cron)
        self.get("/v1/jobs", 403, **cron)

    def test_watch_token(self):
        """A watch token shows one job, to a page of any site, and without its private fields."""
        made = self.post("/v1/jobs", {"kind": "good", "args": {"secret": 1}}, 201,
                         **self.auth_header("submit"))
        path = f"/v1/jobs/{made['id']}?wait=30s&token="
        answer = self.ask("GET", path + made["watch_token"], Origin="https://shop.example")
        self.assertEqual(answer.headers["Access-Control-Allow-Origin"], "*")
        job = answer.json()
        self.assertEqual((job["state"], job["result"]), ("completed", 5))
        self.assertFalse({"args", "attempts", "worker", "queue"} & set(job))
        self.get(f"/v1/jobs/{self.jobs['other']}?token={made['watch_token']}", 403)
        self.get(path + self.tokens["submit"], 401)
        unknown = self.ask("GET", path + "x", Origin="https://shop.example")
        self.assertEqual((unknown.status, unknown.headers["Access-Control-Allow-Origin"]),
                         (401, "*"))

    def test_events(self):
        """A limited token gets only its queues' events. A watch token gets its job's events,
        without the private fields."""
        made = self.post("/v1/jobs", {"kind": "none", "queue": "shop.b"}, 201,
                         **self.auth_header("shop"))
        stream = f"/v1/jobs/{made['id']}/events?token={made['watch_token']}"
        self.get(f"{stream}&log=1", 403)
        self.get(f"/v1/jobs/{self.jobs['other']}/events", 410, **self.auth_header("shop"))
        readers = [Reader(self, "/v1/events?topic=job.cancelled", headers=self.auth_header("shop")),
                   Reader(self, stream)]
        readers[1].wait_until(lambda r: r.data_of_type("state"))
        for job in (self.jobs["other"], made["id"]):
            self.post(f"/v1/jobs/{job}/cancel", **self.auth_header("operate"))
        readers[0].wait_until(lambda r: r.data_of_type("message"))
        self.assertEqual([event["id"] for event in readers[0].data_of_type("message")],
                         [made["id"]])
        readers[1].wait_end()
        [end] = readers[1].data_of_type("end")
        self.assertEqual(end["state"], "cancelled")
        self.assertFalse({"worker", "queue", "attempts"} & set(end))


class Start(WebCase):
    def test_this_machine_alone(self):
        """Without tokens, muster web refuses other host names, and requests from other sites'
        pages."""
        for method, path, _, _ in sample_requests():
            with self.subTest(f"{method} {path}"):
                self.assertNotIn(self.fetch_first_bytes(method, path)[0], (401, 403))
                self.assertEqual(self.ask(method, path, Host="elsewhere.example").status, 421)
                if method != "GET":
                    answer = self.ask(method, path, Origin="http://elsewhere.example")
                    self.assertEqual(answer.status, 403)

    def test_every_route_but_health_refuses_a_proxy(self):
        routes = [(method, path) for method, path, _, _ in sample_requests()] + [("GET", "/")]
        for method, path in routes:
            with self.subTest(f"{method} {path}"):
                answer = self.ask(method, path, X_Forwarded_For="192.0.2.1")
                if path in ("/healthz", "/readyz"):
                    self.assertEqual(answer.status, 200)
                else:
                    self.assert_problem(answer, 421, "denied", "muster web token", "--tokens")
        self.assertRegex(self.web.log(), "audit: refused.* proxy .*muster web token")

    def test_each_header_of_a_proxy_counts(self):
        for name in ("Forwarded", "x-forwarded-host", "X-Forwarded-Proto", "X-FORWARDED-PORT",
                     "X-Forwarded-Prefix", "X-Real-IP", "x-real-ip"):
            for value in "a", "":
                self.get("/v1/jobs", 421, **{name: value, "Accept": "*/*"})
        self.get("/v1/jobs", X_Forward="a", Forwarded_By="a")

    def test_only_a_watch_token_gets_through_a_proxy(self):
        job, other = (self.post("/v1/jobs", {"kind": "good", "args": 1}, 201) for _ in range(2))
        path, token = f"/v1/jobs/{job['id']}", job["watch_token"]
        cookie = self.ask("POST", "/v1/session").headers["Set-Cookie"].split(";")[0]
        proxy = {"X-Forwarded-Host": "shop.example"}
        self.assertNotIn("args", self.get(f"{path}?token={token}", **proxy))
        self.assertNotIn("args", self.get(path, Authorization=f"Bearer {token}", **proxy))
        self.assertIn("event: end", self.get(f"{path}/events?token={token}", **proxy).body)
        self.get(f"/v1/jobs/{other['id']}?token={token}", 403, **proxy)
        self.get(f"{path}?token=guess", 401, Cookie=cookie, **proxy)
        self.get(path, 401, Authorization=f"Bearer {'A' * len(token)}", **proxy)
        self.get(f"{path}?token=", 421, **proxy)
        self.get(path, 421, Cookie=cookie, **proxy)
        self.get("/v1/jobs", 421, Authorization=f"Bearer {token}", **proxy)

    def test_a_page_is_tried(self):
        """A watch token works without --tokens too, so that a page can be tried in development."""
        made = self.post("/v1/jobs", {"kind": "good"}, 201)
        path = f"/v1/jobs/{made['id']}?token={made['watch_token']}"
        answer = self.ask("GET", path, Origin="http://localhost:3000")
        self.assertEqual((answer.status, answer.headers["Access-Control-Allow-Origin"]),
                         (200, "*"))
        self.assertNotIn("args", answer.json())
        self.assertNotIn("Access-Control-Allow-Origin", self.ask("GET", path[:21]).headers)
        self.connection.close()
        self.web.stop()
        self.start_web()
        self.assert_problem(self.ask("GET", path), 401, "denied", "has restarted", "--tokens")

    def test_refused(self):
        """muster web refuses to serve other machines without tokens. The address here is reserved
        for examples, and the check comes before the bind."""
        for flag, said in (("--listen=192.0.2.1:*", "accepting remote connections"),
                           ("--public-url=https://jobs.example", "tokens are required"),
                           ("--public-url=jobs.example", "expected a URL such as"),
                           ("--tokens=/nowhere/tokens", "cannot read /nowhere/tokens")):
            refused = self.cluster.start("refused", [bin_folder() / "muster-web",
                                                     "--listen=127.0.0.1:*", flag])
            self.assertEqual((refused.wait(), refused.out()), (2, ""))
            self.assertIn(said, refused.log())


if __name__ == "__main__":
    main()
