"""Tests submitting jobs over HTTP. Errors are the same as on the command line, and no job is lost
or duplicated."""
import json
import signal

from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import wait_for
from lib.schedule_broker import ScheduleBroker
from lib.web import WebCase


class Submit(WebCase):
    settings = SMALL_PAYLOAD
    flags = ("--max-body=1MiB",)
    kinds = {**WebCase.kinds, "trace": 'echo "${TRACEPARENT:+\\"$TRACEPARENT\\"}"'}

    def test_faults(self):
        for body, words in (
                ('{"kind": "good",\n  "args": [1,]}', ("line 2, column 14",)),
                ('{"kind": "good", "priorty": 1}', ('"priorty"', 'did you mean "priority"')),
                ('{"kind": "good", "priority": 12}', ("priority", "0 to 9")),
                ('{"kind": "good", "delay": []}', ("delay", "not a duration")),
                ('{"to": "ann"}', ('{"args":{"to":"ann"}}',)),
                ('{"args": 1}', ('missing "kind"',)),
                ('[1]', ("not a JSON object",)),
                ("", ("empty",))):
            with self.subTest(body=body):
                self.assert_problem(self.ask("POST", "/v1/jobs", body), 400, "invalid", *words)
        large = json.dumps({"kind": "good", "args": "x" * 300_000})
        self.assert_problem(self.ask("POST", "/v1/jobs", large), 413, "too_big",
                            "bytes exceeds the broker's limit of 262144", "pass a reference")
        self.assertEqual(self.get("/v1/jobs")["jobs"], [])

    def test_idempotency_key(self):
        """The Idempotency-Key header works with quotes, as in the IETF draft, or without, and is
        the same as a key in the body."""
        body = {"kind": "good", "args": 1}
        first = self.ask("POST", "/v1/jobs", body, Idempotency_Key='"a b"')
        self.assertEqual((first.status, first.json()["duplicate"]), (201, False), first)
        self.assertEqual(first.headers["Location"], f"/v1/jobs/{first.json()['id']}")
        for again in (self.ask("POST", "/v1/jobs", body, Idempotency_Key="a b"),
                      self.ask("POST", "/v1/jobs", {**body, "idempotency_key": "a b"})):
            # A watch token contains a time, so it may differ.
            told = {**again.json(), "watch_token": first.json()["watch_token"]}
            self.assertEqual((again.status, told), (200, {**first.json(), "duplicate": True}))
        other = self.ask("POST", "/v1/jobs", {"kind": "good"}, Idempotency_Key='"a b"')
        self.assert_problem(other, 422, "key_conflict", first.json()["id"])
        differ = self.ask("POST", "/v1/jobs", {**body, "idempotency_key": "c"}, Idempotency_Key="a")
        self.assert_problem(differ, 400, "invalid", "differ")
        self.assert_problem(self.ask("POST", "/v1/jobs", body, Idempotency_Key='""'), 400,
                            "invalid")
        for path in "/v1/jobs", "/v1/jobs/bulk":  # http.client sends text as Latin-1
            self.assert_problem(self.ask("POST", path, body, Idempotency_Key="caf\u00e9"), 400,
                                "invalid",
                                "Idempotency-Key header: must be UTF-8")
        self.post("/v1/jobs", body, 201, Idempotency_Key="caf\u00e9".encode())

    def test_retry_of_parked_jobs_alone(self):
        """A retry with state=parked leaves alone the jobs that wait for their next attempt."""
        job = self.post("/v1/jobs", {"kind": "bad", "backoff": "fixed:1h"}, 201)["id"]
        wait_for(lambda: self.get(f"/v1/jobs/{job}")["failures"] == 1, "it has failed")
        self.assertEqual(self.post("/v1/jobs/retry?all=true&state=parked"), {"retried": 0})
        self.assert_problem(self.ask("POST", "/v1/jobs/retry?all=true&state=ready"), 400, "invalid",
                            'state must be "parked"')
        self.assertEqual(self.post("/v1/jobs/retry?all=true"), {"retried": 1})

    def test_key_of_a_trigger(self):
        """A trigger refuses an Idempotency-Key instead of ignoring it, because the key would not
        prevent a second run."""
        self.assert_problem(self.ask("POST", "/v1/schedules/nightly/trigger",
                                     Idempotency_Key="t-1"),
                            400, "invalid", "not support the Idempotency-Key", "schedule's runs")

    def test_trace(self):
        """The request's traceparent reaches the handler. An invalid one is ignored."""
        trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
        for header, told in ((trace, trace), ("00-of-nobody", None)):
            job = self.expect_status_and_parse(201, self.ask("POST", "/v1/jobs", {"kind": "trace"},
                                                             traceparent=header))["id"]
            [line] = self.ask("POST", "/v1/jobs/bulk", '{"kind":"trace"}\n',
                              traceparent=header).json_lines()
            for one in (job, line["id"]):
                self.assertEqual(self.get(f"/v1/jobs/{one}?wait=30s")["result"], told)

    def test_wait(self):
        job = self.post("/v1/jobs", {"kind": "hold"}, 201)["id"]
        self.assertIn(self.get(f"/v1/jobs/{job}?wait=200ms")["state"], ("ready", "running"))
        self.cluster.open_gate()
        self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s")["state"], "completed")
        self.assert_problem(self.ask("GET", f"/v1/jobs/{job}?wait=2m"), 400, "invalid",
                            "at most 1m")

    def test_pages(self):
        ids = [self.post("/v1/jobs", {"kind": "none"}, 201)["id"] for _ in range(5)]
        self.assertEqual(self.page_through_job_ids("before"), ids[::-1])
        self.assertEqual(self.page_through_job_ids("after", ids[0]), ids[1:])
        self.assert_problem(self.ask("GET", f"/v1/jobs?before={ids[0]}&after={ids[0]}"), 400,
                            "invalid",
                            "not both")

    def page_through_job_ids(self, way, cursor=""):
        """Returns the IDs of all jobs, fetched in pages of two."""
        seen = []
        while cursor is not None:
            page = self.get(f"/v1/jobs?limit=2{cursor and f'&{way}=' + cursor}")
            seen += [job["id"] for job in page["jobs"]]
            cursor = page["next"]
        return seen


class Leaving(ScheduleBroker):
    """A fake broker that disconnects as soon as it is asked to fire a schedule."""

    def _on_fire(self, _route, _message):
        self.go_away()


class Trigger(WebCase):
    flags = ("--timeout=3s",)

    def start_web(self, *flags, **more):
        broker = Leaving()
        self.addCleanup(broker.close)
        broker.put("nightly")
        super().start_web(*flags, broker=broker.endpoint, **more)

    def test_broker_lost(self):
        """The answer is 504, because the run may have started. A 503 would invite a retry that runs
        it twice."""
        self.assert_problem(self.ask("POST", "/v1/schedules/nightly/trigger"), 504, "timeout",
                            "check the schedule's runs")


class Crowd(WebCase):
    settings = {"heartbeat": "20s", "lease": "60s"}  # A frozen broker must not count as dead.
    flags = ("--timeout=60s",)

    def test_no_room(self):
        """When more jobs arrive than the buffer to a busy broker holds, they wait, and none is
        refused."""
        peers = []
        self.cluster.broker.signal(signal.SIGSTOP)
        for number in range(125):  # 25 MB in all, of which 16 MB can be in flight
            body = json.dumps({"kind": f"none{number}", "args": "x" * 200_000})
            peers.append(self.open_raw_socket(f"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                              f"Content-Length: {len(body)}\r\n\r\n"
                                              f"{body}".encode()))
        self.get("/healthz")  # Other requests do not have to wait.
        self.cluster.broker.signal(signal.SIGCONT)
        refused = [answer for answer in (peer.recv(4096) for peer in peers)
                   if answer.split(b" ")[1] != b"201"]
        self.assertEqual(refused, [])
        self.assertEqual(self.get("/v1/queues")[0]["ready"], len(peers))


class Bulk(WebCase):
    flags = ("--max-body=64KiB",)

    def post_bulk(self, text, **headers):
        answer = self.ask("POST", "/v1/jobs/bulk", text, **headers)
        self.assertEqual((answer.status, answer.type), (200, "application/x-ndjson"), answer)
        return answer.json_lines()

    def test_lines(self):
        """Each line gets a line in the answer, in order. Invalid lines do not affect the others."""
        long = json.dumps({"kind": "none", "args": "x" * 70_000})
        told = self.post_bulk(f'{{"kind":"none"}}\n\n{{"kid":1}}\r\n{long}\nno\n{{"kind":"none"}}')
        self.assertEqual([one["line"] for one in told], [1, 3, 4, 5, 6])
        self.assertEqual([one.get("error", {}).get("code") for one in told],
                         [None, "invalid", "too_big", "invalid", None])
        self.assertEqual([job["id"] for job in self.get("/v1/jobs")["jobs"]],
                         [told[4]["id"], told[0]["id"]])
        self.assertEqual(self.post_bulk(""), [])

    def test_other_forms(self):
        """A body that is not one job per line is refused as a whole, and the error names the
        command that can read it."""
        rows = "to,name\n" + "ann,Ann\n" * 30_000
        for text, *words in (
                ('[{"kind":"none"},\n{"kind":"none"}]', "is a JSON array", "muster import"),
                ('{\n  "kind": "none"\n}\n', "span several lines"), (rows, "is CSV")):
            with self.subTest(text=text[:40]):
                self.assert_problem(self.ask("POST", "/v1/jobs/bulk", text), 400, "invalid", *words)
        self.assertEqual(self.get("/v1/jobs")["jobs"], [])

    def test_many(self):
        """An upload larger than the buffers and than max-body is slowed down, not refused.
        Repeating the request creates no duplicates."""
        count = 20_000
        text = "".join(f'{{"kind":"none","args":{i}}}\n' for i in range(count))
        first = self.post_bulk(text, Idempotency_Key='"import"')
        self.assertEqual([one["line"] for one in first], list(range(1, count + 1)))
        self.assertEqual(len({one["id"] for one in first}), count)
        again = self.post_bulk(text, Idempotency_Key='"import"')
        self.assertEqual(again, [{**one, "duplicate": True} for one in first])

    def test_watch_tokens(self):
        self.assertNotIn("watch_token", self.post_bulk('{"kind":"none"}')[0])
        first, second = self.ask("POST", "/v1/jobs/bulk?watch_tokens=true",
                                 '{"kind":"none"}\n' * 2).json_lines()
        for one in first, second:
            self.get(f"/v1/jobs/{one['id']}?token={one['watch_token']}")
        self.get(f"/v1/jobs/{first['id']}?token={second['watch_token']}", 403)

    def announce_upload(self, size):
        """Announces an upload, and returns its connection if the server accepts it, or else
        None."""
        peer = self.open_raw_socket(b"POST /v1/jobs/bulk HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % size)
        status = int(peer.recv(4096).split()[1])
        self.assertIn(status, (100, 503))
        return peer if status == 100 else None

    def test_uploads_at_once(self):
        """The server accepts eight large uploads at once, and as many small ones besides as fit
        into 32 MiB."""
        job, mib = b'{"kind":"none"}\n', 1 << 20
        large = [self.announce_upload(mib + 1) for _ in range(9)]
        self.assertEqual([bool(peer) for peer in large], [True] * 8 + [False])
        callers = [self.announce_upload(len(job)) for _ in range(200)]
        self.assertNotIn(None, callers)
        small = [self.announce_upload(mib) for _ in range(31)]
        self.assertEqual([bool(peer) for peer in small], [True] * 30 + [False])
        for peer in callers:
            peer.sendall(job)
        for peer in callers:
            self.assertIn(b" 200 ", peer.recv(4096))
        wait_for(lambda: self.announce_upload(mib), "the room of the finished ones")
        self.assertIsNone(self.announce_upload(mib + 1))
        large[0].close()
        wait_for(lambda: self.announce_upload(mib + 1), "the place of a large one")

    def test_client_leaves(self):
        """If a client disconnects during its upload, its complete lines become jobs, and other
        clients are still served."""
        peer = self.open_raw_socket(b"POST /v1/jobs/bulk HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Content-Length: 1000000\r\n\r\n" +
                                    b'{"kind":"none"}\n' * 100 + b'{"ki')
        wait_for(lambda: self.get("/v1/queues") and self.get("/v1/queues")[0]["ready"] == 100,
                 "100 jobs")
        peer.close()
        self.assertEqual(len(self.post_bulk('{"kind":"none"}')), 1)


if __name__ == "__main__":
    main()
