"""Helpers for threads, greenlets and event loops."""
import asyncio
import sys
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from threading import get_ident
from typing import Any


def has_green_threads() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def get_thread() -> Any:
    """This thread's ID, or with gevent its greenlet."""
    return sys.modules["greenlet"].getcurrent() if has_green_threads() else get_ident()


def list_awaiting_coroutines(task: Any) -> list[Any]:
    """The stack of a suspended task, from the innermost coroutine."""
    coroutines: list[Any] = []
    awaited = task and task.get_coro()
    while getattr(awaited, "cr_frame", None) and not awaited.cr_running:
        coroutines.insert(0, awaited)
        awaited = awaited.cr_await
    return coroutines


def run_on_loop(coroutine: Coroutine[Any, Any, Any], loop: asyncio.AbstractEventLoop,
                is_paused: bool = False) -> Any:
    """Blocks until the coroutine has run on a loop of another thread, or a paused one of this."""
    async def catch() -> tuple[Any, BaseException | None]:
        try:
            return await coroutine, None
        except BaseException as error:  # asyncio would convert it, or end the loop for SystemExit
            return None, error
    value, error = (loop.run_until_complete(catch()) if is_paused
                    else asyncio.run_coroutine_threadsafe(catch(), loop).result())
    if error is not None:
        raise error
    return value


@contextmanager
def open_event_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Yields a new event loop, and afterwards shuts it down as asyncio.run() does."""
    if has_green_threads():
        _isolate_loops_by_greenlet(sys.modules["greenlet"])
    loop = asyncio.new_event_loop()
    try:
        yield loop
    finally:
        if tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.wait(tasks))
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.run_until_complete(loop.shutdown_default_executor())
        loop.close()


def _isolate_loops_by_greenlet(greenlet: Any) -> None:
    """Gives each greenlet its own running loop.

    gevent's threads share one real thread, so all of them would otherwise seem to be running the
    event loop.
    """
    def on_switch(event: str, greenlets: tuple[Any, Any]) -> None:
        origin, target = greenlets
        origin.muster_loop = asyncio._get_running_loop()
        asyncio._set_running_loop(getattr(target, "muster_loop", None))
        if earlier:
            earlier(event, greenlets)
    earlier = greenlet.settrace(on_switch)
