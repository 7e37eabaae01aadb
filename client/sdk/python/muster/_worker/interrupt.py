"""Finds where a job hangs, and raises an exception there, just before its process is killed."""
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import FrameType, TracebackType
from typing import Any

from .._concurrency import get_thread, list_awaiting_coroutines
from .._current import running
from .._errors import Stopped
from .perform import await_handler, call_handler
from .run import state_of
from .state import POLL_PAUSE, RunState

with suppress(ImportError):  # some builds of Python lack it
    import ctypes

_LIBRARY = __name__.removesuffix("._worker.interrupt")


def run_in_tracked_thread(run_in_executor: Callable[..., Any], executor: object,
                          func: Callable[..., Any], *args: object) -> Any:
    """Wraps the loop's run_in_executor(), so that a run knows which threads work for it."""
    if not (run := running.get(None)) or (executor and type(executor) is not ThreadPoolExecutor):
        return run_in_executor(executor, func, *args)  # other executors may pickle the call
    future: list[Any] = []
    future.append(run_in_executor(executor, _call_for_run, state_of(run), future, func, *args))
    return future[0]


def _call_for_run(run: RunState, future: list[Any], func: Callable[..., Any], *args: object) -> Any:
    run.executor_threads[call := object()] = get_thread()
    try:  # after a cancel, the run may have answered without having seen this thread
        return None if future and future[0].cancelled() else func(*args)
    finally:
        del run.executor_threads[call]


_HANDLER_CALLS = call_handler.__code__, await_handler.__code__, _call_for_run.__code__


def _list_awaiting_frames(run: RunState) -> list[FrameType]:
    return [frame for one in list_awaiting_coroutines(run.task) if (frame := one.cr_frame)]


def _list_thread_frames(thread: Any) -> list[FrameType]:
    top = getattr(thread, "gr_frame", None) or sys._current_frames().get(thread)
    return [frame for frame, _ in traceback.walk_stack(top)] if top else []


def _is_in_application(frames: list[FrameType]) -> bool:
    """Whether the stack is within a handler, and not in a call from there to this library."""
    packages = (frame.f_globals.get("__name__", "").partition(".")[0] for frame in frames)
    innermost = next((name for name in packages if name not in sys.stdlib_module_names), None)
    return innermost != _LIBRARY and any(frame.f_code in _HANDLER_CALLS for frame in frames)


def current_stack(run: RunState) -> TracebackType | None:
    """Returns where the job is at this moment. Another thread may call it."""
    trace = None
    in_executor = next(map(_list_thread_frames, [*run.executor_threads.values()]), None)
    for frame in in_executor or _list_awaiting_frames(run) or _list_thread_frames(run.thread):
        trace = TracebackType(trace, frame, frame.f_lasti, frame.f_lineno or 0)
        if frame.f_code in _HANDLER_CALLS:
            break
    return trace


def describe_hang(run: RunState, reason: str) -> Stopped:
    error = Stopped(f"the job did not stop in time and was interrupted: {reason}")
    return error.with_traceback(current_stack(run))


def raise_in_handler(run: RunState, reason: str, executor_calls: set[object]) -> None:
    """Cancels the handler's waiting task, or raises Stopped as soon as its own code runs.

    These executor calls get Stopped too. Later ones belong to the cleanup.
    """
    run.stop_reason = reason
    while not run.answer:
        if _list_awaiting_frames(run) or not _is_in_application(_list_thread_frames(run.thread)):
            run.wake()
        elif not run.is_unwinding:
            run.is_unwinding = True
            _raise_in_thread(run.thread)
        for call, thread in run.executor_threads.copy().items():
            if call in executor_calls and _is_in_application(_list_thread_frames(thread)):
                executor_calls.remove(call)
                _raise_in_thread(thread)
        threading.Event().wait(POLL_PAUSE)


def _raise_in_thread(thread: Any) -> None:
    if not isinstance(thread, int):
        sys.modules["gevent"].kill(thread, Stopped)
        return
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(Stopped))
    # Only the main thread can be woken from a system call: by a signal that has a handler.
    if thread == threading.main_thread().ident and callable(signal.getsignal(signal.SIGTERM)):
        signal.pthread_kill(thread, signal.SIGTERM)
