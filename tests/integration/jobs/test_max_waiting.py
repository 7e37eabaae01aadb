"""Tests a queue's max_waiting: which submits it refuses, which it still answers, and which jobs it
never drops."""
import json

from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for


class MaxWaiting(Case):
    settings = {"lease": "60s"}  # A raw worker sends no heartbeats while the test runs commands.

    def setUp(self):
        super().setUp()
        self.muster("limit", "set", "--queue=default", "--max-waiting=3")

    def assert_queue_full(self, *words, **more):
        error = self.muster("--json", "submit", *words, status=5, **more).error()
        self.assertEqual(error["code"], "queue_full")
        self.assertIn("queue default is full", error["error"])

    def health_warnings(self):
        return {one["code"]: one["text"] for one in self.json("health").get("warnings", [])}

    def default_queue_stats(self):
        return next(one for one in self.json("queues") if one["queue"] == "default")

    def test_refusals_and_answers(self):
        keyed = self.submit("k", "--idempotency-key=a", "--delay=1h")
        unique = self.submit("k", "1", "--unique=u", "--debounce=1h")
        self.assertEqual(self.health_warnings(), {})
        answer = self.muster("submit", "k", "--file=-", stdin="{}\n" * 4, status=1)
        self.assertIn("1 submitted, 0 duplicates, 3 refused", answer.out + answer.err)
        self.assertEqual(answer.err.count("is full"), 1)
        self.cluster.restart_broker()
        for options in [], ["--idempotency-key=b"], ["--group=g"], ["--unique=v"], ["--batch=b"]:
            self.assert_queue_full("k", *options)
        self.assertEqual(self.json("batch", "list"), [])
        self.assertEqual(self.submit("k", "--idempotency-key=a"), keyed)
        self.assertEqual(self.submit("k", "2", "--unique=u", "--debounce=1h"), unique)
        self.assertEqual(self.show(unique)["args"], 2)
        self.submit("k", "--queue=other")
        self.assertRegex(self.health_warnings()["queue_full"],
                         "^queue default is refusing new jobs")
        self.muster("cancel", keyed)
        self.assertEqual(self.health_warnings(), {})
        self.assertFalse(self.json("submit", "k", "--idempotency-key=b")["duplicate"])
        self.muster("limit", "unset", "--queue=default")
        self.submit("k")
        self.assertEqual(self.json("limit", "list"), [])

    def test_running_jobs_do_not_count_and_stored_ones_go_on(self):
        member = self.submit("k", "--batch=b", "--backoff=fixed:1ms")
        callback = self.submit("then", "--after=b")
        worker = self.cluster.raw_worker(kinds=["k"], credit=1, slots=1)
        runs = worker.jobs(1)
        self.submit("idle")
        self.submit("idle")
        self.assert_queue_full("idle")
        worker.results(1, runs, outcome=wire.FAILED)
        worker.results(2, worker.jobs(1))
        self.wait_state(member, "completed")
        self.wait_state(callback, "ready")

    def test_a_client_that_knows_no_such_outcome(self):
        client = self.cluster.client()
        ids = client.submit("k", [1, 2, 3, 4], keys=list("abcd"))
        client.confirmed = 0
        self.assertEqual(client.submit("k", [1, 2, 3, 4], keys=list("abcd"), number=1), ids)
        busy = client.submit("k", [1, 5], keys=["a", "e"])
        self.assertEqual((busy.reason, busy.retry_ms), ("queue_full", None))
        self.assertIn("queue default is full", busy.text)
        self.assertEqual(client.submit("k", [1], keys=["a"]), ids[:1])
        self.assertEqual(self.default_queue_stats()["ready"], 4)

    def test_an_import_continues(self):
        rows = self.cluster.folder / "rows.ndjson"
        rows.write_text("".join(json.dumps({"n": n}) + "\n" for n in range(5)))
        command = "import", rows, "--kind=k", "--each", "--batch=b"
        self.assertIn("queue default is full", self.muster(*command, status=5).err)
        batch = self.json("batch", "show", "b")
        self.assertEqual((batch["state"], batch["members"]), ("open", 3))
        self.muster("limit", "set", "--queue=default", "--max-waiting=5")
        self.muster(*command)
        self.assertEqual([job["args"] for job in self.cluster.client().all_jobs()],
                         [{"n": n} for n in range(5)])

    def test_a_run_that_waits_for_a_cancelled_one_takes_its_place(self):
        self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'})
        self.cluster.start_muster("scheduler", "scheduler")
        self.muster("schedule", "put", "s", "--every=1s", "--kind=gate", "--overlap=cancel_old")
        self.wait_handled("start")
        self.submit("k")
        self.muster("limit", "set", "--queue=default", "--max-waiting=1")
        self.wait_handled("start", count=len(self.wait_handled("start")) + 2)

    def test_schedules(self):
        def history_verdicts(name):
            history = self.json("schedule", "history", name)
            return [(row["verdict"], row["reason"]) for row in history]
        self.cluster.start_muster("scheduler", "scheduler")
        self.muster("schedule", "put", "new", "--every=1s", "--kind=k", "--overlap=cancel_old")
        wait_for(lambda: history_verdicts("new"), "its first run")
        fillers = [self.submit("k"), self.submit("k")]
        self.muster("limit", "set", "--queue=default", "--max-waiting=2")
        self.muster("schedule", "put", "tick", "--every=1s", "--kind=k")
        wait_for(lambda: len(history_verdicts("tick")) > 1, "two runs")
        self.assertEqual(set(history_verdicts("tick")), {("missed", "queue_full")})
        self.assertEqual(set(history_verdicts("new")), {("fired", "due")})
        self.muster("schedule", "trigger", "tick", status=5)
        self.muster("cancel", *fillers)
        wait_for(lambda: ("fired", "due") in history_verdicts("tick"), "a run")
        self.assertEqual(self.cluster.broker.stop(), 0)
        verify = self.cluster.start("verify", [*self.cluster.broker_command(), "--verify"])
        self.assertEqual(verify.wait(), 0, verify.log())

    def test_file(self):
        def replace_limits(text, status=0):
            return self.muster("limit", "set", "--file=-", "--replace", stdin=text, status=status)
        self.assertRegex(replace_limits("queues: {mail: {max_waiting: 7}}").out,
                         r"MAX WAITING\nmail .* 7\n")
        self.assertEqual([(one["queue"], one["max_waiting"]) for one in self.json("limit", "list")],
                         [("mail", 7)])
        for text in "kinds: {k: {max_waiting: 7}}", "queues: {q: {each_group: {max_waiting: 7}}}":
            self.assertIn("max_waiting applies only to queues", replace_limits(text, status=2).err)


if __name__ == "__main__":
    main()
