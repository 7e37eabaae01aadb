"""Finds out which part of Celery has called the transport.

kombu does not pass this on, and a signal or a wrapper would miss the very call that imports this
package. So these functions look at the call stack.
"""
import inspect
from types import FrameType
from typing import Any

from celery import current_app


def _find_frame(module: str, function: str) -> FrameType | None:
    frame = inspect.currentframe()
    while frame:
        if frame.f_code.co_name == function and frame.f_globals.get("__name__") == module:
            return frame
        frame = frame.f_back
    return None


def sending_app() -> Any:
    """Returns the application that is sending. In a new thread, current_app is a blank one."""
    frame = _find_frame("celery.app.base", "send_task")
    if frame:
        return frame.f_locals["self"]
    return current_app._get_current_object()


def is_beat() -> bool:
    return _find_frame("celery.beat", "start") is not None


def is_setting_up_queue() -> bool:
    """Whether kombu is declaring a queue in order to use it, and will ignore its length."""
    return _find_frame("kombu.entity", "_create_queue") is not None
