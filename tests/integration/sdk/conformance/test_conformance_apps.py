"""Tests what every library offers besides submitting and running jobs: see
conformance/README.md."""
import json
import shlex
import signal
import urllib.parse

from lib.cluster import WORKER_READY, Case
from lib.conformance import cases, peers
from lib.conformance.cases import Has
from lib.conformance.checks import SUBJECTS, Checks, setUpModule  # noqa: F401
from lib.main import main
from lib.web import WebCase

__all__ = ["setUpModule"]


def work_command(subject, slots, **settings):
    return [str(subject), "work", str(slots), json.dumps(settings)]


def make_hook_specs(*pairs):
    return [dict(zip(("start", "stop"), pair.split())) for pair in pairs]


class AppChecks(Checks):
    """Checks that run both with the real programs and with the library's fake."""

    def check_schedules(self, client, stored):
        """Checks putting, syncing and deleting schedules. `stored()` returns their entries by name.
        No schedule is left at the end."""
        def sync(entries, **options):
            return client.ask("sync_schedules", name="shop", entries=entries, options=options)
        client.ask("put_schedule", name="digest/acme", entry=cases.YEARLY)
        self.assertFits(sync({"nightly": cases.NIGHTLY, "old": cases.YEARLY}), {"deleted": []})
        self.assertFits(sync({"nightly": cases.NIGHTLY}),
                        {"schedules": ["nightly"], "deleted": ["old"]})
        self.assertFits(sync({}), {"thrown": {"code": "invalid"}})
        keyed = {"job": "remind", "every": "1000h", "args": {"order": "7"}}
        self.assertFits(sync({"keyed": keyed}), {"thrown": {"message": Has("nique")}})
        self.assertCountEqual(stored(), ["nightly", "digest/acme"])
        self.assertFits(stored(), {"nightly": cases.STORED_NIGHTLY,
                                   "digest/acme": {"queue": "reports", "priority": 7}})
        self.assertFits(sync({"keyed": {**keyed, "unique_key": None}}), {"deleted": ["nightly"]})
        self.assertFits(sync({}, allow_empty=True), {"deleted": ["keyed"]})
        for existed in True, False:
            self.assertIs(client.ask("delete_schedule", name="digest/acme"), existed)
        self.assertEqual(stored(), {})
        self.check_groups_of_schedules(sync, stored)

    def check_groups_of_schedules(self, sync, stored):
        entry = {"job": "invoice", "every": "1000h", "args": {"tenant": "acme"}}
        sync({"inherited": entry, "number": {**entry, "args": {"tenant": 7}},
              "own": {**entry, "group_key": 8}, "without": {**entry, "group_key": None}})
        self.assertEqual({name: one.get("group_key") for name, one in stored().items()},
                         {"inherited": "acme", "number": "7", "own": "8", "without": None})
        self.assertFalse({"ordered", "skip_parked"} & stored()["inherited"].keys())
        sync({}, allow_empty=True)

    def check_failure_handlers(self, client, table):
        """Checks that a failure handler's job exists as soon as the failure does."""
        def await_new_failure_jobs():
            jobs = client.ask("list_jobs", options={"kind": "guarded:failed"})
            new = [job["id"] for job in jobs if job["id"] not in seen]
            seen.update(new)
            return [client.ask("wait", id=job) for job in new]

        def run_to_end(args, **options):
            job = client.submit("guarded", args, on_failure="guarded:failed", **options)
            return job, client.ask("wait", id=job)
        seen = set()
        await_new_failure_jobs()
        for args, options, state, failure in table:
            with self.subTest(**args, **options):
                job, info = run_to_end(args, **options)
                self.assertFits(info, {"state": state})
                if options.get("max_attempts") == 2:
                    self.assertFits(info["attempts"][0], {"message": "attempt 1"})
                self.assertFits(await_new_failure_jobs(), [
                    {"result": {"args": args, "failure": {"id": job, **failure}}}
                ] if failure else [])
        run_to_end({"how": "park", "handler": "park"})
        self.assertFits(await_new_failure_jobs(), [{"state": "parked"}])
        self.assertEqual(await_new_failure_jobs(), [])

    def check_job_and_queue_listing(self, client):
        def list_job_ids(**options):
            return [job["id"] for job in client.ask("list_jobs", options=options)]
        jobs = [client.submit("remind", {"order": key}, queue="reports", unique_key=key,
                              unique_until="ended", delay="1h") for key in ("7", "é &8")]
        self.assertEqual(list_job_ids(job="remind", state="scheduled"), jobs[::-1])
        self.assertEqual(list_job_ids(job="remind", state="scheduled", limit=1), jobs[1:])
        self.assertEqual(list_job_ids(job="remind", unique_key="é &8"), jobs[1:])
        queues = {queue["queue"]: queue for queue in client.ask("list_queues")}
        self.assertFits(queues, {"reports": {"scheduled": 2, "ready": 0, "paused": False}})
        for job in jobs:
            client.ask("cancel", id=job)
        self.assertEqual(list_job_ids(job="remind", unique_key="7"), [])


class Scripted(Case, AppChecks):
    broker_first = False

    def check_each_subject(self, check):
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                check(subject)

    def test_fake(self):
        self.check_each_subject(self.check_fake)

    def check_fake(self, subject):
        client = peers.Client(self.cluster, [subject, "fake"])
        self.check_schedules(client, lambda: client.ask("schedules"))
        self.check_failure_handlers(client, cases.FAILURES)
        self.check_job_and_queue_listing(client)
        client.ask("put_schedule", name="nightly", entry=cases.NIGHTLY)
        client.submit("echo", 1, idempotency_key="key")
        client.ask("clear")
        self.assertEqual([client.ask("list_jobs"), client.ask("schedules")], [[], {}])
        client.ask("inline")
        job = client.submit("echo", 2, idempotency_key="key")
        self.assertFits(client.ask("get", id=job), {"state": "completed", "result": 2})
        self.assertFits(client.ask("submit", kind="fail", args={"times": 1}),
                        {"thrown": {"message": "failed on purpose"}})

    def test_queue_slots(self):
        self.check_each_subject(self.check_queue_slots)

    def check_queue_slots(self, subject):
        """Checks that the pool has the shared slots plus the queues' own slots, including those
        that the worker sets."""
        for count, environment in (3, {}), (5, {"MUSTER_QUEUE_SLOTS": "video=1,mail=3"}):
            worker = peers.Worker(self.cluster, work_command(subject, 1, queue_slots={"video": 2}),
                                  **environment)
            self.assertFits(worker.hello, {"slots": 1} if environment else
                            {"slots": 1, "queue_slots": {"video": 2}})
            self.assertIn("guarded:failed", worker.hello["kinds"])
            tokens = [f"{n:013}.1" for n in range(count)]
            for token in tokens:
                worker.send(cases.step_sending_job(token, "meet", {"count": count})["send"])
            for _ in tokens:
                worker.merge_report_line(worker.receive())
            self.assertFits(worker.said, dict.fromkeys(tokens, {"ok": None}))
            worker.hang_up()
        self.assertWorkerFails(peers.Worker(self.cluster,
                                            work_command(subject, 1, queue_slots={"video": 0})),
                               "video")

    def assertWorkerFails(self, worker, word):
        self.assertEqual(worker.reader.read(), b"")
        self.assertNotEqual(worker.program.wait(), 0)
        self.assertIn(word, worker.program.log())

    def test_hooks(self):
        self.check_each_subject(self.check_hooks)

    def check_hooks(self, subject):
        file = self.cluster.folder / "hooks"
        for name, (pairs, lines, starts) in cases.HOOKS.items():
            with self.subTest(name):
                file.write_text("")
                worker = peers.Worker(self.cluster,
                                      work_command(subject, 1, hooks=make_hook_specs(*pairs),
                                                   file=str(file)))
                if starts:
                    self.assertFits(worker.hello, {"hello": 1})
                    self.assertEqual(file.read_text(), "start 1\nstart 2\n")
                    worker.hang_up()
                    worker.program.wait()
                else:
                    self.assertWorkerFails(worker, "failed on purpose")
                self.assertEqual(file.read_text().splitlines(), lines.split(","))
                self.assertEqual("failed on purpose" in worker.program.log(), "throw" in name)

    def start_client_with_recorder(self, subject):
        """Returns a client, and the recording muster web that it calls."""
        web = peers.Web([(200, {})], peers.Recorded)
        self.cluster.peers.append(web)
        return peers.Client(self.cluster, [subject, "client", "30s"], MUSTER_URL=web.url,
                            MUSTER_TOKEN="secret"), web

    def test_api(self):
        self.check_each_subject(self.check_api)

    def check_api(self, subject):
        client, web = self.start_client_with_recorder(subject)
        row = {"queue": "mail", "paused": True, "ready": 1, "running": 2, "scheduled": 3,
               "parked": 4}
        web.replies = [(200, [{**row, "shard": 0}, {**row, "shard": 1}])]
        self.assertFits(client.ask("list_queues"), [
            {**row, "ready": 2, "running": 4, "scheduled": 6, "parked": 8}])
        web.replies = [None]
        self.assertFits(client.ask("api", method="POST", path="schedules/a/trigger", body=None,
                                   options={"token": "other"}), {"thrown": {}})
        self.assertFits(web.seen, [
            {"path": "/v1/queues", "headers": {"authorization": "Bearer secret"}},
            {"path": "/v1/schedules/a/trigger", "headers": {"authorization": "Bearer other"}}])

    def test_page(self):
        self.check_each_subject(self.check_page_forwarding)

    def check_page_forwarding(self, subject):
        client, web = self.start_client_with_recorder(subject)
        for name, case in cases.PAGE.items():
            with self.subTest(name):
                web.replies, web.seen = [case.get("reply", (200, {"é": 1}))], []
                headers = {"host": "shop.example", "cookie": "session=1", "muster-user": "other",
                           "authorization": "Basic b3RoZXI=", **case.get("headers", {})}
                answer = client.ask("page", method=case.get("method", "GET"), path=case["path"],
                                    headers=headers, body=case.get("body"),
                                    user=case.get("user", cases.USER))
                self.assertFits(answer, {"status": case["status"]})
                self.assertFits(answer["headers"], case.get("answer", {}))
                self.assertFalse({"set-cookie", "www-authenticate"} & answer["headers"].keys())
                self.assertFits(web.seen, [case["sent"]] if "sent" in case else [])
                for sent in (request["headers"] for request in web.seen):
                    self.assertEqual(sent["authorization"], "Bearer page-secret")
                    self.assertEqual(urllib.parse.unquote(sent["muster-user"]), cases.USER)
                    self.assertFalse({"cookie", "origin"} & sent.keys())
                if case["status"] == 200:
                    self.assertFits(answer["headers"], peers.REPLY_HEADERS)
                    self.assertEqual(json.loads(answer["body"]), {"é": 1})
                elif "sent" not in case and case["status"] in (400, 403) or case["status"] == 502:
                    self.assertTrue(json.loads(answer["body"])["detail"])


class Real(WebCase, AppChecks):
    broker_first = False  # This test starts no worker with --exec.

    def start_web(self, *flags):
        self.cluster.start_broker()
        super().start_web(*flags)

    def start_app_worker(self, name, app):
        command = self.cluster.worker_command(name=name)
        command = [word for word in command if not str(word).startswith("--slots")]
        command.insert(1, f"--app=exec {shlex.join(app)}")
        worker = self.cluster.start(name, command, {"MUSTER_URL": self.url})
        worker.wait_ready(WORKER_READY)
        return worker

    def stored_schedules(self):
        return {one["name"]: one["entry"] for one in self.get("/v1/schedules")}

    def test_application(self):
        """Each worker's stop hook hangs. To save time, the next language is tested meanwhile."""
        stopping = []
        for language, subject in SUBJECTS.items():
            file = self.cluster.folder / f"hooks-{language}"
            worker = self.start_app_worker(language, work_command(
                subject, 1, queue_slots={"video": 1}, hooks=make_hook_specs("return hang"),
                file=str(file)))
            client = peers.Client(self.cluster, [subject, "client", "60s"], MUSTER_URL=self.url)
            with self.subTest(language):
                self.check_schedules(client, self.stored_schedules)
                self.check_refused_schedules(client)
                self.check_warnings_about_schedules(client)
                self.check_failure_handlers(client, cases.FAILURES + cases.SUPERVISED_FAILURES)
                self.check_job_and_queue_listing(client)
                self.check_own_slots_never_overflow(client,
                                                    self.cluster.folder / f"gate-{language}")
                self.check_api(client)
            self.post(f"/v1/workers/{language}/drain")
            worker.signal(signal.SIGTERM)
            stopping.append((worker, file))
        for worker, file in stopping:
            self.assertEqual(worker.wait(), 0)
            self.assertEqual(file.read_text().splitlines()[-1], "stop 1")

    def check_refused_schedules(self, client):
        client.ask("sync_schedules", name="other", entries={
            "theirs": {"job": "guarded", "every": "1000h", "args": {"how": "park"}}})
        before = self.stored_schedules()
        self.assertFits(before, {"theirs": {"on_failure": "guarded:failed"}})
        for entry, word in cases.WRONG_ENTRIES:
            answer = client.ask("sync_schedules", name="other",
                                entries={"good": cases.YEARLY, "wrong": entry})
            for part in word, "wrong":
                self.assertFits(answer, {"thrown": {"code": "invalid", "message": Has(part)}})
        for do in "put_schedule", "delete_schedule":
            self.assertFits(client.ask(do, name="theirs", entry=cases.YEARLY),
                            {"thrown": {"message": Has("app/other")}})
        self.assertEqual(self.stored_schedules(), before)
        client.ask("sync_schedules", name="other", entries={}, options={"allow_empty": True})

    def check_warnings_about_schedules(self, client):
        entry = {"job": "report", "args": {}, "every": "7d", "timezone": "Asia/Tokyo"}
        client.ask("put_schedule", name="single", entry=entry)
        client.ask("sync_schedules", name="other", entries={"member": entry})
        for name in "single", "member":
            self.assertRegex(client.program.log(), rf"muster: schedule {name}: .*0 0 \* \* thu")
        client.ask("delete_schedule", name="single")
        client.ask("sync_schedules", name="other", entries={}, options={"allow_empty": True})

    def check_own_slots_never_overflow(self, client, gate):
        """Checks that a queue whose own slots are full takes no shared slot."""
        videos = [client.submit("hold", {"file": str(gate)}, queue="video") for _ in range(2)]
        self.wait_state(videos[0], "running")
        self.assertFits(client.ask("result", kind="echo", args=1), {"result": 1})
        self.assertFits(client.ask("get", id=videos[1]), {"state": "ready"})
        gate.touch()
        self.assertFits(client.ask("wait", id=videos[1]), {"state": "completed"})

    def check_api(self, client):
        def api(method, path, body=None):
            return client.ask("api", method=method, path=path, body=body)
        job = api("POST", "jobs", {"kind": "idle", "args": "é", "delay": "1h"})["id"]
        self.assertFits(api("GET", "jobs?kind=idle&limit=1"), {"jobs": [{"id": job, "args": "é"}]})
        self.assertFits(api("GET", "nothing"), {"thrown": {"code": "not_found"}})


if __name__ == "__main__":
    main()
