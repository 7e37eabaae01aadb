"""What one run knows of its job's steps: their rows, which are running, and how the run ends."""
from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Any, NamedTuple

from .._errors import InvalidError, Snooze
from .order import Row as Row, StepOrder

Task = asyncio.Task[Any]

# Marks: reserved error codes by which the row of a run() remembers more than its state.
TRYING, LAST_TRY = "muster.trying", "muster.last_try"  # its function has been called
GIVEN_UP = "muster.given_up"  # the handler has gone on without it
UNSTORED = "muster.unstored"  # its function has returned a value that cannot be stored


def run_error_code(row: Row | None) -> str | None:
    return row["error"]["code"] if row and row["type"] == "run" and row.get("error") else None


def current_task() -> Task | None:
    return asyncio.current_task() if asyncio._get_running_loop() else None


class Abort(NamedTuple):
    """A BaseException, such as a cancel, that went from a step's function to the handler."""

    reason: str
    may_have_reached: Callable[[Task | None], bool]  # whether that task may know of it


class StepTask:
    """Tracks whether the current task is cancelled while it is in a step."""

    def __init__(self, earlier_returns: int = 0) -> None:
        self.earlier_returns = earlier_returns  # how many steps had returned when this one began
        self.cancel: asyncio.CancelledError | None = None  # once it has arrived
        self._count_cancels = getattr(current_task(), "cancelling", lambda: 0)  # new in Python 3.11
        self._earlier_cancels = self._count_cancels()

    def is_cancelled(self) -> bool:
        return bool(self.cancel or self._count_cancels() > self._earlier_cancels)


class Journal:
    """The state of a run's steps, which all its threads and tasks share."""

    def __init__(self, is_in_handler: bool) -> None:
        # The stored rows by name, once they are loaded. A new step's row is None.
        self.rows: dict[str, Row | None] | None = None
        self.loading = threading.Lock()
        self.idle: Future[None] = Future()  # done while no step is running
        self.idle.set_result(None)
        self.ending: Exception | None = None  # replaces whatever the handler returns or raises
        self.has_worked = False
        self.is_closed = False  # the handler has ended
        self.order = StepOrder()
        self.began = time.monotonic()
        self.tasks: dict[Task | None, StepTask] = {}  # those that are in a step
        self.aborts: dict[str, Abort] = {}  # by step, until it is stored as given up
        self.cancels: dict[asyncio.CancelledError, str] = {}  # the step that each has ended
        self.held_errors: set[str] = set()  # steps whose StepError waits for the other steps
        self.has_failed_in_thread = False  # since the handler last waited for its threads
        self._unrelated_threads = {*threading.enumerate()} if is_in_handler else set()
        self._names: set[str] = set()
        self._running: dict[str, str] = {}  # the type, by name
        self._lock = threading.Lock()

    def current_step_task(self) -> StepTask:
        return self.tasks.get(current_task()) or StepTask()

    def is_error_due(self, name: str) -> bool:
        """Held errors are raised in the order of their names, which is the same in every run."""
        is_quiet = self.idle.done() and not self.order.is_busy()
        return is_quiet and name == min(self.held_errors.copy())

    def has_other_threads(self) -> bool:
        """Whether a thread is alive that has been in a step, or that the run may have started."""
        others = {*threading.enumerate()} - {threading.current_thread(), threading.main_thread()}
        return any(not one.name.startswith("muster-") for one in others - self._unrelated_threads)

    def set_ending_exception(self, ending: Exception) -> None:
        """Sets the exception that ends the run.

        The first one stays, except that an error replaces a snooze, which must not hide the failure
        of a parallel step.
        """
        with self._lock:
            if self.ending is None or (isinstance(self.ending, Snooze)
                                       and not isinstance(ending, Snooze)):
                self.ending = ending

    @contextmanager
    def track_step(self, name: str, type: str) -> Iterator[None]:
        """Counts the step as running. Raises InvalidError if it must not begin."""
        with self._lock:
            if name in self._names:
                raise InvalidError("duplicate step name; in a loop, include the index in the name")
            other, other_type = next(iter(self._running.items()), (None, None))
            if other is None:
                self.idle = Future()
                self.idle.set_running_or_notify_cancel()  # a waiter cannot cancel it now
            elif type != "run" or other_type != "run":
                raise InvalidError(f"cannot run concurrently with step {other}; "
                                   "sleep, wait and call steps must run on their own")
            self._names.add(name)
            self._unrelated_threads.discard(threading.current_thread())
            self._running[name] = type
        try:
            yield
        finally:
            with self._lock:
                del self._running[name]
                if not self._running:
                    self.idle.set_result(None)
