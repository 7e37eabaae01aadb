"""Performs a job's steps: replays those that are stored, and runs and stores the others."""
import contextvars
import inspect
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta, timezone
from functools import partial
from typing import Any, NamedTuple, NoReturn, TypeVar

from .._backend import current_backend
from .._client import Submission
from .._config import config
from .._errors import (
    Discard, EndOfRun, InvalidError, MusterError, Park, Release, Snooze, unwrap_control_error,
)
from .._options import Duration, to_milliseconds
from .._send_signal import check_step_name
from .._values import load
from .._values.annotations import return_hint_of
from .._worker.limits import REASON_MAX, error_code_and_message
from .._worker.state import POLL_PAUSE, RunState
from .calls import cancel_children, check_child, load_outcomes, submit_call_jobs, to_step_error
from .journal import (
    GIVEN_UP, LAST_TRY, TRYING, UNSTORED, Abort, Journal, Row, current_task, run_error_code,
)
from .order import KEYS_ROW
from .values import Unstored, dump_step_value

T = TypeVar("T")
Begin = Callable[[Row | None], Awaitable[Row]]  # gets the step's open row, and returns the new one
Convert = Callable[[Row], object]  # turns a row that is done into the handler's value

_STEPS_MAX, _SIGNALS_MAX = 1000, 16
_THREAD_PATIENCE = 1  # seconds without a step, after which a thread counts as idle, as in a pool
_RETRY_PAUSE = 0.5  # seconds between the submits of a call, which fail fast during an outage
# Every replay hands this text to the handler, so it must not change between versions.
_CALL_TIMEOUT = {"code": "timeout", "message": "its jobs have not ended in time"}
_current_step = contextvars.ContextVar[tuple[Journal | None, str]](
    "muster.step", default=(None, ""))


class Signal(NamedTuple):
    signal: str
    value: Any


def _timeout_field(duration: Duration | datetime) -> Row:
    if isinstance(duration, datetime):
        if duration.utcoffset() is None:
            raise InvalidError("the datetime must be timezone-aware; set its tzinfo")
        duration = duration - datetime.now(timezone.utc)
    # The time until a deadline is negative when a run computes it again after the wait.
    left = max(duration, timedelta()) if isinstance(duration, timedelta) else duration
    return {"timeout_ms": to_milliseconds(left, "the duration")}


def _prepare_child(job: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Iterable[Any]:
    """Yields the call's one submission. As a generator, it raises only within the step."""
    if isinstance(job, Submission) and not args and not kwargs:
        yield job
    elif hasattr(job, "prepare"):
        yield job.prepare(*args, **kwargs)
    else:
        raise InvalidError(f"{job!r} cannot be called as a child job; pass a job "
                           "or a task followed by its arguments, or use muster.prepare(kind, args)")


def _misuse_to_park(name: str, error: Exception) -> Exception:
    """Turns a misuse of steps into a Park, since another attempt would only repeat it."""
    if isinstance(error, MusterError) and error.code in ("invalid", "too_big"):
        shown = name if str(name).isprintable() else ascii(name)
        return Park(f"step {shown}: {str(error).removeprefix(f'step {name}: ')}", "invalid_step")
    return error


class StepRunner:
    """The logic is written once, as coroutines, which AsyncStepRunner inherits.

    In this class they block instead of suspending, so they need no event loop.
    """

    _is_async = False

    def __init__(self, run: RunState, journal: Journal) -> None:
        self._run, self._journal = run, journal

    async def run(self, name: str, work: Callable[[str], object], attempts: int | None) -> Any:
        hint = return_hint_of(work)
        begin = partial(self._try_work, name, work, attempts, hint)
        return await self._perform_step(name, "run", begin,
                                        lambda row: load(row["result"], hint, "the value"))

    async def sleep(self, name: str, duration: Duration | datetime) -> None:
        async def open_row(row: Row | None) -> Row:
            return await self._write_row(name, "sleep", "open", **_timeout_field(duration))
        await self._perform_step(name, "sleep", open_row, lambda row: None)

    async def wait(self, name: str, signal: str | None, timeout: Duration) -> Any:
        received = await self.wait_any(name, None if signal is None else [signal], timeout)
        return received.value if received else None

    async def wait_any(self, name: str, signals: Sequence[str] | None,
                       timeout: Duration) -> Signal | None:
        """Without `signals`, it waits for the signal that has the step's own name."""
        if isinstance(signals, Collection) and name in list(signals):
            name = f"{name} (wait)"  # the signal needs the plain name for its own row

        async def open_row(row: Row | None) -> Row:
            more = {} if timeout is None else _timeout_field(timeout)
            if signals is not None:
                if isinstance(signals, str) or not 1 <= len(signals) <= _SIGNALS_MAX:
                    raise InvalidError("the signals option must be a list "
                                       f"of 1 to {_SIGNALS_MAX} names, got {signals!r}")
                more["signals"] = [*map(check_step_name, signals)]
            return await self._write_row(name, "wait", "open", **more)

        def load_signal(row: Row) -> Signal:
            return Signal(row["signals"][0] if row.get("signals") else name, row["result"])
        received: Signal | None = await self._perform_step(name, "wait", open_row, load_signal)
        return received

    async def call(self, name: str, job: object, args: tuple[object, ...],
                   kwargs: dict[str, Any]) -> Any:
        """The keywords are the child's, unless it is prepared and so has its arguments already."""
        own = kwargs.keys() & {"timeout", "if_failed"} if isinstance(job, Submission) else ()
        options = {key: kwargs.pop(key) for key in own}
        return (await self.call_many(name, _prepare_child(job, args, kwargs), **options))[0]

    async def call_many(self, name: str, jobs: Iterable[Submission[Any]],
                        timeout: Duration = None, if_failed: str = "wait") -> Any:
        try:
            children = [*map(check_child, jobs)]
        except (InvalidError, TypeError) as error:
            children = []
            self._journal.set_ending_exception(_misuse_to_park(name, InvalidError(str(error))))

        async def open_row_and_submit_jobs(row: Row | None) -> Row:
            if if_failed not in ("wait", "throw", "return"):
                raise InvalidError("if_failed must be 'wait', 'throw' or 'return', "
                                   f"got {if_failed!r}")
            if not row and not children:
                return await self._write_row(name, "call", "done", result=[])
            more = {} if timeout is None else _timeout_field(timeout)
            while True:  # each try writes the row, to learn how much of the timeout is left
                row = await self._write_row(name, "call", "open", **more)
                if row["state"] != "open" or await self._call_blocking(
                        submit_call_jobs, self._run, name, row["origin"], children, if_failed):
                    return row
                await self.pause(_RETRY_PAUSE)
        return await self._perform_step(name, "call", open_row_and_submit_jobs,
                                        partial(load_outcomes, children, if_failed))

    async def _perform_step(self, name: str, type: str, begin: Begin, convert: Convert) -> Any:
        """Returns the step's value, or raises StepError. Any other outcome ends the run."""
        if self._journal.is_closed or self._run.answer:
            logging.getLogger("muster").warning(
                "job %s (%s): step %r was skipped because the run had already ended; "
                "finish all concurrent work before the handler waits or returns",
                self._run.id, self._run.kind, name)
            raise EndOfRun(name)
        row = await self._reach_outcome(name, type, begin, convert)
        if row is None or self._journal.ending is not None:
            await self._end_run(name)
        elif run_error_code(row) == UNSTORED:
            return Unstored(name, row["error"]["message"])
        elif row["state"] == "open":
            await self._replay_given_up_step(name, row["error"]["message"])
        elif row["state"] == "failed":
            await self._hold_error(name)
            raise to_step_error(name, row["error"])
        else:
            return row["result"] if row["state"] == "done" else None

    async def _reach_outcome(self, name: str, type: str, begin: Begin,
                             convert: Convert) -> Row | None:
        """Returns the step's row as the handler is to see it, or None if the run has to end."""
        # The step counts as running until set_ending_exception() has been called.
        with ExitStack() as running, suppress(EndOfRun):
            try:
                if self._journal.ending is None:
                    self._check_name_and_nesting(name)
                    self._journal.order.begin_step(current_task())
                    await self._await_other_threads(name)
                    running.enter_context(self._journal.track_step(name, type))
                    row = await self._replay_or_perform(name, type, begin)
                    row = await self._finish_step(row, convert)
                    running.close()  # a step that only awaits its turn does not overlap a wait
                    await self._take_turn(row)
                    return row
            except Exception as error:
                self._journal.set_ending_exception(_misuse_to_park(name, error))
        return None

    async def _take_turn(self, row: Row) -> None:
        journal = self._journal
        try:
            if not self._would_block_loop():
                await journal.order.await_turn(row["name"], not journal.idle.done(), self)
        finally:
            journal.order.end_turn(row["name"], current_task())

    def _check_name_and_nesting(self, name: str) -> None:
        check_step_name(name)
        journal, outer = _current_step.get()
        if journal is self._journal:
            raise InvalidError(f"steps cannot be nested; move this step out of step {outer}")
        if self._run.own_transactions():
            raise InvalidError("cannot run inside a transaction, because a rollback would not undo "
                               "the step; move the transaction inside the step")

    def _load_rows(self) -> dict[str, Row | None]:
        with self._journal.loading:
            if self._journal.rows is None:
                rows = current_backend().read_steps(self._run)
                self._journal.order.load(rows)
                self._journal.rows = {row["name"]: row for row in rows}
            return self._journal.rows

    async def _replay_or_perform(self, name: str, type: str, begin: Begin) -> Row:
        if (rows := self._journal.rows) is None:
            rows = await self._call_blocking(self._load_rows)
        row = rows.setdefault(name, None)
        if not row and len(rows) > _STEPS_MAX:
            raise InvalidError(f"a job can have at most {_STEPS_MAX} steps; "
                               "split the work across several jobs")
        is_skipped = row and (type, row["type"]) == ("sleep", "wait") and row["state"] != "open"
        if row and row["type"] != type and not is_skipped:
            raise InvalidError(f"the step type changed from {row['type']} to {type}; "
                               "rename the step")
        await self._give_up_aborted_steps(type)
        if row and (row["state"] != "open" or run_error_code(row) == GIVEN_UP):
            return row
        if self._journal.ending is not None:  # a parallel step has ended the run
            raise EndOfRun(name)
        self._run.raise_if_stopped()
        row = await begin(row)
        if row["state"] == "open":
            raise Snooze(f"{row['left_ms']}ms")
        return row

    async def _finish_step(self, row: Row, convert: Convert) -> Row:
        """Converts the row's result. A call that has timed out stops its children, and fails."""
        if row["type"] == "call" and row["state"] == "timeout":
            if await self._call_blocking(cancel_children, f"{self._run.id}/{row['origin']}"):
                raise Snooze("1s")  # no child may work beside a compensation
            return row | {"state": "failed", "error": _CALL_TIMEOUT}
        return row | {"result": convert(row)} if row["state"] == "done" else row

    async def _end_run(self, name: str) -> NoReturn:
        if _current_step.get()[0] is not self._journal:  # a nested step would await its outer one
            await self._await_parallel_steps()
        raise EndOfRun(name)

    def _would_block_loop(self) -> bool:
        return bool(current_task()) and not self._is_async

    async def _hold_error(self, name: str) -> None:
        """Delays a StepError, so that the handler does not compensate beside a running step.

        The error must be due throughout a pause, since a branch may be between two steps.
        """
        journal, is_handler = self._journal, self._run.is_in_handler()
        journal.held_errors.add(name)
        while journal.ending is None and not self._would_block_loop():
            await journal.order.await_quiet(self)
            idle, was_due = journal.idle, journal.is_error_due(name)
            await self.pause(0 if was_due and is_handler else 2 * POLL_PAUSE)
            if was_due and idle is journal.idle and journal.is_error_due(name):
                break
        journal.held_errors.remove(name)
        journal.has_failed_in_thread |= not (is_handler or current_task())
        if journal.ending is not None:
            await self._end_run(name)

    async def _await_other_threads(self, name: str) -> None:
        """The handler may have got one thread's StepError without joining the other threads."""
        journal, quiet = self._journal, 0.0
        if not (journal.has_failed_in_thread and self._run.is_in_handler()):
            return
        row = self._load_rows().get(name)
        if self._would_block_loop() or (row and row["type"] == "run" and row["state"] != "open"):
            return
        while quiet < _THREAD_PATIENCE and journal.has_other_threads():
            idle = journal.idle
            await self.pause(POLL_PAUSE)
            quiet = quiet + POLL_PAUSE if idle.done() and idle is journal.idle else 0
        journal.has_failed_in_thread = False

    async def _note_abort(self, name: str, error: BaseException) -> None:
        self._journal.aborts[name] = Abort(f"{type(error).__name__}: {error}", lambda task: True)

    async def _give_up_aborted_steps(self, type: str) -> None:
        """Stores which steps the handler leaves behind by starting a new one of this type."""
        for name, abort in self._journal.aborts.copy().items():
            is_unrelated = type == "run" and not abort.may_have_reached(current_task())
            if self._journal.ending is None and not is_unrelated:
                self._run.raise_if_stopped()
                await self._write_mark(name, "open", GIVEN_UP, abort.reason)
                self._journal.aborts.pop(name, None)

    async def _replay_given_up_step(self, name: str, reason: str) -> None:
        """Parks the job, since only a cancel by asyncio can be raised again."""
        self._journal.set_ending_exception(Park(
            f"step {name}: an earlier run abandoned this step ({reason}), "
            "and that outcome cannot be replayed; rename the step to run it again", "invalid_step"))
        await self._end_run(name)

    async def _try_work(self, name: str, work: Callable[[str], object], attempts: int | None,
                        hint: object, row: Row | None) -> Row:
        """Calls the step's function once, and stores its value or error."""
        if not callable(work):
            raise InvalidError(f"{work!r} is not a function; use `lambda key: ...`")
        if attempts is not None and (type(attempts) is not int or attempts < 1):
            raise InvalidError(f"the attempts option must be a positive integer, got {attempts!r}")
        if config.is_draining and self._journal.has_worked:  # each run gets one step further
            raise Release
        tries = row["tries"] if row else 0
        if run_error_code(row) not in (TRYING, LAST_TRY):  # an interrupted try is repeated for free
            tries += 1
        if attempts:  # if the function never returns, the broker fails this try
            await self._write_mark(name, "open", TRYING if tries < attempts else LAST_TRY, "")
        began = time.monotonic()
        value, error = await self._call_work(name, work)
        took_ms = int(1000 * (time.monotonic() - began))
        if error is not None:
            is_last = attempts is not None and (
                tries >= attempts or self._run.is_parked_by(unwrap_control_error(error)))
            return await self._fail_step_or_end_run(name, error, is_last, took_ms)
        return await self._store_value(name, value, hint, took_ms)

    async def _store_value(self, name: str, value: object, hint: object, took_ms: int) -> Row:
        assert self._run.handler
        self._journal.has_worked = True
        try:
            result = dump_step_value(value, hint, self._run.handler.keep_unset)
            return await self._write_row(name, "run", "done", result=result, took_ms=took_ms)
        except MusterError as why:
            if why.code not in ("invalid", "too_big"):
                raise
            return await self._write_mark(name, "failed", UNSTORED, str(why), took_ms=took_ms)

    async def _call_work(self, name: str,
                         work: Callable[[str], object]) -> tuple[object, Exception | None]:
        """Returns the function's value, or its error."""
        outside = _current_step.set((self._journal, name))
        keys = (self._journal.rows or {}).get(KEYS_ROW)
        prefix = f"{self._run.id}.{keys['result']}" if keys else self._run.id
        try:
            if cancel := self._journal.current_step_task().cancel:
                raise cancel
            value = work(f"{prefix}/{name}")
            if inspect.isawaitable(value) and self._is_async:
                value = await value
        except Exception as error:
            self._run.exit_if_forked(error)
            return None, error
        except BaseException as error:
            if not self._run.stop_reason:
                await self._note_abort(name, error)
            raise
        finally:
            _current_step.reset(outside)
        self._run.exit_if_forked(None)
        if inspect.iscoroutine(value):
            value.close()
            raise InvalidError("the step function returned a coroutine; "
                               "use `await asteps.run(...)`")
        return value, None

    async def _fail_step_or_end_run(self, name: str, error: Exception, is_last: bool,
                                    took_ms: int) -> Row:
        """Stores the error, and ends the run with it unless the step is now closed."""
        if not isinstance(unwrap_control_error(error),
                          (Snooze, Discard)) and not self._run.stop_reason:
            stored = error_code_and_message(unwrap_control_error(error))
            if stored["code"] in (TRYING, LAST_TRY, GIVEN_UP, UNSTORED):
                stored["code"] = f"_{stored['code']}"  # it must not pass for the library's mark
            row = await self._write_row(name, "run", "failed" if is_last else "open",
                                        error=stored, took_ms=took_ms)
            if row["state"] != "open":
                return row
        self._journal.set_ending_exception(error)
        raise EndOfRun(name)

    async def _write_row(self, name: str, type: str, state: str, **more: object) -> Row:
        change: Row = {"name": name, "type": type, "state": state, **more}
        row = await self._call_blocking(self._send_change, change)
        news = "waiting" if row["state"] == "open" else row["state"]
        self.log_step(name, "failed" if "error" in more else news)
        return row

    async def _write_mark(self, name: str, state: str, code: str, message: str, **more: Any) -> Row:
        """Writes an error that is the library's own, and so is not logged as a failure."""
        return await self._call_blocking(self._send_change, {
            "name": name, "type": "run", "state": state, **more,
            "error": {"code": code, "message": message[:REASON_MAX]}})

    def _send_change(self, change: Row) -> Row:
        write = partial(current_backend().write_step, self._run, change)
        return self._journal.order.track_write(write)

    async def _call_blocking(self, function: Callable[..., T], *args: object) -> T:
        """Calls a function that waits for muster."""
        return function(*args)

    async def _await_parallel_steps(self) -> None:
        """Does nothing here: threads are not cancelled, so the run waits for them at its end."""

    async def pause(self, seconds: float) -> None:
        self._run.sleep(seconds)

    async def await_future(self, future: Future[None]) -> None:
        future.result()

    async def let_tasks_run(self) -> None:
        """Yields to the event loop. A synchronous handler has none, so this does nothing."""

    def log_step(self, name: str, news: str) -> None:
        self._run.log(f"step {name}: {news}")

    def is_run_over(self) -> bool:
        return self._journal.is_closed or self._journal.ending is not None
