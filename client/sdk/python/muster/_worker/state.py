"""The state of one run, which the worker, the steps and the handler's `Run` share."""
from __future__ import annotations

import asyncio
import os
import sys
import traceback
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from contextvars import Context
from threading import Event
from types import TracebackType
from typing import Any, NoReturn

from .._concurrency import get_thread
from .._config import config
from .._errors import ArgsError, Discard, Park, Snooze, Stopped, unwrap_control_error
from .._job import Handler
from .._steps.journal import Journal, current_task
from .channel import Line
from .limits import TEXT_MAX

POLL_PAUSE = 0.01  # seconds between two looks at a job that has to stop


class RunState:
    journal: Journal | None = None  # until the handler uses steps
    outer_transactions: Sequence[object] = ()  # those that a test had opened before the run
    context: Context | None = None  # captured inside the hooks, and used to log a failure
    last_logged = ""

    # Where the handler runs:
    thread: Any = None
    task: asyncio.Task[Any] | None = None
    run_on_loop: Callable[[Coroutine[Any, Any, Any]], Any] | None = None  # not in the fake

    # How far a stop has got:
    stop_reason: str | None = None
    has_seen_stop = False
    is_interrupted = False
    is_unwinding = False  # the handler has got its exception; another would end its cleanup
    stack_at_timeout: TracebackType | None = None
    hang_summary = ""  # logged when a timeout or cancel has led to an interrupt

    # How the handler has ended:
    result: Any = None
    failure: BaseException | None = None

    def __init__(self, line: Line, handler: Handler | None, report: Callable[[Line], None]) -> None:
        self.id: str = line["id"]
        self.kind: str = line["kind"]
        self.queue: str = line["queue"]
        self.token: str = line["token"]
        self.group_key: str | None = line.get("group_key")
        self.args = line["args"]
        self.handler = handler
        self.retry_only: Any = handler.retry_only if handler else BaseException
        self.executor_threads: dict[object, Any] = {}  # by the call that each is running
        self.answer: Line = {}  # empty until the run has ended
        self._report = report
        self._wakers: list[Callable[[], object]] = []
        self._pid = os.getpid()

    def log(self, text: str) -> None:
        self.last_logged = text
        self.send_report(log=f"{text}\n"[-TEXT_MAX:])

    def send_report(self, **report: object) -> None:
        if not self.answer:
            self._report({"token": self.token, **report})

    @property
    def stopping(self) -> bool:
        self.has_seen_stop = self.stop_reason is not None
        return self.has_seen_stop

    def raise_if_stopped(self) -> None:
        if self.stopping:
            self.raise_stopped()

    def raise_stopped(self, stack: TracebackType | None = None) -> NoReturn:
        if self.is_in_handler():
            self.is_unwinding = True
        raise Stopped(self.stop_reason).with_traceback(stack)

    def sleep(self, seconds: float) -> None:
        woken = Event()
        with self.with_stop_callback(woken.set):
            woken.wait(seconds)
        self.raise_if_stopped()

    def request_stop(self, reason: str) -> None:
        earlier, self.stop_reason = self.stop_reason, reason
        if not earlier:  # a second cancel would interrupt the job's cleanup
            self.wake()

    def wake(self) -> None:
        for wake in self._wakers.copy():
            wake()

    @contextmanager
    def with_stop_callback(self, wake: Callable[[], object]) -> Iterator[None]:
        self._wakers.append(wake)
        try:
            self.raise_if_stopped()
            yield
        finally:
            self._wakers.remove(wake)

    def is_in_handler(self) -> bool:
        """Whether this is the handler's own thread and task, and not one that it has started."""
        return (current_task(), get_thread()) == (self.task, self.thread)

    def get_or_create_journal(self) -> Journal:
        """Threads may race for the first one."""
        return self.journal or vars(self).setdefault("journal", Journal(self.is_in_handler()))

    def own_transactions(self) -> list[object]:
        """The transactions that the job itself has opened in this thread."""
        return [transaction for transaction in config.integration.open_transactions()
                if transaction not in self.outer_transactions]

    def exit_if_forked(self, error: BaseException | None) -> None:
        """Ends a forked child that leaves the handler, before it cleans up or answers for its
        parent.
        """
        if os.getpid() == self._pid:
            return
        status = error.code if isinstance(error, SystemExit) else error
        try:
            if error is not None and not isinstance(status, int | None):
                traceback.print_exception(error)
            sys.stdout.flush()
        finally:
            if not isinstance(status, int):
                status = 0 if status is None else 1
            os._exit(status)

    def is_failure(self, error: BaseException) -> bool:
        error = unwrap_control_error(error)
        return isinstance(error, Park) or (not isinstance(error, (Snooze, Discard))
                                           and self.stop_reason in (None, "timeout"))

    def is_parked_by(self, error: BaseException) -> bool:
        is_retried = self.stop_reason or isinstance(error, (ArgsError, self.retry_only))
        return isinstance(error, Park) or not is_retried
