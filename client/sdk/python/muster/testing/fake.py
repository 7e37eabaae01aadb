"""The fake, as a test uses it."""
from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Protocol

from .._config import config
from .._job import Job
from .backend import FakeBackend
from .broker import FakeBroker
from .job import FakeJob


class _DjangoTask(Protocol):
    """What Django's @task returns. Its `module_path` is the kind of its jobs."""

    @property
    def module_path(self) -> str: ...


class Fake:
    """Takes all submits of the process while it is entered. `jobs` win over registered ones.

    A Django task can be used instead of a job in `jobs` and in args_of().
    With `inline`, a submit gives its job an attempt at once, and raises what the job raises.
    """

    def __init__(self, jobs: Iterable[Job[..., Any] | _DjangoTask] = (), *,
                 inline: bool = False) -> None:
        self.inline = inline
        handlers = map(config.integration.job_of, jobs)
        self._broker = FakeBroker()
        self._backend = FakeBackend(self._broker, handlers, is_inline=lambda: self.inline)
        self._worker = self._backend.worker
        self.clear()

    def __enter__(self) -> Fake:
        self._outer = config.entered_fake
        config.entered_fake = self._backend
        return self

    def __exit__(self, *exception: object) -> None:
        config.entered_fake = self._outer

    def clear(self) -> None:
        """Forgets all jobs, keys, batches and schedules."""
        self._broker.clear()
        self.schedules = self._broker.schedules.entries  # by name, as muster would get them

    @property
    def all(self) -> list[FakeJob]:
        """Every job that was submitted, in order."""
        return self._broker.all

    def args_of(self, job: Job[..., Any] | _DjangoTask | str) -> list[Any]:
        """The args of the submitted jobs of this kind, as JSON."""
        if isinstance(job, str):
            kind = job
        else:
            kind = job.module_path if hasattr(job, "module_path") else job.kind
        return [each.args for each in self.all if each.kind == kind]

    def run(self) -> list[FakeJob]:
        """Runs each waiting job once, including any that those jobs submit, and returns them.

        A job with steps keeps running until it finishes or has to wait for a signal.
        """
        ran = {job.id: self._worker.run_attempt(job) for job in self._worker.runnable_jobs()}
        return list(ran.values())

    async def arun(self) -> list[FakeJob]:
        """As run(), with `async def` on the test's event loop."""
        ran = {job.id: await self._worker.arun_attempt(job) for job in self._worker.runnable_jobs()}
        return list(ran.values())
