"""Runs the table of answers to a submit against each library, without a spool and with one. A
gateway gives a row's answer to the jobs that are marked for it, and passes all others on."""
import contextlib
import functools
import threading
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from lib.conformance.answers import ROWS, Row
from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.outage import (TIMEOUT_S, App, GatewayRequest, OutageCase, Process,
                                    in_each_language)
from lib.conformance.outage import load_tests  # noqa: F401
from lib.main import main
from lib.programs import PATIENCE, wait_for

MARKED = "marked"
SENT = [row for row in ROWS if row.status != "unsent"]
[UNSENT] = set(ROWS) - set(SENT)


def give_answer(row: Row, request: GatewayRequest) -> None:
    if MARKED.encode() not in request.body:
        request.forward()
    elif row.status == "lost":
        request.hang_up()
    elif row.code == "bad_answer":
        request.write_response(int(row.status), b"<html><h1>Sorry</h1></html>")
    elif "/bulk" in request.path and row.status not in ("401", "421"):
        request.refuse_each_line(row.code)
    else:
        request.write_problem(int(row.status), row.code)


def own_key() -> dict[str, Any]:
    """A generated key would be replaced after shard_away."""
    return {"idempotency_key": uuid.uuid4().hex}


class Answers(OutageCase):
    @contextlib.contextmanager
    def fresh_app(self, process: Process, row: Row, spool: bool) -> Iterator[App]:
        """Gives the process another URL and folder, about which it knows nothing."""
        app = App(self, process.queue)
        app.folder = app.folder.with_name(uuid.uuid4().hex)
        if row != UNSENT:
            app.gateway.switch(functools.partial(give_answer, row))
        process.configure(url=app.gateway.url, spool_dir=str(app.folder) if spool else "")
        try:
            yield app
        except (AssertionError, OSError) as error:
            raise AssertionError(f"{row}: {error}") from error

    def submit_until_timeout(self, app: App, process: Process, row: Row,
                             begin: Callable[[], int]) -> Any:
        """The time runs out just before the answer to the second try, so no request is cut off."""
        timed_out = threading.Event()

        def answer(request: GatewayRequest) -> None:
            if len(app.gateway.submits) > 1:
                timed_out.wait(PATIENCE)
            give_answer(row, request)
        app.gateway.switch(answer)
        command = begin()
        if "retried" in row.rules:
            wait_for(lambda: len(app.gateway.submits) == 2, "a retry")
            process.ask("skip_time", seconds=TIMEOUT_S - 0.1)
        timed_out.set()
        return process.await_answer(command)

    def assert_outage_as_listed(self, app: App, process: Process, row: Row) -> None:
        def fail_once(request: GatewayRequest) -> None:
            (request.forward if app.gateway.tries_of("next") > 1 else request.reply_busy)()
        app.gateway.switch(fail_once)
        self.assertIn("thrown" if "outage" in row.rules else "id", process.try_submit("next"))

    def assert_thrown(self, told: Any, row: Row) -> None:
        self.assertFits(told, {"thrown": {"code": row.code, "may_exist": "in-doubt" in row.rules}})

    def check_without_spool(self, process: Process, args: object, do: str) -> None:
        for row in SENT:
            with self.fresh_app(process, row, spool=False) as app:
                told = self.submit_until_timeout(
                    app, process, row, lambda: process.begin_submit(args, do, **own_key()))
                for one in told if isinstance(told, list) else [told]:
                    self.assert_thrown(one, row)
                self.assertEqual(len(app.gateway.submits), 2 if "retried" in row.rules else 1)
                self.assert_outage_as_listed(app, process, row)

    @in_each_language
    def test_one_job_without_a_spool(self, app: App) -> None:
        self.check_without_spool(app.start(MUSTER_SPOOL=""), MARKED, "submit")

    @in_each_language
    def test_many_jobs_without_a_spool(self, app: App) -> None:
        self.check_without_spool(app.start(MUSTER_SPOOL=""), [MARKED] * 2, "submit_many")

    @in_each_language
    def test_nobody_listens(self, app: App) -> None:
        self.assertEqual(UNSENT.rules & {"retried", "held", "refused"}, {"retried"})
        process = app.start(MUSTER_SPOOL="")
        self.assert_thrown(process.run_out_of_time(process.begin_submit(MARKED)), UNSENT)
        self.assert_outage_as_listed(app, process, UNSENT)

    @in_each_language
    def test_the_first_try_with_a_spool(self, app: App) -> None:
        def is_spooled() -> bool:
            with self.fresh_app(process, row, spool=True):
                told = process.try_submit(MARKED, **own_key())
                if "spooled" not in told:
                    self.assert_thrown(told, row)
                return "spooled" in told
        process = app.start()
        for row in ROWS:
            if "spooled" in row.rules:
                self.assertTrue(is_spooled(), row)
            else:  # On a busy machine, a try can run out of time.
                wait_for(lambda: not is_spooled(), f"{row} is not spooled")

    def check_delivery(self, app: App, process: Process, row: Row) -> None:
        """The follower must wait for the first answer, so the other job is in a later request."""
        queue = app.folder.name
        ordered = {"queue": queue, "group_key": "g", "ordered": True}
        marked, follower = app.line(MARKED, **ordered), app.line("follower", **ordered)
        other = app.line("other", queue=queue)
        process.ask("skip_time", seconds=61)  # The log repeats itself once a minute.
        file = app.leave_file(marked + follower + other)
        process.spool("wakes the delivery", spool="always")
        if "refused" in row.rules:
            app.await_files()
            self.assertEqual((app.folder / "refused" / file.name).read_bytes(), marked)
            self.assertCountEqual(app.stored(queue), ["follower", "other"])
        elif "held" in row.rules:
            process.await_log(f"{file}: {row.code}")
            wait_for(lambda: file.read_bytes() == marked + follower, "the file is rewritten")
            self.assertEqual(app.stored(queue), ["other"])
        else:
            process.await_log(f"spooling jobs in {app.folder}")
            self.assertEqual(file.read_bytes(), marked + follower + other)
            self.assertEqual(app.stored(queue), [])

    @in_each_language
    def test_delivery(self, app: App) -> None:
        process = app.start()
        for row in ROWS:
            with self.fresh_app(process, row, spool=True) as fresh:
                self.check_delivery(fresh, process, row)

    @in_each_language
    def test_no_later_request_overtakes_jobs_that_found_no_room(self, app: App) -> None:
        [row] = (one for one in ROWS if one.code == "parked_full")
        app.gateway.switch(functools.partial(give_answer, row))
        ordered = {"queue": app.name, "group_key": "g", "ordered": True}
        jobs = [*[[MARKED, ordered]] * 1000, ["follower", ordered], ["plain", {"queue": app.name}]]
        told = app.start(MUSTER_SPOOL="").ask("submit_mixed", kind="echo", args=jobs)
        self.assert_thrown(told[1000], row)
        self.assertEqual(app.stored(), ["plain"])


if __name__ == "__main__":
    main()
