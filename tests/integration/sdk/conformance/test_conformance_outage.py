"""Failing fast: once a whole timeout has passed in vain, a process's submits make a single try.
The cases count requests and move the library's clock, so that a busy machine changes nothing."""
import uuid

from lib.conformance import cases, peers
from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.outage import TIMEOUT_S, App, OutageCase, Process, in_each_language
from lib.conformance.outage import load_tests  # noqa: F401
from lib.main import main
from lib.programs import wait_for
from lib.up import ANY_PORT, UpCase


class FailFast(OutageCase):
    def time_out(self, app: App, process: Process, reply: str = "reply_no_broker") -> None:
        args = uuid.uuid4().hex
        app.gateway.switch(reply)
        command = process.begin_submit(args)
        app.gateway.await_tries(args, 2)
        process.ask("skip_time", seconds=TIMEOUT_S)
        self.assertIn("thrown", process.await_answer(command))

    def start_in_outage(self, app: App, **environment: str) -> Process:
        process = app.start(MUSTER_SPOOL="", **environment)
        self.time_out(app, process)
        return process

    def assert_fails_fast(self, app: App, process: Process) -> None:
        args = uuid.uuid4().hex
        app.gateway.switch("reply_no_broker")
        self.assertIn("thrown", process.try_submit(args))
        self.assertLessEqual(app.gateway.tries_of(args), 1)

    def assert_bridges_a_restart(self, app: App, process: Process) -> None:
        args = uuid.uuid4().hex
        app.gateway.switch("reply_no_broker")
        command = process.begin_submit(args)
        app.gateway.await_tries(args, 3)
        app.gateway.switch("forward")
        self.assertIn("id", process.await_answer(command))

    @in_each_language
    def test_it_lasts_from_a_timeout_to_a_brokers_answer(self, app: App) -> None:
        process = app.start(MUSTER_SPOOL="")
        self.assert_bridges_a_restart(app, process)
        for reply in "reply_no_broker", "reply_timeout", "reply_502":
            self.time_out(app, process, reply)
            self.assert_fails_fast(app, process)
            self.assert_fails_fast(app, process)
            app.gateway.switch("forward")
            wait_for(lambda: "id" in process.try_submit(0), "a single try succeeds")
        self.assert_bridges_a_restart(app, process)

    @in_each_language
    def test_it_ends_when_muster_is_back_but_slow(self, app: App) -> None:
        process = self.start_in_outage(app)
        app.gateway.switch("forward_after_a_single_try")
        wait_for(lambda: "id" in process.try_submit(0), "a submit waits for its answer again")

    @in_each_language
    def test_a_refused_connection(self, app: App) -> None:
        process = app.start(MUSTER_SPOOL="")
        first = process.run_out_of_time(process.begin_submit(0))
        not_sent = {"thrown": {"code": first["thrown"]["code"], "may_exist": False}}
        self.assertFits(process.try_submit(1), not_sent)
        self.assertFits(process.try_submit([2] * 2500, "submit_many"), [not_sent] * 2500)

    @in_each_language
    def test_a_silent_host(self, app: App) -> None:
        app.gateway.switch("stall")
        process = app.start("1s", MUSTER_SPOOL="")
        self.assertIn("thrown", process.try_submit(0))
        self.assert_fails_fast(app, process)

    @in_each_language
    def test_submits_side_by_side_know_whether_they_were_sent(self, app: App) -> None:
        process = self.start_in_outage(app)
        app.gateway.switch("stall")
        for number, command in enumerate([process.begin_submit(number) for number in range(20)]):
            may_exist = process.await_answer(command)["thrown"]["may_exist"]
            self.assertLessEqual(app.gateway.tries_of(number), 1 if may_exist else 0)

    @in_each_language
    def test_waiting_submits_stop_with_the_first(self, app: App) -> None:
        app.gateway.switch("reply_502")
        process = app.start("5m", MUSTER_SPOOL="")
        commands = []
        for args, seconds in ("first", 100), ("second", 100), ("third", 101):
            commands.append(process.begin_submit(args))
            app.gateway.await_tries(args, 1)
            process.ask("skip_time", seconds=seconds)
        for command in commands:
            self.assertIn("thrown", process.await_answer(command))

    @in_each_language
    def test_a_single_try_reaches_the_second_url(self, app: App) -> None:
        dead = App(self, app.name).gateway
        process = self.start_in_outage(app, MUSTER_URL=f"{dead.url},{app.gateway.url}")
        self.assert_fails_fast(app, process)
        app.gateway.switch("forward")
        wait_for(lambda: "id" in process.try_submit(0), "a single try succeeds")

    @in_each_language
    def test_a_quiet_time_a_longer_timeout_and_another_url_end_it(self, app: App) -> None:
        process = self.start_in_outage(app)
        for _ in range(3):  # Each failed submit begins the quiet time anew.
            process.ask("skip_time", seconds=150)
            self.assert_fails_fast(app, process)
        process.ask("skip_time", seconds=301)
        self.assert_bridges_a_restart(app, process)
        self.time_out(app, process)
        other = App(self, app.name)
        process.configure(url=other.gateway.url)
        self.assert_bridges_a_restart(other, process)
        self.time_out(other, process)
        process.configure(timeout="5m")
        self.assert_bridges_a_restart(other, process)

    @in_each_language
    def test_it_can_be_turned_off(self, app: App) -> None:
        self.assert_bridges_a_restart(app, self.start_in_outage(app, MUSTER_FAIL_FAST="false"))
        process = self.start_in_outage(app)
        process.configure(fail_fast=False)
        self.assert_bridges_a_restart(app, process)

    @in_each_language
    def test_a_missing_shard_or_a_full_queue_is_no_outage(self, app: App) -> None:
        process, full = app.start(MUSTER_SPOOL=""), f"{app.name}-full"
        self.time_out(app, process, "reply_shard_away")
        self.assert_bridges_a_restart(app, process)
        self.muster("limit", "set", f"--queue={full}", "--max-waiting=1")
        process.submit("echo", 0, queue=full)
        self.time_out(app, process)
        app.gateway.switch("forward")
        wait_for(lambda: process.try_submit(1, queue=full)["thrown"]["code"] == "queue_full",
                 "the broker's refusal")
        self.assert_bridges_a_restart(app, process)

    @in_each_language
    def test_handlers_keep_waiting(self, app: App) -> None:
        app.gateway.switch("reply_no_broker")
        worker = peers.Worker(self.cluster, [app.subject, "work", 1], MUSTER_URL=app.gateway.url)
        self.assertIn("hello", worker.hello)
        worker.send(cases.step_sending_job(cases.A, "submit", {"kind": "echo", "args": 1})["send"])
        while "error" not in worker.said.get(cases.A, {}):
            worker.merge_report_line(worker.receive())
        worker.send(cases.step_sending_job(cases.B, "submit", {"kind": "echo", "args": 2})["send"])
        app.gateway.await_tries(2, 3)


class Variables(UpCase):
    def test_the_programs_pass_them_on_without_a_word(self) -> None:
        self.save_file("muster.yaml",
                       "worker: {exec: {work: echo $MUSTER_SPOOL $MUSTER_FAIL_FAST}}")
        up = self.start("up", "--data", "data", *ANY_PORT,
                        environment={"MUSTER_SPOOL": "spool", "MUSTER_FAIL_FAST": "false"})
        self.assertEqual(self.run_for_result().split(), ["spool", "false"])
        self.assertEqual(up.stop(), 0)
        self.assertNotRegex(up.log(), "MUSTER_SPOOL|MUSTER_FAIL_FAST")


if __name__ == "__main__":
    main()
