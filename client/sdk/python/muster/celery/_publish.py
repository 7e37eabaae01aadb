"""Submits a task's message as a job."""
import hashlib
from datetime import datetime
from functools import partial

from celery.utils.time import maybe_iso8601, maybe_make_aware

from ._caller import is_beat, sending_app
from ._envelope import Message, pack, to_name
from ._groups import current_buffer
from ._jobs import CANCEL_HANDLER, Job, find_jobs
from ._run import Run, current_run
from ._submit import (
    RETRY_FOREVER, RETRY_THROUGH_OUTAGES, Sender, Submit, random_key, retry_policy_of,
)

LONGEST_RUN = f"{49 * 86_400_000}ms"  # 49 days
# Celery decides about retries and time limits, so muster's are at their maximum.
_TASK_OPTIONS = {"max_attempts": 1_000_000, "run_timeout": LONGEST_RUN,
                 "on_failure": CANCEL_HANDLER, "handle_cancelled": True}
_KEY_MAX = 256  # bytes


def key_for(task_id: object) -> str:
    """Returns the idempotency key of the first job with this task ID."""
    text = str(task_id).encode()
    return text.decode() if len(text) <= _KEY_MAX else hashlib.sha256(text).hexdigest()


def eta_of(message: Message) -> datetime | None:
    eta = message["headers"].get("eta")
    time = maybe_make_aware(maybe_iso8601(eta)) if eta else None
    return time if time and time.year > 1970 else None  # muster's times begin there


def to_job(message: Message, priority: int) -> Job:
    job = {"kind": to_name(message["headers"]["task"]), "queue": to_name(message["queue"]),
           "priority": priority, "args": pack(message), **_TASK_OPTIONS}
    if eta := eta_of(message):
        job["at"] = eta.isoformat(timespec="milliseconds")
    return job


def _key_for_reused_id(job: Job, task_id: object, run: Run | None) -> str | None:
    """Returns None for a repeat: a task that runs again sends the next task of its chain again."""
    if not run or task_id not in run.successor_ids:
        return random_key()
    for holder in find_jobs(idempotency_key=key_for(task_id), queue=job["queue"]):
        # A callback that is older than this member belongs to an earlier run of a frozen chord.
        if holder["meta"] == job["meta"] and not (run.chord_id and holder["id"] < run.job_id):
            return None
    return key_for(f"{task_id}/{run.job_id}")


def _choose_sender(run: Run | None) -> Sender:
    if run:  # its chain would break if it gave up
        return Sender(RETRY_FOREVER, may_spool=False)
    if is_beat():  # it has already marked the entry as sent
        return Sender(RETRY_THROUGH_OUTAGES, may_spool=True)
    return Sender(retry_policy_of(sending_app()), may_spool=True)


def _is_in_group(message: Message, job: Job) -> bool:
    """Of a chain in a group, only the last task has the group's ID."""
    chain = job["args"].get("canvas", {}).get("chain") or ()
    return bool(message["headers"].get("group")
                or any(task.get("options", {}).get("group_id") for task in chain))


def publish(message: Message, priority: int) -> None:
    """Stores or spools the task, or makes it the running task's next attempt.

    A task of a group may only be stored by the time the whole group is sent.
    """
    job, task_id, run = to_job(message, priority), message["headers"]["id"], current_run.get()
    if run and run.take_retry(message, job["args"], eta_of(message)):
        return
    if run:
        job["meta"] = f"sent by {run.origin}"
    submit = Submit(job, message, key_for(task_id), partial(_key_for_reused_id, job, task_id, run))
    buffer = current_buffer.get()
    if buffer and _is_in_group(message, job):
        buffer.add(submit, partial(_choose_sender, run))
        return
    if buffer:
        buffer.flush()  # to keep the order
    _choose_sender(run).store([submit])
