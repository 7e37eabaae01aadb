"""Tests on_failure and discard_failed. Each way to fail for good submits exactly one handler job,
and no other end submits any."""
import json
import shutil

from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

ARGS = {"video": "é" * 40_000}
HANDLED = "--on-failure=broken", "--max-attempts=2", "--backoff=fixed:1ms"
KINDS = {"error": 'echo "try $MUSTER_ATTEMPT of $MUSTER_MAX_ATTEMPTS" >&2; exit 1',
         "park": "exit 65", "crash": "kill -SEGV $$", "slow": "sleep 600", "good": "true"}
# The ways to fail: the job's kind, more options, and the expected error code.
WAYS = (("error", (), "exit_1"), ("park", (), "exit_65"), ("crash", (), "signal_SIGSEGV"),
        ("slow", ("--run-timeout=10ms",), "timeout"),
        ("error", ("--backoff=fixed:1h", "--total-timeout=100ms"), "total_timeout"))


class Handlers(Case):
    def failure_handlers_of(self, job):
        """Returns the failure handlers of this job. No worker runs them, so they stay as they were
        submitted."""
        return [one for one in self.json("list", "--kind=broken")
                if json.loads(one["meta"])["id"] == job]

    def assert_failure_handler_submitted(self, job, state, code):
        failed = self.wait_state(job, "parked", "cancelled")
        # No waiting is needed: the failure and its handler are one commit.
        [handler] = self.failure_handlers_of(job)
        self.assertEqual((failed["state"], failed["error"]["code"]), (state, code))
        self.assertEqual(json.loads(handler["meta"]), {
            "id": job, "code": code, "message": failed["error"]["message"] or ""})
        return failed, handler

    def test_each_way(self):
        self.cluster.start_worker(kinds=KINDS, queues=["video"])
        options = ("--queue=video", "--priority=2", f"--traceparent={wire.TRACEPARENT}", *HANDLED)
        jobs = [(self.submit(kind, json.dumps(ARGS, ensure_ascii=False), *options, *more, *flags),
                 state, code) for kind, more, code in WAYS
                for state, flags in (("parked", ()), ("cancelled", ("--discard-failed",)))]
        for job, state, code in jobs:
            with self.subTest(code=code, state=state):
                _, handler = self.assert_failure_handler_submitted(job, state, code)
                self.assertEqual([handler[key] for key in ("args", "queue", "priority",
                                                           "traceparent", "max_attempts")],
                                 [ARGS, "video", 2, wire.TRACEPARENT, 25])
        for job, *_ in jobs[:2]:
            shown = self.show(job)
            self.assertEqual((shown["failures"], [one["log"] for one in shown["attempts"]]),
                             (2, ["try 1 of 2\n", "try 2 of 2\n"]))
        self.cluster.restart_broker()
        self.assertEqual(len(self.json("list", "--kind=broken")), len(jobs))

    def test_lost_workers(self):
        jobs = {state: self.submit("slow", *HANDLED, f"--queue={state}", *flags)
                for state, flags in (("parked", ()), ("cancelled", ("--discard-failed",)))}
        for losses in range(3):
            workers = [self.cluster.start_worker(name=f"{queue}{losses}", kinds=KINDS,
                                                 queues=[queue]) for queue in jobs]
            for worker, job in zip(workers, jobs.values()):
                wait_for(lambda job=job, name=worker.name: self.show(job)["worker"] == name, "run")
                worker.kill()
        for state, job in jobs.items():
            self.assertEqual(self.assert_failure_handler_submitted(job, state, "lost")[0]["losses"],
                             3)

    def test_only_failures_count(self):
        self.cluster.start_worker(kinds=KINDS)
        self.muster("submit", "good", *HANDLED, "--wait")
        self.muster("cancel", self.submit("nobody", *HANDLED))
        self.wait_state(self.submit("nobody", *HANDLED, "--expires-in=1ms"), "expired")
        self.assertEqual(self.json("list", "--kind=broken"), [])
        job = self.submit("park", *HANDLED)
        self.assert_failure_handler_submitted(job, "parked", "exit_65")
        self.muster("retry", job)
        self.wait_state(job, "parked")
        self.assertEqual(len(self.failure_handlers_of(job)), 2)

    def test_a_handler_that_fails_has_none(self):
        self.muster("defaults", "set", "--queue=default", "--on-failure=park")
        self.cluster.start_worker(kinds=KINDS)
        for flags in (), ("--on-failure=none",):
            self.wait_state(self.submit("error", "--max-attempts=1", *flags), "parked")
        [handler] = self.json("list", "--kind=park")
        self.assertIsNone(self.wait_state(handler["id"], "parked")["on_failure"])
        self.assertEqual(len(self.json("list")), 3)

    def test_any_message_is_json_that_fits(self):
        self.cluster.restart_broker(lease="60s")  # The raw worker sends no heartbeats.
        worker = self.cluster.raw_worker(kinds=["k"], credit=1)
        for number, text in enumerate(('"\\\n\t\x1b', "é" * 512, "\x01" * 1024, "🙂" * 256), 1):
            job = self.submit("k", *HANDLED)
            detail = wire.nested("DETAIL", code=text[:32], message=text)
            worker.results(number, worker.jobs(1), outcome=wire.PARKED, details=detail,
                           detail_lengths=[len(detail)])
            self.wait_state(job, "parked")
            [handler] = self.failure_handlers_of(job)
            failure = json.loads(handler["meta"])
            self.assertEqual(failure["code"], text[:32])
            self.assertTrue(failure["message"] and text.startswith(failure["message"]))

    def test_a_discarded_job_holds_nothing_up(self):
        self.cluster.start_worker(kinds=KINDS)
        ordered = "--group=g", "--ordered", "--batch=b"
        self.submit("park", "--discard-failed", *ordered)
        self.muster("submit", "good", *ordered, "--wait")
        batch, [queue] = self.json("batch", "show", "b"), self.json("queues")
        self.assertEqual((batch["completed"], batch["lost"]), (1, 1))
        self.assertEqual((queue["failed"], queue["parked"]), (1, 0))

    def test_no_lack_of_room_refuses_it(self):
        jobs = [self.submit("park", *HANDLED) for _ in range(3)]
        self.muster("limit", "set", "--queue=default", "--max-waiting=1")
        total = shutil.disk_usage(self.cluster.folder).total
        self.cluster.restart_broker(**{"disk-reserve": str(total)})
        self.cluster.start_worker(kinds=KINDS)
        for job in jobs:
            self.assert_failure_handler_submitted(job, "parked", "exit_65")

    def test_wrong_names_are_refused(self):
        for command in ("submit", "k"), ("defaults", "set", "--kind=k"):
            self.assertIn("on-failure", self.muster(*command, "--on-failure=a b", status=2).err)
        self.assertEqual(self.json("list") + self.json("defaults", "list"), [])


if __name__ == "__main__":
    main()
