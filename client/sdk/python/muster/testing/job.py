"""A job in the fake, and how the reports and the answer of an attempt change it."""
from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any

from .._info import JobInfo, State
from .._worker.channel import Line

MAX_ATTEMPTS = 25
_OUTCOMES: dict[str, tuple[str, State]] = {
    "ok": ("completed", "completed"), "error": ("failed", "scheduled"),
    "park": ("failed", "parked"), "snooze": ("snoozed", "scheduled"),
    "hold": ("snoozed", "scheduled"), "discard": ("cancelled", "cancelled"),
}


@dataclass
class FakeJob(JobInfo):
    """A job in the fake. `options` has those that were set, as muster would get them."""

    options: dict[str, Any] = field(default_factory=dict)


def apply_report_or_answer(job: FakeJob, line: Line) -> None:
    """Applies a report or the answer of the current attempt."""
    attempt = job.attempts[-1]
    job.checkpoint = line.get("checkpoint", job.checkpoint)
    if "log" in line:
        attempt.log = (attempt.log or "") + line["log"]
    if progress := line.get("progress"):
        if progress.get("total"):
            progress["percent"] = 100 * progress.get("done", 0) / progress["total"]
        job.progress = dict.fromkeys(("done", "total", "percent", "text")) | progress
    for answer in line.keys() & _OUTCOMES:
        attempt.outcome, job.state = _OUTCOMES[answer]
        if answer == "ok":
            job.result, job.error = line[answer], None
        elif attempt.outcome == "failed":
            job.error = error = line[answer]
            attempt.code, attempt.message = error["code"], error["message"]
            job.failures += 1
            if job.failures >= job.options.get("max_attempts", MAX_ATTEMPTS):
                job.state = "parked"
        job.finished_at = datetime.now(timezone.utc) if job.ended else None


def _is_grouped_by_unique_key(job: FakeJob) -> bool:
    """A unique key without a group is also the group, with `ordered` and `skip_parked`."""
    return job.unique_key is not None and "group_key" not in job.options


def is_ordered(job: FakeJob) -> bool:
    return job.options.get("ordered") or _is_grouped_by_unique_key(job)


def has_freed_key(job: FakeJob, until: str | None) -> bool:
    """Whether the job has freed a key that was tied to it. No time passes in the fake."""
    is_over = until == "ended" or job.options.get("retain_for") == "0ms"
    return bool(until) and (job.state == "cancelled" or job.state == "completed" and is_over)


def holds_up_its_group(job: FakeJob) -> bool:
    if job.state == "parked":
        return not (job.options.get("skip_parked") or _is_grouped_by_unique_key(job))
    return not job.ended
