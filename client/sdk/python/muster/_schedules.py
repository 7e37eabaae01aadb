"""Schedules from code. Each is stored with its job's options, so a scheduler needs no code."""
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from ._backend import current_backend
from ._client import Submission
from ._config import config
from ._errors import InvalidError
from ._job import Job
from ._options import LOCAL_OPTIONS, Duration, JobOptions, check_name, normalize_options
from ._transport.threads import make_async_twin

_FORBIDDEN_OPTIONS = "unique_key", "idempotency_key", "batch", "after"
_DEPENDENT_OPTIONS = {"ordered", "skip_parked", "unique_until", "debounce", "debounce_max",
                      "keep_result", "run_if", "expect", "idempotency_until"}


class Schedule(JobOptions, total=False):
    """A schedule's definition.

    It needs `cron` or `every`, and `job`, which is a job or a Django task. None removes one of the
    job's options.
    """

    job: Any
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    cron: str | None
    every: Duration
    timezone: str | None
    overlap: Literal["skip", "queue_one", "allow", "cancel_old"] | None
    ignore_started: bool | None
    offset: Duration
    catch_up: Literal["latest", "none", "all"] | None
    catch_up_window: Duration
    jitter: Duration
    start: datetime | str | None
    end: datetime | str | None
    paused: bool | None
    description: str | None
    idempotency_key: None
    batch: None
    after: None


@dataclass
class Synced:
    """The names of the schedules in the set, and of those that the sync has deleted."""

    schedules: list[str]
    deleted: list[str]


def _prepare_job(what: str, job: Any, args: Any, kwargs: Mapping[str, Any]) -> Submission[Any]:
    if not isinstance(args, (list, tuple)):
        raise InvalidError(f"{what}: args must be a list or a tuple; "
                           "pass keyword arguments in kwargs")
    try:
        if isinstance(job, Job):
            return job.prepare(*args, **kwargs)
        if config.integration.prepare_task and hasattr(job, "module_path"):
            return config.integration.prepare_task(job, args, kwargs)
    except (TypeError, InvalidError) as error:
        raise InvalidError(f"{what}: {error}") from None
    raise InvalidError(f"{what}: 'job' must be a @muster.job function "
                       f"or a Django task, got {job!r}")


def _schedule_to_json(name: str, schedule: Schedule) -> dict[str, Any]:
    what, own = f"schedule {check_name(name, 'the schedule name')}", dict[str, Any](schedule)
    job = _prepare_job(what, own.pop("job", None), own.pop("args", ()), own.pop("kwargs", {}))
    own |= {key: at.replace(microsecond=0) for key, at in own.items() if isinstance(at, datetime)}
    entry = {key: job.options[key] for key in job.options.keys() - own.keys() - _DEPENDENT_OPTIONS}
    entry |= normalize_options(what, own, Schedule.__annotations__)
    entry = {key: value for key, value in entry.items() if key not in LOCAL_OPTIONS}
    if key := next((key for key in _FORBIDDEN_OPTIONS if key in entry), None):
        raise InvalidError(f"{what} cannot use the {key} option; set it to None in the schedule")
    if callable(entry.get("group_key")):
        raise InvalidError(f"{what}: group_key must be a value here; put a function in the job")
    if ("cron" in entry) == ("every" in entry):
        raise InvalidError(f"{what} must specify exactly one of 'cron' or 'every'")
    return {**entry, "kind": job.kind, "args": job.args}


def put_schedule(name: str, schedule: Schedule) -> None:
    """Creates or replaces one schedule. If it was paused, it stays so."""
    current_backend().put_schedule(name, _schedule_to_json(name, schedule))


def delete_schedule(name: str) -> bool:
    """Deletes a schedule of put_schedule(). Returns whether it existed."""
    return current_backend().delete_schedule(name)


def sync_schedules(name: str, schedules: Mapping[str, Schedule], *,
                   allow_empty: bool = False) -> Synced:
    """Replaces the schedules of the set `name`. If any schedule is invalid, nothing changes."""
    source = f"app/{check_name(name, 'the schedule set name')}"
    entries = {key: _schedule_to_json(key, schedule) for key, schedule in schedules.items()}
    names, deleted = current_backend().sync_schedules(source, entries, allow_empty)
    return Synced(names, deleted)


aput_schedule = make_async_twin(put_schedule)
adelete_schedule = make_async_twin(delete_schedule)
