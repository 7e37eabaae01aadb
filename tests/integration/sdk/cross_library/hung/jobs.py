"""Jobs that ignore their stop, for test_hung_jobs.py."""
import asyncio
import contextlib
import logging
import os
import socket
import sys
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import muster


def note(event, id=None):
    with open(os.environ["HANDLER_LOG"], "a") as file:
        file.write(f"{event} {id or muster.current().id}\n")


class Tracker(logging.Handler):
    def emit(self, record):
        note("error" if "ask_the_bank" in self.format(record) else "no-stack", record.args[0])


class Lock(muster.Hook):
    @contextlib.contextmanager
    def run(self, run):
        try:
            yield
        except BaseException:
            if run.meta != "swallow":
                raise
        finally:
            note("unlock")


def ask_the_bank(how, run):
    note("start", run.id)
    while how == "spins":
        pass
    if how == "blocks":
        near, far = socket.socketpair()
        near.recv(1)
    if how == "sleeps":
        run.sleep(3600)
    while not os.path.exists(f"{os.environ['GATES']}/{run.id}"):
        threading.Event().wait(0.01)
        run.progress(1)


async def ask_the_bank_on_loop(how):
    note("start")
    if how == "awaits twice":
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
    await asyncio.Event().wait()


def ask_and_clean_up(how, run):
    try:
        ask_the_bank(how, run)
    except Exception:
        note("swallowed", run.id)
    finally:
        note("cleanup", run.id)


def release_slowly():
    threading.Event().wait(0.05)  # a second exception would end the cleanup here


@muster.job("hang")
def hang(how):
    ask_and_clean_up(how, muster.current())


@muster.job("swallow")
def swallow(how):
    with contextlib.suppress(muster.Stopped):
        hang(how)


@muster.job("async")
async def hang_on_loop(how):
    try:
        await ask_the_bank_on_loop(how) if "awaits" in how else ask_the_bank(how, muster.current())
    finally:
        await asyncio.to_thread(release_slowly)
        note("cleanup")


@muster.job("decorated")
def decorated(how):
    return hang_on_loop(how)


@muster.job("to_thread")
async def to_thread(how):
    await asyncio.to_thread(hang, how)


@muster.job("decorated_to_thread")
def decorated_to_thread(how):
    return to_thread(how)


@muster.job("executor")
async def in_executor(how):
    await asyncio.get_running_loop().run_in_executor(
        ThreadPoolExecutor(), ask_and_clean_up, how, muster.current())


@muster.job("process_pool")
async def in_process_pool(how):
    with ProcessPoolExecutor(1) as pool:
        return await asyncio.get_running_loop().run_in_executor(pool, str.upper, how)


@muster.job("sync_to_async")
async def in_sync_thread(how):
    from asgiref.sync import sync_to_async
    await sync_to_async(ask_and_clean_up)(how, muster.current())


@muster.job("ping")
async def ping(how):
    for _ in range(10):  # a cancel needs a few turns of the loop to end another task
        await asyncio.sleep(0)


def work_with_django():
    from django.conf import settings
    from django.core.management import execute_from_command_line
    settings.configure(INSTALLED_APPS=["muster.django"])
    execute_from_command_line(["manage.py", "muster_work", "--handlers"])


if __name__ == "__main__":
    logging.root.addHandler(Tracker(logging.ERROR))
    muster.add_hook(Lock())
    work_with_django() if "django" in sys.argv else muster.work()
