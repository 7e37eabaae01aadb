"""One run of a task, as the pool sees it. With prefork, this is in a child of the worker."""
import logging
import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from billiard.einfo import ExceptionInfo
from celery.exceptions import Retry, WorkerShutdown, WorkerTerminate
from celery.utils.serialization import get_pickleable_exception

from .._values import to_json
from ._envelope import Envelope, Message

LOG_PART_MAX = 60_000  # bytes; with the token, it fits a datagram
_CHECKPOINT_MAX = 60_000  # bytes of JSON; muster allows 64 KiB


def identify(message: Message) -> tuple[object, ...]:
    """What a retry must have in common with its task to remain the same job."""
    headers, priority = message["headers"], message["properties"].get("priority", 0)
    return headers["id"], headers["task"], message["queue"], priority


def task_ids(canvas: object) -> Iterator[object]:
    if isinstance(canvas, dict):
        if "task_id" in canvas:
            yield canvas["task_id"]
        canvas = list(canvas.values())
    if isinstance(canvas, (list, tuple)):
        for part in canvas:
            yield from task_ids(part)


@dataclass
class Run:
    """It travels to the pool with the task, and back with the result."""

    token: str
    retries: int
    identity: tuple[object, ...] | None  # None if the job has no attempt left for a retry
    log_fd: int  # a datagram socket, which the worker's main process reads
    worker_pid: int = field(default_factory=os.getpid)
    sender: str = ""  # who sends its successors: its job, or any member of its chord
    successor_ids: tuple[object, ...] = ()  # of the tasks in its chain, callbacks and chord
    unsent_log: bytes = b""
    retry: Envelope | None = field(default=None, repr=False)  # the message of the next attempt
    retry_at: float = 0

    def take_retry(self, message: Message, envelope: Envelope, eta: datetime | None) -> bool:
        """Keeps the message if it is this task's retry, and can be the job's checkpoint.

        It is caught here, since applications swallow the exception Retry.
        """
        if (self.retry or identify(message) != self.identity
                or message["headers"].get("retries") != self.retries + 1
                or len(to_json(envelope).encode()) > _CHECKPOINT_MAX):
            return False
        self.retry, self.retry_at = envelope, eta.timestamp() if eta else time.time()
        return True

    def log(self, text: str) -> None:
        """Sends the text at once if the main process has room, since the task may be killed."""
        self.unsent_log = (self.unsent_log + text.encode(errors="replace"))[-LOG_PART_MAX:]
        with suppress(OSError):
            os.write(self.log_fd, b"%b %b" % (self.token.encode(), self.unsent_log))
            self.unsent_log = b""


current_run: ContextVar[Run | None] = ContextVar("muster.celery.current_run", default=None)


class _JobLogHandler(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if run := current_run.get():
            with suppress(Exception):  # the application's own handlers report a bad record
                run.log(f"{self.format(record)}\n")


_job_log = _JobLogHandler()


@dataclass
class Traced:
    run: Run
    result: tuple[int, Any, Any]  # whether the task has failed, its value or error, and its time


def exception_of(info: Any) -> BaseException:
    wrapped = type(info.exception).__name__ == "ExceptionWithTraceback"  # since billiard 4
    error: BaseException = info.exception.exc if wrapped else info.exception
    return error


def trace(run: Run, tracer: Callable[..., Any], *arguments: Any) -> Traced:
    """Calls Celery's tracer, which runs the task."""
    logging.root.addHandler(_job_log)
    if not (task_logger := logging.getLogger("celery.task")).propagate:
        task_logger.addHandler(_job_log)
    earlier = current_run.set(run)
    try:
        result = tracer(*arguments)
        if result[0] and isinstance(retry := exception_of(result[1]), Retry):
            retry.exc = get_pickleable_exception(retry.exc)  # Celery 5.2 does not see to this
        return Traced(run, result)
    except (Exception, WorkerShutdown, WorkerTerminate):
        if os.getpid() != run.worker_pid:  # prefork reports these, but the other pools never would
            raise
        return Traced(run, (1, ExceptionInfo(), 0))
    finally:
        current_run.reset(earlier)
