"""Durable steps, as a handler uses them. The manual is docs/steps.md.

The logic is written once, as coroutines. Those of `Steps` block instead of suspending, so they
need no event loop.
"""
from __future__ import annotations

import asyncio
import contextvars
import inspect
import logging
import re
import threading
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Sequence
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta, timezone
from functools import partial
from typing import Any, Literal, NamedTuple, ParamSpec, TypeVar, cast, overload

from ._calls import cancel_children, check_child, load_outcomes, submit_call_jobs, to_step_error
from ._client import Submission
from ._config import config
from ._errors import (
    Discard, EndOfRun, InvalidError, MusterError, Park, Release, Snooze, StepError,
    unwrap_control_error,
)
from ._job import Job
from ._journal import (
    GIVEN_UP, LAST_TRY, TRYING, UNSTORED, Journal, Row, StepTask, current_task, run_error_code,
)
from ._options import Duration, to_milliseconds
from ._outbox import get_outbox
from ._process import get_thread
from ._rows import check_step_name, list_atomic_blocks, read_step_rows, write_step_row
from ._run import _REASON_MAX, POLL_PAUSE, Run, error_code_and_message
from ._step_values import Unstored, dump_step_value
from ._time_limits import list_limits, list_owners
from ._values import hints_of, load

P = ParamSpec("P")
T = TypeVar("T")
Begin = Callable[[Row | None], Awaitable[Row]]  # gets the step's open row, and returns the new one

_STEPS_MAX, _SIGNALS_MAX = 1000, 16
_THREAD_PAUSES = 5  # on a busy machine, a thread may need that many to reach its next step
_CANCEL_MARGIN = 5  # seconds by which a replay may cancel a step later than the first run did
_CANCELLED = re.compile(r"\w+: cancelled within (\d+) s(?: by time limit (\d+))?")
_CALL_TIMEOUT = {"code": "timeout", "message": "its jobs have not ended in time"}
_current_step = contextvars.ContextVar[tuple[Journal | None, str]](
    "muster.step", default=(None, ""))


class Signal(NamedTuple):
    signal: str
    value: Any


def _timeout_field(duration: Duration | datetime) -> Row:
    if isinstance(duration, datetime):
        if duration.utcoffset() is None:
            raise InvalidError("the time has no time zone; give the datetime a tzinfo")
        duration = duration - datetime.now(timezone.utc)
    # The time until a deadline is negative when a run computes it again after the wait.
    left = max(duration, timedelta()) if isinstance(duration, timedelta) else duration
    return {"timeout_ms": to_milliseconds(left, "the time")}


def _return_annotation(work: Any) -> Any:
    function = work.func if isinstance(work, partial) else work
    if "return" not in getattr(function, "__annotations__", ()):
        return Any
    return hints_of.__wrapped__(function).get("return", Any)  # the cache would keep closures


def _prepare_child(job: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Iterable[Any]:
    """Yields the call's one submission. As a generator, it raises only within the step."""
    if isinstance(job, Submission) and not args and not kwargs:
        yield job
    elif hasattr(job, "prepare"):
        yield job.prepare(*args, **kwargs)
    else:
        raise InvalidError(f"{job!r} cannot be called; use a job or a task with its arguments, "
                           "or muster.prepare(kind, args)")


class _StepsBase:
    """What `Steps` and `AsyncSteps` share. They differ only in how they wait."""

    def __init__(self, run: Run, journal: Journal) -> None:
        self._run, self._journal = run, journal

    async def _call_blocking(self, function: Callable[..., T], *args: object) -> T:
        """Calls a function that waits for muster."""
        return function(*args)

    async def _await_parallel_steps(self) -> None:
        """Does nothing here: threads are not cancelled, so the run waits for them at its end."""

    async def _pause(self, seconds: float) -> None:
        self._run.sleep(seconds)

    async def _note_abort(self, name: str, error: BaseException) -> None:
        """Notes an exception that the handler gets from a step, so that the next step stores it."""
        self._journal.aborted[name] = f"{type(error).__name__}: {error}", lambda task: True

    async def _replay_cancel(self, name: str, reason: str) -> None:
        """Raises the step's cancellation again, or returns if it cannot."""

    async def _perform_step(self, name: str, type: str, begin: Begin,
                            convert: Callable[[Row], Any]) -> Any:
        """Returns the step's value, or raises StepError. Any other outcome ends the run."""
        journal = self._journal
        if journal.is_closed or self._run._answer:
            logging.getLogger("muster").warning(
                "job %s (%s): step %r was not run, because the run had ended; finish other work "
                "before a wait, and before the handler returns",
                self._run.id, self._run.kind, name)
            raise EndOfRun(name)
        # The step counts as running until set_ending_exception() has been called.
        with ExitStack() as running, suppress(EndOfRun):
            try:
                if journal.ending is None:
                    self._check_name_and_nesting(name)
                    running.enter_context(journal.track_step(name, type))
                    row = await self._replay_or_perform(name, type, begin)
                    if (type, row["state"]) == ("call", "timeout"):
                        batch = f"{self._run.id}/{row['origin']}"
                        await self._call_blocking(cancel_children, batch)
                        row = row | {"state": "failed", "error": _CALL_TIMEOUT}
                    value = convert(row) if row["state"] == "done" else None
                    if row["state"] != "open" and self._step_task().is_cancelled():
                        self._restart_after_late_cancel(name)
            except Exception as error:
                journal.set_ending_exception(_misuse_to_park(name, error))
        if journal.ending is None and run_error_code(row) == UNSTORED:
            return Unstored(name, row["error"]["message"])
        if journal.ending is None and row["state"] == "failed":
            await self._hold_error(name)
        elif journal.ending is None and row["state"] == "open":
            await self._replay_cancel(name, reason := row["error"]["message"])
            journal.set_ending_exception(Park(
                f"step {name}: an earlier run gave up on it ({reason}), which this run cannot "
                "repeat; rename the step to run it again", "invalid_step"))
        if journal.ending is not None:
            if _current_step.get()[0] is not journal:  # a nested step would await its outer one
                await self._await_parallel_steps()
            raise EndOfRun(name)
        if row["state"] == "failed":
            raise to_step_error(name, row["error"])
        return value

    def _restart_after_late_cancel(self, name: str) -> None:
        """Ends the run, since the handler must not act on a cancel that no later run will see."""
        self._run.raise_if_stopped()
        if (stored := (self._journal.rows or {})[name]) and stored["state"] != "open":
            raise TimeoutError(f"step {name}: it was cancelled before its stored outcome was read")
        raise Snooze("100ms")  # this cannot recur, so it uses no attempt

    def _step_task(self) -> StepTask:
        return self._journal.tasks.get(current_task()) or StepTask()

    async def _hold_error(self, name: str) -> None:
        """Waits until no step has run for a moment. Of several errors, the first by name goes."""
        journal, idle = self._journal, None
        if isinstance(self, Steps) and current_task():  # waiting would block the other steps
            return
        is_handler = (current_task(), get_thread()) == (self._run._task, self._run._thread)
        journal.held.add(name)
        pauses = 1 if is_handler or isinstance(self, AsyncSteps) else _THREAD_PAUSES
        while journal.ending is None:
            idle = journal.idle if journal.idle.done() and name == min([*journal.held]) else None
            await self._pause(0 if idle and is_handler else 2 * POLL_PAUSE)
            if idle is journal.idle and name == min([*journal.held]):
                journal.idle_pauses += 1
                if journal.idle_pauses >= pauses:
                    break
        journal.held.remove(name)

    async def _give_up_aborted_steps(self, type: str) -> None:
        for name, (reason, has_reached) in self._journal.aborted.copy().items():
            if self._journal.ending is None and (type != "run" or has_reached(current_task())):
                self._run.raise_if_stopped()
                await self._write_mark(name, "open", GIVEN_UP, reason)
                self._journal.aborted.pop(name, None)

    def _check_name_and_nesting(self, name: str) -> None:
        check_step_name(name)
        journal, outer = _current_step.get()
        if journal is self._journal:
            raise InvalidError(f"it is inside of step {outer}; put it before or after that step")
        if list_atomic_blocks(self._run):
            raise InvalidError("it is inside of a transaction, whose rollback would not undo it; "
                               "put the transaction into the step")

    def _load_rows(self) -> dict[str, Row | None]:
        with self._journal.loading:
            if self._journal.rows is None:
                self._journal.rows = {row["name"]: row for row in read_step_rows(self._run)}
            return self._journal.rows

    async def _replay_or_perform(self, name: str, type: str, begin: Begin) -> Row:
        if (rows := self._journal.rows) is None:
            rows = await self._call_blocking(self._load_rows)
        row = rows.setdefault(name, None)
        if not row and len(rows) > _STEPS_MAX:
            raise InvalidError(f"a job can have {_STEPS_MAX} steps; go on in another job")
        is_skipped = row and (type, row["type"]) == ("sleep", "wait") and row["state"] != "open"
        if row and row["type"] != type and not is_skipped:
            raise InvalidError(f"it was stored as {row['type']}, and is now {type}; rename it")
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

    async def _write_row(self, name: str, type: str, state: str, **more: object) -> Row:
        change: Row = {"name": name, "type": type, "state": state, **more}
        row = await self._call_blocking(write_step_row, self._run, change)
        news = "waiting" if row["state"] == "open" else row["state"]
        self._run.log(f"step {name}: {'failed' if 'error' in more else news}")
        return row

    async def _write_mark(self, name: str, state: str, code: str, message: str, **more: Any) -> Row:
        """Writes an error that is the library's own, and so is not logged as a failure."""
        return await self._call_blocking(write_step_row, self._run, {
            "name": name, "type": "run", "state": state, **more,
            "error": {"code": code, "message": message[:_REASON_MAX]}})

    async def _run_step(self, name: str, work: Callable[[str], Any], attempts: int | None) -> Any:
        hint = _return_annotation(work)

        async def run_and_store_work(row: Row | None) -> Row:
            if not callable(work):
                raise InvalidError(f"{work!r} is not a function; use `lambda key: ...`")
            if attempts is not None and (type(attempts) is not int or attempts < 1):
                raise InvalidError(f"attempts is {attempts!r}; use a whole number from 1")
            if config.is_draining and self._journal.has_worked:  # each run gets one step further
                raise Release
            tries = (row["tries"] if row else 0) + (run_error_code(row) not in (TRYING, LAST_TRY))
            if attempts:  # if the function never returns, the broker fails this try
                row = await self._write_mark(name, "open", TRYING if tries < attempts else LAST_TRY,
                                             f"try {tries} of {attempts}")
                if row["state"] != "open":
                    return row
            began = time.monotonic()
            value, error = await self._call_work(name, work)
            took_ms = round(1000 * (time.monotonic() - began))
            if error is not None:
                is_last = attempts is not None and (
                    tries >= attempts or self._run._is_parked_by(unwrap_control_error(error)))
                return await self._fail_step_or_end_run(name, error, is_last, took_ms)
            assert self._run._job
            self._journal.has_worked = True
            try:
                result = dump_step_value(value, hint, self._run._job._keep_unset)
                return await self._write_row(name, "run", "done", result=result, took_ms=took_ms)
            except MusterError as why:
                if why.code not in ("invalid", "too_big"):
                    raise
                return await self._write_mark(name, "failed", UNSTORED, str(why), took_ms=took_ms)
        return await self._perform_step(name, "run", run_and_store_work,
                                        lambda row: load(row["result"], hint, "the value"))

    async def _call_work(self, name: str,
                         work: Callable[[str], Any]) -> tuple[Any, Exception | None]:
        """Returns the function's value, or its error."""
        outside = _current_step.set((self._journal, name))
        keys = (self._journal.rows or {}).get("muster.keys")  # left by `muster retry --new-keys`
        prefix = f"{self._run.id}.{keys['result']}" if keys else self._run.id
        try:
            if cancel := self._step_task().cancel:
                raise cancel
            value = work(f"{prefix}/{name}")
            if inspect.isawaitable(value) and isinstance(self, AsyncSteps):
                value = await value
        except Exception as error:
            self._run._exit_if_forked(error)
            return None, error
        except BaseException as error:
            if not self._run._stop_reason:
                await self._note_abort(name, error)
            raise
        finally:
            _current_step.reset(outside)
        self._run._exit_if_forked(None)
        if inspect.iscoroutine(value):
            value.close()
            raise InvalidError("its function returns a coroutine; use `await asteps.run(...)`")
        return value, None

    async def _fail_step_or_end_run(self, name: str, error: Exception, is_last: bool,
                                    took_ms: int) -> Row:
        """Stores the error, and ends the run with it unless the step is now closed."""
        if not isinstance(unwrap_control_error(error),
                          (Snooze, Discard)) and not self._run._stop_reason:
            stored = error_code_and_message(unwrap_control_error(error))
            if stored["code"] in (TRYING, LAST_TRY, GIVEN_UP, UNSTORED):
                stored["code"] = f"_{stored['code']}"
            row = await self._write_row(name, "run", "failed" if is_last else "open",
                                        error=stored, took_ms=took_ms)
            if row["state"] != "open":
                return row
        self._journal.set_ending_exception(error)
        raise EndOfRun(name)

    async def _sleep_or_wait_step(
            self, name: str, type: str, duration: Duration | datetime, signals: Any = None,
            convert: Callable[[Row], Any] = lambda row: row["result"]) -> Any:
        if isinstance(signals, Collection) and name in list(signals):
            name = f"{name} (wait)"  # the signal needs the plain name for its own row

        async def write_open_row(row: Row | None) -> Row:
            more = {} if duration is None and type == "wait" else _timeout_field(duration)
            if signals is not None:
                if isinstance(signals, str) or not 1 <= len(signals) <= _SIGNALS_MAX:
                    raise InvalidError(f"signals is {signals!r}; list 1 to {_SIGNALS_MAX} names")
                more["signals"] = [*map(check_step_name, signals)]
            return await self._write_row(name, type, "open", **more)
        return await self._perform_step(name, type, write_open_row, convert)

    async def _wait_any_step(self, name: str, signals: Any, timeout: Duration) -> Signal | None:
        return cast("Signal | None", await self._sleep_or_wait_step(
            name, "wait", timeout, signals,
            lambda row: Signal((row.get("signals") or [name])[0], row["result"])))

    async def _call_one_step(self, name: str, job: Any, args: Any, kwargs: Any) -> Any:
        own = kwargs.keys() & {"timeout", "if_failed"} if isinstance(job, Submission) else ()
        options = {key: kwargs.pop(key) for key in own}
        return (await self._call_step(name, _prepare_child(job, args, kwargs), **options))[0]

    async def _call_step(self, name: str, jobs: Iterable[Submission[Any]],
                         timeout: Duration = None, if_failed: str = "wait") -> Any:
        try:
            children = [*map(check_child, jobs)]
        except (InvalidError, TypeError) as error:
            children = []
            self._journal.set_ending_exception(_misuse_to_park(name, InvalidError(str(error))))

        async def open_row_and_submit_jobs(row: Row | None) -> Row:
            if if_failed not in ("wait", "throw", "return"):
                raise InvalidError(f"if_failed is {if_failed!r}; use 'wait', 'throw' or 'return'")
            if not row and not children:
                return await self._write_row(name, "call", "done", result=[])
            more = {} if timeout is None else _timeout_field(timeout)
            row = await self._write_row(name, "call", "open", **more)
            if row["state"] == "open":
                await self._call_blocking(submit_call_jobs, self._run, name, row["origin"],
                                          children, if_failed)
            return row
        return await self._perform_step(name, "call", open_row_and_submit_jobs,
                                        partial(load_outcomes, children, if_failed))


def _misuse_to_park(name: str, error: Exception) -> Exception:
    """Turns a misuse of steps into a Park, since another attempt would only repeat it."""
    if isinstance(error, MusterError) and error.code in ("invalid", "too_big"):
        shown = name if str(name).isprintable() else ascii(name)
        return Park(f"step {shown}: {str(error).removeprefix(f'step {name}: ')}", "invalid_step")
    return error


def _run_sync(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        while True:
            coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)


class Steps(_StepsBase):
    """`muster.current().steps`. Any thread of the job may use it.

    A step that is closed returns its stored value. One that has to wait, fails or is misused ends
    the run with an exception that `except Exception` does not catch.
    """

    def run(self, name: str, work: Callable[[str], T], *, attempts: int | None = None) -> T:
        """Calls `work(key)`, and returns its value once that is on disk.

        An error fails the job's attempt. The error of try number `attempts` raises StepError.
        """
        value: T = _run_sync(self._run_step(name, work, attempts))
        return value

    def sleep(self, name: str, duration: Duration | datetime) -> None:
        """Ends this run. The job continues here after `duration`, or at that time."""
        _run_sync(self._sleep_or_wait_step(name, "sleep", duration))

    def wait(self, name: str, *, signal: str | None = None, timeout: Duration = None) -> Any:
        """Returns the JSON value of `signal` (by default `name`), or None after the timeout."""
        signals = None if signal is None else [signal]
        return _run_sync(self._sleep_or_wait_step(name, "wait", timeout, signals))

    def wait_any(self, name: str, signals: Sequence[str], *,
                 timeout: Duration = None) -> Signal | None:
        """Returns the first of these signals, or None after the timeout."""
        return _run_sync(self._wait_any_step(name, signals, timeout))

    @overload
    def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    def call(self, name: str, job: Submission[T], /, *, timeout: Duration = None,
             if_failed: Literal["wait", "throw"] = "wait") -> T: ...

    def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Submits the job once, and returns its result. Raises StepError if there will be none."""
        return _run_sync(self._call_one_step(name, job, args, kwargs))

    @overload
    def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                  if_failed: Literal["wait", "throw"] = "wait") -> list[T]: ...

    @overload
    def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                  if_failed: Literal["return"]) -> list[T | StepError]: ...

    def call_many(self, name: str, jobs: Iterable[Submission[Any]], **options: Any) -> Any:
        """As call(), for several prepared jobs. The results are in the order of the jobs."""
        return _run_sync(self._call_step(name, jobs, **options))


def _sleep(seconds: float) -> Awaitable[object]:
    if config.fake and seconds:  # a test may have frozen the event loop's clock
        return asyncio.to_thread(threading.Event().wait, seconds)
    return asyncio.sleep(seconds)


class AsyncSteps(_StepsBase):
    """`muster.current().asteps`: the same for coroutines. A step's function may be async."""

    @overload
    async def run(self, name: str, work: Callable[[str], Awaitable[T]], *,
                  attempts: int | None = None) -> T: ...

    @overload
    async def run(self, name: str, work: Callable[[str], T], *,
                  attempts: int | None = None) -> T: ...

    async def run(self, name: str, work: Any, *, attempts: int | None = None) -> Any:
        return await self._run_step(name, work, attempts)

    async def sleep(self, name: str, duration: Duration | datetime) -> None:
        await self._sleep_or_wait_step(name, "sleep", duration)

    async def wait(self, name: str, *, signal: str | None = None, timeout: Duration = None) -> Any:
        signals = None if signal is None else [signal]
        return await self._sleep_or_wait_step(name, "wait", timeout, signals)

    async def wait_any(self, name: str, signals: Sequence[str], *,
                       timeout: Duration = None) -> Signal | None:
        return await self._wait_any_step(name, signals, timeout)

    @overload
    async def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    async def call(self, name: str, job: Submission[T], /, *, timeout: Duration = None,
                   if_failed: Literal["wait", "throw"] = "wait") -> T: ...

    async def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        return await self._call_one_step(name, job, args, kwargs)

    @overload
    async def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                        if_failed: Literal["wait", "throw"] = "wait") -> list[T]: ...

    @overload
    async def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                        if_failed: Literal["return"]) -> list[T | StepError]: ...

    async def call_many(self, name: str, jobs: Iterable[Submission[Any]], **options: Any) -> Any:
        return await self._call_step(name, jobs, **options)

    async def _call_blocking(self, function: Callable[..., T], *args: object) -> T:
        context = contextvars.copy_context()  # for the hooks around a submit
        return await self._defer_cancel(asyncio.wrap_future(
            get_outbox().step_threads.submit(lambda: context.run(function, *args))))

    async def _pause(self, seconds: float) -> None:
        self._run.raise_if_stopped()
        await self._defer_cancel(_sleep(seconds))

    async def _defer_cancel(self, awaitable: Awaitable[T]) -> T:
        """Gives way only to a stop, since the step must know what is stored before it ends."""
        future = asyncio.ensure_future(awaitable)
        while True:
            try:
                return await asyncio.shield(future)
            except asyncio.CancelledError as cancel:
                if self._run._stop_reason or future.cancelled():
                    future.cancel()
                    raise
                self._step_task().cancel = cancel

    async def _perform_step(self, name: str, type: str, begin: Begin,
                            convert: Callable[[Row], Any]) -> Any:
        """First lets the steps end that the handler has cancelled without awaiting them."""
        tasks, task = self._journal.tasks, current_task()
        tasks[task] = own = StepTask()
        try:
            if len(tasks) > 1 and not hasattr(task, "cancelling"):
                await self._pause(0)  # Python 3.10 shows a cancel only once it has arrived
            while not own.cancel and any(map(StepTask.is_cancelled, [*tasks.values()])):
                await self._pause(POLL_PAUSE)
            return await super()._perform_step(name, type, begin, convert)
        except asyncio.CancelledError as cancel:
            self._journal.cancels[cancel] = name
            raise
        finally:
            tasks.pop(task, None)

    async def _note_abort(self, name: str, error: BaseException) -> None:
        if not isinstance(error, asyncio.CancelledError):
            return await super()._note_abort(name, error)
        self._step_task().cancel = error
        owner, handler = list_owners(current_task())[-1], self._run._task
        others = asyncio.all_tasks()
        in_steps = {list_owners(task)[-1] for task in [*self._journal.tasks]}

        def has_reached(task: Any) -> bool:
            """Once the owner has ended, any task that was not in a step may have awaited it."""
            siblings = (in_steps if owner.done() else others) - {owner, handler}
            return not task or list_owners(task)[-1] not in siblings
        limits = await self._defer_cancel(list_limits(current_task(), handler))
        when = f"cancelled within {int(time.monotonic() - self._journal.began) + 1} s"
        reasons = [f"TimeoutError: {when} by time limit {number}"
                   for number, (is_expiring, _) in enumerate(limits, 1) if is_expiring]
        self._journal.aborted[name] = [f"CancelledError: {when}", *reasons][-1], has_reached

    async def _replay_cancel(self, name: str, reason: str) -> None:
        if not (match := _CANCELLED.fullmatch(reason)):
            return
        journal, own, limit = self._journal, self._step_task(), int(match[2] or 0)
        for _ in range(round((int(match[1]) + _CANCEL_MARGIN) / POLL_PAUSE)):
            if own.cancel:
                break
            if journal.is_closed or journal.ending is not None:
                await self._await_parallel_steps()
                raise EndOfRun(name)
            await self._pause(POLL_PAUSE)  # also lets other steps within the limit be replayed
            if limit:
                limits = await self._defer_cancel(list_limits(current_task(), self._run._task))
                with suppress(IndexError, RuntimeError, asyncio.InvalidStateError):  # it has ended
                    limits[limit - 1][1]()
                limit = 0
        if own.cancel:
            raise own.cancel

    async def _reopen_handled_step(self, snooze: Snooze) -> None:
        """Opens a step again if the handler has snoozed while it handled the step's cancel."""
        error, journal = snooze.__context__, self._journal
        while error and isinstance(error.__context__, asyncio.CancelledError):
            error = error.__context__
        name = isinstance(error, asyncio.CancelledError) and journal.cancels.get(error)
        if name and name not in journal.aborted and not (journal.ending or self._run._stop_reason):
            await self._write_mark(name, "open", "CancelledError", "the handler tries it again")

    async def _finish_steps(self) -> None:
        """Waits for the steps that the handler has left running. A stop cancels them."""
        journal = self._journal
        journal.is_closed = True
        while journal.tasks or not journal.idle.done():
            for task, step in journal.tasks.copy().items():
                if self._run.stopping and not step.is_cancelled():
                    step.cancel = asyncio.CancelledError()
                    task.get_loop().call_soon_threadsafe(task.cancel)
            with suppress(asyncio.CancelledError):
                await _sleep(POLL_PAUSE)

    async def _await_parallel_steps(self) -> None:
        """Waits for the other steps, which a TaskGroup would cancel as soon as this one raises."""
        await asyncio.wrap_future(self._journal.idle)
