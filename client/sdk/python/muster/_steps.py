"""Durable steps, as a handler uses them. The manual is docs/steps.md.

The logic is written once, as coroutines. Those of `Steps` block instead of suspending, so they
need no event loop.
"""
from __future__ import annotations

import asyncio
import contextvars
import inspect
import logging
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from contextlib import ExitStack, suppress
from datetime import timedelta
from functools import partial
from typing import Any, ParamSpec, TypeVar, overload

from ._calls import check_child, submit_call_jobs
from ._client import Submission
from ._config import config
from ._errors import (
    Discard, EndOfRun, InvalidError, MusterError, Park, Release, Snooze, StepError,
    unwrap_control_error,
)
from ._job import Job
from ._journal import Journal, Row
from ._options import Duration, to_milliseconds
from ._outbox import get_outbox
from ._rows import check_step_name, read_step_rows, write_step_row
from ._run import Run, _check_fits_channel, error_code_and_message
from ._values import dump_lossless, hints_of, load, load_result

P = ParamSpec("P")
T = TypeVar("T")
Begin = Callable[[Row | None], Awaitable[Row]]  # gets the step's open row, and returns the new one

_STEPS_MAX = 1000
_current_step = contextvars.ContextVar[tuple[Journal | None, str]](
    "muster.step", default=(None, ""))


def list_atomic_blocks(run: Run | None = None) -> list[Any]:
    """Django's open atomic blocks in this thread, except a TestCase's and those around `run`."""
    db = sys.modules.get("django.db")
    if not db or sys.modules["django"].VERSION < (4, 1) or not (
            sys.modules["django.conf"].settings.configured):
        return []
    return [block for connection in db.connections.all(initialized_only=True)
            for block in connection.atomic_blocks
            if not block._from_testcase and not (run and block in run._outer_blocks)]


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

    async def _perform_step(self, name: str, type: str, begin: Begin,
                            convert: Callable[[Any], Any] = lambda result: result) -> Any:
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
                    value = convert(row["result"]) if row["state"] == "done" else None
            except Exception as error:
                journal.set_ending_exception(_misuse_to_park(name, error))
        if journal.ending is not None:
            if _current_step.get()[0] is not journal:  # a nested step would await its outer one
                await self._await_parallel_steps()
            raise EndOfRun(name)
        if row["state"] == "failed":
            raise StepError(name, row["error"]["code"], row["error"]["message"])
        return value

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
        if row and row["state"] != "open":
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

    async def _run_step(self, name: str, work: Callable[[str], Any], attempts: int | None) -> Any:
        hint = _return_annotation(work)

        async def run_and_store_work(row: Row | None) -> Row:
            if not callable(work):
                raise InvalidError(f"{work!r} is not a function; use `lambda key: ...`")
            if attempts is not None and (type(attempts) is not int or attempts < 1):
                raise InvalidError(f"attempts is {attempts!r}; use a whole number from 1")
            if config.is_draining and self._journal.has_worked:  # each run gets one step further
                raise Release
            began = time.monotonic()
            value, error = await self._call_work(name, work)
            took_ms = round(1000 * (time.monotonic() - began))
            if error is not None:
                tries = 1 + (row["tries"] if row else 0)
                is_last = attempts is not None and (
                    tries >= attempts or isinstance(unwrap_control_error(error), Park))
                return await self._fail_step_or_end_run(name, error, is_last, took_ms)
            assert self._run._job
            result = dump_lossless(value, hint, "the value", keep_unset=self._run._job._keep_unset)
            _check_fits_channel(result, "the value")
            self._journal.has_worked = True
            return await self._write_row(name, "run", "done", result=result, took_ms=took_ms)
        return await self._perform_step(name, "run", run_and_store_work,
                                        lambda data: load(data, hint, "the value"))

    async def _call_work(self, name: str,
                         work: Callable[[str], Any]) -> tuple[Any, Exception | None]:
        """Returns the function's value, or its error."""
        outside = _current_step.set((self._journal, name))
        try:
            value = work(f"{self._run.id}/{name}")
            if inspect.isawaitable(value) and isinstance(self, AsyncSteps):
                value = await value
        except Exception as error:
            self._run._exit_if_forked(error)
            return None, error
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
            row = await self._write_row(name, "run", "failed" if is_last else "open",
                                        error=error_code_and_message(unwrap_control_error(error)),
                                        took_ms=took_ms)
            if row["state"] != "open":
                return row
        self._journal.set_ending_exception(error)
        raise EndOfRun(name)

    async def _sleep_or_wait_step(self, name: str, type: str, duration: Duration) -> Any:
        async def write_open_row(row: Row | None) -> Row:
            if duration is None and type == "wait":
                return await self._write_row(name, type, "open")
            # The time until a deadline is negative when a run computes it again after the wait.
            left = max(duration, timedelta()) if isinstance(duration, timedelta) else duration
            timeout_ms = to_milliseconds(left, "the time")
            return await self._write_row(name, type, "open", timeout_ms=timeout_ms)
        return await self._perform_step(name, type, write_open_row)

    async def _call_step(self, name: str, jobs: Iterable[Submission[Any]]) -> list[Any]:
        try:
            children = [*map(check_child, jobs)]
        except (InvalidError, TypeError) as error:
            children = []
            self._journal.set_ending_exception(_misuse_to_park(name, InvalidError(str(error))))

        async def open_row_and_submit_jobs(row: Row | None) -> Row:
            if not row and not children:
                return await self._write_row(name, "call", "done", result=[])
            row = await self._write_row(name, "call", "open")
            if row["state"] == "open":
                await self._call_blocking(submit_call_jobs, self._run, name, row["origin"],
                                          children)
            return row

        def load_results(results: Any) -> list[Any]:
            if not isinstance(results, list):
                raise InvalidError("a signal has closed it with a value that is not a list")
            if len(results) != len(children):  # an earlier run had other jobs, whose types are lost
                return results
            return [load_result(result, child.result_type, f"the result of {child.kind}")
                    for result, child in zip(results, children)]
        results: list[Any] = await self._perform_step(name, "call", open_row_and_submit_jobs,
                                                      load_results)
        return results


def _misuse_to_park(name: str, error: Exception) -> Exception:
    """Turns a misuse of steps into a Park, since another attempt would only repeat it."""
    if isinstance(error, MusterError) and error.code in ("invalid", "too_big"):
        shown = name if str(name).isprintable() else ascii(name)
        return Park(f"step {shown}: {str(error).removeprefix(f'step {name}: ')}", "invalid_step")
    return error


def _run_sync(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Runs a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value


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

    def sleep(self, name: str, duration: Duration) -> None:
        """Ends this run. The job continues here after `duration`."""
        _run_sync(self._sleep_or_wait_step(name, "sleep", duration))

    def wait(self, name: str, *, timeout: Duration = None) -> Any:
        """Returns the value of the signal `name` as JSON, or None after the timeout."""
        return _run_sync(self._sleep_or_wait_step(name, "wait", timeout))

    @overload
    def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    def call(self, name: str, job: Submission[T], /) -> T: ...

    def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Submits the job once, and returns its result. Raises StepError if there will be none."""
        return self.call_many(name, _prepare_child(job, args, kwargs))[0]

    def call_many(self, name: str, jobs: Iterable[Submission[T]]) -> list[T]:
        """As call(), for several prepared jobs. The results are in the order of the jobs."""
        results: list[T] = _run_sync(self._call_step(name, jobs))
        return results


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

    async def sleep(self, name: str, duration: Duration) -> None:
        await self._sleep_or_wait_step(name, "sleep", duration)

    async def wait(self, name: str, *, timeout: Duration = None) -> Any:
        return await self._sleep_or_wait_step(name, "wait", timeout)

    @overload
    async def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    async def call(self, name: str, job: Submission[T], /) -> T: ...

    async def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        return (await self.call_many(name, _prepare_child(job, args, kwargs)))[0]

    async def call_many(self, name: str, jobs: Iterable[Submission[T]]) -> list[T]:
        return await self._call_step(name, jobs)

    async def _call_blocking(self, function: Callable[..., T], *args: object) -> T:
        context = contextvars.copy_context()  # for the hooks around a submit
        return await asyncio.wrap_future(
            get_outbox().step_threads.submit(lambda: context.run(function, *args)))

    async def _await_parallel_steps(self) -> None:
        """Waits for the other steps, which a TaskGroup would cancel as soon as this one raises."""
        await asyncio.wrap_future(self._journal.idle)
