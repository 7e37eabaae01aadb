"""A task's queue, priority and time as a job's options, and back again."""
import copy
import math
import re
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks import Task
from django.utils import timezone

from .._info import JobInfo

_NOTE = re.compile(r"(?:\S+ )?priority=(-?\d+)(?: run_after=(\d{4}-\d\d-\d\dT\S+))?")


def _to_job_priority(priority: int) -> int:
    """Maps Django's priority, 100 (first) to -100, to muster's, 0 (first) to 9.

    Only 0 becomes 5.
    """
    return 5 - math.ceil(priority / 20) if priority > 0 else 5 + math.ceil(-priority / 25)


def queue_priority_time_options(task: Task) -> dict[str, Any]:
    options: dict[str, Any] = {"queue": task.queue_name}
    if task.priority:
        options["priority"] = _to_job_priority(task.priority)
    if at := task.run_after:
        options |= {"at": at if timezone.is_aware(at) else timezone.make_aware(at), "delay": None}
    return options


def format_priority_time_note(task: Task, declared: Task) -> str | None:
    """Returns the task's exact priority and time as text for the job's meta, if needed.

    A job has fewer priorities than a task, and a retry changes its time. In the args, the note
    would make a repeated submit conflict with its idempotency key.
    """
    if task.run_after:
        return f"priority={task.priority:.0f} run_after={task.run_after.isoformat()}"
    return f"priority={task.priority:.0f}" if task.priority != declared.priority else None


def task_as_enqueued(declared: Task, queue: str, meta: str | None,
                     job: JobInfo | None = None) -> Task:
    """Returns the task with the queue, priority and time that it was enqueued with.

    Without a note in `meta`, `job` gives the nearest values.
    """
    fields: dict[str, Any] = {"queue_name": queue}
    if noted := _NOTE.fullmatch(meta or ""):
        fields["priority"] = int(noted[1])
        fields["run_after"] = noted[2] and datetime.fromisoformat(noted[2])
    elif job:
        if job.priority is not None and job.priority != _to_job_priority(declared.priority):
            fields["priority"] = (5 - job.priority) * (20 if job.priority < 5 else 25)
        if job.run_at and job.created_at and job.run_at > job.created_at and not job.failures:
            fields["run_after"] = job.run_at if settings.USE_TZ else timezone.make_naive(job.run_at)
    if all(getattr(declared, name) == value for name, value in fields.items()):
        return declared
    task = copy.copy(declared)  # using() would refuse a queue that is not among QUEUES
    for name, value in fields.items():
        object.__setattr__(task, name, value)
    return task
