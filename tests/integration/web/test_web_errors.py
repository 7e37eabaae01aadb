"""Tests /v1/errors, which groups parked jobs by their error, and orders and exports for lists of
IDs."""
import select
import signal

from lib.main import main
from lib.programs import PATIENCE, wait_for
from lib.web import WebCase
from lib.web_access import TokenCase
from lib.page import PageCase

KINDS = {
    "mail.send": 'read -r n; echo "connection refused: 10.0.0.$n:25" >&2; exit 65',
    "mail.list": 'echo "connection refused: 10.0.0.9:25" >&2; exit 65',
    "image.resize": 'echo "vips: not found" >&2; exit 65',
    "invoice": 'echo "$MUSTER_ARG" >&2; exit 65',
    "backup": 'echo "$MUSTER_ARG" >&2; exit 65',
    "mute": "exit 65",
    "slow": "echo $MUSTER_JOB_ID is at work >&2; exec sleep 60",
    "slower": "exec sleep 60",
    "hold": 'exec sh "$HANDLERS/gate.sh" gate',
    "good": "cat",
}


class Case(WebCase):
    kinds = KINDS
    headers = {}

    def make_parked_jobs(self, kind, *args, **more):
        """Submits a job for each of `args`, waits until all are parked, and returns their IDs in
        order."""
        ids = [self.post("/v1/jobs", {"kind": kind, "args": one, **more}, 201, **self.headers)["id"]
               for one in args]
        for job in ids:
            self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s", **self.headers)["state"],
                             "parked")
        return ids


class Groups(Case):
    def test_groups(self):
        mails = self.make_parked_jobs("mail.send", 1, 2) + self.make_parked_jobs("mail.list", 3,
                                                                                 queue="default")
        [image] = self.make_parked_jobs("image.resize", {})
        told = self.get("/v1/errors")
        self.assertEqual((told["looked"], told["next"], told["others"]), (4, None, 0))
        mail, vips = told["groups"]
        self.assertEqual((mail["count"], mail["code"], mail["message"], mail["ids"]),
                         (3, "exit_65", "connection refused: 10.0.0.9:25", mails[::-1]))
        self.assertEqual((vips["count"], vips["message"], vips["ids"]),
                         (1, "vips: not found", [image]))
        self.assertEqual(sorted((one["name"], one["count"]) for one in mail["kinds"]),
                         [("mail.list", 1), ("mail.send", 2)])
        self.assertEqual((mail["workers"], mail["queues"]),
                         ([{"name": "worker", "count": 3}], [{"name": "default", "count": 3}]))
        self.assertEqual((sum(mail["times"]), sum(vips["times"])), (3, 1))
        times = sorted(self.get(f"/v1/jobs/{one}")["finished_at"] for one in mails)
        self.assertEqual((mail["first_at"], mail["last_at"]), (times[0], times[-1]))

        [only] = self.get(f"/v1/errors?group={mail['group']}")["groups"]
        self.assertEqual((only["ids"], [job["id"] for job in only["jobs"]]), (mails[::-1],) * 2)
        self.assertEqual(only["jobs"][0]["args"], 3)
        self.assertEqual([one["ids"] for one in self.get("/v1/errors?kind=mail.list")["groups"]],
                         [mails[2:]])
        self.assertEqual(self.get("/v1/errors?queue=other")["groups"], [])
        since = self.get(f"/v1/errors?since={self.get(f'/v1/jobs/{image}')['finished_at']}")
        self.assertEqual([one["ids"] for one in since["groups"]], [[image]])

    def test_kinds(self):
        """If an error only says how a run ended and not why, different kinds get separate
        groups."""
        self.make_parked_jobs("mute", 1, 2)
        self.make_parked_jobs("slow", 1, 2, run_timeout="3s", max_attempts=1)
        self.make_parked_jobs("slower", 1, run_timeout="3s", max_attempts=1)
        told = self.get("/v1/errors")["groups"]
        self.assertEqual(sorted((one["kinds"][0]["name"], one["code"], one["count"])
                                for one in told),
                         [("mute", "exit_65", 2), ("slow", "timeout", 2), ("slower", "timeout", 1)])

    def test_each_cause_has_a_group_that_is_retried_alone(self):
        def park(*messages):
            return [self.make_parked_jobs(kind, *messages) for kind in ("invoice", "backup")]

        shared = [park("cat: in/a.txt: Is a directory", "cat: 'in/b c.txt': Is a directory"),
                  park("550 <sales@example.com>: rejected", "550 <info@example.org>: rejected"),
                  park("503 for https://example.com/lamp", "503 for https://example.com/desk"),
                  park("503 for https://example.org/lamp")]
        expected = [*(invoices + backups for invoices, backups in shared),
                    *park("'customer'", "17"), *park("undefined method `email' for nil")]
        opened = [self.get(f"/v1/errors?group={one['group']}")["groups"][0]["ids"]
                  for one in self.get("/v1/errors")["groups"]]
        self.assertCountEqual(map(set, opened), map(set, expected))

        self.muster("pause", "default")
        self.post("/v1/jobs/retry", {"ids": opened[-1]})
        self.assertCountEqual([one["ids"] for one in self.get("/v1/errors")["groups"]], opened[:-1])

    def test_crashes_are_grouped_by_kind(self):
        for kind in "thumb", "pdf":
            hello = f'{{"hello":1,"kinds":["{kind}"],"slots":1}}'
            self.cluster.start_worker(f"--app=echo '{hello}' >&3; grep -q token <&3; kill -9 $$",
                                      name=kind, slots=1)
            self.make_parked_jobs(kind, 1, max_attempts=1)
        self.assertEqual([one["code"] for one in self.get("/v1/errors")["groups"]],
                         ["process_died"] * 2)

    def test_pages(self):
        """Each page says how far the scan has got, and the next page continues from there."""
        ids = self.make_parked_jobs("mail.send", 1, 2, 3)
        self.assertEqual(self.get(f"/v1/errors?before={'0' * 13}")["groups"], [])
        told = self.get("/v1/errors?look=2")
        self.assertEqual((told["looked"], told["groups"][0]["ids"]), (2, ids[:0:-1]))
        self.assertEqual(told["looked_to"],
                         self.get("/v1/jobs?state=parked&limit=2")["looked_to"])
        rest = self.get(f"/v1/errors?look=2&before={told['next']}")
        self.assertEqual((rest["looked"], rest["groups"][0]["ids"], rest["next"]),
                         (1, ids[:1], None))

    def test_faults(self):
        for query, words in (("look=0", "1 to 100000"), ("group=x", "16 hexadecimal digits"),
                             ("since=yesterday", "a time such as"), ("before=1", "a job ID"),
                             ("state=ready", "unknown parameter")):
            with self.subTest(query=query):
                self.assert_problem(self.ask("GET", f"/v1/errors?{query}"), 400, "invalid", words)


class Many(WebCase):
    """A request that scans many pages takes turns with other requests."""

    JOBS = 4000

    def test_turns(self):
        self.cluster.start_worker("--serve=no=sed -uE "
                                  r"""'s/.*"id": ?("\w+").*/{"id": \1, "park": {"code": "no"}}/'""",
                                  name="server", slots=1)
        self.muster("submit", "--file=-", stdin='{"kind": "no"}\n' * self.JOBS)
        wait_for(lambda: self.get("/v1/stats")["parked"] == self.JOBS, "all are parked")
        # Nothing is answered until all have asked, and epoll keeps the order of the answers.
        self.cluster.broker.signal(signal.SIGSTOP)
        answered = self.enterContext(select.epoll())
        requests = []
        for path in [b"/v1/errors"] * 4 + [b"/v1/jobs?limit=1"]:
            request = self.open_raw_socket(b"GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n" % path)
            answered.register(request, select.EPOLLIN)
            requests.append(request)
            self.fetch_first_bytes("GET", "/healthz")  # By now, web has read the request.
        self.cluster.broker.signal(signal.SIGCONT)
        [(first, _)] = answered.poll(PATIENCE, maxevents=1)
        self.assertEqual(first, requests[-1].fileno(), "the list had to wait for the scans")
        for request in requests:
            self.assertIn(b"200 OK", request.recv(100))


class Orders(Case):
    def refusal_codes(self, told):
        return [(one["id"], one["error"]["code"]) for one in told["refused"]]

    def test_orders(self):
        """An order for several IDs changes the jobs that it can, and says why it refused the
        rest."""
        first, second, third = self.make_parked_jobs("mail.send", 1, 2, 3)
        good = self.post("/v1/jobs", {"kind": "good"}, 201)["id"]
        self.get(f"/v1/jobs/{good}?wait=30s")
        held = self.post("/v1/jobs", {"kind": "hold"}, 201)["id"]
        later = self.post("/v1/jobs", {"kind": "good", "delay": "1h"}, 201)["id"]
        none = "0" * 12 + "1"
        self.wait_handled("start", held)

        told = self.post("/v1/jobs/delete", {"ids": [first, good, none, first]})
        self.assertEqual((told["deleted"], self.refusal_codes(told)),
                         (1, [(good, "wrong_state"), (none, "gone")]))
        self.assertEqual(told["refused"][0]["error"]["message"], "the job is completed")
        told = self.post("/v1/jobs/cancel", {"ids": [held, later, good]})
        self.assertEqual((told["cancelled"], told["running"], self.refusal_codes(told)),
                         (2, 1, [(good, "wrong_state")]))
        told = self.post("/v1/jobs/retry", {"ids": [second, third, first, good]})
        self.assertEqual((told["retried"], self.refusal_codes(told)),
                         (2, [(first, "gone"), (good, "wrong_state")]))
        for job in (second, third):
            self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s")["failures"], 1)

    def test_faults(self):
        job = "6h8jeybb000r0"
        for body, words in (({"ids": []}, "1 to 1000"), ({"ids": [job] * 1001}, "1 to 1000"),
                            ({"ids": [5]}, "the body must be"), ({"ids": ["x"]}, "a job ID"),
                            ({"id": [job]}, "the body must be"), ("{", "line 1")):
            with self.subTest(body=str(body)[:40]):
                for what in ("retry", "export"):
                    answer = self.ask("POST", f"/v1/jobs/{what}", body)
                    self.assert_problem(answer, 400, "invalid", words)
        self.assert_problem(self.ask("POST", "/v1/jobs/delete?queue=a", {"ids": [job]}), 400,
                            "invalid",
                            "not both")

    def test_export(self):
        """The lines of an export can be submitted to create the same jobs again."""
        ids = self.make_parked_jobs("mail.send", 7, priority=3, meta="of ann", max_attempts=2)
        ids += self.make_parked_jobs("image.resize", {"a": [1.5, None, "\u202e"]})
        lines = self.ask("POST", "/v1/jobs/export", {"ids": [*ids, "0" * 12 + "1"]})
        self.assertEqual((lines.status, lines.type), (200, "application/x-ndjson"), lines)
        self.assertEqual(lines.json_lines(), [
            {"kind": "mail.send", "queue": "default", "args": 7, "priority": 3, "meta": "of ann",
             "max_attempts": 2},
            {"kind": "image.resize", "queue": "default", "args": {"a": [1.5, None, "\u202e"]}}])
        done = self.submit("image.resize", f'"{"x" * 4096}"', "--queue=done")
        self.post(f"/v1/jobs/{done}/cancel")
        self.assert_problem(self.ask("POST", "/v1/jobs/export", {"ids": [*ids, done]}), 409,
                            "wrong_state", done, "retain-args")
        (self.cluster.folder / "again.ndjson").write_text(lines.body)
        self.muster("submit", "--file", self.cluster.folder / "again.ndjson")
        wait_for(lambda: self.get("/v1/errors")["looked"] == 4, "they have failed again")
        first, second = sorted(self.get("/v1/errors")["groups"], key=lambda one: one["message"])
        self.assertEqual((first["count"], second["count"]), (2, 2))


class Tokens(TokenCase, Case):
    """A token that is limited to some queues sees no errors of other queues."""
    queues = ("mail", "other")

    def test_queues(self):
        self.make_token("post", "--role", "operate", "--queue", "mail")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the token is known")
        self.headers, mine = self.auth_header("operate"), self.auth_header("post")
        [ours], [theirs] = (self.make_parked_jobs("mail.send", 1, queue=queue)
                            for queue in self.queues)
        told = self.get("/v1/errors", **mine)
        self.assertEqual((told["looked"], told["groups"][0]["ids"]), (1, [ours]))
        both = {"ids": [theirs, ours]}
        self.assertEqual(len(self.ask("POST", "/v1/jobs/export", both, **mine).json_lines()), 1)
        for what, done in (("retry", "retried"), ("delete", "deleted")):
            self.get(f"/v1/jobs/{ours}?wait=30s", **mine)
            told = self.post(f"/v1/jobs/{what}", both, **mine)
            self.assertEqual((told[done], [(one["id"], one["error"]["code"])
                                           for one in told["refused"]]), (1, [(theirs, "gone")]))
        self.assertEqual(self.get(f"/v1/jobs/{theirs}", **self.headers)["state"], "parked")


class Page(PageCase, Case):
    kinds = {"mail.send": "echo connect 10.0.0.1:25 >&2; echo connection refused >&2; exit 65",
             "image.resize": "cat"}

    def test_page(self):
        """One worker cannot reach the mail server, and the other lacks vips. The operator compares
        the errors, retries and deletes."""
        self.make_parked_jobs("mail.send", 1, 2, 3)
        self.cluster.start_worker(name="worker-2", kinds={
            "mail.send": "cat", "image.resize": "echo vips: not found >&2; exit 65"})
        self.muster("workers", "drain", "worker")
        self.make_parked_jobs("image.resize", 1, 2)
        self.run_browser_script("errors.js", steps={"fail": self.make_failing_jobs})
        self.assertEqual(self.get("/v1/stats")["failing"], 6)
        listed = self.muster("list", "--failing", "--json").out
        self.assertEqual(listed.count('"crm.sync"'), 6)
        self.assertRegex(self.muster("queues").out, r"FAILING +PARKED")

    def make_failing_jobs(self):
        """Makes six jobs fail with attempts left: four with a 503 and two with a 401."""
        self.cluster.start_worker(name="worker-3", queues=["import"], kinds={
            "crm.sync": 'read -r n; echo "CRM answered $((n / 10)) for user $((n % 10))" >&2; '
                        "exit 1"})
        for args in (5031, 5032, 5032, 5032, 4011, 4012):
            self.post("/v1/jobs", {"kind": "crm.sync", "queue": "import", "args": args,
                                   "backoff": "fixed:1h"}, 201)
        wait_for(lambda: len(self.get("/v1/jobs?failing=true")["jobs"]) == 6, "all have failed")


if __name__ == "__main__":
    main(browser=True)
