"""The options of a job. Ranges and combinations are left to muster and to _option_rules."""
import re
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, TypeAlias, TypedDict, Union
from uuid import UUID

from ._errors import InvalidError
from ._values import dump

Duration: TypeAlias = Union[str, timedelta, None]
Key: TypeAlias = Union[str, int, UUID, None]
SpoolMode: TypeAlias = Union[bool, Literal["always"]]
KeyOfArguments: TypeAlias = Callable[[Mapping[str, Any]], object]
ExceptionClasses: TypeAlias = Union[type[BaseException], Sequence[type[BaseException]]]


class JobOptions(TypedDict, total=False):
    """Options that a definition can set for all its jobs. None selects the broker's default.

    A duration is a timedelta, or text such as "1h30m"."""

    queue: str | None
    """The queue to submit the job to. Default: "default"."""
    priority: int | None
    """From 0 (runs first) to 9 (runs last). Default: 5."""
    delay: Duration
    """How long to wait before starting the job."""
    expires_in: Duration
    """Expire the job if it is still waiting this long after it was submitted."""
    max_attempts: int | None
    """Park the job after this many failed attempts. Default: 25."""
    backoff: str | None
    """Delay between attempts: "linear:5s:10m", "fixed:30s". Default: "exponential:15s:6h"."""
    run_timeout: Duration
    """Time limit for one attempt. Default: "30m"."""
    stall: Duration
    """Fail an attempt that reports no progress, checkpoint or log output for this long."""
    total_timeout: Duration
    """Time limit for the whole job, counted from its first start and including retries."""
    meta: str | None
    """Up to 1 KiB of text that is passed to the handler."""
    group_key: Key | KeyOfArguments
    """The job's group within the queue, such as a tenant. Groups share the workers equally."""
    ordered: bool | None
    """Run the ordered jobs of a group one at a time and in order, even across retries."""
    skip_parked: bool | None
    """With `ordered`: let the group continue if this job is parked."""
    unique_key: Key | KeyOfArguments
    """Merge the submit into a waiting job with the same key, queue and kind."""
    unique_until: Literal["started", "ended"] | None
    """With `unique_key`: merge until the earlier job has "started" (the default) or "ended"."""
    debounce: Duration
    """With `unique_key`: start this long after the last submit, and use its args."""
    debounce_max: Duration
    """With `debounce`: the longest wait after the first submit. Default: 10 times `debounce`."""
    on_failure: str | None
    """The kind of job to submit when this job fails permanently."""
    discard_failed: bool | None
    """Cancel the job instead of parking it when it fails permanently."""
    handle_cancelled: bool | None
    """Also submit the `on_failure` job when this job is cancelled or expires."""
    retain_for: Duration
    """How long to keep the finished job and its args, within the broker's limits."""
    spool: SpoolMode | None
    """When to use the spool: during an outage (True, the default), "always", or never (False)."""
    sql: bool | None
    """False submits over HTTP, even if Django is set up to submit through its database."""


class Options(JobOptions, total=False):
    """Options that a single submit can set."""

    at: datetime | str | None
    """When to start the job: an aware datetime, or text such as "2030-01-31T09:00:00Z"."""
    idempotency_key: Key
    """For 24 hours, submitting with this key again returns the existing job."""
    idempotency_until: Literal["ended", "deleted"] | None
    """Hold `idempotency_key` until the job has "ended" or is "deleted", not for 24 hours."""
    traceparent: str | None
    """A W3C trace context that is passed to the handler."""
    batch: str | None | KeyOfArguments
    """Add the job to this batch. The first member creates the batch."""
    after: str | Sequence[str] | None | KeyOfArguments
    """Wait for up to 32 batches. This seals them, so submit their members first."""
    run_if: Literal["completed", "ended", "failed"] | None
    """With `after`: run when all members "completed" (default) or "ended", or one "failed"."""
    expect: int | None
    """With `after`: refuse the job unless each batch has had this many members. Default: 1."""
    keep_result: bool | None
    """With `batch`: keep the job's result for as long as the batch is kept."""


LOCAL_OPTIONS = "spool", "sql"  # they choose the way to muster, and are never sent
DURATIONS = {name for name, hint in Options.__annotations__.items() if hint == Duration}
NAME = re.compile(r"[A-Za-z0-9][\w.:/-]{0,127}", re.ASCII)
_DURATION = re.compile(r"(?=\d)(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?(?:(\d+)ms)?", re.ASCII)
_UNITS_MS = 86_400_000, 3_600_000, 60_000, 1000, 1


def to_milliseconds(duration: object, what: str) -> int:
    if isinstance(duration, timedelta) and duration >= timedelta():
        return -(-duration // timedelta(milliseconds=1))  # rounds up
    if isinstance(duration, str) and (match := _DURATION.fullmatch(duration)):
        return sum(int(count) * unit for count, unit in zip(match.groups("0"), _UNITS_MS))
    raise InvalidError(f"{what} must be a non-negative timedelta or a duration string "
                       f"such as '1500ms' or '1h30m' (whole numbers only), got {duration!r}")


def check_name(name: object, what: str) -> str:
    if isinstance(name, str) and NAME.fullmatch(name):
        return name
    raise InvalidError(f"{what} must be a string of up to 128 characters (letters, digits and "
                       f"._:/-) that starts with a letter or digit, got {name!r}")


def normalize_options(kind: str, options: Mapping[str, Any],
                      known: Mapping[str, object] = Options.__annotations__) -> dict[str, Any]:
    """Returns the options that are set, in the API's JSON form. Functions are left uncalled."""
    if unknown := options.keys() - known.keys():
        raise TypeError(f"{kind}: unsupported option {min(unknown)}; "
                        f"valid options are {', '.join(known)}")
    return {name: _normalize_option(name, value, f"{kind}: the {name} option")
            for name, value in options.items() if value is not None}


def _normalize_option(name: str, value: Any, what: str) -> Any:
    if name in ("group_key", "unique_key", "batch", "after") and callable(value):
        return value
    if name == "spool" and not isinstance(value, bool) and value != "always":
        raise InvalidError(f"{what} must be True, False or 'always', got {value!r}")
    if name in DURATIONS or isinstance(value, timedelta):
        return f"{to_milliseconds(value, what)}ms"
    if name in ("queue", "batch"):
        return check_name(value, what)
    if name == "after":
        return [check_name(one, what) for one in ([value] if isinstance(value, str) else value)]
    if name.endswith("_key"):
        if value == "" or not isinstance(value, (str, int, UUID)):
            raise InvalidError(f"{what} must be a string, an integer or a UUID, got {value!r}")
        return str(dump(value, what))
    if isinstance(value, datetime) and value.utcoffset() is None:
        raise InvalidError(f"{what} must be a timezone-aware datetime; set its tzinfo")
    return dump(value, what)


def normalize_retry_only(kind: str, given: ExceptionClasses | None) -> tuple[type[BaseException],
                                                                             ...]:
    if given is None:
        return (BaseException,)
    classes = tuple(given) if isinstance(given, Sequence) else (given,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in classes):
        raise InvalidError(f"{kind}: retry_only must be a tuple of exception classes, "
                           f"got {given!r}")
    return classes


def options_from_celery(countdown: float | None, eta: datetime | None,
                        expires: float | datetime | None) -> dict[str, Any]:
    """Converts the times of Celery's apply_async() to options. Numbers are seconds."""
    if countdown is not None and eta is not None:
        raise InvalidError("apply_async() accepts either countdown or eta, not both")
    options: dict[str, Any] = {"at": eta} if eta else {}
    if countdown is not None:
        options["delay"] = timedelta(seconds=max(countdown, 0))
    if isinstance(expires, datetime):
        expires = expires.timestamp() - time.time()
    if expires is not None:
        if expires <= 0:
            raise InvalidError("apply_async(): the expiration time (expires) is in the past")
        options["expires_in"] = timedelta(seconds=expires)
    return options
