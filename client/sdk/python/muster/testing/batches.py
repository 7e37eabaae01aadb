"""The fake's rules for batches: their state, and when a job that waits for them may start."""
from collections import Counter

from .._info import BatchInfo
from .job import FakeJob


def describe_batch(name: str, members: list[FakeJob], is_sealed: bool) -> BatchInfo:
    count = Counter(map(_counted_as, members))
    batch = BatchInfo(name, "completed", count.total(), count["pending"], count["parked"],
                      count["completed"], count["cancelled"])
    if not is_sealed:
        batch.state = "open"
    elif batch.pending:
        batch.state = "running"
    elif batch.lost:
        batch.state = "failed"
    elif batch.parked:
        batch.state = "parked"
    return batch


def _counted_as(member: FakeJob) -> str:
    if member.error and member.error.get("code") == "not_needed":
        return "completed"
    return member.state if member.ended else "pending"


def waiter_verdict(run_if: str | None, batches: list[BatchInfo]) -> str:
    """Returns "go" or "wait" for a job that waits for batches, or the code that cancels it."""
    completed = all(batch.state == "completed" for batch in batches)
    if run_if == "ended":
        return "wait" if any(batch.pending for batch in batches) else "go"
    if run_if == "failed":
        if any(batch.parked or batch.lost for batch in batches):
            return "go"
        return "not_needed" if completed else "wait"
    if any(batch.lost for batch in batches):
        return "batch_failed"
    return "go" if completed else "wait"
