"""What one run knows of its job's steps: their rows, which are running, and how the run ends."""
from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Any

from ._errors import InvalidError, Snooze

Row = dict[str, Any]  # a step, as muster's JSON has it


class Journal:
    """Shared by all threads and tasks of the run."""

    def __init__(self) -> None:
        self.rows: dict[str, Row | None] | None = None  # as the run found them; None if it is new
        self.loading = threading.Lock()
        self.idle: Future[None] = Future()  # done while no step is running
        self.idle.set_result(None)
        self.ending: Exception | None = None  # replaces whatever the handler returns or raises
        self.has_worked = False
        self.is_closed = False  # the handler has ended
        self._names: set[str] = set()
        self._running: dict[str, str] = {}  # the type, by name
        self._lock = threading.Lock()

    def end_with(self, ending: Exception) -> None:
        """The first ending stays, but a snooze must not hide the error of a parallel step."""
        with self._lock:
            if self.ending is None or (isinstance(self.ending, Snooze)
                                       and not isinstance(ending, Snooze)):
                self.ending = ending

    @contextmanager
    def running(self, name: str, type: str) -> Iterator[None]:
        """Counts the step as running. Raises InvalidError if it must not begin."""
        with self._lock:
            if name in self._names:
                raise InvalidError("the name is used twice; in a loop, put a number into it")
            other, other_type = next(iter(self._running.items()), (None, None))
            if other is None:
                self.idle = Future()
                self.idle.set_running_or_notify_cancel()  # or a cancelled task would cancel it
            elif not type == other_type == "run":
                raise InvalidError(f"it overlaps step {other}; only run() may overlap run()")
            self._names.add(name)
            self._running[name] = type
        try:
            yield
        finally:
            with self._lock:
                del self._running[name]
                if not self._running:
                    self.idle.set_result(None)
