"""Jobs that ignore their stop, for test_hung_jobs.py."""
import asyncio
import contextlib
import logging
import os
import socket
import threading

import muster


def note(event, id):
    with open(os.environ["HANDLER_LOG"], "a") as file:
        file.write(f"{event} {id}\n")


class Tracker(logging.Handler):
    def emit(self, record):
        note("error" if "ask_the_bank" in self.format(record) else "no-stack", record.args[0])


@contextlib.contextmanager
def noted():
    id = muster.current().id
    try:
        note("start", id)
        yield
    except Exception:
        note("swallowed", id)
    finally:
        note("cleanup", id)


def ask_the_bank(how):
    while how == "spins":
        pass
    if how == "blocks":
        near, far = socket.socketpair()
        near.recv(1)
    while how != "ends late" or not os.path.exists(os.environ["GATES"] + "/gate"):
        threading.Event().wait(0.01)
        muster.current().progress(1)


async def ask_the_bank_twice():
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.Event().wait()
    await asyncio.Event().wait()


@muster.job("hang")
def hang(how):
    with noted():
        ask_the_bank(how)


@muster.job("async")
async def hang_on_loop(how):
    with noted():
        await ask_the_bank_twice() if how == "waits" else ask_the_bank(how)


@muster.job("decorated")
def decorated(how):
    return hang_on_loop(how)


logging.getLogger("muster").addHandler(Tracker())
muster.work()
