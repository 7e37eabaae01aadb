"""One run of a task, as the pool sees it. With prefork, this is in a child of the worker."""
import logging
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache
from typing import Any, NamedTuple

from billiard.einfo import ExceptionInfo
from celery import current_task, signals
from celery.exceptions import Ignore, Reject, Retry, WorkerShutdown, WorkerTerminate
from celery.utils.serialization import get_pickleable_exception

from .._values import to_json
from .._worker.failure_log import cause_of, format_summary, format_traceback
from .._worker.log_masks import CopyingHandler, mask_failures_like, observe_filters
from . import _inherited
from ._envelope import Envelope, Message
from ._start_gate import pass_gate

REPORT_MAX = 1 << 16  # bytes of a datagram
_LOG_PART_MAX = 60_000  # bytes
_CHECKPOINT_MAX = 60_000  # bytes of JSON; muster allows 64 KiB
_WRAPPER_CLASS = "ExceptionWithTraceback"  # since billiard 4

# A pool's child inherits the `except` block in which it was forked.
_error_around_task: ContextVar[BaseException | None] = ContextVar("muster.celery.outer_error")


def identify(message: Message) -> tuple[object, ...]:
    """What a retry must have in common with its task to remain the same job."""
    headers = message["headers"]
    priority = message["properties"].get("priority", 0)
    return headers["id"], headers["task"], message["queue"], priority


def task_ids(canvas: object) -> Iterator[object]:
    if isinstance(canvas, dict):
        if "task_id" in canvas:
            yield canvas["task_id"]
        canvas = list(canvas.values())
    if isinstance(canvas, (list, tuple)):
        for part in canvas:
            yield from task_ids(part)


def _underlying_error(raised: BaseException | None) -> BaseException | None:
    """Returns the error behind one of Celery's control exceptions, or None if there is none."""
    if raised is None or isinstance(raised, Ignore):
        return None
    if not isinstance(raised, (Retry, Reject)):
        return raised

    # The args have the error that the task passed. Retry.exc may be a copy without the causes.
    errors = (arg for arg in raised.args if isinstance(arg, BaseException) and arg is not raised)
    given = next(errors, None)
    if given is None:
        return cause_of(raised) if isinstance(raised, Retry) else raised
    if not given.__traceback__:  # it was never raised, as in retry(exc=NotReady())
        given.__traceback__, given.__context__ = raised.__traceback__, cause_of(raised)
    return given


def _error_being_handled() -> BaseException | None:
    """Returns the error in whose `except` block the task is, or None."""
    raised = sys.exc_info()[1]
    return None if raised is _error_around_task.get() else _underlying_error(raised)


class NextAttempt(NamedTuple):
    """What a task has sent with retry()."""

    envelope: Envelope
    due: float  # a Unix time


@dataclass
class Run:
    """It travels to the pool with the task, and back with the result."""

    token: str
    retries: int
    identity: tuple[object, ...] | None  # None if the job has no attempt left for a retry
    report_key: str  # of a datagram socket, which the worker's main process reads
    worker_pid: int = field(default_factory=os.getpid)
    gate_key: str | None = None  # of the StartGate, with prefork
    chord_id: str | None = None  # the ID of its group, if that is the header of a chord
    successor_ids: tuple[object, ...] = ()  # of the tasks in its chain, callbacks and chord
    task_module: str = ""
    unsent_log: bytes = b""
    failure_text: str = ""  # the traceback and summary, held back so that they end the log
    retry: NextAttempt | None = field(default=None, repr=False)
    retried_error: BaseException | None = None  # what the task was handling when it called retry()

    @property
    def job_id(self) -> str:
        return self.token.partition(".")[0]

    @property
    def origin(self) -> str:
        """Who sends its successors: its job, or any member of its chord."""
        if self.chord_id:
            return f"group {self.chord_id}"
        return f"job {self.job_id}"

    def take_retry(self, message: Message, envelope: Envelope, eta: datetime | None) -> bool:
        """Keeps the message if it is this task's retry, and can be the job's checkpoint.

        It is caught here, since applications swallow the exception Retry.
        """
        if self.retry or not self._is_own_retry(message):
            return False
        checkpoint = to_json(envelope).encode()
        if len(checkpoint) > _CHECKPOINT_MAX:
            return False

        due = eta.timestamp() if eta else time.time()
        self.retry = NextAttempt(envelope, due)
        self.retried_error = _error_being_handled()
        self._report("retry", to_json(self.retry).encode())
        return True

    def _is_own_retry(self, message: Message) -> bool:
        is_same_task = identify(message) == self.identity
        return is_same_task and message["headers"].get("retries") == self.retries + 1

    def log(self, text: str) -> None:
        unsent = self.unsent_log + text.encode(errors="replace")
        self.unsent_log = unsent[-_LOG_PART_MAX:]
        if self._report("log", self.unsent_log):
            self.unsent_log = b""

    def note_failure(self, raised: BaseException | None) -> None:
        """Only the first failure counts. Later ones come from the code that handles it."""
        error = _underlying_error(raised)
        if error is not None and not self.failure_text:
            self.failure_text = f"{format_traceback(error)}\n{format_summary(error)}\n"

    def _report(self, topic: str, data: bytes) -> bool:
        """Tells the main process at once if it has room, since the task may yet be killed."""
        with suppress(OSError):
            header = f"{topic} {self.token} ".encode()
            return _inherited.send(self.report_key, header + data)
        return False


current_run: ContextVar[Run | None] = ContextVar("muster.celery.current_run", default=None)


class _JobLogHandler(CopyingHandler):
    def prepare(self, record: logging.LogRecord) -> logging.LogRecord:
        """Omits Celery's copy of the task's traceback, since trace() logs its own."""
        record = super().prepare(record)
        if record.exc_info and record.name == "celery.app.trace" and _is_in_own_task():
            record.exc_info = record.exc_text = None
        return record

    def emit(self, record: logging.LogRecord) -> None:
        run = current_run.get()
        if run and not _is_echo(record):
            with suppress(Exception):  # the application's own handlers report a bad record
                if (text := self.format_as_application(record)) is not None:
                    run.log(f"{text}\n")


_job_log = _JobLogHandler()


def _is_in_own_task() -> bool:
    """False in a task that the job's own task has called with apply()."""
    return bool(current_task) and not current_task.request.is_eager


@cache
def use_masks_of(task_module: str) -> None:
    """The pool's process writes a task's log, and the main process its error message."""
    observe_filters()
    mask_failures_like("celery.task", "celery.app.trace", task_module)


@cache
def _loggers_of(task_module: str) -> list[logging.Logger]:
    return [logging.root, logging.getLogger("celery.task"), logging.getLogger(task_module)]


def _end_of_propagation(logger: logging.Logger) -> logging.Logger:
    while logger.propagate and logger.parent:
        logger = logger.parent
    return logger


def _is_echo(record: logging.LogRecord) -> bool:
    """Whether the record repeats another one that the job's log receives.

    Celery turns what a task prints into records, including the output of a console handler.
    """
    if record.name != "celery.redirected":
        return False
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_code is logging.StreamHandler.emit.__code__:
            source = logging.getLogger(frame.f_locals["record"].name)
            return _job_log in _end_of_propagation(source).handlers
    return False


def _capture_logs(task_module: str) -> None:
    """Attaches the handler where propagation ends, so that each record is stored once."""
    use_masks_of(task_module)
    for logger in map(_end_of_propagation, _loggers_of(task_module)):
        if _job_log not in logger.handlers:  # addHandler() would take a lock for each task
            logger.addHandler(_job_log)


def _on_task_error(**_: Any) -> None:
    """Reads the original exception. Celery may pass on a copy, which has lost its causes."""
    run = current_run.get()
    if run and _is_in_own_task():
        run.note_failure(sys.exc_info()[1])


def _restore_lost_exception(exception: BaseException, einfo: Any, **_: Any) -> None:
    """With billiard 4, Celery 5.2 keeps only the wrapper of an exception that it cannot pickle."""
    if current_run.get() and getattr(einfo.exception, "exc_cls_name", None) == _WRAPPER_CLASS:
        copy = get_pickleable_exception(exception)
        einfo.exception = ExceptionInfo((einfo.type, copy, exception.__traceback__)).exception


signals.task_failure.connect(_restore_lost_exception)
signals.task_failure.connect(_on_task_error)
signals.task_retry.connect(_on_task_error)


@dataclass
class Traced:
    run: Run
    result: tuple[int, Any, Any]  # whether the task has failed, its value or error, and its time

    @property
    def error(self) -> BaseException | None:
        failed, value, _ = self.result
        return exception_of(value) if failed else None


def exception_of(info: Any) -> BaseException:
    wrapped = type(info.exception).__name__ == _WRAPPER_CLASS
    error: BaseException = info.exception.exc if wrapped else info.exception
    return error


def trace(run: Run, tracer: Callable[..., Any], *arguments: Any) -> Traced | None:
    """Calls Celery's tracer, which runs the task. Returns None if it may no longer start."""
    if run.gate_key and not pass_gate(run.gate_key, run.token):
        return None

    _capture_logs(run.task_module)
    _error_around_task.set(sys.exc_info()[1])
    earlier = current_run.set(run)
    try:
        traced = Traced(run, tracer(*arguments))
        error = traced.error
        if error is not None:
            run.note_failure(error)  # Celery sends no signal for Reject
        if isinstance(error, Retry):
            error.exc = get_pickleable_exception(error.exc)  # Celery 5.2 does not do this itself
        return traced
    except (Exception, WorkerShutdown, WorkerTerminate) as raised:
        run.note_failure(raised)
        # Only prefork reports these, and it would lose the retry, as when the backend is down.
        is_prefork_child = os.getpid() != run.worker_pid
        if is_prefork_child and not run.retry:
            raise
        return Traced(run, (1, ExceptionInfo(), 0))
    except SystemExit as raised:
        run.note_failure(raised)
        raise
    finally:
        current_run.reset(earlier)
        if run.retried_error:
            run.note_failure(run.retried_error)  # with throw=False, nothing else has noted it
            run.retried_error = get_pickleable_exception(run.retried_error)
        if run.failure_text:
            run.log(run.failure_text)
            run.failure_text = ""  # it need not travel back with the result
