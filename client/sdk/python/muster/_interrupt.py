"""Finds where a job hangs, and raises an exception there, just before its process is killed."""
import signal
import sys
import threading
import traceback
from types import FrameType, TracebackType
from typing import Any

from ._errors import Stopped
from ._run import Run

_RETRY_PAUSE = 0.01  # seconds
_HANDLER_CALLS = Run._call_handler.__code__, Run._await_handler.__code__


def _list_awaiting_frames(run: Run) -> list[FrameType]:
    """The stack of the run's task from the innermost frame, if it has one that is suspended."""
    frames: list[FrameType] = []
    awaited: Any = (task := run._task) and task.get_coro()
    while getattr(awaited, "cr_frame", None) and not awaited.cr_running:
        frames.insert(0, awaited.cr_frame)
        awaited = awaited.cr_await
    return frames


def _list_thread_frames(run: Run) -> list[FrameType]:
    top = run._greenlet.gr_frame if run._greenlet else sys._current_frames().get(run._thread_id)
    return [frame for frame, _ in traceback.walk_stack(top)] if top and not run._answer else []


def _is_in_application(frames: list[FrameType]) -> bool:
    """Whether the stack is within a handler, and not in a call from there to this library."""
    packages = (frame.f_globals.get("__name__", "").partition(".")[0] for frame in frames)
    innermost = next((name for name in packages if name not in sys.stdlib_module_names), None)
    return innermost != __package__ and any(frame.f_code in _HANDLER_CALLS for frame in frames)


def describe_hang(run: Run, reason: str) -> Stopped:
    """Returns an error whose traceback is the job's present stack."""
    trace = None
    for frame in _list_awaiting_frames(run) or _list_thread_frames(run):
        trace = TracebackType(trace, frame, frame.f_lasti, frame.f_lineno or 0)
        if frame.f_code in _HANDLER_CALLS:
            break
    return Stopped(f"the job did not stop, and was interrupted: {reason}").with_traceback(trace)


def raise_in_handler(run: Run, reason: str) -> None:
    """Raises Stopped in the handler as soon as its own code runs, or cancels its waiting task."""
    import ctypes  # only here, since some builds of Python lack it
    run._stop_reason = reason
    while _list_awaiting_frames(run) or not _is_in_application(_list_thread_frames(run)):
        if run._answer or run._wakers:
            run._wake()
            return
        threading.Event().wait(_RETRY_PAUSE)
    if run._greenlet:
        sys.modules["gevent"].kill(run._greenlet, Stopped)
        return
    thread_id = run._thread_id
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread_id), ctypes.py_object(Stopped))
    # Only the main thread can be woken from a system call: by a signal that has a handler.
    if thread_id == threading.main_thread().ident and callable(signal.getsignal(signal.SIGTERM)):
        signal.pthread_kill(thread_id, signal.SIGTERM)
