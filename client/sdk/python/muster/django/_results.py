"""Converts muster's jobs to Django's TaskResult."""
import json
import re
import secrets
import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.utils import timezone
from django.utils.json import normalize_json

from .. import _queries
from .._api import list_jobs
from .._backend import current_backend
from .._config import config
from .._errors import MusterError
from .._info import JobInfo
from .._transport.http import Call
from .._worker.failure_log import without_summary
from .._worker.limits import VALUE_MAX

EARLY_ID = re.compile(r"([0-9a-f]{8})-[0-9a-f]{24}(?= priority=|\Z)")
_CLOCK_SKEW = 3600  # seconds
_RECENT = 60  # seconds
_STATUS = {"scheduled": "READY", "ready": "READY", "running": "RUNNING", "completed": "SUCCESSFUL"}


class _Result(TaskResult):
    __slots__ = ()

    @property
    def return_value(self) -> Any:
        return _queries.check_result_stored(self.id, super().return_value)


def to_plain_json(value: Any) -> Any:
    """Accepts what Django's normalize_json() does. Keys become text, as with json.dumps()."""
    if isinstance(value, Mapping):
        return {json.dumps(key) if isinstance(key, int | float | None) else normalize_json(key):
                to_plain_json(item) for key, item in value.items()}
    if isinstance(value, (str, bytes)) or not isinstance(value, Sequence):
        return normalize_json(value)
    if len(value) > VALUE_MAX:  # a lazy one, such as a range, would fill the memory
        raise ValueError(f"the {type(value).__name__} is too large ({len(value)} items)")
    return [to_plain_json(item) for item in value]


def new_early_id() -> str:
    """Makes an ID for a result whose job waits for a commit. The job keeps it in its meta."""
    return f"{int(time.time()):08x}-{secrets.token_hex(12)}"


def _resolve_early_id(early: re.Match[str]) -> str:
    if config.integration.sql_database and (id := _find_by_key(early[0])):  # faster than the search
        return id
    since = max(0, int(early[1], 16) - _CLOCK_SKEW)
    return current_backend().find_by_meta(early[0], since) or _find_by_key(early[0])


def _find_by_key(early_id: str) -> str:
    """A job from the spool or from SQL has the ID as its key, and may have another meta."""
    return next((job.id for job in list_jobs(idempotency_key=early_id, limit=1)), "")


def _wait_for_intake(early: re.Match[str]) -> str:
    """Resolves the ID. The broker gets a second to take a recent job from SQL."""
    is_recent = time.time() - int(early[1], 16) < _RECENT
    uses_sql = config.integration.sql_database and current_backend().supports_sql
    retries = Call(limit=1) if uses_sql and is_recent else None
    while True:
        if (id := _resolve_early_id(early)) or not retries or not retries.fail_over_and_pause():
            return id


def get_job(result_id: str) -> JobInfo:
    """The job behind the ID of a TaskResult. Raises TaskResultDoesNotExist."""
    early = EARLY_ID.fullmatch(str(result_id))
    try:
        return _queries.get_job(_wait_for_intake(early) if early else result_id)
    except MusterError as error:
        if error.code in ("invalid", "not_found", "gone"):
            raise TaskResultDoesNotExist(result_id) from None
        raise


def new_result(task: Task, id: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
    return _Result(task=task, id=id, status=TaskResultStatus.READY, args=args, kwargs=kwargs,
                   backend=task.backend, enqueued_at=None, started_at=None, finished_at=None,
                   last_attempted_at=None, errors=[], worker_ids=[])


def set_fields(result: TaskResult, **fields: object) -> None:
    """Sets fields of a result, which is frozen for all but its backend."""
    for name, value in fields.items():
        if isinstance(value, datetime) and timezone.is_aware(value) and not settings.USE_TZ:
            value = timezone.make_naive(value)
        object.__setattr__(result, name, value)


def _task_error(code: str | None, text: str) -> TaskError:
    """Builds a TaskError. `code` is the name of the class, and the log has its module."""
    name = re.escape(code or "?")
    named = re.findall(rf"^(?:[ |]*|failed with )([\w.]+\.)?{name}(?::|$)", text, re.M)
    path = f"{named[-1] or 'builtins.'}{code}" if named else "muster.JobFailedError"
    return TaskError(exception_class_path=path, traceback=without_summary(text))


def result_from_job(task: Task, id: str, job: JobInfo) -> TaskResult:
    kept = job.args if isinstance(job.args, dict) else {}
    result = new_result(task, id, kept.get("args", []), kept.get("kwargs", {}))
    status = TaskResultStatus(_STATUS.get(job.state, "FAILED"))
    errors = [_task_error(one.code, one.log or one.message or str(one.outcome))
              for one in job.attempts if one.outcome in ("failed", "timeout", "lost")]
    if job.state in ("cancelled", "expired"):
        errors.append(_task_error(None, f"the job is {job.state}"))
    # Django counts attempts by worker_ids. The broker keeps only some attempts, and none that still
    # runs, so empty IDs fill the gaps.
    workers = [one.worker or "" for one in job.attempts if one.outcome in ("failed", "timeout")]
    workers[:0] = [""] * (job.failures - len(workers))
    if job.state in ("running", "completed"):
        last = job.attempts[-1].worker if job.attempts and job.ended else None
        workers.append(last or "")
    set_fields(result, status=status, errors=errors, worker_ids=workers, _return_value=job.result,
               enqueued_at=job.created_at, started_at=job.started_at, finished_at=job.finished_at,
               last_attempted_at=job.started_at)
    return result
