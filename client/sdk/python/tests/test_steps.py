"""Steps in coroutines, their values, and the fake. The conformance suite has the rest."""
import asyncio
import contextlib
import dataclasses
import sys
from datetime import date, datetime, timedelta

import pytest

import muster
from muster._config import config
from muster._steps import calls
from muster._worker.run import state_of
from muster.testing import Fake


def run_to_end(function, *others, **options):
    with Fake([muster.Job(function, "job"), *others]):
        return muster.wait_for(muster.prepare("job", {}, **options).submit().id)


def step_states(job):
    return {step.name: step.state for step in job.steps}


def steps():
    return muster.current().steps


def asteps():
    return muster.current().asteps


async def fail(key):
    raise KeyError("sold out")


async def slow_work(key):
    await asyncio.sleep(0.02)  # the outcome is the same however long it takes
    return key


async def in_task_group(*coroutines):
    if sys.version_info < (3, 11):
        return await asyncio.gather(*coroutines)
    async with asyncio.TaskGroup() as group:
        for coroutine in coroutines:
            group.create_task(coroutine)


async def gather_ignoring_errors(*coroutines):
    await asyncio.gather(*coroutines, return_exceptions=True)


async def await_first_only(*coroutines):
    await asyncio.wait([*map(asyncio.create_task, coroutines)], return_when="FIRST_COMPLETED")


@dataclasses.dataclass
class Receipt:
    day: date


def make_receipt(key) -> Receipt:
    return Receipt(date(2030, 1, 31))


child = muster.Job(make_receipt, "child")


@pytest.fixture
def run_ends_seen_by_hook(monkeypatch):
    """What a hook sees at the end of each run."""
    class Watch(muster.Hook):
        @contextlib.contextmanager
        def run(self, run):
            try:
                yield
            except BaseException as error:
                ends.append((run.kind, type(error), state_of(run).is_failure(error)))
                raise
            ends.append((run.kind, None, False))
    ends = []
    monkeypatch.setattr(config, "hooks", [Watch()])
    return ends


def test_every_run_gets_the_same_values():
    async def later(key) -> tuple[int, date]:
        return 1, date.min

    async def job():
        runs.append([await asteps().run("tuple", lambda key: (1, 2)),
                     await asteps().run("class", make_receipt), await asteps().run("async", later),
                     await asteps().run("key", lambda key: slow_work(key))])
        await asteps().sleep("nap", "1d")
    runs = []
    done = run_to_end(job)
    assert runs == [[[1, 2], make_receipt(""), (1, date.min), f"{done.id}/key"]] * 2
    assert [step.tries for step in done.steps] == [1, 1, 1, 1, 0]
    assert done.attempts[0].log.splitlines() == [
        "step tuple: done", "step class: done", "step async: done", "step key: done",
        "step nap: waiting"]


@pytest.mark.parametrize("function, why", [
    (lambda: steps().run("x", lambda key: object()).id, "was not stored"),
    (lambda: steps().run("x", lambda key: b"a") == b"a", "was not stored"),
    (lambda: str(steps().run("x", lambda key: b"a")), "was not stored"),
    (lambda: format(steps().run("x", lambda key: b"a"), ">9"), "was not stored"),
    (lambda: steps().sleep("x", datetime(2030, 1, 1)), "must be timezone-aware"),
    (lambda: steps().wait_any("x", "approved"), "a list of 1 to 16"),
    (lambda: steps().call("x", child.prepare(1), if_failed="raise"), "if_failed must be"),
    (lambda: steps().run("x", slow_work), "use `await asteps.run"),
    (lambda: steps().run("x", 7), "not a function"),
    (lambda: steps().run("x", str, attempts=0),
     "the attempts option must be a positive integer, got 0"),
    (lambda: steps().sleep("x", 5), "must be a non-negative timedelta"),
    (lambda: steps().sleep("x", None), "must be a non-negative timedelta"),
    (lambda: steps().call("x", child), "missing a required argument"),
    (lambda: steps().call("x", "child"), "cannot be called"),
    (lambda: steps().call("x", child.using(batch="b"), 1), "the batch option is not allowed"),
    (lambda: steps().call_many("x", [child]), "not a prepared job"),
    (lambda: asteps().run("outer", lambda key: in_task_group(asteps().run("x", str))),
     "cannot be nested"),
    (lambda: in_task_group(asteps().run("slow", slow_work), asteps().wait("x")),
     "concurrently with step slow"),
])
def test_a_mistake_parks_the_job(function, why):
    job = run_to_end(lambda: function())
    assert (job.state, job.error["code"]) == ("parked", "invalid_step")
    assert job.error["message"].startswith("step x: ") and why in job.error["message"]


@pytest.mark.parametrize("together",
                         [asyncio.gather, in_task_group, gather_ignoring_errors, await_first_only])
def test_a_failed_step_lets_the_others_finish(together, run_ends_seen_by_hook):
    async def fail_after_start(key):
        await started.wait()
        await fail(key)

    async def other(key):
        started.set()
        await slow_work(key)

    async def job():
        await together(asteps().run("bad", fail_after_start), asteps().run("other", other))
    started = asyncio.Event()
    failed = run_to_end(job, max_attempts=1)
    assert step_states(failed) == {"bad": "open", "other": "done"}
    assert failed.error["code"] == "KeyError" and "EndOfRun" not in failed.attempts[0].log
    assert run_ends_seen_by_hook == [("job", KeyError, True)]


@pytest.mark.parametrize("around", [in_task_group, gather_ignoring_errors])
def test_a_wait_is_a_snooze_however_it_is_wrapped(around, run_ends_seen_by_hook):
    async def job():
        await around(asteps().sleep("nap", "1d"))
        await asteps().run("after", lambda key: len(run_ends_seen_by_hook))
    done = run_to_end(job)
    assert run_ends_seen_by_hook == [("job", muster.Snooze, False), ("job", None, False)]
    assert (done.failures, done.steps[1].result) == (0, 1)


def test_the_last_try_raises_step_error_in_every_run():
    async def job():
        try:
            await asteps().run("reserve", fail, attempts=2)
        except muster.StepError as error:
            await asteps().sleep("nap", "1d")
            return [error.step, error.code, str(error)]
    done = run_to_end(job)
    assert done.result == ["reserve", "KeyError", "step reserve: 'sold out'"]
    assert (done.failures, done.steps[0].tries) == (1, 2)


def test_a_value_is_converted_or_replaced_in_every_run():
    def mistyped(key) -> int:
        return "text"

    def job():
        lost = steps().run("mistyped", mistyped)
        runs.append([steps().run("class", lambda key: make_receipt(key)), "mistyped" in repr(lost),
                     bool(steps().run("again", lambda key: [lost])),
                     sorted(steps().run("submit", lambda key: child.submit(key)))])
        steps().sleep("nap", "1d")
        return lost
    runs = []
    assert run_to_end(job, child).state == "completed"
    assert runs == [[{"day": "2030-01-31"}, True, True, ["duplicate", "id"]]] * 2


def test_the_keywords_of_a_call_reach_the_child():
    echo = muster.Job(lambda timeout, if_failed: [timeout, if_failed], "echo")
    job = run_to_end(lambda: steps().call("x", echo, timeout=1, if_failed=2), echo)
    assert job.result == [1, 2]


def test_a_wait_may_list_its_own_name():
    def job():
        for name in "yes", "paid":
            asyncio.run(muster.asend_signal(muster.current().id, name, 7, after_commit=True))
        return [*steps().wait_any("yes", ["yes", "no"]), steps().wait("paid", signal="paid")]
    done = run_to_end(job)
    assert done.result == ["yes", 7, 7]
    assert [*step_states(done)] == ["yes", "paid", "yes (wait)", "paid (wait)"]


@pytest.mark.parametrize("if_failed", ["throw", "return"])
@pytest.mark.parametrize("completes", [False, True])
def test_a_child_that_is_retried_beside_the_collector(if_failed, completes, monkeypatch):
    def read_and_retry(batch):
        results = [*muster.batch_results(batch)]
        for parked in muster.list_jobs(state="parked"):
            config.fake.broker.find_job(parked.id).state = "ready"
            if completes:
                muster.wait_for(parked.id)
        return results
    divisors = [0, 1]
    flaky = muster.Job(lambda: 7 // divisors.pop(0), "flaky")
    prepared = flaky.using(max_attempts=1, discard_failed=False).prepare()
    monkeypatch.setattr(calls, "batch_results", read_and_retry)
    caller = muster.Job(lambda: steps().call("x", prepared, if_failed=if_failed), "caller")
    with Fake([caller, flaky]) as fake:
        sent = caller.submit()
        fake.run()
        assert sent.result() == 7


def test_the_timeout_of_a_call_cancels_all_descendants():
    def descend(depth):
        if depth == 3:
            return steps().wait("never")
        with contextlib.suppress(muster.StepError):
            steps().call("x", job.prepare(depth + 1), timeout=None if depth else "1h")
        return [each.state for each in muster.list_jobs(job)]
    job = muster.Job(descend, "descend")
    with Fake([job]):
        assert job.submit(0).result() == ["cancelled"] * 3 + ["running"]


def test_a_step_after_its_run_only_warns(caplog):
    kept = []
    run_to_end(lambda: kept.append(steps()))
    with pytest.raises(BaseException, match="late"):
        kept[0].run("late", pytest.fail)
    assert "step 'late' was skipped" in caplog.text


def test_calls_restore_results_and_hooks_skip_the_collector(run_ends_seen_by_hook):
    async def job():
        results = [await asteps().call("one", child, "a"),
                   *await asteps().call_many("two", map(child.prepare, "bc")),
                   *await asteps().call_many("none", [])]
        return results == [make_receipt("")] * 3
    assert run_to_end(job, child).result is True
    assert {kind for kind, _, _ in run_ends_seen_by_hook} == {"job", "child"}


@pytest.mark.parametrize("ordered, state", [(True, "parked"), (False, "completed")])
def test_only_an_ordered_caller_cannot_call_into_its_group(ordered, state):
    member = child.using(group_key="g", ordered=not ordered)
    job = run_to_end(lambda: steps().call("x", member, "a"), child, group_key="g", ordered=ordered)
    assert job.state == state


def test_the_fake_says_when_a_job_would_wait_forever():
    def park():
        raise muster.Park("no")
    parked = muster.Job(park, "parked")
    for function in lambda: steps().wait("never"), lambda: steps().call("x", parked):
        with pytest.raises(RuntimeError, match="for a parked or running job"):
            run_to_end(function, parked)


def test_the_fake_stops_at_a_wait_and_times_it_out_last():
    def approve(id):
        muster.send_signal(id, "approved", "ada")

    def order():
        steps().sleep("nap", "1d")
        return steps().wait("approved", timeout="7d")
    job, approver = muster.Job(order, "order"), muster.Job(approve, "approve")
    with Fake([job, approver]) as fake:
        approved, forgotten = job.submit(), job.submit()
        assert [*map(step_states, fake.run())] == [{"nap": "done", "approved": "open"}] * 2
        assert fake.run() == []
        approver.submit(approved.id)
        muster.prepare("of.another.language", {}).submit()
        assert (approved.result(), forgotten.result()) == ("ada", None)


def test_an_inline_job_goes_through_sleeps_and_calls():
    def order():
        steps().sleep("nap", "1d")
        return steps().call("read", child, "a").day
    job = muster.Job(order, "order")
    with Fake([job, child], inline=True):
        assert job.submit().get().result == "2030-01-31"


def test_a_deadline_that_has_passed_ends_a_sleep_or_wait_at_once():
    def job():
        steps().sleep("sleep", timedelta(seconds=-1))
        steps().wait("wait", timeout=timedelta(days=-1))
    assert step_states(run_to_end(job)) == {"sleep": "done", "wait": "timeout"}
