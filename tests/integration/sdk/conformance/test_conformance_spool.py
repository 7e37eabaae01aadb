"""The spool, as an application and its operator see it. On a busy machine, a submit's single try
can run out although muster is well, so no case relies on one try."""
import datetime
import json
import pathlib
import re
import shutil
import stat
import time
import unittest
from typing import Any

from lib.cluster import SMALL_PAYLOAD
from lib.conformance import cases, peers
from lib.conformance.cases import Has
from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.outage import (BEHIND, EMPTY, ORDERED, App, OutageCase, Process,
                                    in_each_language)
from lib.conformance.outage import load_tests  # noqa: F401
from lib.main import main
from lib.programs import let_time_pass, wait_for

SPOOLED = {"spooled": True}


def submit_until_direct(process: Process, args: object, **options: Any) -> Any:
    """Repeats a submit until muster itself has answered its first try, and returns that answer. A
    try that takes too long leaves the job in the spool, or in doubt if it is too large for that."""
    def direct_answer() -> Any:
        wait_for(lambda: not process.ask("spool_status")["files"], "an empty spool")
        answer = process.try_submit(args, idempotency_key=f"direct-{args}"[:50], **options)
        return "spooled" not in answer and not answer.get("thrown", {}).get("may_exist") and answer
    return wait_for(direct_answer, "a submit that is neither spooled nor in doubt")


def submit_time(file: pathlib.Path) -> float:
    return int(file.name[:16]) / 1e6


def unix_time(text: str) -> float:
    return datetime.datetime.fromisoformat(text).timestamp()


class Submits(OutageCase):
    settings = SMALL_PAYLOAD

    @in_each_language
    def test_an_outage_from_beginning_to_end(self, app: App) -> None:
        process, began = app.start(), time.time()
        self.assertEqual(process.ask("spool_status"), EMPTY)
        sent = [f"private-{number}" for number in range(20)]
        keys = [process.spool(args) for args in sent]
        files = app.files()
        self.assertEqual([json.loads(file.read_bytes()) for file in files],
                         [json.loads(app.line(args, idempotency_key=key))
                          for args, key in zip(sent, keys)])
        self.assertEqual(stat.S_IMODE(app.folder.stat().st_mode), 0o700)
        for file in files:
            self.assertRegex(file.name, rf"^\d{{16}}-[0-9a-f]{{8}}-{file.stat().st_size}\.jsonl$")
            self.assertEqual(stat.S_IMODE(file.stat().st_mode), 0o600)
            self.assertTrue(began - 1 < submit_time(file) < time.time() + 1, file.name)
        self.assertFits(process.ask("spool_status"),
                        {"files": 20, "bytes": sum(file.stat().st_size for file in files)})
        app.end_outage()
        self.assertEqual(app.stored(), sent)
        self.assertLess(len(app.gateway.submits), 10, "delivery is in bulk")
        self.assertEqual(process.ask("spool_status"), EMPTY)
        process.await_log("has caught up")
        log = process.program.log()
        self.assertEqual([log.count(text) for text in (f"spooling jobs in {app.folder}",
                                                       "has caught up", "private")], [1, 1, 0], log)
        self.assertIn("id", submit_until_direct(process, 1))
        self.assertNotIn("temporary_key=true", str(app.gateway.submits))

    @in_each_language
    def test_each_kind_of_failure_spools_and_doubles_nothing(self, app: App) -> None:
        process = app.start()
        replies = ["lose_answer", "reply_no_broker", "reply_502", "reply_foreign_json"]
        for reply in replies:
            app.gateway.switch(reply)
            process.spool(reply)
            app.end_outage()
        self.assertEqual(app.stored(), replies)

    @in_each_language
    def test_an_outage_ends_under_steady_traffic(self, app: App) -> None:
        process = app.start()
        process.spool(0)
        app.gateway.switch("forward_slowly")
        wait_for(lambda: "id" in process.try_submit(1), "a submit that is not spooled")
        process.await_log("has caught up")

    @in_each_language
    def test_a_silent_host_gets_only_the_first_try(self, app: App) -> None:
        app.gateway.switch("stall")
        process = app.start()
        for number in range(10):
            process.spool(number)
        alone = {lines[0] for _, lines in app.gateway.submits}
        self.assertLessEqual({json.loads(line)["args"] for line in alone}, {0})
        process.configure(timeout="100ms")  # for the exit
        process.close()
        self.assertEqual(process.program.wait(), 0)
        self.assertEqual(len(app.files()), 10)

    @in_each_language
    def test_the_command_line_takes_a_file(self, app: App) -> None:
        process = app.start(MUSTER_API_TOKEN="secret-token")
        process.try_submit([1, 2, 3], "submit_many", delay="1h", priority=2, spool="always")
        self.assertEqual(process.spool(4, idempotency_key="own", **ORDERED), "own")
        self.assertEqual(len(app.files()), 2)
        for file in app.files():
            self.assertNotIn("secret-token", file.read_text() + process.program.log())
            self.muster("submit", "--file", file)
        self.assertEqual(app.stored(), [1, 2, 3, 4])
        process.program.kill()
        app.start()
        app.end_outage()
        self.assertEqual(app.stored(), [1, 2, 3, 4])
        self.assertEqual(list(app.folder.glob("refused/*")), [])

    @in_each_language
    def test_a_large_call_whose_answer_is_lost(self, app: App) -> None:
        app.gateway.switch("lose_answer")
        sent = list(range(1100))
        self.assertFits(app.start().try_submit(sent, "submit_many"), [SPOOLED] * len(sent))
        self.assertEqual([file.read_bytes().count(b"\n") for file in app.files()], [1000, 100])
        app.end_outage()
        self.assertEqual(app.stored(), sent)

    @in_each_language
    def test_always_and_never(self, app: App) -> None:
        app.gateway.switch("forward")
        process = app.start(MUSTER_SPOOL="")
        self.assertIn("id", process.try_submit(0, spool="always"))
        self.assertEqual(process.ask("spool_status"), EMPTY)
        process.configure(spool_dir=str(app.folder))
        process.spool(1, spool="always")
        process.configure(spool="always")
        process.spool(2)
        self.assertFits(process.try_submit(3, "result"), {"thrown": {"code": "spooled"}})
        app.await_files()
        app.gateway.switch("reply_no_broker")
        command = process.begin_submit(4, spool=False)
        app.gateway.await_tries(4, 3)
        self.assertEqual(app.files(), [])
        app.gateway.switch("forward")
        self.assertIn("id", process.await_answer(command))
        self.assertEqual(app.stored(), [0, 1, 2, 3, 4])

    @in_each_language
    def test_what_muster_would_refuse_raises_at_once(self, app: App) -> None:
        process = app.start()
        wrong: list[dict[str, Any]] = [{"priority": 10}, {"queue": "two words"}, {"ordered": True},
                                       {"delay": "soon"}, {"spool": "sometimes"}]
        for mode in True, "always":
            for options in wrong:
                self.assertFits(process.try_submit(0, **{"spool": mode, **options}),
                                {"thrown": {"code": "invalid", "message": Has(*options)}})
            self.assertFits(process.ask("submit", kind="a b", args=0, options={"spool": mode}),
                            {"thrown": {"code": "invalid"}})
        self.assertEqual(app.files(), [])

    @in_each_language
    def test_what_muster_refuses_is_not_spooled(self, app: App) -> None:
        app.gateway.switch("forward")
        process = app.start()
        submit_until_direct(process, 1)
        refusals = {"key_conflict": submit_until_direct(process, "1"),
                    "too_few_members": submit_until_direct(process, 2, after=["none"], expect=3),
                    "too_big": submit_until_direct(process, "x" * 1_100_000)}
        for code, answer in refusals.items():
            self.assertFits(answer, {"thrown": {"code": code, "may_exist": False}})

    @in_each_language
    def test_a_worker_delivers_but_its_handlers_do_not_spool(self, app: App) -> None:
        app.gateway.switch("reply_no_broker")
        left = app.leave_file(app.line("left"))
        worker = peers.Worker(self.cluster, [app.subject, "work", 1], **app.environment)
        self.assertIn("hello", worker.hello)
        # The child's key is its parent's ID, so the languages all submit the same job.
        worker.send(cases.step_sending_job(cases.A, "submit", {"kind": "echo", "args": 1})["send"])
        app.gateway.await_tries(1, 3)
        self.assertEqual(app.files(), [left])
        app.end_outage()
        self.assertEqual([worker.receive().get("ok")], [job["id"] for job in app.jobs("default")])
        self.assertEqual(app.stored(), ["left"])

    @in_each_language
    def test_a_fake_neither_spools_nor_delivers(self, app: App) -> None:
        app.gateway.switch("forward")
        left = app.leave_file(app.line("left"))
        fake = peers.Client(self.cluster, [app.subject, "fake"], **app.environment)
        fake.submit("echo", 1, spool="always")
        let_time_pass(1.3, "delivery would begin after a second")
        self.assertEqual((app.files(), app.gateway.submits), ([left], []))

    @unittest.skipUnless(shutil.which("strace"), "strace is not installed")
    @in_each_language
    def test_files_are_synced(self, app: App) -> None:
        trace = self.cluster.folder / f"{app.name}.trace"
        process = app.start(wrapper=["strace", "-fy", "--seccomp-bpf", "-o", str(trace),
                                     "--trace=fsync,fdatasync"], UV_USE_IO_URING="0")

        def is_synced(file: pathlib.Path) -> bool:
            return bool(re.search(rf"(?s){file.name}>.*/spool>", trace.read_text()))
        app.gateway.switch("stall")
        process.spool(1, spool="always")
        wait_for(lambda: is_synced(app.files()[0]), "a sync while the delivery hangs")
        process.spool(2)
        self.assertTrue(is_synced(app.files()[1]), trace.read_text())
        process.spool(3, spool="always")
        process.configure(timeout="1ms")  # for the exit
        process.close()
        self.assertEqual(process.program.wait(), 0)
        self.assertTrue(is_synced(app.files()[2]), trace.read_text())


class Delivery(OutageCase):
    def fill_queue(self, app: App) -> str:
        queue = f"{app.name}-full"
        self.muster("limit", "set", f"--queue={queue}", "--max-waiting=1")
        self.submit("echo", "0", f"--queue={queue}")
        return queue

    @in_each_language
    def test_order_across_processes(self, app: App) -> None:
        first, second = app.start(), app.start()
        for number in range(6):
            (first, second)[number % 2].spool(number, **ORDERED)
        self.assertFits(second.try_submit("overtaker", spool=False, **ORDERED), BEHIND)
        first.program.kill()
        # This process reaches muster at once, and has no files of its own.
        self.assertNotIn("thrown", app.start(MUSTER_URL=self.url).try_submit(6, **ORDERED))
        app.end_outage()
        self.assertEqual(app.stored(), list(range(7)))

    @in_each_language
    def test_followers_are_sent_after_the_answer_for_what_they_follow(self, app: App) -> None:
        process = app.start()
        process.spool("plain")
        process.try_submit(["member-1", "member-2"], "submit_many", batch=app.name)
        process.spool("waiter", after=[app.name], expect=2)
        for args in "draft", "final":
            process.spool(args, unique_key="document", debounce="1h")
        process.spool("older", **ORDERED)
        process.spool("newer", unique_key="g", ordered=True)  # The key is also its group.
        app.end_outage()
        self.assertEqual(app.stored(),
                         ["plain", "member-1", "member-2", "waiter", "final", "older", "newer"])
        for _, lines in app.gateway.submits:
            together = {json.loads(line)["args"] for line in lines}
            for pair in {"member-2", "waiter"}, {"draft", "final"}, {"older", "newer"}:
                self.assertFalse(pair <= together, together)

    @in_each_language
    def test_a_full_queue_holds_only_what_depends_on_it(self, app: App) -> None:
        full = self.fill_queue(app)
        app.leave_file(app.line(1, queue=full, batch=app.name, **ORDERED) + app.line("beside"))
        app.leave_file(app.line(2, queue=full, **ORDERED))
        app.leave_file(app.line("waiter", after=[app.name], expect=1))
        app.gateway.switch("forward")
        process = app.start()
        app.await_stored("beside")
        process.spool(3, queue=full, **ORDERED)
        process.spool("later", spool="always")
        app.await_stored("later")
        app.gateway.await_tries(1, 2)
        self.assertEqual([app.gateway.tries_of(args) for args in (2, 3, "waiter")], [0, 0, 0])
        self.assertEqual(app.files()[0].read_bytes().count(b"\n"), 1)
        process.await_log("full")
        self.muster("limit", "set", f"--queue={full}", "--max-waiting=10")
        app.await_files()
        self.assertEqual(app.stored(full), [0, 1, 2, 3])
        self.assertEqual(app.stored(), ["beside", "later", "waiter"])

    @in_each_language
    def test_delays_and_expiries_count_from_the_submit(self, app: App) -> None:
        at = "2090-01-31T09:00:00Z"
        file = app.leave_file(app.line("later", delay="1h30m", expires_in="1d")
                              + app.line("due", delay="10m") + app.line("at", at=at), age_s=3600)
        app.leave_file(app.line("clock set back", delay="1h"), age_s=-3600)
        self.assertAlmostEqual(app.start().ask("spool_status")["oldest_age_s"], 3600, delta=60)
        app.end_outage()
        later, due, fixed, early = app.jobs()
        for moment, seconds in ((later["run_at"], 5400), (later["expires_at"], 86400),
                                (early["run_at"], 7200)):
            self.assertAlmostEqual(unix_time(moment), submit_time(file) + seconds, delta=60)
        self.assertFits(due, {"args": "due", "state": "ready"})
        self.assertEqual(unix_time(fixed["run_at"]), unix_time(at))

    @in_each_language
    def test_the_librarys_own_lines_age_too(self, app: App) -> None:
        process = app.start()
        process.spool({"delay": "2h"}, delay="2h", expires_in="3h", meta='"args":"delay":"2h"')
        process.program.kill()
        file = app.files()[0].rename(app.new_path(age_s=3600))
        app.start()
        app.end_outage()
        [job] = app.jobs()
        self.assertFits(job, {"args": {"delay": "2h"}, "meta": '"args":"delay":"2h"'})
        for key, seconds in ("run_at", 7200), ("expires_at", 10800):
            self.assertAlmostEqual(unix_time(job[key]), submit_time(file) + seconds, delta=60)

    @in_each_language
    def test_args_keep_their_bytes(self, app: App) -> None:
        args = '{"delay":"1h","2":18446744073709551615,"1":[1.0,1e2,"é\u2028\\u00e9"]}'.encode()
        app.leave_file(app.line("ARGS", delay="1h").replace(b'"ARGS"', args), age_s=60)
        app.start()
        app.end_outage()
        self.assertIn(args, app.gateway.submits[0][1][0])
        self.assertEqual(len(app.jobs()), 1)

    @in_each_language
    def test_files_outlast_answers_that_acknowledge_nothing(self, app: App) -> None:
        process = app.start()
        process.spool(1)
        for reply in "reply_404", "reply_login_page", "reply_foreign_json", "reply_shard_away":
            app.gateway.switch(reply)
            app.gateway.await_tries(1, app.gateway.tries_of(1) + 1)
        app.end_outage()
        self.assertEqual(app.stored(), [1])
        self.assertEqual(process.ask("spool_status"), EMPTY)

    @in_each_language
    def test_only_the_answered_lines_count_as_delivered(self, app: App) -> None:
        app.gateway.switch("forward_first_line")
        app.leave_file(app.line(1) + app.line(2) + app.line(3))
        app.start()
        app.await_stored(1)
        app.end_outage()
        self.assertEqual(app.stored(), [1, 2, 3])

    @in_each_language
    def test_delivery_reaches_the_second_url(self, app: App) -> None:
        app.gateway.switch("stall")
        app.start("2s", MUSTER_URL=f"{app.gateway.url},{self.url}").spool(1, spool="always")
        app.await_files()
        self.assertEqual(app.stored(), [1])

    @in_each_language
    def test_a_short_lived_process_delivers_at_its_exit(self, app: App) -> None:
        process = app.start(MUSTER_URL=self.url)
        process.spool(1, spool="always")
        process.close()
        self.assertEqual(process.program.wait(), 0)
        self.assertEqual((app.files(), app.stored()), ([], [1]))

    @in_each_language
    def test_a_held_job_does_not_prevent_the_delivery_at_exit(self, app: App) -> None:
        held = app.leave_file(app.line("held", queue=self.fill_queue(app)))
        process = app.start(MUSTER_URL=self.url)
        process.await_log("queue_full")
        process.spool(1, spool="always")
        process.close()
        self.assertEqual(process.program.wait(), 0)
        self.assertEqual(app.files(), [held])

    @in_each_language
    def test_a_short_lived_process_delivers_what_others_left(self, app: App) -> None:
        def leaves_no_file() -> bool:
            process = app.start(MUSTER_URL=self.url)
            self.assertIn("id", process.try_submit(1, spool=False))
            process.close()
            self.assertEqual(process.program.wait(), 0)
            return not app.files()
        app.leave_file(app.line("left"))
        wait_for(leaves_no_file, "an exit that leaves no file")
        self.assertIn("left", app.stored())

    @in_each_language
    def test_a_plain_unique_job_follows_no_others(self, app: App) -> None:
        app.leave_file(app.line("held", queue=self.fill_queue(app)))
        process = app.start(MUSTER_URL=self.url)
        self.assertIn("id", process.try_submit(1, unique_key="u", spool=False))
        self.assertFits(process.try_submit(2, spool=False, **ORDERED),
                        {"thrown": {"code": "spool_behind", "message": Has("could overtake")}})

    @in_each_language
    def test_a_line_too_large_for_a_proxy_holds_up_no_other(self, app: App) -> None:
        app.gateway.switch("forward_if_small")
        app.leave_file(app.line(1) + app.line("x" * 20_000) + app.line(2))
        app.start()
        app.await_stored(2)
        app.end_outage()
        self.assertEqual(len(app.jobs()), 3)

    @in_each_language
    def test_the_lock_ends_with_its_process(self, app: App) -> None:
        app.gateway.switch("stall")
        first = app.start()
        first.spool(1, spool="always")
        app.gateway.await_tries(1, 1)
        first.program.kill()
        app.start()
        app.end_outage()
        self.assertEqual(app.stored(), [1])


class Tokens(OutageCase):
    def start_web(self, *flags: str, **more: Any) -> None:
        self.tokens = {role: self.muster("web", "token", role, f"--role={role}",
                                         "--tokens=tokens").out.strip()
                       for role in ("read", "submit")}
        super().start_web("--tokens=tokens")

    @in_each_language
    def test_a_rotated_token_loses_nothing(self, app: App) -> None:
        app.reader_headers = {"Authorization": f"Bearer {self.tokens['read']}"}
        app.gateway.switch("forward")
        for number, token in enumerate(["withdrawn-4711", self.tokens["read"]]):  # 401 and 403
            process = app.start(MUSTER_API_TOKEN=token)
            process.spool(number, spool="always")
            process.await_log("token")
            process.close()
            self.assertEqual(process.program.wait(), 0)
            self.assertNotIn(token, process.program.log())
        app.start(MUSTER_API_TOKEN=self.tokens["submit"])
        app.await_files()
        self.assertEqual(app.stored(), [0, 1])


if __name__ == "__main__":
    main()
