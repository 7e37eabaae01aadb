"""A fake for unit tests: jobs stay in memory, and run when the test says so."""
from __future__ import annotations

import asyncio
import copy
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Protocol

from .._config import config
from .._errors import MusterError
from .._info import Attempt, BatchInfo, JobInfo, State
from .._job import Job, index_by_kind, registry
from .._steps.calls import collector
from .._steps.rows import list_atomic_blocks
from .._transport.outbox import Entry
from .._values import to_json
from .._worker.run import Line, Run
from .steps import FakeSteps

__all__ = ["Fake", "FakeJob"]

_RUNS_MAX = 10_000
_MAX_ATTEMPTS = 25
_OUTCOMES: dict[str, tuple[str, State]] = {
    "ok": ("completed", "completed"), "error": ("failed", "scheduled"),
    "park": ("failed", "parked"), "snooze": ("snoozed", "scheduled"),
    "hold": ("snoozed", "scheduled"), "discard": ("cancelled", "cancelled"),
}


@dataclass
class FakeJob(JobInfo):
    """A job in the fake. `options` has those that were set, as muster would get them."""

    options: dict[str, Any] = field(default_factory=dict)

    def _apply_report_or_answer(self, line: Line) -> None:
        """Applies a report or the answer of the current attempt."""
        attempt = self.attempts[-1]
        self.checkpoint = line.get("checkpoint", self.checkpoint)
        if "log" in line:
            attempt.log = (attempt.log or "") + line["log"]
        if progress := line.get("progress"):
            if progress.get("total"):
                progress["percent"] = 100 * progress.get("done", 0) / progress["total"]
            self.progress = dict.fromkeys(("done", "total", "percent", "text")) | progress
        for answer in line.keys() & _OUTCOMES:
            attempt.outcome, self.state = _OUTCOMES[answer]
            if answer == "ok":
                self.result, self.error = line[answer], None
            elif attempt.outcome == "failed":
                self.error = error = line[answer]
                attempt.code, attempt.message = error["code"], error["message"]
                self.failures += 1
                if self.failures >= self.options.get("max_attempts", _MAX_ATTEMPTS):
                    self.state = "parked"
            self.finished_at = datetime.now(timezone.utc) if self.ended else None

    @property
    def _is_grouped_by_unique_key(self) -> bool:
        """A unique key without a group is also the group, with `ordered` and `skip_parked`."""
        return self.unique_key is not None and "group_key" not in self.options

    @property
    def _is_ordered(self) -> bool:
        return self.options.get("ordered") or self._is_grouped_by_unique_key

    def _has_freed_key(self, until: str | None) -> bool:
        """Whether the job has freed a key that was tied to it. No time passes in the fake."""
        is_over = until == "ended" or self.options.get("retain_for") == "0ms"
        return bool(until) and (self.state == "cancelled" or self.state == "completed" and is_over)

    @property
    def _holds_up_its_group(self) -> bool:
        if self.state == "parked":
            return not (self.options.get("skip_parked") or self._is_grouped_by_unique_key)
        return not self.ended


def _waiter_verdict(run_if: str | None, batches: list[BatchInfo]) -> str:
    """Returns "go" or "wait" for a job that waits for batches, or the code that cancels it."""
    completed = all(batch.state == "completed" for batch in batches)
    if run_if == "ended":
        return "wait" if any(batch.pending for batch in batches) else "go"
    if run_if == "failed":
        failed = any(batch.parked or batch.lost for batch in batches)
        return "go" if failed else "not_needed" if completed else "wait"
    if any(batch.lost for batch in batches):
        return "batch_failed"
    return "go" if completed else "wait"


class _DjangoTask(Protocol):
    """What Django's @task returns. Its `module_path` is the kind of its jobs."""

    @property
    def module_path(self) -> str: ...


def _to_job_definition(job: Job[..., Any] | _DjangoTask) -> Job[..., Any]:
    if not hasattr(job, "module_path"):
        return job
    from ..django._tasks import job_of  # only here, since Django may not be installed
    return job_of(job)


class Fake:
    """Takes all submits of the process while it is entered. `jobs` win over registered ones.

    A task of Django may stand for a job, in `jobs` and in args_of().
    With `inline`, a submit gives its job an attempt at once, and raises what the job raises.
    """

    def __init__(self, jobs: Iterable[Job[..., Any] | _DjangoTask] = (), *,
                 inline: bool = False) -> None:
        self._handlers, self.inline = [*map(_to_job_definition, jobs)], inline
        self.clear()

    def clear(self) -> None:
        """Forgets all jobs, keys, batches and schedules."""
        self.schedules: dict[str, dict[str, Any]] = {}  # by name, as muster would get them
        self._sources: dict[str, str] = {}  # the source of each schedule
        self._raised: dict[str, BaseException | None] = {}  # what each job's last attempt raised
        self._jobs: dict[str, FakeJob] = {}
        self._keys: dict[tuple[str, str], tuple[FakeJob, object, str | None]] = {}
        self._unique: dict[tuple[str, str, str | None], FakeJob] = {}
        self._groups: defaultdict[tuple[str, str | None], list[FakeJob]] = defaultdict(list)
        self._members: defaultdict[str, list[FakeJob]] = defaultdict(list)
        self._sealed: set[str] = set()
        self._waiters: dict[str, FakeJob] = {}
        self._runs: dict[str, Run] = {}
        self._steps = FakeSteps(self._find_job)

    def __enter__(self) -> Fake:
        self._outer, config.entered_fake = config.entered_fake, self
        return self

    def __exit__(self, *exception: object) -> None:
        config.entered_fake = self._outer

    @property
    def all(self) -> list[FakeJob]:
        """Every job that was submitted, in order."""
        return list(self._jobs.values())

    def args_of(self, job: Job[..., Any] | _DjangoTask | str) -> list[Any]:
        """The args of the submitted jobs of this kind, as JSON."""
        if isinstance(job, str):
            kind = job
        else:
            kind = job.module_path if hasattr(job, "module_path") else job.kind
        return [each.args for each in self.all if each.kind == kind]

    def run(self) -> list[FakeJob]:
        """Gives each waiting job one attempt, also those that these submit. Returns them.

        A job with steps goes on until it waits for a signal.
        """
        return [*{job.id: self._run_attempt(job) for job in self._runnable_jobs()}.values()]

    async def arun(self) -> list[FakeJob]:
        """As run(), with `async def` on the test's event loop."""
        return [*{job.id: await self._arun_attempt(job) for job in self._runnable_jobs()}.values()]

    def _run_to_end(self, id: str) -> JobInfo:
        for job in self._jobs_to_run_until_ended(self._find_job(id)):
            self._run_attempt(job)
        return self._copy_job(id)

    async def _arun_to_end(self, id: str) -> JobInfo:
        for job in self._jobs_to_run_until_ended(self._find_job(id)):
            await self._arun_attempt(job)
        return self._copy_job(id)

    def _yield_inline_jobs_then_raise(self, older: set[str]) -> Iterator[FakeJob]:
        """Yields the new jobs, with their failure handlers, and then raises the first error."""
        errors = []
        for job in self._runnable_jobs(older):
            if not job.attempts or job.state == "ready":  # else a nested submit has run it
                yield job
                errors.append(self._raised[job.id])
        for error in errors:
            if error is not None:
                raise error

    def _runnable_jobs(self, skipped: Iterable[str] = ()) -> Iterator[FakeJob]:
        """Yields each runnable job once, and again whenever one of its steps has woken it."""
        skipped = set(skipped)
        ran = skipped.copy()
        limit = len(self._jobs) + _RUNS_MAX
        while due := [job for job in self.all
                      if job.id not in skipped and (job.id not in ran or job.state == "ready")
                      and self._runnable_job_or_blocker(job) is job]:
            for job in due:
                if len(ran) == limit:
                    raise RuntimeError("the jobs submit more jobs without end")
                ran.add(job.id)
                if not job.ended:
                    yield job

    def _jobs_to_run_until_ended(self, goal: FakeJob) -> Iterator[FakeJob]:
        """Yields the jobs to run until `goal` has ended: those ahead of it, and the job itself."""
        for _ in range(len(self._jobs) + _RUNS_MAX):
            if goal.ended:
                return
            if job := self._runnable_job_or_blocker(goal):
                yield job
                continue
            if self._steps.awaited:  # any job may send a signal
                handlers = self._handlers_by_kind()
                unhandled = (job.id for job in self.all if job.kind not in handlers)
                yield from self._runnable_jobs(skipped=unhandled)
            if not (goal.ended or self._runnable_job_or_blocker(goal)
                    or self._steps.time_out_first_wait()):
                raise RuntimeError(f"job {goal.id} ({goal.kind}) waits for a parked or running "
                                   "job, or for a signal")
        raise RuntimeError(f"job {goal.id} ({goal.kind}) has not ended after {_RUNS_MAX} runs")

    def _runnable_job_or_blocker(self, job: FakeJob, seen: tuple[str, ...] = ()) -> FakeJob | None:
        """Returns this job if it can run now, or else a runnable job that it waits for, or None."""
        if job.ended or job.id in self._runs or job.id in seen:
            return None
        if step := self._steps.awaited.get(job.id):
            ahead = [each for each in self.all if each.after == [f"{job.id}/{step.origin}"]]
        elif job.id in self._waiters:
            ahead = [member for name in job.after or () for member in self._members[name]]
        else:
            group = self._groups[job.queue, job.group_key] if job._is_ordered else [job]
            ahead = [next(each for each in group if each._holds_up_its_group)]
            if ahead[0] is job:
                return job
        for each in ahead:
            if runnable := self._runnable_job_or_blocker(each, (*seen, job.id)):
                return runnable
        return None

    def _counted_as(self, job: FakeJob) -> str:
        """Returns the field of QueueInfo that counts this job."""
        is_in_line = job.state == "ready" and job._is_ordered
        group = self._groups[job.queue, job.group_key] if is_in_line else []
        first = next((each for each in group if each._holds_up_its_group), job)
        return "blocked" if job.id in self._waiters or first is not job else job.state

    def _handlers_by_kind(self) -> dict[str, Job[..., Any]]:
        return index_by_kind([collector, *registry.values(), *self._handlers])

    def _begin_attempt(self, job: FakeJob) -> Run:
        if not (handler := self._handlers_by_kind().get(job.kind)):
            raise LookupError(f"{job.kind} has no handler; import the module that defines it")
        job.state, job.started_at = "running", job.started_at or datetime.now(timezone.utc)
        job.attempts.append(Attempt(len(job.attempts) + 1))
        line = {"max_attempts": _MAX_ATTEMPTS, **job.options, **vars(job), "attempts": None,
                "steps": None, "attempt": job.failures + 1,
                "token": f"{job.id}.{len(job.attempts)}"}
        run = self._runs[job.id] = Run(copy.deepcopy(line), handler, job._apply_report_or_answer)
        run._outer_blocks = list_atomic_blocks()
        return run

    def _run_attempt(self, job: FakeJob) -> FakeJob:
        return self._end_attempt(job, self._begin_attempt(job)._perform())

    async def _arun_attempt(self, job: FakeJob) -> FakeJob:
        run = self._begin_attempt(job)
        is_async = run._job and run._job.is_async
        perform = run._aperform if is_async else config.sync_to_async(run._perform)
        return self._end_attempt(job, await asyncio.create_task(perform()))

    def _end_attempt(self, job: FakeJob, answer: Line) -> FakeJob:
        run = self._runs.pop(job.id)
        self._raised[job.id] = run._failure
        job._apply_report_or_answer(
            {"discard": True} if run._stop_reason and "ok" not in answer else answer)
        if job.ended or "snooze" not in answer:
            self._steps.awaited.pop(job.id, None)
        self._steps.wake_if_step_closed(job.id)
        if job.state == "parked":
            self._fail_for_good(job)
        elif job.state == "cancelled":
            self._handle_cancel(job, "cancelled" if run._stop_reason else "discarded")
        self._settle_waiters()
        return job

    def _fail_for_good(self, job: FakeJob) -> None:
        if job.options.get("discard_failed"):
            job.state = "cancelled"
        self._submit_failure_handler(job, job.error or {})

    def _handle_cancel(self, job: FakeJob, code: str = "cancelled") -> None:
        if job.options.get("handle_cancelled") and code != "not_needed":
            self._submit_failure_handler(job, {"code": code, "message": ""})

    def _submit_failure_handler(self, job: FakeJob, error: Line) -> None:
        if (kind := job.options.get("on_failure", "none")) != "none":
            kept = job.options.keys() & {"queue", "priority", "traceparent"}
            self._store_jobs([{"kind": kind, "args": job.args,
                               **{key: job.options[key] for key in kept},
                               "meta": to_json({"id": job.id, **error})}])

    def _store_jobs(self, lines: list[Line]) -> list[Entry]:
        entries = [Entry(line, line.get("idempotency_key", "")) for line in lines]
        for entry, line in zip(entries, lines):
            id = f"{len(self._jobs) + 1:013}"
            try:
                job = self._store_one(id, **copy.deepcopy(line))
            except MusterError as error:
                entry.outcome = error
            else:
                entry.outcome = {"id": job.id, "duplicate": job.id != id, "watch_token": "fake",
                                 "batch_watch_token": job.batch and "fake"}
        return entries

    def _store_one(self, id: str, kind: str, args: Any, **options: Any) -> FakeJob:
        get = options.get
        job = FakeJob(
            id, kind, get("queue", "default"), "ready", args, options=options, batch=get("batch"),
            group_key=get("group_key", get("unique_key")), unique_key=get("unique_key"),
            after=get("after") or None, created_at=datetime.now(timezone.utc),
            priority=get("priority", 5), meta=get("meta"))
        if options.keys() & {"delay", "at", "debounce"} or job.after:
            job.state = "scheduled"
        if "idempotency_key" not in options:
            return self._add_or_merge(job)
        key = job.queue, options["idempotency_key"]
        stored, request, until = self._keys.get(key, (None, None, None))
        if not stored or stored._has_freed_key(until):
            stored = self._add_or_merge(job)
            self._keys[key] = stored, (kind, args), get("idempotency_until")
        elif request != (kind, args) and not until:
            raise MusterError("the idempotency key was used for another job", "key_conflict")
        return stored

    def _add_or_merge(self, job: FakeJob) -> FakeJob:
        """Returns the job, or the one that it was merged into."""
        if job.batch in self._sealed and not self._get_batch(job.batch).pending:
            raise MusterError(f"batch {job.batch} has ended", "batch_ended")
        for name in job.after or ():
            if len(self._members[name]) < job.options.get("expect", 1):
                raise MusterError(f"batch {name} has had too few members", "too_few_members")
        if job.unique_key is not None:
            place = job.queue, job.kind, job.unique_key
            other = self._unique.get(place)
            if other and not other.ended and (
                    not other.started_at or other.options.get("unique_until") == "ended"):
                if "debounce" in job.options and not other.started_at:
                    other.args = job.args
                return other
            self._unique[place] = job
        self._jobs[job.id] = job
        if job.batch:
            self._members[job.batch].append(job)
        if job.after:
            self._sealed.update(job.after)
            self._waiters[job.id] = job
            self._settle_waiters()
        elif job._is_ordered:
            self._groups[job.queue, job.group_key].append(job)
        return job

    def _settle_waiters(self) -> None:
        """Makes ready, or cancels, the jobs whose batches have reached their outcome."""
        for job in list(self._waiters.values()):
            batches = [self._get_batch(name) for name in job.after or ()]
            code = _waiter_verdict(job.options.get("run_if"), batches)
            if job.kind == collector.kind and batches[0].state == "parked" and (
                    "if_failed" not in job.args):
                code = "wait"  # the collector would only snooze again and again
            if code == "wait" or not self._waiters.pop(job.id, None):
                continue
            if code != "go":
                job.state, job.error = "cancelled", {"code": code, "message": None}
                self._handle_cancel(job, code)
                self._settle_waiters()
            else:
                job.state = "ready"
                if job._is_ordered:
                    self._groups[job.queue, job.group_key].append(job)

    def _find_job(self, id: str) -> FakeJob:
        if id not in self._jobs:
            raise MusterError(f"there is no job {id}", "not_found")
        return self._jobs[id]

    def _copy_job(self, id: str) -> JobInfo:
        return copy.deepcopy(self._find_job(id))

    def _cancel(self, id: str) -> JobInfo:
        job = self._find_job(id)
        if job.state == "completed":
            raise MusterError(f"job {id} is completed", "wrong_state")
        if id in self._runs:
            self._runs[id]._request_stop("cancel")
        else:
            if not job.ended:
                self._handle_cancel(job)
            job.state = "cancelled"
            self._waiters.pop(id, None)
            self._steps.awaited.pop(id, None)
            self._settle_waiters()
        return self._copy_job(id)

    def _list_jobs(self, filter: dict[str, str]) -> list[JobInfo]:
        def matches(job: FakeJob) -> bool:
            values = job.options | vars(job) | ({"unique_key": None} if job.ended else {})
            key = job.queue, job.options.get("idempotency_key", "")
            if key in self._keys and self._keys[key][0] is not job:
                del values["idempotency_key"]  # a later job has it
            return all(job.id < value if name == "before" else values.get(name) == value
                       for name, value in filter.items())
        return [self._copy_job(job.id) for job in reversed(self.all) if matches(job)]

    def _put_and_delete_schedules(self, source: str, entries: dict[str, Any],
                                  deleted: Iterable[str] = ()) -> None:
        for name in {*entries, *deleted}:
            if (owner := self._sources.get(name, source)) != source:
                raise MusterError(f"schedule {name} belongs to the source {owner}", "owned")
        self.schedules |= entries
        self._sources |= dict.fromkeys(entries, source)
        for name in deleted:
            del self.schedules[name], self._sources[name]

    def _sync_schedules(self, source: str, entries: dict[str, Any], allow_empty: bool) -> list[str]:
        rest = [name for name, of in self._sources.items() if of == source and name not in entries]
        if rest and not entries and not allow_empty:
            raise MusterError(f"this would delete all schedules of {source}; use allow_empty=True")
        self._put_and_delete_schedules(source, entries, rest)
        return rest

    def _get_batch(self, name: str) -> BatchInfo:
        if not self._members[name] and name not in self._sealed:
            raise MusterError(f"there is no batch {name}", "not_found")
        count = Counter("completed" if (job.error or {}).get("code") == "not_needed" else
                        job.state if job.ended else "pending" for job in self._members[name])
        pending, parked, lost = count["pending"], count["parked"], count["cancelled"]
        return BatchInfo(
            name, "open" if name not in self._sealed else "running" if pending else
            "failed" if lost else "parked" if parked else "completed",
            count.total(), pending, parked, count["completed"], lost)

    def _batch_results(self, name: str) -> list[tuple[str, Any]]:
        return [(job.id, job.result) for job in self._members[self._get_batch(name).name]
                if job.state == "completed" and job.options.get("keep_result")]


class _Sink(Fake):
    """The fake for Django's tests that enter none.

    All tests share it, so it drops the options by which a job could affect a later one.
    """

    def _store_one(self, id: str, kind: str, args: Any, **options: Any) -> FakeJob:
        own = options.keys() - {"idempotency_key", "unique_key", "ordered", "after"}
        return super()._store_one(id, kind, args, **{name: options[name] for name in own})


_sink = _Sink()
