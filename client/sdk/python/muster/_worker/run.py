"""One attempt of a job, in the worker or in the fake."""
from __future__ import annotations

import asyncio
import contextlib
import inspect
import math
import os
import sys
import traceback
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import Context, ContextVar, copy_context
from datetime import datetime
from functools import partial
from threading import Event, current_thread, main_thread
from typing import TYPE_CHECKING, Any

from .._config import config
from .._errors import (
    ArgsError, Discard, Hold, InvalidError, Park, Release, Snooze, Stopped, unwrap_control_error,
)
from .._options import to_milliseconds
from .._process import get_thread
from .._steps.journal import Journal, current_task
from .._values import dump, dump_lossless, load, to_json
from .sentry import copy_context_with_span

if TYPE_CHECKING:
    from .._job import Job
    from .._steps.api import AsyncSteps, Steps

Line = dict[str, Any]

COLLECTOR_KIND = "muster.collect"
POLL_PAUSE = 0.01  # seconds between two looks at a job that has to stop
_TEXT_MAX = 1 << 16  # muster keeps no more of a log
_REASON_MAX = 240  # characters; this fits the smallest max-payload
VALUE_MAX = 15 << 20  # the worker would end the process for a much longer line
_LIBRARY_FOLDER = os.path.dirname(os.path.dirname(__file__))
_OWN_FILES = _LIBRARY_FOLDER + os.sep, contextlib.__file__  # left out of tracebacks

running: ContextVar[Run | None] = ContextVar("muster.running")


def current() -> Run:
    """The attempt that this thread or task is running. Raises LookupError outside of a job."""
    if (run := running.get(None)) is None:
        raise LookupError("no job is running here; in a test, submit it to muster.testing.Fake")
    return run


class Run:
    """An attempt, as its handler sees it. Any thread may call its methods."""

    _journal: Journal | None = None  # until the handler uses steps
    _outer_blocks: Sequence[object] = ()  # a test's transactions, which were open before the run
    _run_on_loop: Callable[[Coroutine[Any, Any, Any]], Any] | None = None  # not in the fake
    _context: Context | None = None  # as within the hooks, for the record of a failure
    _is_interrupted = False
    _is_unwinding = False  # the handler has got its exception; another would end its cleanup
    # Where the handler runs:
    _thread: Any = None
    _task: asyncio.Task[Any] | None = None

    def __init__(self, line: Line, job: Job[..., Any] | None,
                 report: Callable[[Line], None]) -> None:
        self.id: str = line["id"]
        self.kind: str = line["kind"]
        self.queue: str = line["queue"]
        self.attempt: int = line["attempt"]
        self.last_attempt: bool = self.attempt >= (line.get("max_attempts") or math.inf)
        self.token: str = line["token"]
        self.group_key: str | None = line.get("group_key")
        self.batch: str | None = line.get("batch")
        self.after: list[str] = line.get("after") or []
        self.meta: str | None = line.get("meta")
        self.traceparent: str | None = line.get("traceparent")
        self.schedule: str | None = line.get("schedule")
        planned = line.get("nominal_time")
        self.nominal_time: datetime | None = planned and load(planned, datetime, "nominal_time")
        self.checkpoint: Any = line.get("checkpoint")
        self._args, self._job, self._report = line["args"], job, report
        self._retry_only: Any = job._retry_only if job else BaseException
        self._stop_reason: str | None = None
        self._has_seen_stop = False
        self._wakers: list[Callable[[], object]] = []
        self._executor_threads: dict[object, Any] = {}  # by the call that each is running
        self._result: Any = None
        self._answer: Line = {}
        self._failure: BaseException | None = None
        self._pid = os.getpid()

    def progress(self, done: float | None = None, total: float | None = None, *,
                 percent: float | None = None, text: str | None = None) -> None:
        """May be called for every row: of reports in quick succession, only the last is sent."""
        report = {"done": done, "total": total, "percent": percent,
                  "text": text and text[:_TEXT_MAX]}
        self._send_report(progress={key: dump(value, key) for key, value in report.items()
                                    if value is not None})

    def save_checkpoint(self, value: object) -> None:
        """Records how far the job has got. The next attempt gets this JSON as `checkpoint`."""
        if value is None:
            raise InvalidError("the checkpoint is None; save a value that says what is done")
        data = dump_lossless(value, Any, "checkpoint")
        self._send_report(checkpoint=_check_fits_channel(data, "the checkpoint"))

    def log(self, text: str) -> None:
        """Writes a line to the job's log, as `logging` does."""
        self._send_report(log=f"{text}\n"[-_TEXT_MAX:])

    @property
    def stopping(self) -> bool:
        """Whether the job has to stop. Once this has been True, the job's result is dropped."""
        self._has_seen_stop = self._stop_reason is not None
        return self._has_seen_stop

    def raise_if_stopped(self) -> None:
        """Raises Stopped at a time limit, after a cancel, and when the worker stops."""
        if self.stopping:
            if self._is_in_handler():
                self._is_unwinding = True
            raise Stopped(self._stop_reason)

    def sleep(self, seconds: float) -> None:
        """Sleeps for `seconds`, but raises Stopped as soon as the job has to stop."""
        woken = Event()
        with self._with_stop_callback(woken.set):
            woken.wait(seconds)
        self.raise_if_stopped()

    @property
    def steps(self) -> Steps:
        """The job's durable steps."""
        from .._steps.api import Steps  # _steps imports this module
        return Steps(self, self._get_or_create_journal())

    @property
    def asteps(self) -> AsyncSteps:
        """The job's durable steps, for coroutines."""
        from .._steps.api import AsyncSteps
        return AsyncSteps(self, self._get_or_create_journal())

    def _is_in_handler(self) -> bool:
        """Whether this is the handler's own thread and task, and not one that it has started."""
        return (current_task(), get_thread()) == (self._task, self._thread)

    def _get_or_create_journal(self) -> Journal:
        """Threads may race for the first one."""
        return self._journal or vars(self).setdefault("_journal", Journal(self._is_in_handler()))

    def _join_steps_and_raise_ending(self, journal: Journal) -> None:
        """Waits until the running steps are stored. If one has ended the run, raises its reason."""
        journal.is_closed = True
        # On an event loop, _await_handler() has waited.
        if not asyncio._get_running_loop():
            journal.idle.result()
        if (ending := journal.ending) is not None:
            context = ending.__context__
            try:
                raise ending
            finally:
                ending.__context__ = context  # not the EndOfRun that the handler has raised

    def _send_report(self, **report: object) -> None:
        if not self._answer:
            self._report({"token": self.token, **report})

    def _request_stop(self, reason: str) -> None:
        earlier, self._stop_reason = self._stop_reason, reason
        if not earlier:  # a second cancel would interrupt the job's cleanup
            self._wake()

    def _wake(self) -> None:
        for wake in self._wakers.copy():
            wake()

    @contextmanager
    def _with_stop_callback(self, wake: Callable[[], object]) -> Iterator[None]:
        self._wakers.append(wake)
        try:
            self.raise_if_stopped()
            yield
        finally:
            self._wakers.remove(wake)

    def _perform(self) -> Line:
        """Runs the job in this thread, and returns the answer."""
        with self._enter_hooks_and_set_answer():
            self._result = self._run_if_coroutine(self._call_handler())
        return self._answer

    def _run_if_coroutine(self, value: Any) -> Any:
        """Returns the value, or runs it to its end if it is a coroutine.

        An `async def` under a plain decorator returns one.
        """
        if not inspect.iscoroutine(value):
            return value
        if self._run_on_loop:
            return self._run_on_loop(self._await_handler(value))
        return config.async_to_sync(self._await_handler)(value)

    async def _aperform(self) -> Line:
        """Runs the job in this task, which a stop cancels."""
        with self._enter_hooks_and_set_answer():
            self._result = await self._await_handler(self._call_handler())
        return self._answer

    def _call_handler(self) -> Any:
        if not self._job:
            raise LookupError(f"this process has no handler for {self.kind}")
        return self._job._call_with_args(self._args)

    async def _await_handler(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        assert task
        self._task, self._thread = task, get_thread()
        cancel_task = partial(loop.call_soon_threadsafe, self._cancel_once, task)
        with closing(coroutine), self._with_stop_callback(cancel_task):
            async with config.around_coroutine():
                try:
                    return await coroutine
                except Snooze as snooze:
                    if self._journal:
                        await self.asteps._runner.reopen_handled_step(snooze)
                    raise
                finally:
                    if self._journal:
                        await self.asteps._runner.join_steps()
                    # A cancel does not end threads, and the next attempt must not overlap them.
                    while self._stop_reason and self._executor_threads:
                        with suppress(asyncio.CancelledError):
                            await asyncio.sleep(POLL_PAUSE)

    def _cancel_once(self, task: asyncio.Task[Any]) -> None:
        if not self._is_unwinding:
            self._is_unwinding = True
            task.cancel()

    @contextmanager
    def _enter_hooks_and_set_answer(self) -> Iterator[None]:
        """Enters the run hooks, and turns the handler's result or exception into the answer."""
        before = running.set(self)
        self._thread = get_thread()
        try:
            with ExitStack() as hooks:
                for hook in config.hooks if self.kind != COLLECTOR_KIND else ():
                    hooks.enter_context(hook.run(self))
                self._context = copy_context()
                hooks.push(self._keep_context_of_error)
                try:
                    yield
                except BaseException as error:
                    self._exit_if_forked(error)
                    raise
                else:
                    self._exit_if_forked(None)
                finally:
                    if self._journal:
                        self._join_steps_and_raise_ending(self._journal)
                # A handler that has seen `stopping` may have left its work half done, and a result
                # does not undo a timeout.
                if self._has_seen_stop or self._stop_reason == "timeout":
                    self.raise_if_stopped()
            # A hook may have swallowed the interrupt.
            answer = {"release": True} if self._is_interrupted else self._answer_for_result()
        except BaseException as error:  # sys.exit() in a job ends only that job
            if type(error) is KeyboardInterrupt and current_thread() is main_thread():
                raise  # Ctrl-C
            answer = self._answer_for_error(error)
        finally:
            running.reset(before)
            self._task = None
        self._answer = {"token": self.token, **answer}

    def _keep_context_of_error(self, error_class: object, *_: object) -> None:
        self._context = copy_context_with_span() if error_class else None

    def _exit_if_forked(self, error: BaseException | None) -> None:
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

    def _is_failure(self, error: BaseException) -> bool:
        error = unwrap_control_error(error)
        return isinstance(error, Park) or (not isinstance(error, (Snooze, Discard))
                                           and self._stop_reason in (None, "timeout"))

    def _answer_for_result(self) -> Line:
        try:
            assert self._job
            return {"ok": _check_fits_channel(self._job._dump_result(self._result), "the result")}
        except BaseException as error:  # the work is done, and must not be repeated for this
            return {"ok": self._note_result_not_stored(error)}

    def _note_result_not_stored(self, error: BaseException) -> str:
        """Logs why the result cannot be stored, and returns the note that takes its place."""
        reason = _error_message(error, type(error).__name__)[:_REASON_MAX]
        self.log(f"the result was not stored: {reason}")
        return f"[not stored: {reason}]"

    def _answer_for_error(self, raised: BaseException) -> Line:
        if self._is_interrupted:  # the hang is logged, and the worker decides the outcome
            return {"release": True}
        error = unwrap_control_error(raised)
        if error is not raised:  # the exception group may also hold real errors
            self._log_traceback(raised)
        if isinstance(error, Discard):
            return {"discard": True}
        if isinstance(error, Snooze):
            try:
                return _answer_for_snooze(error)
            except InvalidError as invalid:
                error = raised = invalid
        if self._stop_reason == "drain" and not isinstance(error, Park):
            return {"release": True}
        if error is raised:
            self._log_traceback(error)
        self._failure = raised if self._is_failure(error) else None
        return {"park" if self._is_parked_by(error) else "error": error_code_and_message(error)}

    def _is_parked_by(self, error: BaseException) -> bool:
        is_retried = self._stop_reason or isinstance(error, (ArgsError, self._retry_only))
        return isinstance(error, Park) or not is_retried

    def _log_traceback(self, error: BaseException) -> None:
        trace = traceback.TracebackException.from_exception(error)
        while trace.stack and trace.stack[0].filename.startswith(_OWN_FILES):
            del trace.stack[0]
        self.log("".join(trace.format()).rstrip())


def error_code_and_message(error: BaseException) -> Line:
    code = str(error.code) if isinstance(error, (Park, ArgsError)) else type(error).__name__
    return {"code": code[:256], "message": _error_message(error, code)[:_TEXT_MAX]}


def _error_message(error: BaseException, default: str) -> str:
    with suppress(Exception):
        return str(error) or default
    return default


def _answer_for_snooze(snooze: Snooze) -> Line:
    if isinstance(snooze, Release):
        return {"release": True}
    if not isinstance(snooze, Hold) and snooze.delay is None:
        return {"snooze": True}
    delay = f"{to_milliseconds(snooze.delay, f'the delay of {type(snooze).__name__}')}ms"
    if not isinstance(snooze, Hold):
        return {"snooze": delay}
    return {"hold": delay} if snooze.scope == "group" else {"hold": delay, "scope": snooze.scope}


def _check_fits_channel(data: Any, what: str) -> Any:
    if isinstance(data, (str, list, dict)) and len(to_json(data).encode()) > VALUE_MAX:
        raise InvalidError(f"{what} is too large; keep the data in a file, and pass on its name")
    return data
