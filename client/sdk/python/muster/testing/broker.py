"""The fake's broker: keeps jobs in memory, and applies the rules for keys, groups and batches."""
import copy
from collections import defaultdict
from datetime import datetime, timezone
from typing import Any

from .._errors import MusterError
from .._info import BatchInfo, JobInfo
from .._option_rules import find_expiry_fault
from .._steps.calls import COLLECTOR_KIND
from .._transport.outbox import Entry
from .._values import to_json
from .._worker.channel import Line
from .._worker.state import RunState
from .batches import describe_batch, waiter_verdict
from .job import FakeJob, apply_report_or_answer, has_freed_key, holds_up_its_group, is_ordered
from .schedules import FakeSchedules
from .steps import FakeSteps


class FakeBroker:
    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self.jobs: dict[str, FakeJob] = {}
        self.runs: dict[str, RunState] = {}  # by the ID of the running job
        self.raised: dict[str, BaseException | None] = {}  # what each job's last attempt raised
        self.schedules = FakeSchedules()
        self.steps = FakeSteps(self.find_job)
        self._keys: dict[tuple[str, str], tuple[FakeJob, object, str | None]] = {}
        self._unique: dict[tuple[str, str, str | None], FakeJob] = {}
        self._groups: defaultdict[tuple[str, str | None], list[FakeJob]] = defaultdict(list)
        self._members: defaultdict[str, list[FakeJob]] = defaultdict(list)
        self._sealed: set[str] = set()
        self._waiters: dict[str, FakeJob] = {}

    @property
    def all(self) -> list[FakeJob]:
        """Every job that was submitted, in order."""
        return list(self.jobs.values())

    def store_jobs(self, lines: list[Line]) -> list[Entry]:
        entries = [Entry(line, line.get("idempotency_key", "")) for line in lines]
        for entry, line in zip(entries, lines):
            id = f"{len(self.jobs) + 1:013}"
            try:
                job = self.store_one(id, **copy.deepcopy(line))
            except MusterError as error:
                entry.outcome = error
            else:
                entry.outcome = {"id": job.id, "duplicate": job.id != id, "watch_token": "fake",
                                 "batch_watch_token": job.batch and "fake"}
        return entries

    def store_one(self, id: str, kind: str, args: Any, **options: Any) -> FakeJob:
        if fault := find_expiry_fault(options):
            raise MusterError(fault)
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
        if not stored or has_freed_key(stored, until):
            stored = self._add_or_merge(job)
            self._keys[key] = stored, (kind, args), get("idempotency_until")
        elif request != (kind, args) and not until:
            raise MusterError("the idempotency key was already used with a different kind "
                              "or different args", "key_conflict")
        elif job.batch not in (None, stored.batch) and (
                stored.state != "completed" or get("keep_result")):
            raise MusterError("the idempotency key belongs to a job that is not in batch "
                              f"{job.batch}", "key_conflict")
        return stored

    def _add_or_merge(self, job: FakeJob) -> FakeJob:
        """Returns the job, or the one that it was merged into."""
        if job.batch in self._sealed and not self.get_batch(job.batch).pending:
            raise MusterError(f"cannot add jobs to batch {job.batch}: it has already ended",
                              "batch_ended")
        for name in job.after or ():
            if len(self._members[name]) < job.options.get("expect", 1):
                raise MusterError(f"batch {name} has too few members", "too_few_members")
        if job.unique_key is not None:
            place = job.queue, job.kind, job.unique_key
            other = self._unique.get(place)
            if other and not other.ended and (
                    not other.started_at or other.options.get("unique_until") == "ended"):
                if "debounce" in job.options and not other.started_at:
                    other.args = job.args
                return other
            self._unique[place] = job
        self.jobs[job.id] = job
        if job.batch:
            self._members[job.batch].append(job)
        if job.after:
            self._sealed.update(job.after)
            self._waiters[job.id] = job
            self._settle_waiters()
        elif is_ordered(job):
            self._groups[job.queue, job.group_key].append(job)
        return job

    def _settle_waiters(self) -> None:
        """Makes ready, or cancels, the jobs whose batches have reached their outcome."""
        for job in list(self._waiters.values()):
            batches = [self.get_batch(name) for name in job.after or ()]
            code = waiter_verdict(job.options.get("run_if"), batches)
            if job.kind == COLLECTOR_KIND and batches[0].state == "parked" and (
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
                if is_ordered(job):
                    self._groups[job.queue, job.group_key].append(job)

    def runnable_job_or_blocker(self, job: FakeJob, seen: tuple[str, ...] = ()) -> FakeJob | None:
        """Returns this job if it can run now, or else a runnable job that it waits for, or None."""
        if job.ended or job.id in self.runs or job.id in seen:
            return None
        if step := self.steps.awaited.get(job.id):
            ahead = [each for each in self.all if each.after == [f"{job.id}/{step.origin}"]]
        elif job.id in self._waiters:
            ahead = [member for name in job.after or () for member in self._members[name]]
        else:
            group = self._groups[job.queue, job.group_key] if is_ordered(job) else [job]
            ahead = [next(each for each in group if holds_up_its_group(each))]
            if ahead[0] is job:
                return job
        for each in ahead:
            if runnable := self.runnable_job_or_blocker(each, (*seen, job.id)):
                return runnable
        return None

    def counted_as(self, job: FakeJob) -> str:
        """Returns the field of QueueInfo that counts this job."""
        is_in_line = job.state == "ready" and is_ordered(job)
        group = self._groups[job.queue, job.group_key] if is_in_line else []
        first = next((each for each in group if holds_up_its_group(each)), job)
        return "blocked" if job.id in self._waiters or first is not job else job.state

    def end_attempt(self, job: FakeJob, answer: Line) -> FakeJob:
        run = self.runs.pop(job.id)
        self.raised[job.id] = run.failure
        is_cancelled = run.stop_reason and "ok" not in answer
        apply_report_or_answer(job, {"discard": True} if is_cancelled else answer)
        if job.ended or "snooze" not in answer:
            self.steps.awaited.pop(job.id, None)
        self.steps.wake_if_step_closed(job.id)
        if job.state == "parked":
            self._fail_for_good(job)
        elif job.state == "cancelled":
            self._handle_cancel(job, "cancelled" if run.stop_reason else "discarded")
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
            self.store_jobs([{"kind": kind, "args": job.args,
                              **{key: job.options[key] for key in kept},
                              "meta": to_json({"id": job.id, **error})}])

    def find_job(self, id: str) -> FakeJob:
        if id not in self.jobs:
            raise MusterError(f"job {id} not found", "not_found")
        return self.jobs[id]

    def copy_job(self, id: str) -> JobInfo:
        return copy.deepcopy(self.find_job(id))

    def cancel(self, id: str) -> JobInfo:
        job = self.find_job(id)
        if job.state == "completed":
            raise MusterError(f"job {id} has already completed", "wrong_state")
        if id in self.runs:
            self.runs[id].request_stop("cancel")
        else:
            if not job.ended:
                self._handle_cancel(job)
            job.state = "cancelled"
            self._waiters.pop(id, None)
            self.steps.awaited.pop(id, None)
            self._settle_waiters()
        return self.copy_job(id)

    def list_jobs(self, filter: dict[str, str]) -> list[JobInfo]:
        def matches(job: FakeJob) -> bool:
            values = job.options | vars(job) | ({"unique_key": None} if job.ended else {})
            key = job.queue, job.options.get("idempotency_key", "")
            if key in self._keys and self._keys[key][0] is not job:
                del values["idempotency_key"]  # a later job has it
            return all(job.id < value if name == "before" else values.get(name) == value
                       for name, value in filter.items())
        return [self.copy_job(job.id) for job in reversed(self.all) if matches(job)]

    def get_batch(self, name: str) -> BatchInfo:
        if not self._members[name] and name not in self._sealed:
            raise MusterError(f"batch {name} not found", "not_found")
        return describe_batch(name, self._members[name], is_sealed=name in self._sealed)

    def batch_results(self, name: str) -> list[tuple[str, Any]]:
        return [(job.id, job.result) for job in self._members[self.get_batch(name).name]
                if job.state == "completed" and job.options.get("keep_result")]
