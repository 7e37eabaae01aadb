"""A spool that cannot deliver at once: at the exit of its process, behind a proxy that refuses
jobs, and when its jobs grow old."""
import json
import re

from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.outage import (ORDERED, App, GatewayRequest, OutageCase, Process,
                                    in_each_language)
from lib.conformance.outage import load_tests  # noqa: F401
from lib.main import main
from lib.programs import let_time_pass, wait_for

SUSPECT = "<iframe>"
OLD = "spooled jobs have been waiting for"


def firewall(request: GatewayRequest) -> None:
    if SUSPECT.encode() in request.body:
        request.write_response(403, b"<html><h1>Forbidden</h1></html>")
    else:
        request.forward()


class Exit(OutageCase):
    def assert_exits_leaving(self, process: Process, jobs: int) -> None:
        process.close()
        self.assertEqual(process.program.wait(), 0)
        self.assertEqual(re.findall(r"exiting with (\d+) of its jobs", process.program.log()),
                         [str(jobs)] if jobs else [], process.program.log())

    def check_waits_through(self, app: App, reply: str) -> None:
        app.gateway.switch(reply)
        process = app.start()
        for number in range(5):
            process.spool(number, **ORDERED)
        process.close()
        app.gateway.await_tries(0, app.gateway.tries_of(0) + 4)
        process.await_log("waiting to deliver spooled jobs before exiting")
        app.gateway.switch("forward")
        self.assert_exits_leaving(process, 0)
        self.assertEqual((app.files(), app.stored()), ([], list(range(5))))

    @in_each_language
    def test_it_waits_for_a_broker(self, app: App) -> None:
        self.check_waits_through(app, "reply_no_broker")

    @in_each_language
    def test_it_waits_for_a_shard(self, app: App) -> None:
        self.check_waits_through(app, "reply_shard_away")

    @in_each_language
    def test_it_waits_for_a_proxy_to_get_its_route_back(self, app: App) -> None:
        self.check_waits_through(app, "reply_404")

    @in_each_language
    def test_it_outlasts_the_timeout_while_it_makes_progress(self, app: App) -> None:
        process = app.start("5s")
        process.try_submit(list(range(20)), "submit_many", **ORDERED)  # one file, many requests
        app.gateway.switch("forward_slowly")
        self.assert_exits_leaving(process, 0)
        self.assertEqual(app.stored(), list(range(20)))

    @in_each_language
    def test_it_waits_while_another_process_delivers(self, app: App) -> None:
        app.gateway.switch("forward_slowly")
        app.start().try_submit(list(range(8)), "submit_many", spool="always", **ORDERED)
        app.gateway.await_tries(0, 1)
        process = app.start()
        process.spool(8, spool="always", **ORDERED)
        self.assert_exits_leaving(process, 0)
        self.assertEqual(app.stored(), list(range(9)))

    @in_each_language
    def test_it_gives_up_and_counts_its_own_jobs(self, app: App) -> None:
        app.leave_file(app.line("of another process"))
        process = app.start("300ms")
        process.try_submit([1, 2, 3], "submit_many")
        process.spool(4)
        self.assert_exits_leaving(process, 4)
        self.assertEqual(len(app.files()), 3)

    @in_each_language
    def test_it_does_not_wait_for_the_jobs_of_others(self, app: App) -> None:
        app.leave_file(app.line("of another process"))
        process = app.start()
        self.assertIn("thrown", process.run_out_of_time(process.begin_submit(1, spool=False)))
        self.assert_exits_leaving(process, 0)

    @in_each_language
    def test_it_does_not_wait_for_an_operator(self, app: App) -> None:
        app.gateway.switch(firewall)
        process = app.start()
        process.try_submit([1, SUSPECT, 2], "submit_many")
        self.assert_exits_leaving(process, 1)
        self.assertEqual(app.stored(), [1, 2])


class Proxies(OutageCase):
    @in_each_language
    def test_an_outage_during_the_search_strands_no_other_job(self, app: App) -> None:
        def fail_once(request: GatewayRequest) -> None:
            if b"harmless" in request.body and SUSPECT.encode() not in request.body:
                app.gateway.switch(firewall)
                request.reply_no_broker()
            else:
                firewall(request)
        app.gateway.switch(fail_once)
        process = app.start()
        process.try_submit([SUSPECT, "harmless"], "submit_many", spool="always")
        process.close()
        self.assertEqual((process.program.wait(), app.stored()), (0, ["harmless"]))

    @in_each_language
    def test_only_real_followers_wait(self, app: App) -> None:
        app.gateway.switch(firewall)
        waiting = (app.line(SUSPECT, batch=app.name, **ORDERED) + app.line("next", **ORDERED)
                   + app.line("callback", after=[app.name]))
        file = app.leave_file(
            waiting + app.line("another queue", queue=f"{app.name}-2", **ORDERED)
            + app.line("a group with the batch's name", group_key=app.name, ordered=True)
            + app.line("another member", batch=app.name, group_key="h", ordered=True))
        app.start()
        wait_for(lambda: file.read_bytes() == waiting, file.read_text)

    @in_each_language
    def test_a_proxy_that_refuses_the_bulk_route(self, app: App) -> None:
        app.gateway.switch(lambda request: (request.reply_404 if "/bulk" in request.path
                                            else request.forward)())
        app.leave_file(b"".join(map(app.line, range(5))))
        app.start()
        app.await_files()
        self.assertEqual(app.stored(), list(range(5)))

    @in_each_language
    def test_refused_jobs_hold_up_no_other(self, app: App) -> None:
        app.gateway.switch(firewall)
        files = [app.leave_file(app.line(f"{SUSPECT}{number}")) for number in range(40)]
        files.append(app.leave_file(b"".join(map(app.line, [*range(500), SUSPECT, 500]))))
        process = app.start()
        wait_for(lambda: files[-1].read_bytes() == app.line(SUSPECT), "the others are delivered")
        self.assertEqual(app.stored(), list(range(501)))
        for file in files[:3]:
            process.await_log(str(file))
        tries = app.gateway.tries_of(SUSPECT)
        process.spool("later", spool="always")
        app.await_files(*files)
        self.assertEqual(app.gateway.tries_of(SUSPECT), tries, "the firewall is left in peace")
        self.assertLess(len(app.gateway.submits), 200)
        self.assertNotIn("spooling jobs", process.program.log())
        app.gateway.switch("forward")
        process.ask("skip_time", seconds=60)
        app.await_files()
        self.assertEqual(len(app.stored()), 543)

    @in_each_language
    def test_a_proxy_that_refuses_everything_gets_two_requests_in_a_pass(self, app: App) -> None:
        app.gateway.switch("reply_404")
        for start in 0, 1000:
            app.leave_file(b"".join(map(app.line, range(start, start + 1000))))
        process = app.start()
        wait_for(lambda: len(app.gateway.submits) >= 4, "two passes")
        sizes = [len(lines) for _, lines in app.gateway.submits[:4]]
        self.assertEqual(sizes, [sizes[0], 1] * 2)
        self.assertEqual(app.gateway.tries_of(1000), 0)
        process.await_log("status 404")

    @in_each_language
    def test_delivery_leaves_such_a_proxy_for_the_second_url(self, app: App) -> None:
        app.gateway.switch("reply_404")
        app.start(MUSTER_URL=f"{app.gateway.url},{self.url}").spool(1, spool="always")
        app.await_files()
        self.assertEqual(app.stored(), [1])

    @in_each_language
    def test_a_link_that_is_too_slow_for_a_large_request(self, app: App) -> None:
        app.gateway.switch(lambda request: (request.hang_up if len(request.body) > 150_000
                                            else request.forward)())
        app.leave_file(b"".join(app.line(f"{number:<10000}") for number in range(40)))
        app.start()
        app.await_files()
        self.assertEqual(len(app.jobs()), 40)

    @in_each_language
    def test_a_pass_that_fails_sends_no_stored_job_again(self, app: App) -> None:
        def fail_at_the_third(request: GatewayRequest) -> None:
            is_third = request.body and json.loads(request.body)["args"] == 3
            (request.reply_502 if is_third else request.forward)()
        app.gateway.switch(fail_at_the_third)
        app.leave_file(b"".join(app.line(number, **ORDERED) for number in range(1, 6)))
        app.start()
        app.gateway.await_tries(3, 2)
        self.assertEqual([app.gateway.tries_of(number) for number in (1, 2, 4)], [1, 1, 0])
        app.end_outage()
        self.assertEqual(app.stored(), [1, 2, 3, 4, 5])


class Age(OutageCase):
    @in_each_language
    def test_an_old_job_is_an_error_every_minute(self, app: App) -> None:
        app.gateway.switch("reply_no_broker")
        app.leave_file(app.line("young"), age_s=60)
        process = app.start()
        app.gateway.await_tries("young", 2)
        self.assertNotIn(OLD, process.program.log())
        file = app.leave_file(app.line("old"), age_s=600)
        process.await_log(f"{OLD} 10 minutes: the oldest job is in {file}: refused on purpose")
        app.gateway.await_tries("old", app.gateway.tries_of("old") + 2)
        self.assertEqual(process.program.log().count(OLD), 1)
        process.ask("skip_time", seconds=60)
        wait_for(lambda: process.program.log().count(OLD) == 2, "a second error")

    @in_each_language
    def test_an_old_job_that_is_delivered_logs_no_error(self, app: App) -> None:
        app.leave_file(app.line("old"), age_s=600)
        process = app.start(MUSTER_URL=self.url)
        app.await_files()
        let_time_pass(0.2, "the error would follow the pass")
        self.assertNotIn(OLD, process.program.log())


if __name__ == "__main__":
    main()
