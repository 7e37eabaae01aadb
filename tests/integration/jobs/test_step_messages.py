"""Durable steps over the wire: what the broker stores, refuses and wakes up."""
import msgpack

from lib import wire
from lib.cluster import Case
from lib.main import main

RUN, SLEEP, WAIT, CALL = range(4)
OPEN, DONE, FAILED = range(3)
WEEK_MS = 7 * 86_400_000


class Steps(Case):
    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()
        self.worker = self.cluster.raw_worker(credit=4)
        self.reported = 0

    def start(self, **options):
        self.job, = self.client.submit("k", **options)
        self.next_run()

    def next_run(self):
        self.number = self.worker.jobs(1)[self.job]

    def write(self, name, **fields):
        body, reply = self.client.ask("STEP", id=self.job, name=name,
                                      **{"run": self.number, **fields})
        return body or (reply.code, reply.text)

    def done(self, name, value):
        return self.write(name, type=RUN, state=DONE, value=msgpack.packb(value))

    def signal(self, name, *value):
        packed = {"value": msgpack.packb(*value)} if value else {}
        body, reply = self.client.ask("SIGNAL", id=self.job, name=name, **packed)
        return reply.code or ("duplicate" if body["duplicate"] else "accepted")

    def replay(self):
        body, reply = self.client.ask("STEPS", id=self.job, run=self.number)
        return reply.code or {step["name"]: (step["state"], step["result"]) for step in body}

    def report(self, outcome, delay_ms=None):
        detail = wire.nested("DETAIL", **({} if delay_ms is None else {"delay_ms": delay_ms}))
        self.reported += 1
        self.worker.results(self.reported, {self.job: self.number}, outcome,
                            detail_lengths=[len(detail)], details=detail)
        self.worker.expect("RESULTS_ACK")

    def wait_for(self, name, kind=WAIT):
        self.report(wire.SNOOZED, self.write(name, type=kind, timeout_ms=WEEK_MS)["left_ms"])

    def shown(self):
        return self.client.jobs([self.job])[self.job]

    def test_a_closed_step_never_changes(self):
        self.start()
        self.assertEqual(self.done("b", {"paid": 5})["result"], {"paid": 5})
        self.assertEqual(self.done("b", "other")["result"], {"paid": 5})
        self.done("a", None)
        self.assertEqual(self.write("b", type=SLEEP)[0], "invalid")
        self.assertEqual(self.signal("b"), "key_conflict")
        self.assertEqual(list(self.replay().items()),
                         [("b", ("done", {"paid": 5})), ("a", ("done", None))])

    def test_only_the_running_run_reads_and_writes(self):
        self.start(backoff_kind=2, backoff_base_ms=1)
        self.report(wire.FAILED)
        self.assertEqual(self.replay(), "wrong_state")
        self.next_run()
        for run in (self.number - 1, self.number + 1):
            self.assertEqual(self.write("a", run=run)[0], "wrong_state")
        self.assertEqual(self.replay(), {})
        self.job, = self.client.submit("k", queue="unserved")
        self.assertEqual(self.write("a", run=1)[0], "wrong_state")

    def test_a_repeated_write_of_a_failed_try_counts_once(self):
        self.start()
        for _ in range(2):
            step = self.write("a", code="down", message="no answer")
        self.assertEqual((step["state"], step["tries"], step["error"]["code"]), ("open", 1, "down"))
        self.report(wire.FAILED, 0)
        self.next_run()
        step = self.done("a", 1)
        self.assertEqual((step["tries"], step["error"]), (2, None))

    def test_a_signal_wakes_its_job_after_a_crash(self):
        self.start()
        self.wait_for("approved")
        self.assertEqual(self.shown()["waits"]["reason"], "signal")
        self.cluster.restart_broker()
        self.client, self.worker = self.cluster.client(), self.cluster.raw_worker(credit=4)
        self.assertEqual(self.signal("other"), "accepted")
        self.assertEqual(self.shown()["state"], "scheduled")
        self.assertEqual(self.signal("approved", {"by": "ada"}), "accepted")
        self.next_run()
        self.assertEqual(self.replay(),
                         {"approved": ("done", {"by": "ada"}), "other": ("done", True)})

    def test_a_signal_between_the_wait_and_its_snooze_is_not_lost(self):
        self.start()
        self.write("approved", type=WAIT)
        self.signal("approved")
        self.report(wire.SNOOZED, WEEK_MS)
        self.next_run()

    def test_a_signal_shortens_no_other_delay(self):
        for outcome in (wire.FAILED, wire.SNOOZED):
            self.start()
            self.write("approved", type=WAIT)
            self.report(wire.RELEASED if outcome == wire.SNOOZED else outcome, WEEK_MS)
            if outcome == wire.SNOOZED:  # the next run snoozes for a reason of its own
                self.next_run()
                self.report(outcome, WEEK_MS)
            before = self.shown()["run_at"]
            self.assertEqual(self.signal("approved"), "accepted")
            self.assertEqual((self.shown()["state"], self.shown()["run_at"]), ("scheduled", before))

    def test_signals_that_come_first_twice_or_late(self):
        self.job, = self.client.submit("k", queue="later")
        self.assertEqual([self.signal("a", {"x": 1, "y": 2}), self.signal("a", {"y": 2, "x": 1}),
                          self.signal("a", 3)], ["accepted", "duplicate", "key_conflict"])
        self.worker = self.cluster.raw_worker(queues=["later"], credit=1)
        self.next_run()
        self.assertEqual(self.write("a", type=WAIT)["result"], {"x": 1, "y": 2})
        self.assertEqual(self.write("b", type=WAIT, timeout_ms=0)["state"], "timeout")
        self.assertEqual(self.signal("b"), "too_late")
        self.report(wire.COMPLETED)
        self.assertEqual([self.signal("a", {"x": 1, "y": 2}), self.signal("b"), self.signal("c")],
                         ["duplicate", "too_late", "wrong_state"])
        self.assertEqual([step["name"] for step in self.shown()["steps"]], ["a", "b"])
        self.job += 1 << 40
        self.assertEqual(self.signal("a"), "not_found")

    def test_a_sleeping_job_is_neither_failing_nor_expiring(self):
        self.start(expires_in_ms=WEEK_MS)
        self.report(wire.FAILED, 0)
        self.next_run()
        self.wait_for("cool-off", SLEEP)
        job = self.shown()
        self.assertEqual((job["failures"], job["expires_at"], job["waits"]["reason"]),
                         (0, None, "sleep"))

    def test_a_retry_keeps_the_steps_unless_it_is_from_the_start(self):
        self.start()
        self.done("a", 1)
        for flags, steps in (((), {"a": ("done", 1)}), (("--from-start",), {})):
            self.report(wire.PARKED)
            self.muster("retry", wire.id_text(self.job), *flags)
            self.next_run()
            self.assertEqual(self.replay(), steps)

    def test_limits_name_the_step_and_lose_nothing(self):
        self.start()
        large = "x" * 250_000
        for i in range(16):
            self.done(f"large {i}", large)
        code, text = self.done("one more", large)
        self.assertEqual((code, text[:15]), ("too_big", "step one more: "))
        for i in range(1000 - 16):
            self.signal(f"small {i}")
        self.assertRegex(self.done("last", 1)[1], "^step last: .* 1,000 steps")
        steps = self.replay()
        self.assertEqual((len(steps), steps["large 0"]), (1000, ("done", large)))
        self.assertEqual(self.shown()["steps"][0]["result"], None)
        for fields in ({"name": "a\n"}, {"name": "a", "value": b"\xc1"},
                       {"name": "a", "value": b"\x01", "code": "both"}):
            self.client.send("SIGNAL", id=self.job, **fields)
            self.assertEqual(self.client.expect("ERROR").code, "invalid")


if __name__ == "__main__":
    main()
