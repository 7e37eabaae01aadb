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
    if len(text) > _KEY_MAX:
        return hashlib.sha256(text).hexdigest()
    return text.decode()


def eta_of(message: Message) -> datetime | None:
    header = message["headers"].get("eta")
    if not header:
        return None

    eta: datetime | None = maybe_make_aware(maybe_iso8601(header))
    if eta and eta.year > 1970:  # muster cannot store earlier times
        return eta
    return None


def to_job(message: Message, priority: int) -> Job:
    job = {
        "kind": to_name(message["headers"]["task"]),
        "queue": to_name(message["queue"]),
        "priority": priority,
        "args": pack(message),
        **_TASK_OPTIONS,
    }
    eta = eta_of(message)
    if eta:
        job["at"] = eta.isoformat(timespec="milliseconds")
    return job


def _key_for_reused_id(job: Job, task_id: object, run: Run | None) -> str | None:
    """Returns None for a repeat: a task that runs again sends the next task of its chain again."""
    if not run or task_id not in run.successor_ids:
        return random_key()

    for holder in find_jobs(idempotency_key=key_for(task_id), queue=job["queue"]):
        # A callback that is older than this member belongs to an earlier run of a frozen chord.
        is_from_earlier_chord = bool(run.chord_id) and holder["id"] < run.job_id
        has_same_origin = holder["meta"] == job["meta"]
        if has_same_origin and not is_from_earlier_chord:
            return None
    return key_for(f"{task_id}/{run.job_id}")


def _choose_sender(run: Run | None) -> Sender:
    if run:  # a running task's chain would break if the task gave up
        return Sender(RETRY_FOREVER, may_spool=False)
    if is_beat():  # beat has already marked the entry as sent
        return Sender(RETRY_THROUGH_OUTAGES, may_spool=True)
    return Sender(retry_policy_of(sending_app()), may_spool=True)


def _is_in_group(message: Message, job: Job) -> bool:
    """Of a chain in a group, only the last task has the group's ID."""
    canvas = job["args"].get("canvas", {})
    chain = canvas.get("chain") or ()
    if message["headers"].get("group"):
        return True
    return any(task.get("options", {}).get("group_id") for task in chain)


def publish(message: Message, priority: int) -> None:
    """Stores or spools the task, or makes it the running task's next attempt.

    A task of a group may only be stored by the time the whole group is sent.
    """
    job = to_job(message, priority)
    task_id = message["headers"]["id"]
    run = current_run.get()
    if run:
        if run.take_retry(message, job["args"], eta_of(message)):
            return
        job["meta"] = f"sent by {run.origin}"

    second_key = partial(_key_for_reused_id, job, task_id, run)
    submit = Submit(job, message, key_for(task_id), second_key)

    buffer = current_buffer.get()
    if buffer and _is_in_group(message, job):
        buffer.add(submit, partial(_choose_sender, run))
        return

    if buffer:
        buffer.flush()  # to keep the order
    _choose_sender(run).store([submit])
