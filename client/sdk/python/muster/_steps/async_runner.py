"""Steps under asyncio, where a cancel can arrive at any `await`.

A handler may catch a cancel and take another path, which every later run must then take too.
So only a step's function is cancelled, never a request to muster. The handler's next step stores
that cancel, and a replay raises it again instead of calling the function.
"""
import asyncio
import contextvars
import re
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from .._backend import current_backend
from .._errors import Snooze
from .._transport.outbox import get_outbox
from .._worker.state import POLL_PAUSE
from .journal import Abort, Row, StepTask, Task, current_task
from .runner import Begin, Convert, StepRunner, T
from .time_limits import TimeLimit, list_limits, list_owners

_CANCEL_MARGIN = 5  # seconds by which a replay may cancel a step later than the first run did
_HEAD_START = 10  # iterations of the loop, in which a value passes through wait() or gather()
_CANCELLED = re.compile(r"\w+: cancelled within (?P<seconds>\d+) s( by time limit (?P<limit>\d+))?")


def _describe_cancel(seconds: int, limits: list[TimeLimit]) -> str:
    """Returns the reason that is stored, and that a replay parses with _CANCELLED."""
    if expiring := [number for number, limit in enumerate(limits, 1) if limit.is_expiring]:
        return f"TimeoutError: cancelled within {seconds} s by time limit {expiring[-1]}"
    return f"CancelledError: cancelled within {seconds} s"


async def _spin_loop() -> None:
    for _ in range(_HEAD_START):
        await asyncio.sleep(0)


class AsyncStepRunner(StepRunner):
    _is_async = True

    async def _perform_step(self, name: str, type: str, begin: Begin, convert: Convert) -> Any:
        """First lets the steps end that the handler has cancelled without awaiting them."""
        tasks, task = self._journal.tasks, current_task()
        tasks[task] = own = StepTask(self._journal.order.returns)
        try:
            if len(tasks) > 1 and not hasattr(task, "cancelling"):
                await self.pause(0)  # Python 3.10 shows a cancel only once it has arrived
            while not own.cancel and any(step.is_cancelled() for step in list(tasks.values())):
                await self.pause(POLL_PAUSE)
            return await super()._perform_step(name, type, begin, convert)
        except asyncio.CancelledError as cancel:
            self._journal.cancels[cancel] = name
            raise
        finally:
            tasks.pop(task, None)

    async def _take_turn(self, row: Row) -> None:
        """A closed step raises a cancel only if every later run will see that cancel too."""
        name, own = row["name"], self._journal.current_step_task()
        was_cancelled = own.is_cancelled()
        await super()._take_turn(row)
        if row["state"] == "open" or not own.is_cancelled():
            return
        self._run.raise_if_stopped()
        replayed = self._load_rows()[name]
        if not replayed or replayed["state"] == "open":
            raise Snooze("100ms")
        has_lost_race = self._journal.order.returns > own.earlier_returns + 1
        if own.cancel and (has_lost_race or not was_cancelled) and not await self._is_timing_out():
            raise own.cancel
        if was_cancelled:  # this may recur, so it uses an attempt
            raise TimeoutError(f"step {name}: cancelled before its stored outcome was read")
        # Only the wait for its turn has made the step late, so it returns its value.

    async def _is_timing_out(self) -> bool:
        return any(limit.is_expiring for limit in await self._list_limits())

    async def _note_abort(self, name: str, error: BaseException) -> None:
        if not isinstance(error, asyncio.CancelledError):
            return await super()._note_abort(name, error)
        self._journal.current_step_task().cancel = error
        may_have_reached = self._trace_cancel()
        seconds = int(time.monotonic() - self._journal.began) + 1
        reason = _describe_cancel(seconds, await self._list_limits())
        self._journal.aborts[name] = Abort(reason, may_have_reached)

    def _trace_cancel(self) -> Callable[[Task | None], bool]:
        """Returns a test of whether a task may know that the current one was cancelled.

        The cancelled task, the handler and tasks that start later may know. Once the cancelled
        task has ended, so may any task that was not in a step, since it could have awaited it.
        """
        cancelled, handler = list_owners(current_task())[-1], self._run.task
        existing = asyncio.all_tasks()
        in_steps = {list_owners(task)[-1] for task in list(self._journal.tasks)}

        def may_have_reached(task: Task | None) -> bool:
            unaware = (in_steps if cancelled.done() else existing) - {cancelled, handler}
            return task is None or list_owners(task)[-1] not in unaware
        return may_have_reached

    async def _list_limits(self) -> list[TimeLimit]:
        """Looks from a new task, since only a suspended task shows what it awaits."""
        return await self._defer_cancel(list_limits(current_task(), self._run.task))

    async def _replay_given_up_step(self, name: str, reason: str) -> None:
        if match := _CANCELLED.fullmatch(reason):
            await self._await_cancel(name, int(match["seconds"]), int(match["limit"] or 0))
        await super()._replay_given_up_step(name, reason)

    async def _await_cancel(self, name: str, seconds: int, limit_number: int) -> None:
        """Raises the step's cancel when it comes again, or returns if it is overdue."""
        own = self._journal.current_step_task()
        for poll in range(round((seconds + _CANCEL_MARGIN) / POLL_PAUSE)):  # clocks may be frozen
            if own.cancel:
                break
            if self.is_run_over():
                await self._end_run(name)
            await self.pause(POLL_PAUSE)
            if limit_number and poll == 0:  # the pause has let the limit's other steps replay
                await self._journal.order.await_quiet(self)
                limits = await self._list_limits()
                with suppress(IndexError, RuntimeError, asyncio.InvalidStateError):  # it has ended
                    limits[limit_number - 1].expire()
        if own.cancel:
            raise own.cancel

    async def reopen_handled_step(self, snooze: Snooze) -> None:
        """Opens a given-up step again if the handler has snoozed while it handled its cancel."""
        error, journal = snooze.__context__, self._journal
        while error and isinstance(error.__context__, asyncio.CancelledError):
            error = error.__context__  # asyncio wraps the step's cancel, such as in a TimeoutError
        name = journal.cancels.get(error) if isinstance(error, asyncio.CancelledError) else None
        if name and name not in journal.aborts and not (journal.ending or self._run.stop_reason):
            await self._write_mark(name, "open", "CancelledError", "the handler tries it again")

    async def join_steps(self) -> None:
        """Waits for the steps that the handler has left running. A stop cancels them."""
        journal = self._journal
        journal.is_closed = True
        while journal.tasks or not journal.idle.done():
            for task, step in journal.tasks.copy().items():
                if task and self._run.stopping and not step.is_cancelled():
                    step.cancel = asyncio.CancelledError()
                    task.get_loop().call_soon_threadsafe(task.cancel)
            with suppress(asyncio.CancelledError):
                await current_backend().pause(POLL_PAUSE)

    async def _await_parallel_steps(self) -> None:
        """Waits for the other steps, which a TaskGroup would cancel as soon as this one raises."""
        await asyncio.wrap_future(self._journal.idle)

    async def _call_blocking(self, function: Callable[..., T], *args: object) -> T:
        context = contextvars.copy_context()  # for the hooks around a submit
        return await self._defer_cancel(asyncio.wrap_future(
            get_outbox().step_threads.submit(lambda: context.run(function, *args))))

    async def pause(self, seconds: float) -> None:
        self._run.raise_if_stopped()
        await self._defer_cancel(current_backend().pause(seconds))

    async def await_future(self, future: Future[None]) -> None:
        await self._defer_cancel(asyncio.wrap_future(future))

    async def let_tasks_run(self) -> None:
        await self._defer_cancel(_spin_loop())

    async def _defer_cancel(self, awaitable: Awaitable[T]) -> T:
        """Awaits it to its end, and keeps a cancel for later. Only a stop of the job interrupts."""
        future = asyncio.ensure_future(awaitable)
        while True:
            try:
                return await asyncio.shield(future)
            except asyncio.CancelledError as cancel:
                if self._run.stop_reason or future.cancelled():
                    future.cancel()
                    raise
                self._journal.current_step_task().cancel = cancel
