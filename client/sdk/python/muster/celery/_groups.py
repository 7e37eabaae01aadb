"""Sends the tasks of a group in bulk. Its apply_async() still returns only when all are stored."""
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from celery import signals
from celery.utils.objects import FallbackContext

from .._transport.outbox import LINES_MAX
from ._jobs import as_kombu_errors
from ._submit import Sender, Submit

_FLUSH_DELAY = 0.25  # seconds; a generator of tasks may be slow, or even wait for the earlier ones


class GroupBuffer:
    """The tasks that Celery has published for one group, and that may not be stored yet."""

    def __init__(self) -> None:
        self._sender: Sender | None = None
        self._submits: list[Submit] = []
        self._timer: threading.Timer | None = None
        self._is_overdue = False
        self._lock = threading.Lock()  # the timer has its own thread

    def add(self, submit: Submit, choose_sender: Callable[[], Sender]) -> None:
        if not self._sender:
            # The first task goes alone. Without a broker, a bulk request would not fail fast.
            self._sender = choose_sender()
            self._sender.store([submit])
            return

        with self._lock:
            self._submits.append(submit)
        if self._is_overdue or len(self._submits) == LINES_MAX:
            self.flush()
        elif not self._timer:
            self._timer = threading.Timer(_FLUSH_DELAY, self._try_overdue, (self._sender,))
            with suppress(RuntimeError):  # Python is exiting
                self._timer.start()

    def flush(self, *, best_effort: bool = False) -> None:
        if self._timer:
            self._timer.cancel()
        with self._lock:
            submits = self._submits
            self._submits = []
            self._timer = None
            self._is_overdue = False

        if not self._sender:
            return
        if best_effort:
            self._sender.try_once(submits)
        else:
            self._sender.store(submits)

    def _try_overdue(self, sender: Sender) -> None:
        """Leaves retries and errors to the next flush, in the application's own thread."""
        with self._lock:
            self._is_overdue = True
            sender.try_once(self._submits)


current_buffer: ContextVar[GroupBuffer | None] = ContextVar("muster.celery.current_buffer",
                                                            default=None)


def _has_publish_receivers() -> bool:
    """Receivers may rely on each task being stored by the time they are called."""
    return bool(signals.after_task_publish.receivers or signals.task_sent.receivers)


def _acquire_producer(context: Any) -> Any:
    is_for_group = sys._getframe(1).f_code.co_name == "_apply_tasks"
    if not is_for_group or _has_publish_receivers():
        return _original_enter(context)

    outer_buffer = current_buffer.get()
    if outer_buffer:
        with as_kombu_errors():
            outer_buffer.flush()

    producer = _original_enter(context)
    context.muster_buffer = GroupBuffer()
    context.muster_token = current_buffer.set(context.muster_buffer)
    return producer


def _release_producer(context: Any, error_type: Any, *details: Any) -> Any:
    """An error that is on its way, such as a time limit, must not wait for an outage to end."""
    try:
        return _original_exit(context, error_type, *details)
    finally:
        if hasattr(context, "muster_buffer"):
            current_buffer.reset(context.muster_token)
            with as_kombu_errors():
                context.muster_buffer.flush(best_effort=error_type is not None)


# A group holds one producer from its first task to its last, through a FallbackContext. A wrapper
# around group.apply_async() would miss a script's first group, which is what imports this package.
_original_enter = FallbackContext.__enter__
_original_exit = FallbackContext.__exit__
FallbackContext.__enter__ = _acquire_producer
FallbackContext.__exit__ = _release_producer
