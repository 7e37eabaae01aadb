"""The order of steps in asyncio's tasks. The conformance suite has the cases for threads."""
import asyncio
import random
import time

import pytest
from test_steps import asteps, run_to_end, steps

import muster
from muster._steps import runner


@pytest.mark.parametrize("seed", range(5))
def test_branches_see_the_same_order_in_every_run(seed):
    def pause(key=None):
        return asyncio.sleep(chance.choice([0, 0, 0.001, 0.01]))

    async def branch(letter):
        for name in f"{letter}1", f"{letter}2", f"{letter}3":
            await pause()
            step = asteps().run(name, pause, attempts=chance.choice([None, 2]))
            await (asyncio.gather(asyncio.wait_for(step, 600)) if letter in "ab" else step)
            orders[-1].append(name)

    async def job():
        orders.append([])
        await asyncio.gather(*map(branch, "abcd"))
        await asteps().sleep("nap", "1d")
    chance, orders = random.Random(seed), []
    assert run_to_end(job, max_attempts=1).state == "completed"
    assert orders[0] == orders[1]


@pytest.mark.parametrize("is_first_step", [True, False])
def test_the_same_step_wins_a_race_with_a_frozen_clock(is_first_step, monkeypatch):
    async def job():
        if not is_first_step:
            await asteps().run("before", str)
        decided = asyncio.Event()
        slow = asyncio.create_task(asteps().run("slow", lambda key: decided.wait(), attempts=2))
        quick = asyncio.create_task(asteps().run("quick", lambda key: "quick", attempts=2))
        done, _ = await asyncio.wait([slow, quick], return_when=asyncio.FIRST_COMPLETED)
        winners.append([task.result() for task in done])
        decided.set()
        await slow
        await asteps().sleep("nap", "1d")
    winners = []
    monkeypatch.setattr(time, "monotonic", lambda: 1000.0)
    assert run_to_end(job, max_attempts=1).state == "completed"
    assert winners == [["quick"]] * 2


def test_the_stored_loser_of_a_race_can_be_cancelled():
    async def job():
        if not muster.get_job(muster.current().id).steps:
            await asteps().run("quick", str)
            await asteps().run("slow", str)
            raise muster.Snooze
        slow, quick = (asyncio.create_task(asteps().run(name, str)) for name in ("slow", "quick"))
        await asyncio.wait([slow, quick], return_when=asyncio.FIRST_COMPLETED)
        slow.cancel()
        await asteps().sleep("nap", "1d")
        return slow.cancelled()
    assert run_to_end(job, max_attempts=1).result is True


def test_the_wait_for_a_removed_step_does_not_time_out_a_stored_one():
    async def job():
        names, seconds = versions.pop(0)
        for name in names:
            await asteps().run(name, str)
        value = await asyncio.wait_for(asteps().run("kept", lambda key: 7), seconds)
        await asteps().sleep("nap", "1d")
        return value
    versions = [(["first", "removed"], 600), (["first"], 0.01)]
    assert run_to_end(job, max_attempts=1).result == 7


def test_a_branch_can_be_cancelled_while_its_step_awaits_its_turn():
    async def branch():
        await asteps().run("second", str)
        await asteps().run("unwanted", str)

    async def job():
        await asteps().run("before", str)
        if len(muster.get_job(muster.current().id).steps) == 1:
            await asteps().run("first", str)
            await asteps().run("second", str)
            raise muster.Snooze
        task = asyncio.create_task(branch())
        await asyncio.sleep(0.02)
        task.cancel()  # as a TaskGroup does if the branch of "first" raises before that step
        await asyncio.wait([task])
        return task.cancelled()
    assert run_to_end(job, max_attempts=1).result is True


def test_a_sequential_handler_never_pauses(monkeypatch):
    def job():
        for name in "abc":
            steps().run(name, str, attempts=2)
            steps().sleep(f"after {name}", "1d")
    monkeypatch.delattr(runner.StepRunner, "pause")
    assert run_to_end(job, max_attempts=1).state == "completed"
