"""The forms in which a coroutine can reach the worker, for test_python_worker.py."""
import asyncio
import functools
import sys

import muster


def plain(function):
    return functools.wraps(function)(lambda *args, **kwargs: function(*args, **kwargs))


class Pool(muster.Hook):
    @plain
    async def start(self):
        Pool.loop = asyncio.get_running_loop()


async def is_on_shared_loop(key=None):
    return bool(muster.current().id) and asyncio.get_running_loop() is Pool.loop


class Check:
    async def __call__(self):
        return await is_on_shared_loop()


@muster.job("step")
@plain
async def step():
    return await muster.current().asteps.run("check", plain(is_on_shared_loop))


@muster.job("exit")
@plain
async def leave():
    sys.exit(3)


@muster.job("wait")
@plain
async def wait():
    await asyncio.Event().wait()


muster.add_hook(Pool())
leave.on_failure(plain(is_on_shared_loop))
muster.job("decorated")(plain(is_on_shared_loop))
muster.job("lambda")(lambda: is_on_shared_loop())
muster.job("partial")(functools.partial(plain(is_on_shared_loop)))
muster.job("object")(Check())
muster.job("own-loop")(lambda: not asyncio.run(is_on_shared_loop()))
