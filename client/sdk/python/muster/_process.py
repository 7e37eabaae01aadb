"""What concerns a process of handlers as a whole: its event loop, SIGTERM, and its source files."""
import asyncio
import os
import signal
import sys
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from threading import get_ident
from typing import Any

_INSTALLED = {"site-packages", "dist-packages"}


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


def install_sigterm_handler(handler: Callable[[], None]) -> None:
    """Installs the handler in this process only.

    SIGTERM still ends a forked child, even right after the fork.
    """
    try:
        earlier = signal.signal(signal.SIGTERM, lambda *_: handler())
    except ValueError:  # this is not the main thread
        return
    block = partial(signal.pthread_sigmask, signal.SIG_BLOCK, {signal.SIGTERM})
    unblock = partial(signal.pthread_sigmask, signal.SIG_UNBLOCK, {signal.SIGTERM})
    os.register_at_fork(
        after_in_child=partial(signal.signal, signal.SIGTERM, earlier or signal.SIG_DFL))
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=unblock)


def report_sources_to_dev() -> None:
    """Reports the application's source files to `muster dev`, which watches them.

    It reports those that are loaded now, and each one that is loaded later.
    """
    if not (listing := os.environ.get("MUSTER_DEV_SOURCES", "")):
        return
    library_folders = {Path(os.__file__).parent, Path(__file__).parent}

    def append_to_source_list(name: object) -> None:
        if not isinstance(name, str) or not name.endswith(".py"):
            return
        path = Path(os.path.abspath(name))
        if library_folders.isdisjoint(path.parents) and _INSTALLED.isdisjoint(path.parts):
            with suppress(OSError), open(listing, "ab", buffering=0) as file:
                file.write(os.fsencode(path) + b"\n")

    def on_audit_event(event: str, args: tuple[Any, ...]) -> None:
        if event == "compile":  # a file with a syntax error never reaches "exec"
            append_to_source_list(args[1])
        elif event == "exec":
            append_to_source_list(getattr(args[0], "co_filename", None))
    for module in [*sys.modules.values()]:
        append_to_source_list(getattr(module, "__dict__", {}).get("__file__"))
    sys.addaudithook(on_audit_event)
