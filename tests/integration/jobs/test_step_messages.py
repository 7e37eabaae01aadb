"""Durable steps over the wire: what the broker stores, refuses and wakes up."""
import msgpack

from lib import wire
from lib.cluster import Case
from lib.kills import Kills
from lib.main import main

RUN, SLEEP, WAIT, CALL = range(4)
OPEN, DONE, FAILED = range(3)
WEEK_MS = 7 * 86_400_000


class StepsCase(Case):
    settings = {"lease": "60s"}  # A raw worker sends no heartbeats while the test runs commands.

    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()
        self.worker = self.cluster.raw_worker(credit=4)
        self.reported = 0

    def start_job(self, **options):
        self.job, = self.client.submit("k", **options)
        self.await_next_run()

    def await_next_run(self):
        self.number = self.worker.jobs(1)[self.job]

    def write_step(self, name, **fields):
        body, reply = self.client.ask("STEP", id=self.job, name=name,
                                      **{"run": self.number, **fields})
        return body or (reply.code, reply.text)

    def complete_step(self, name, value):
        return self.write_step(name, type=RUN, state=DONE, value=msgpack.packb(value))

    def send_signal_message(self, name, *value):
        packed = {"value": msgpack.packb(*value)} if value else {}
        body, reply = self.client.ask("SIGNAL", id=self.job, name=name, **packed)
        return reply.code or ("duplicate" if body["duplicate"] else "accepted")

    def read_steps(self):
        body, reply = self.client.ask("STEPS", id=self.job, run=self.number)
        return reply.code or {step["name"]: (step["state"], step["result"]) for step in body}

    def report_outcome(self, outcome, delay_ms=None, **more):
        detail = wire.nested("DETAIL", **({} if delay_ms is None else {"delay_ms": delay_ms}),
                             **more)
        self.reported += 1
        self.worker.results(self.reported, {self.job: self.number}, outcome,
                            detail_lengths=[len(detail)], details=detail)
        self.worker.expect("RESULTS_ACK")

    def snooze_at_step(self, name, kind=WAIT):
        self.report_outcome(wire.SNOOZED,
                            self.write_step(name, type=kind, timeout_ms=WEEK_MS)["left_ms"])

    def read_job(self):
        return self.client.jobs([self.job])[self.job]


class Steps(StepsCase):
    def test_a_closed_step_never_changes(self):
        self.start_job()
        self.assertEqual(self.complete_step("b", {"paid": 5})["result"], {"paid": 5})
        self.assertEqual(self.complete_step("b", "other")["result"], {"paid": 5})
        self.complete_step("a", None)
        self.assertEqual(self.write_step("b", type=SLEEP)[0], "invalid")
        self.assertEqual(self.send_signal_message("b"), "key_conflict")
        self.assertEqual(list(self.read_steps().items()),
                         [("b", ("done", {"paid": 5})), ("a", ("done", None))])

    def test_only_the_running_run_reads_and_writes(self):
        self.start_job(backoff_kind=2, backoff_base_ms=1)
        self.report_outcome(wire.FAILED)
        self.assertEqual(self.read_steps(), "wrong_state")
        self.await_next_run()
        for run in (self.number - 1, self.number + 1):
            self.assertEqual(self.write_step("a", run=run)[0], "wrong_state")
        self.assertEqual(self.read_steps(), {})
        self.job, = self.client.submit("k", queue="unserved")
        self.assertEqual(self.write_step("a", run=1)[0], "wrong_state")

    def test_a_repeated_write_of_a_failed_try_counts_once(self):
        self.start_job()
        for _ in range(2):
            step = self.write_step("a", code="down", message="no answer")
        self.assertEqual((step["state"], step["tries"], step["error"]["code"]), ("open", 1, "down"))
        self.report_outcome(wire.FAILED, 0)
        self.await_next_run()
        step = self.complete_step("a", 1)
        self.assertEqual((step["tries"], step["error"]), (2, None))

    def test_a_signal_wakes_its_job_after_a_crash(self):
        self.start_job()
        self.snooze_at_step("approved")
        self.assertEqual(self.read_job()["waits"]["reason"], "signal")
        self.cluster.restart_broker()
        self.client, self.worker = self.cluster.client(), self.cluster.raw_worker(credit=4)
        self.assertEqual(self.send_signal_message("other"), "accepted")
        self.assertEqual(self.read_job()["state"], "scheduled")
        self.assertEqual(self.send_signal_message("approved", {"by": "ada"}), "accepted")
        self.await_next_run()
        self.assertEqual(self.read_steps(),
                         {"approved": ("done", {"by": "ada"}), "other": ("done", True)})

    def test_a_signal_between_the_wait_and_its_snooze_is_not_lost(self):
        self.start_job()
        self.write_step("approved", type=WAIT)
        self.send_signal_message("approved")
        self.report_outcome(wire.SNOOZED, WEEK_MS)
        self.await_next_run()

    def test_a_signal_shortens_no_other_delay(self):
        for outcome in (wire.FAILED, wire.SNOOZED):
            self.start_job()
            self.write_step("approved", type=WAIT)
            self.report_outcome(wire.RELEASED if outcome == wire.SNOOZED else outcome, WEEK_MS)
            if outcome == wire.SNOOZED:  # The next run snoozes, but not because of a step.
                self.await_next_run()
                self.report_outcome(outcome, WEEK_MS)
            before = self.read_job()["run_at"]
            self.assertEqual(self.send_signal_message("approved"), "accepted")
            self.assertEqual((self.read_job()["state"], self.read_job()["run_at"]),
                             ("scheduled", before))

    def test_signals_that_come_first_twice_or_late(self):
        self.job, = self.client.submit("k", queue="later")
        self.assertEqual([self.send_signal_message("a", {"x": 1, "y": 2}),
                          self.send_signal_message("a", {"y": 2, "x": 1}),
                          self.send_signal_message("a", 3)],
                         ["accepted", "duplicate", "key_conflict"])
        self.worker = self.cluster.raw_worker(queues=["later"], credit=1)
        self.await_next_run()
        self.assertEqual(self.write_step("a", type=WAIT)["result"], {"x": 1, "y": 2})
        self.assertEqual(self.write_step("b", type=WAIT, timeout_ms=0)["state"], "timeout")
        self.assertEqual(self.send_signal_message("b"), "too_late")
        self.report_outcome(wire.COMPLETED)
        self.assertEqual([self.send_signal_message("a", {"x": 1, "y": 2}),
                          self.send_signal_message("b"), self.send_signal_message("c")],
                         ["duplicate", "too_late", "wrong_state"])
        self.assertEqual([step["name"] for step in self.read_job()["steps"]], ["a", "b"])
        self.job += 1 << 40
        self.assertEqual(self.send_signal_message("a"), "not_found")

    def test_a_sleeping_job_is_neither_failing_nor_expiring(self):
        self.start_job(expires_in_ms=WEEK_MS)
        self.report_outcome(wire.FAILED, 0)
        self.await_next_run()
        self.snooze_at_step("cool-off", SLEEP)
        job = self.read_job()
        self.assertEqual((job["failures"], job["expires_at"], job["waits"]["reason"]),
                         (0, None, "sleep"))

    def test_a_retry_keeps_the_steps_unless_it_is_from_the_start(self):
        self.start_job()
        self.complete_step("a", 1)
        for flags, steps in (((), {"a": ("done", 1)}), (("--from-start",), {})):
            self.report_outcome(wire.PARKED)
            self.muster("retry", wire.id_text(self.job), *flags)
            self.await_next_run()
            self.assertEqual(self.read_steps(), steps)

    def test_limits_name_the_step_and_lose_nothing(self):
        self.start_job()
        large = "x" * 250_000
        for i in range(16):
            self.complete_step(f"large {i}", large)
        code, text = self.complete_step("one more", large)
        self.assertEqual((code, text[:15]), ("too_big", "step one more: "))
        for i in range(1000 - 16):
            self.send_signal_message(f"small {i}")
        self.assertRegex(self.complete_step("last", 1)[1], "^step last: .* 1,000 steps")
        steps = self.read_steps()
        self.assertEqual((len(steps), steps["large 0"]), (1000, ("done", large)))
        self.assertEqual(self.read_job()["steps"][0]["result"], None)
        for fields in ({"name": "a\n"}, {"name": "a", "value": b"\xc1"},
                       {"name": "a", "value": b"\x01", "code": "both"}):
            self.client.send("SIGNAL", id=self.job, **fields)
            self.assertEqual(self.client.expect("ERROR").code, "invalid")


class NamedSignals(StepsCase):
    def wait_for_signals(self, name, *signals, timeout_ms=WEEK_MS):
        step = self.write_step(name, type=WAIT, signals="\n".join(signals), timeout_ms=timeout_ms)
        if isinstance(step, tuple):
            return step[0]
        return step["state"], step["signals"], step["result"]

    def test_a_signal_ends_the_wait_before_or_after_its_snooze(self):
        for snoozes_first in True, False:
            self.start_job()
            self.assertEqual(self.wait_for_signals("answer", "yes", "no"),
                             ("open", ["yes", "no"], None))
            if snoozes_first:
                self.report_outcome(wire.SNOOZED, WEEK_MS)
                self.assertEqual(self.send_signal_message("other"), "accepted")
                self.assertIn("a signal for step answer", self.read_job()["waits"]["text"])
            self.assertEqual([self.send_signal_message(name, 7) for name in ("answer", "no", "no")],
                             ["key_conflict", "accepted", "duplicate"])
            if not snoozes_first:
                self.report_outcome(wire.SNOOZED, WEEK_MS)
            self.await_next_run()
            self.send_signal_message("yes")
            self.assertEqual(self.wait_for_signals("answer", "yes", "no"), ("done", ["no"], 7))
            self.report_outcome(wire.COMPLETED)
            self.assertEqual(self.read_job()["steps"][0]["signals"], ["no"])
        Kills.verify_backup(self, "backup")

    def test_early_signals_end_one_wait_each_in_their_order(self):
        self.start_job()
        self.assertEqual(self.wait_for_signals("0", "a", timeout_ms=0), ("timeout", ["a"], None))
        self.send_signal_message("b", 1)
        self.send_signal_message("a", 2)
        self.assertEqual([self.wait_for_signals(name, "a", "b", timeout_ms=0) for name in "123"],
                         [("done", ["b"], 1), ("done", ["a"], 2), "invalid"])

    def test_new_code_waits_again_for_a_signal_whose_own_wait_has_timed_out(self):
        self.start_job()
        self.write_step("approved", type=WAIT, timeout_ms=0)
        self.assertEqual(self.send_signal_message("approved"), "too_late")
        self.wait_for_signals("again", "approved")
        self.assertEqual([self.send_signal_message("approved", value) for value in (1, 1, 2)],
                         ["accepted", "duplicate", "key_conflict"])
        self.assertEqual(self.read_steps(), {"approved": ("timeout", None), "again": ("done", 1)})


class Sagas(StepsCase):
    def test_a_try_counts_only_if_its_run_hangs_or_crashes(self):
        self.start_job(backoff_kind=2, backoff_base_ms=1)
        for mark, outcome, code, expected in (
                ("muster.trying", wire.RELEASED, "", ("open", 1, "muster.trying")),
                ("muster.trying", wire.FAILED, "sibling", ("open", 1, "muster.trying")),
                ("muster.trying", wire.FAILED, "process_died", ("open", 1, "process_died")),
                ("muster.last_try", wire.RELEASED, "", ("open", 2, "muster.last_try")),
                (None, wire.TIMEOUT, "timeout", ("open", 2, "muster.last_try")),
                ("muster.last_try", wire.TIMEOUT, "stalled", ("failed", 2, "stalled"))):
            if mark:
                self.write_step("ship", code=mark)
            self.report_outcome(outcome, code=code)
            self.await_next_run()
            step, = self.read_job()["steps"]
            self.assertEqual((step["state"], step["tries"], step["error"]["code"]), expected)

    def test_keys_change_only_on_request(self):
        self.start_job()
        for action, keys in (4, None), (7, 5), (5, 5), (8, 9):
            self.complete_step("charge", 1)
            self.report_outcome(wire.PARKED)
            self.client.ask("PARKED", action=action, ids=[self.job])
            self.await_next_run()
            self.assertEqual(self.read_steps(), {"muster.keys": ("done", keys)} if keys else {})
        Kills.verify_backup(self, "backup")

    def test_only_a_new_call_resets_the_failures(self):
        self.start_job(max_attempts=3, backoff_kind=2, backoff_base_ms=1)
        for name, failures in ("a", 1), ("a", 2), ("b", 1), ("b", 2), ("b", 3):
            self.write_step(name, type=CALL)
            self.report_outcome(wire.FAILED)
            self.assertEqual(self.read_job()["failures"], failures)
            if failures < 3:
                self.await_next_run()
        self.assertEqual(self.read_job()["state"], "parked")

    def test_a_full_queue_admits_only_the_open_call_of_its_running_job(self):
        def is_admitted(*options):
            done = self.cluster.muster("submit", "child", "--delay=1h", *options)
            self.assertEqual("max_waiting" in done.err.replace("-", "_"), done.status != 0, done)
            return done.status == 0
        self.start_job()
        for queue in "default", "other":
            self.muster("limit", "set", f"--queue={queue}", "--max-waiting=1")
            self.assertTrue(is_admitted(f"--queue={queue}"))
        batch = f"{wire.id_text(self.job)}/1.1"
        self.assertFalse(is_admitted(f"--batch={batch}"))
        self.write_step("ship", type=CALL)
        self.assertEqual(
            [is_admitted(), is_admitted(f"--batch={batch}1"), is_admitted(f"--batch={batch}"),
             is_admitted(f"--batch={batch}", "--queue=other"), is_admitted(f"--after={batch}")],
            [False, False, True, False, True])
        self.report_outcome(wire.SNOOZED, WEEK_MS)
        self.assertFalse(is_admitted(f"--batch={batch}"))

        self.muster("run-now", wire.id_text(self.job))
        self.await_next_run()
        self.write_step("ship", type=CALL)
        many = self.cluster.folder / "many.ndjson"
        many.write_text('{"args": 1}\n' * (1 + 10 + 10_000 - 3))
        self.assertTrue(is_admitted(f"--batch={batch}", f"--file={many}"))
        self.assertFalse(is_admitted(f"--batch={batch}"))


if __name__ == "__main__":
    main()
