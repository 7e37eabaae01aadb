"""Failure handlers, Celery's calls, schedules and the page, where Python has ways of its own."""
import asyncio
import io
import logging
import time
from datetime import date, datetime, timedelta, timezone
from types import SimpleNamespace

import pytest

import muster
from muster import _page
from muster._job import handler_of
from muster._transport import waiting
from muster._worker.perform import perform
from muster.testing import Fake

LATER = datetime(2090, 1, 31, 9, tzinfo=timezone.utc)


@pytest.fixture
def fake():
    with Fake() as fake:
        yield fake


@muster.job("bill", queue="money", retry_only=OSError, max_attempts=2)
def failing_bill(day: date, error: str = "KeyError"):
    raise {"KeyError": KeyError, "OSError": ConnectionError, "Snooze": muster.Snooze}[error]()


urgent_bill = failing_bill.using(priority=0)  # made before the handler


@failing_bill.on_failure
async def bill_failed(failure, day, error):
    if error == "OSError" and muster.current().attempt == 1:
        raise KeyError("retry_only is not for the handler")
    return [failure.code, day.year, error]


@muster.job("double")
async def double(number: int) -> int:
    return 2 * number


@pytest.mark.parametrize("error, state, code", [
    ("KeyError", "parked", "KeyError"), ("OSError", "scheduled", "ConnectionError"),
    ("Snooze", "scheduled", None), (7, "scheduled", "invalid_args")])
def test_retry_only(fake, error, state, code):
    muster.prepare("bill", {"day": "2026-01-31", "error": error}).submit()
    [job] = fake.run()
    assert (job.state, job.error and job.error["code"]) == (state, code)


def test_retry_only_needs_exception_classes():
    with pytest.raises(muster.InvalidError, match="retry_only"):
        muster.job("wrong", retry_only=("OSError",))(lambda: None)


@pytest.mark.parametrize("arguments, result", [
    ((), ["KeyError", 2026, "KeyError"]), (("OSError",), ["ConnectionError", 2026, "OSError"])])
def test_a_handler_gets_the_arguments_as_the_job_does(fake, arguments, result):
    muster.wait_for(urgent_bill.submit(date(2026, 1, 31), *arguments).id)
    [handler] = muster.list_jobs(kind="bill:failed")
    assert (handler.queue, handler.priority) == ("money", 0)
    assert muster.wait_for(handler.id).result == result


def test_a_discarded_job_without_a_handler_names_its_error(fake):
    sent = failing_bill.using(on_failure="none", discard_failed=True).submit(date.today())
    with pytest.raises(muster.JobFailedError, match="is cancelled: KeyError"):
        sent.result()
    assert len(fake.all) == 1


@pytest.mark.parametrize("meta", [None, "text", "7", '{"id": "a"}'])
def test_a_handler_without_a_failure_is_parked(fake, meta):
    muster.prepare("bill:failed", {"day": "2026-01-31"}, meta=meta).submit()
    [job] = fake.run()
    assert job.state == "parked" and "no failure details" in job.error["message"]


def test_celerys_calls(fake):
    assert double.delay(2).result() == 4
    double.apply_async((1,), countdown=1.5, expires=60, queue="math")
    double.using(delay="1h").apply_async(kwargs={"number": 2}, eta=LATER)
    double.apply_async([3], expires=datetime.now(timezone.utc) + timedelta(seconds=95))
    assert [job.args["number"] for job in fake.all] == [2, 1, 2, 3]
    assert fake.all[1].options == {"delay": "1500ms", "expires_in": "60000ms", "queue": "math"}
    assert fake.all[2].options == {"at": LATER.isoformat()}
    assert 0 < int(fake.all[3].options["expires_in"].removesuffix("ms")) <= 95000


@pytest.mark.parametrize("options, why", [
    ({"priority": 1}, "priority"), ({"countdown": 1, "eta": LATER}, "both"),
    ({"expires": LATER.replace(year=2020)}, "in the past"),
    ({"eta": datetime(2090, 1, 1)}, "zone")])
def test_apply_async_refuses(fake, options, why):
    with pytest.raises((TypeError, muster.InvalidError), match=why):
        double.apply_async([1], **options)
    assert not fake.all


def test_inline_runs_new_jobs_and_their_handlers(fake):
    async def submit():
        return (await double.asubmit(2)).get().result
    earlier = double.submit(1)
    fake.inline = True
    assert asyncio.run(submit()) == 4
    with pytest.raises(KeyError):
        failing_bill.submit(date.today())
    assert [job.state for job in fake.all[1:]] == ["completed", "parked", "completed"]
    assert earlier.get().state == "ready"


def test_inline_runs_a_job_within_a_job_once():
    def outer():
        with pytest.raises(ConnectionError):
            failing_bill.submit(date.today(), "OSError")
    with Fake([job := muster.Job(outer, "outer")], inline=True) as fake:
        job.submit()
    assert [len(each.attempts) for each in fake.all] == [1, 1]


def test_a_schedule_has_the_arguments_of_a_submit(fake):
    asyncio.run(muster.aput_schedule("a/b", {
        "job": urgent_bill, "args": [date(2026, 1, 31)], "kwargs": {"error": "OSError"},
        "every": timedelta(hours=1), "max_attempts": None}))
    assert fake.schedules == {"a/b": {
        "kind": "bill", "queue": "money", "priority": 0, "on_failure": "bill:failed",
        "every": "3600000ms", "args": {"day": "2026-01-31", "error": "OSError"}}}


@pytest.mark.parametrize("fields, why", [
    ({"args": ["one"]}, "number"), ({"args": []}, "number"), ({"args": {"number": 1}}, "kwargs"),
    ({"job": "double"}, "'job' must be"), ({"crontab": "*"}, "crontab"),
    ({"job": double.using(batch="b")}, "batch"), ({"every": None}, "exactly one of 'cron' "
                                                  "or 'every'"),
    ({"group_key": lambda args: "g"}, "group_key must be a value"),
    ({"cron": "@daily"}, "exactly one of 'cron' or 'every'")])
def test_a_wrong_schedule_is_named_and_changes_nothing(fake, fields, why):
    good = {"job": double, "args": [1], "every": "1h"}
    with pytest.raises((TypeError, muster.InvalidError), match=f"schedule wrong.*{why}"):
        muster.sync_schedules("shop", {"good": good, "wrong": good | fields})
    assert not fake.schedules


def test_a_schedule_belongs_to_its_set(fake):
    muster.sync_schedules("shop", {"a": {"job": double, "args": [1], "every": "1h"}})
    with pytest.raises(muster.MusterError) as raised:
        muster.delete_schedule("a")
    assert raised.value.code == "owned"


def test_a_paging_loop_begins_with_none(fake):
    sent = double.submit(1)
    assert [job.id for job in muster.list_jobs(state=None, before=None)] == [sent.id]


def test_a_wrong_filter_selects_no_jobs(fake):
    with pytest.raises(muster.InvalidError, match="use the kind argument"):
        muster.list_jobs("double")
    with pytest.raises(muster.InvalidError, match="unique_key filter must not be None"):
        muster.list_jobs(double, unique_key=None)
    with pytest.raises(muster.InvalidError, match="batch filter must not be None"):
        muster.list_jobs(batch=None)
    with pytest.raises(muster.InvalidError, match="limit must be a positive integer, got 0"):
        muster.list_jobs(limit=0)


@pytest.fixture
def stub_answer(monkeypatch):
    """Sets what muster web answers to every request."""
    def stub_answer(status, headers, body=b""):
        response = SimpleNamespace(status=status, headers=headers)
        monkeypatch.setattr("muster._transport.http._exchange", lambda *_: (response, body))
    return stub_answer


@pytest.mark.parametrize("count", [0, 1, 2])
def test_api_reads_lines_of_json(stub_answer, count):
    stub_answer(200, {"content-type": "application/x-ndjson"}, b'{"kind": "k"}\n' * count)
    assert muster.api("POST", "jobs/export", {"ids": []}) == [{"kind": "k"}] * count


@pytest.mark.parametrize("path", ["../metrics", "queues/%2E%2e/pause", "jobs/..?a=b"])
def test_api_refuses_dots(stub_answer, path):
    stub_answer(200, {}, b"7")
    with pytest.raises(muster.InvalidError, match="must not contain"):
        muster.api("GET", path)
    assert muster.api("GET", "jobs?group_key=a/../b") == 7


def test_the_queues_of_several_brokers_are_added(stub_answer):
    stub_answer(200, {}, b'[{"queue": "q", "completed": 1, "oldest_waiting_s": 2.5},'
                         b' {"queue": "q", "completed": 2, "expired": 1, "oldest_waiting_s": 1}]')
    [queue] = muster.list_queues()
    assert (queue.completed, queue.cancelled, queue.expired) == (3, 0, 1)
    assert queue.oldest_waiting_s == 2.5


def test_a_list_goes_on_after_an_empty_page(monkeypatch):
    def request(_method, path, read):
        paths.append(path)
        return read(pages.pop(0))
    job = {"id": "a", "kind": "k", "queue": "q", "state": "ready", "attempts": []}
    paths, pages = [], [{"jobs": [], "next": "c"}, {"jobs": [job], "next": None}]
    monkeypatch.setattr("muster._transport.backend.request", request)
    assert [each.id for each in muster.list_jobs(limit=5)] == ["a"]
    assert "before=c" in paths[1]


@pytest.mark.parametrize("wait", [muster.wait_for, lambda id: asyncio.run(muster.await_for(id))])
@pytest.mark.parametrize("state, warnings", [("ready", 1), ("running", 0)])
def test_a_handler_that_waits_for_a_slot_warns_once(monkeypatch, caplog, wait, state, warnings):
    def poll(id, *_):
        now[0] += 4
        return muster.JobInfo(id, "child", "default", states.pop(0))
    now, states = [0], [state] * 7 + ["completed"]
    clock = type("Clock", (), {"monotonic": lambda: now[0], "time": time.time})
    monkeypatch.setattr(waiting, "time", clock)
    monkeypatch.setattr(waiting, "_poll_job", poll)
    line = {"id": "parent", "kind": "k", "queue": "q", "attempt": 1, "token": "t", "args": {}}
    with caplog.at_level(logging.WARNING):
        perform(muster.Run(line, handler_of(muster.Job(lambda: wait("child").id, "k")), print))
    assert not states and caplog.text.count("--queue-slots") == warnings


def get_page(user, path):
    return _page.forward(user, None, "GET", path, "", {"host": "shop"}, io.BytesIO().read)


def test_no_shared_cache_keeps_the_page(stub_answer):
    stub_answer(200, {"cache-control": "public, max-age=60"})
    assert get_page("ada", "/page.js")[1] == {"cache-control": "private, max-age=60"}


@pytest.mark.parametrize("user, status, passed", [
    ("ada", 401, 502), ("ada", 421, 502), (None, 200, 404)])
def test_the_page_answers_with_a_problem(stub_answer, user, status, passed):
    stub_answer(status, {})
    reply = get_page(user, "/")
    assert (reply[0], reply[1]["content-type"]) == (passed, "application/problem+json")


@pytest.mark.parametrize("path", ["/..", "/v1/../metrics", "/v1/..\\metrics"])
def test_the_page_refuses_dots(fake, path):
    assert get_page("ada", path)[0] == 400


def test_the_page_needs_a_name(fake):
    assert [get_page(user, "/")[0] for user in (False, "ada")] == [404, 502]
    with pytest.raises(TypeError, match="must return a username"):
        get_page(object(), "/")
