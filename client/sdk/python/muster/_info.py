"""The data classes for jobs, batches and queues, and their parsers."""
import json
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, Literal

from ._errors import Park
from ._values import load

State = Literal["scheduled", "ready", "running", "completed", "cancelled", "expired", "parked"]
_COUNTED_STATES = ("ready", "running", "scheduled", "blocked", "parked", "completed", "cancelled",
                   "expired")


@dataclass
class Attempt:
    attempt: int
    outcome: str | None = None
    code: str | None = None
    message: str | None = None
    worker: str | None = None
    log: str | None = None


@dataclass
class StepInfo:
    """A step of a job. `result` is plain JSON, or None above 1 KiB. `until` is the deadline."""

    name: str
    type: Literal["run", "sleep", "wait", "call"]
    state: Literal["open", "done", "failed", "timeout"]
    origin: str = field(repr=False)  # a call's jobs are in the batch ID/ORIGIN
    tries: int = 0
    result: Any = None
    error: dict[str, Any] | None = None  # code, message
    started_at: datetime | None = None
    ended_at: datetime | None = None
    until: datetime | None = None
    signals: list[str] | None = None  # those that a wait takes, or the one that it took


@dataclass
class JobInfo:
    """A job as muster has stored it.

    `args` and `result` are plain JSON. An ended job has `args` only with the broker's
    `retain-args`.
    """

    id: str
    kind: str
    queue: str
    state: State
    args: Any = None
    result: Any = None
    error: dict[str, Any] | None = None  # code, message
    progress: dict[str, Any] | None = None  # done, total, percent, text
    checkpoint: Any = None
    failures: int = 0
    attempts: list[Attempt] = field(default_factory=list)
    group_key: str | None = None
    unique_key: str | None = None
    batch: str | None = None
    after: list[str] | None = None
    created_at: datetime | None = None
    started_at: datetime | None = None
    finished_at: datetime | None = None
    priority: int | None = None
    run_at: datetime | None = None
    meta: str | None = None
    steps: list[StepInfo] = field(default_factory=list)

    @property
    def ended(self) -> bool:
        """Whether the job has ended. A parked job counts, since it rests until it is retried."""
        return self.state not in ("scheduled", "ready", "running")


@dataclass
class BatchInfo:
    """A batch's counts.

    `pending` members wait or run; `lost` ones were cancelled, expired or deleted.
    """

    name: str
    state: Literal["open", "running", "parked", "failed", "completed"]
    members: int
    pending: int
    parked: int
    completed: int
    lost: int


@dataclass
class QueueInfo:
    """A queue's jobs, counted by state. The queue is `paused` if every broker has paused it."""

    queue: str
    paused: bool
    ready: int
    running: int
    scheduled: int
    parked: int
    completed: int  # this and the next two are totals since the queue was created
    cancelled: int
    expired: int
    oldest_waiting_s: float
    blocked: int  # jobs that wait for their group or for batches; they are in no other count


@dataclass
class JobFailure:
    """The ID of a job that has failed for good, and its last error."""

    id: str
    code: str
    message: str


def _known_fields(cls: Any, answer: dict[str, Any]) -> dict[str, Any]:
    return {f.name: answer[f.name] for f in fields(cls) if f.name in answer}


def parse_batch(answer: dict[str, Any]) -> BatchInfo:
    return BatchInfo(**_known_fields(BatchInfo, answer))


def parse_failure_meta(meta: str | None) -> JobFailure:
    try:
        return JobFailure(**_known_fields(JobFailure, json.loads(meta or "{}")))
    except (TypeError, ValueError):
        raise Park("no failure details found in the job's meta; "
                   "failure handlers cannot be submitted directly") from None


def parse_job(answer: dict[str, Any]) -> JobInfo:
    attempts = [_known_fields(Attempt, attempt) for attempt in answer["attempts"]]
    known = {**_known_fields(JobInfo, answer), "attempts": attempts}
    if "steps" in known:
        known["steps"] = [_known_fields(StepInfo, step) for step in known["steps"]]
    job: JobInfo = load(known, JobInfo, "the job")
    return job


def sum_by_queue(rows: list[dict[str, Any]]) -> list[QueueInfo]:
    """Adds up the rows that several brokers have for the same queue."""
    rows_by_queue: dict[str, list[dict[str, Any]]] = {}
    for row in rows:
        rows_by_queue.setdefault(row["queue"], []).append(row)
    return [_sum_queue(name, rows_by_queue[name]) for name in sorted(rows_by_queue)]


def _sum_queue(name: str, rows: list[dict[str, Any]]) -> QueueInfo:
    paused = all(row.get("paused") for row in rows)
    counts = {state: sum(row.get(state, 0) for row in rows) for state in _COUNTED_STATES}
    oldest = max(row.get("oldest_waiting_s", 0.0) for row in rows)
    return QueueInfo(name, paused, **counts, oldest_waiting_s=oldest)
