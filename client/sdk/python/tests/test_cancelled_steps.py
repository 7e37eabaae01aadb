"""A step that asyncio has cancelled has the same outcome in every run."""
import asyncio
import contextlib
import sys
import threading
import time

import pytest
from test_steps import asteps, fail, in_task_group, run_to_end, slow_work

import muster
from muster._steps import async_runner
from muster._worker.run import state_of
from muster.testing.backend import FakeBackend


async def hang(key):
    try:
        await asyncio.Event().wait()
    finally:
        await slow_work(key)


def error_codes(job):
    return {step.name: step.error and step.error["code"] for step in job.steps}


async def by_inner_wait_for(step, seconds):
    async def inner():
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(step, seconds)
    await asyncio.wait_for(inner(), 300)
    raise KeyError


async def by_outer_wait_for(step, seconds):
    async def inner():
        with contextlib.suppress(Exception):
            await asyncio.wait_for(step, 300)
    await asyncio.wait_for(inner(), seconds)


async def by_timeout(step, seconds):
    async with asyncio.timeout(seconds):
        await step


async def by_timeout_of_group(step, seconds):
    await by_timeout(in_task_group(step, asteps().run("other", hang)), seconds)


async def by_failed_task(step, seconds):
    await in_task_group(step, fail(""))


async def by_cancel_without_await(step, seconds):
    await asyncio.wait([task := asyncio.create_task(step)], timeout=0.02)
    task.cancel()
    raise KeyError


async def by_cancel(step, seconds):
    await asyncio.wait([task := asyncio.create_task(step)], timeout=0.02)
    task.cancel()
    await task


WAYS = [asyncio.wait_for, by_inner_wait_for, by_outer_wait_for, by_cancel]
if sys.version_info >= (3, 11):
    WAYS += [by_timeout, by_timeout_of_group, by_failed_task, by_cancel_without_await]


@pytest.mark.parametrize("is_inside", [True, False])
@pytest.mark.parametrize("way", WAYS)
def test_a_step_stays_given_up(way, is_inside):
    def fall_back():
        return asyncio.wait_for(asteps().run(
            "small", lambda key: error_codes(muster.get_job(muster.current().id))["large"]), 300)

    async def job():
        try:
            return await way(asteps().run("large", str if seen else hang), 600 if seen else 0.02)
        except (Exception, asyncio.CancelledError) as error:
            seen.append(type(error))
            code = is_inside and await fall_back()
        code = code or await fall_back()
        await asteps().sleep("nap", "1d")
        return code
    seen = []
    assert run_to_end(job, max_attempts=1).result == "muster.given_up"
    assert seen == seen[:1] * 2


def test_a_cancel_that_does_not_come_again_parks_the_job(monkeypatch):
    async def job():
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(asteps().run("large", hang), limits.pop(0))
        await asteps().sleep("nap", "1d")
    limits = [0.01, None]
    monkeypatch.setattr(async_runner, "_CANCEL_MARGIN", -1)
    error = run_to_end(job).error
    assert error["code"] == "invalid_step" and error["message"].startswith("step large: ")


@pytest.mark.parametrize("request_name, run", [("write_step", 1), ("read_steps", 2)])
def test_a_cancel_does_not_hide_a_stored_value(request_name, run, monkeypatch):
    def cancel_during_request(*args):
        if len(tasks) == run:
            cancelled = threading.Event()
            tasks[-1].get_loop().call_soon_threadsafe(lambda: (tasks[-1].cancel(), cancelled.set()))
            cancelled.wait()
        return request(*args)

    async def job():
        tasks.append(asyncio.create_task(asteps().run("large", lambda key: len(tasks))))
        try:
            value = await tasks[-1]
        except asyncio.CancelledError:
            return "fallback"
        await asteps().sleep("nap", "1d")
        return value
    tasks, request = [], getattr(FakeBackend, request_name)
    monkeypatch.setattr(FakeBackend, request_name, cancel_during_request)
    assert run_to_end(job, max_attempts=run).result == 1


def test_the_step_of_a_sibling_gives_nothing_up():
    async def branch():
        try:
            await asyncio.wait_for(asteps().run("large", hang), 0.01)
        finally:
            timed_out.set()
            await stored.wait()

    async def sibling():
        await timed_out.wait()
        await asteps().run("sibling", str)
        stored.set()
    timed_out, stored = asyncio.Event(), asyncio.Event()
    job = run_to_end(lambda: in_task_group(branch(), sibling()), max_attempts=1)
    assert error_codes(job) == {"sibling": None}


@pytest.mark.parametrize("raised, state", [(muster.Snooze, "completed"), (KeyError, "parked")])
def test_only_a_snooze_opens_the_step_again(raised, state):
    async def job():
        work, seconds = next(first, (str, 600))
        try:
            await asyncio.wait_for(asteps().run("large", work), seconds)
        except asyncio.TimeoutError:
            await asteps().run("tell", str)
            raise raised
    first = iter([(hang, 0.01)])
    assert run_to_end(job, max_attempts=2).state == state


@pytest.mark.parametrize("together", [asyncio.gather, in_task_group])
def test_a_step_error_waits_for_the_other_steps(together):
    async def branch():
        for name in "cd":
            await asteps().run(name, slow_work)
        seen.append("branch")

    async def job():
        try:
            await together(*(asteps().run(name, fail, attempts=1) for name in "ba"), branch())
        except Exception as error:
            seen.append(getattr(error, "exceptions", [error])[0].step)
        await asteps().sleep("nap", "1d")
    seen = []
    assert run_to_end(job).state == "completed"
    assert seen == ["branch", "a"] * 2


def test_a_stop_gives_nothing_up_and_waits_for_the_function():
    async def cancel_and_hang(key):
        muster.cancel(muster.current().id)
        try:
            await hang(key)
        finally:
            answers.append(state_of(muster.current()).answer)

    async def job():
        try:
            await asyncio.wait([asyncio.create_task(asteps().run("large", cancel_and_hang))])
        finally:
            await asteps().run("small", str)
    answers = []
    assert (error_codes(run_to_end(job)), answers) == ({}, [{}])


@pytest.mark.parametrize("cancels, state", [(2, "completed"), (1, "parked")])
def test_the_fake_works_with_a_frozen_clock(cancels, state, monkeypatch):
    async def job():
        async def start_and_hang(key):
            started.set()
            await asyncio.Event().wait()
        started = asyncio.Event()
        await asyncio.gather(*(asteps().run(name, fail, attempts=1) for name in "ab"),
                             return_exceptions=True)
        tasks.append(asyncio.create_task(asteps().run("large", start_and_hang)))
        await (started.wait() if len(tasks) == 1 else asyncio.sleep(0))
        if len(tasks) <= cancels:
            tasks[-1].cancel()
        await asyncio.gather(tasks[-1], return_exceptions=True)
        await asteps().sleep("nap", "1d")
        tasks.append(asyncio.create_task(asteps().run("left running", str)))
        await asyncio.sleep(0)
    tasks = []
    monkeypatch.setattr(time, "monotonic", lambda: 1000.0)
    monkeypatch.setattr(async_runner, "_CANCEL_MARGIN", -0.9)
    assert run_to_end(job).state == state
