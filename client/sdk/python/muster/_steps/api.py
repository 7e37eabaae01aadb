"""Durable steps, as a handler uses them. The manual is docs/steps.md."""
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from datetime import datetime
from typing import Any, Literal, ParamSpec, TypeVar, cast, overload

from .._client import Submission
from .._errors import StepError
from .._job import Job
from .._options import Duration
from .._worker.state import RunState
from .async_runner import AsyncStepRunner
from .journal import Journal
from .runner import Signal, StepRunner

P = ParamSpec("P")
T = TypeVar("T")


def _run_sync(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        while True:
            coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)


class Steps:
    """`muster.current().steps`. Any thread of the job may use it.

    A step that is closed returns its stored value. One that has to wait, fails or is misused ends
    the run with an exception that `except Exception` does not catch.
    """

    def __init__(self, run: RunState, journal: Journal) -> None:
        self._runner = StepRunner(run, journal)

    def run(self, name: str, work: Callable[[str], T], *, attempts: int | None = None) -> T:
        """Calls `work(key)`, and returns its value once that is on disk.

        An error fails the job's attempt. The error of try number `attempts` raises StepError.
        """
        value: T = _run_sync(self._runner.run(name, work, attempts))
        return value

    def sleep(self, name: str, duration: Duration | datetime) -> None:
        """Ends this run. The job continues here after `duration`, or at that time."""
        _run_sync(self._runner.sleep(name, duration))

    def wait(self, name: str, *, signal: str | None = None, timeout: Duration = None) -> Any:
        """Returns the JSON value of `signal` (by default `name`), or None after the timeout."""
        return _run_sync(self._runner.wait(name, signal, timeout))

    def wait_any(self, name: str, signals: Sequence[str], *,
                 timeout: Duration = None) -> Signal | None:
        """Returns the first of these signals, or None after the timeout."""
        return _run_sync(self._runner.wait_any(name, signals, timeout))

    @overload
    def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    def call(self, name: str, job: Submission[T], /, *, timeout: Duration = None,
             if_failed: Literal["wait", "throw"] = "wait") -> T: ...

    def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Submits the job once, and returns its result. Raises StepError if there will be none."""
        return _run_sync(self._runner.call(name, job, args, kwargs))

    @overload
    def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                  if_failed: Literal["wait", "throw"] = "wait") -> list[T]: ...

    @overload
    def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                  if_failed: Literal["return"]) -> list[T | StepError]: ...

    def call_many(self, name: str, jobs: Iterable[Submission[Any]], **options: Any) -> Any:
        """As call(), for several prepared jobs. The results are in the order of the jobs."""
        return _run_sync(self._runner.call_many(name, jobs, **options))


class AsyncSteps:
    """`muster.current().asteps`: the same for coroutines. A step's function may be async."""

    def __init__(self, run: RunState, journal: Journal) -> None:
        self._runner = AsyncStepRunner(run, journal)

    @overload
    async def run(self, name: str, work: Callable[[str], Awaitable[T]], *,
                  attempts: int | None = None) -> T: ...

    @overload
    async def run(self, name: str, work: Callable[[str], T], *,
                  attempts: int | None = None) -> T: ...

    async def run(self, name: str, work: Any, *, attempts: int | None = None) -> Any:
        return await self._runner.run(name, work, attempts)

    async def sleep(self, name: str, duration: Duration | datetime) -> None:
        await self._runner.sleep(name, duration)

    async def wait(self, name: str, *, signal: str | None = None, timeout: Duration = None) -> Any:
        return await self._runner.wait(name, signal, timeout)

    async def wait_any(self, name: str, signals: Sequence[str], *,
                       timeout: Duration = None) -> Signal | None:
        return await self._runner.wait_any(name, signals, timeout)

    @overload
    async def call(self, name: str, job: Job[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    async def call(self, name: str, job: Submission[T], /, *, timeout: Duration = None,
                   if_failed: Literal["wait", "throw"] = "wait") -> T: ...

    async def call(self, name: str, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        return await self._runner.call(name, job, args, kwargs)

    @overload
    async def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                        if_failed: Literal["wait", "throw"] = "wait") -> list[T]: ...

    @overload
    async def call_many(self, name: str, jobs: Iterable[Submission[T]], *, timeout: Duration = None,
                        if_failed: Literal["return"]) -> list[T | StepError]: ...

    async def call_many(self, name: str, jobs: Iterable[Submission[Any]], **options: Any) -> Any:
        return await self._runner.call_many(name, jobs, **options)
