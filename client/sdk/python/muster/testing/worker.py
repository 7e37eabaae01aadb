"""The fake's worker: chooses the jobs to run, and performs them as the real worker does."""
import asyncio
import copy
from collections.abc import Iterable, Iterator
from datetime import datetime, timezone
from functools import partial
from typing import Any

from .._config import config
from .._info import Attempt, JobInfo
from .._job import Job, handler_of, index_by_kind, registry
from .._steps.calls import collector
from .._worker.perform import aperform, perform
from .._worker.run import Run, state_of
from .broker import FakeBroker
from .job import MAX_ATTEMPTS, FakeJob, apply_report_or_answer

_RUNS_MAX = 10_000


class FakeWorker:
    def __init__(self, broker: FakeBroker, handlers: Iterable[Job[..., Any]]) -> None:
        self._broker = broker
        self._handlers = list(handlers)

    def run_to_end(self, id: str) -> JobInfo:
        for job in self._jobs_to_run_until_ended(self._broker.find_job(id)):
            self.run_attempt(job)
        return self._broker.copy_job(id)

    async def arun_to_end(self, id: str) -> JobInfo:
        for job in self._jobs_to_run_until_ended(self._broker.find_job(id)):
            await self.arun_attempt(job)
        return self._broker.copy_job(id)

    def yield_inline_jobs_then_raise(self, older: set[str]) -> Iterator[FakeJob]:
        """Yields the new jobs, with their failure handlers, and then raises the first error."""
        errors = []
        for job in self.runnable_jobs(older):
            if not job.attempts or job.state == "ready":  # else a nested submit has run it
                yield job
                errors.append(self._broker.raised[job.id])
        for error in errors:
            if error is not None:
                raise error

    def runnable_jobs(self, skipped: Iterable[str] = ()) -> Iterator[FakeJob]:
        """Yields each runnable job once, and again whenever one of its steps has woken it."""
        skipped = set(skipped)
        ran = skipped.copy()
        limit = len(self._broker.jobs) + _RUNS_MAX
        while due := [job for job in self._broker.all
                      if job.id not in skipped and (job.id not in ran or job.state == "ready")
                      and self._broker.runnable_job_or_blocker(job) is job]:
            for job in due:
                if len(ran) == limit:
                    raise RuntimeError("possible infinite loop: jobs keep submitting more jobs")
                ran.add(job.id)
                if not job.ended:
                    yield job

    def _jobs_to_run_until_ended(self, goal: FakeJob) -> Iterator[FakeJob]:
        """Yields the jobs to run until `goal` has ended: those ahead of it, and the job itself."""
        for _ in range(len(self._broker.jobs) + _RUNS_MAX):
            if goal.ended:
                return
            if job := self._broker.runnable_job_or_blocker(goal):
                yield job
                continue
            if self._broker.steps.awaited:  # any job may send a signal
                handlers = self._handlers_by_kind()
                unhandled = (job.id for job in self._broker.all if job.kind not in handlers)
                yield from self.runnable_jobs(skipped=unhandled)
            if not (goal.ended or self._broker.runnable_job_or_blocker(goal)
                    or self._broker.steps.time_out_first_wait()):
                raise RuntimeError(f"job {goal.id} ({goal.kind}) is blocked waiting for a signal, "
                                   "or for a parked or running job")
        raise RuntimeError(f"job {goal.id} ({goal.kind}) did not finish after {_RUNS_MAX} runs")

    def _handlers_by_kind(self) -> dict[str, Job[..., Any]]:
        return index_by_kind([collector, *registry.values(), *self._handlers])

    def _begin_attempt(self, job: FakeJob) -> Run:
        if not (handler := self._handlers_by_kind().get(job.kind)):
            raise LookupError(f"no handler found for job kind {job.kind}; "
                              "import the module that defines it")
        job.state, job.started_at = "running", job.started_at or datetime.now(timezone.utc)
        job.attempts.append(Attempt(len(job.attempts) + 1))
        line = {"max_attempts": MAX_ATTEMPTS, **job.options, **vars(job), "attempts": None,
                "steps": None, "attempt": job.failures + 1,
                "token": f"{job.id}.{len(job.attempts)}"}
        run = Run(copy.deepcopy(line), handler_of(handler), partial(apply_report_or_answer, job))
        state = self._broker.runs[job.id] = state_of(run)
        state.outer_transactions = config.integration.open_transactions()
        return run

    def run_attempt(self, job: FakeJob) -> FakeJob:
        answer = perform(self._begin_attempt(job))
        return self._broker.end_attempt(job, answer)

    async def arun_attempt(self, job: FakeJob) -> FakeJob:
        run = self._begin_attempt(job)
        handler = state_of(run).handler
        if handler and handler.is_async:
            attempt = aperform(run)
        else:
            attempt = config.integration.sync_to_async(perform)(run)
        answer = await asyncio.create_task(attempt)
        return self._broker.end_attempt(job, answer)
