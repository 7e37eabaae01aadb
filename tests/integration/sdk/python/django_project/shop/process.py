"""Jobs that inspect the process that runs them, or that end in every possible way."""
import asyncio
import contextvars
import multiprocessing
import os
import signal
import subprocess
import sys
import threading

from django.db import connection
from django.tasks import task

import muster

OUTCOMES = {"fail": KeyError, "park": muster.Park, "snooze": muster.Snooze, "hold": muster.Hold,
            "discard": muster.Discard}
tenant = contextvars.ContextVar("tenant", default=None)


def raise_once(outcome):
    if outcome in OUTCOMES and not muster.current().checkpoint:
        muster.current().save_checkpoint(True)
        raise OUTCOMES[outcome]("1ms")


def end(outcome):
    raise_once(outcome)
    if outcome == "sleep":
        muster.current().steps.sleep("nap", "50ms")
    if outcome in ("cancel", "timeout"):
        muster.current().progress(0)
        muster.current().sleep(3600)


async def aend(outcome):
    async def inner():
        raise_once(outcome)
        if outcome == "sleep":
            await muster.current().asteps.sleep("nap", "50ms")
    async with asyncio.TaskGroup() as group:
        group.create_task(inner())
    if outcome in ("cancel", "timeout"):
        muster.current().progress(0)
        await asyncio.Event().wait()


muster.job("job")(end), muster.job("ajob")(aend), task(end), task(aend)


@muster.job("look")
def inspect_context():
    earlier = tenant.get()
    tenant.set("left over")
    return {"tenant": earlier, "main": threading.current_thread() is threading.main_thread(),
            "sql": connection.cursor().execute("SELECT 7").fetchone()[0]}


@muster.job("alook")
async def ainspect_context():
    earlier = tenant.get()
    tenant.set("left over")
    return {"tenant": earlier, "main": threading.current_thread() is threading.main_thread()}


@task
def fork():
    """Forks children that return, exit, raise or are terminated, and returns their exit
    statuses."""
    statuses = []
    for leave in lambda: None, lambda: sys.exit(3), lambda: 1 / 0:
        if not (child := os.fork()):
            muster.current().log("from the child")
            return leave()
        statuses.append(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    child = multiprocessing.get_context("fork").Process(target=signal.pause)
    child.start()
    child.terminate()
    child.join()
    program = subprocess.Popen(["sleep", "3600"])
    program.terminate()
    return [*statuses, child.exitcode, program.wait()]
