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
    """What a definition can set for all its jobs. None leaves an option to the broker."""

    queue: str | None
    priority: int | None
    delay: Duration
    expires_in: Duration
    max_attempts: int | None
    backoff: str | None
    run_timeout: Duration
    stall: Duration
    total_timeout: Duration
    meta: str | None
    group_key: Key | KeyOfArguments
    ordered: bool | None
    skip_parked: bool | None
    unique_key: Key | KeyOfArguments
    unique_until: Literal["started", "ended"] | None
    debounce: Duration
    debounce_max: Duration
    on_failure: str | None
    discard_failed: bool | None
    handle_cancelled: bool | None
    retain_for: Duration
    spool: SpoolMode | None
    sql: bool | None


class Options(JobOptions, total=False):
    """What a submit can set."""

    at: datetime | str | None
    idempotency_key: Key
    idempotency_until: Literal["ended", "deleted"] | None
    traceparent: str | None
    batch: str | None | KeyOfArguments
    after: str | Sequence[str] | None | KeyOfArguments
    run_if: Literal["completed", "ended", "failed"] | None
    expect: int | None
    keep_result: bool | None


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
    raise InvalidError(f"{what} is {duration!r}; use a timedelta that is not negative, or whole "
                       "numbers with units, such as '1500ms' or '1h30m'")


def check_name(name: object, what: str) -> str:
    if isinstance(name, str) and NAME.fullmatch(name):
        return name
    raise InvalidError(f"{what} is {name!r}; use up to 128 letters, digits and ._:/-, beginning "
                       "with a letter or digit")


def normalize_options(kind: str, options: Mapping[str, Any],
                      known: Mapping[str, object] = Options.__annotations__) -> dict[str, Any]:
    """Returns the options that are set, in the API's JSON form. Functions are left uncalled."""
    if unknown := options.keys() - known.keys():
        raise TypeError(f"{kind}: {min(unknown)} is not an option here; use {', '.join(known)}")
    return {name: _normalize_option(name, value, f"{kind}: {name}")
            for name, value in options.items() if value is not None}


def _normalize_option(name: str, value: Any, what: str) -> Any:
    if name in ("group_key", "unique_key", "batch", "after") and callable(value):
        return value
    if name == "spool" and not isinstance(value, bool) and value != "always":
        raise InvalidError(f"{what} is {value!r}; use True, False or 'always'")
    if name in DURATIONS or isinstance(value, timedelta):
        return f"{to_milliseconds(value, what)}ms"
    if name in ("queue", "batch"):
        return check_name(value, what)
    if name == "after":
        return [check_name(one, what) for one in ([value] if isinstance(value, str) else value)]
    if name.endswith("_key"):
        if value == "" or not isinstance(value, (str, int, UUID)):
            raise InvalidError(f"{what} is {value!r}; use text, an integer or a UUID")
        return str(dump(value, what))
    if isinstance(value, datetime) and value.utcoffset() is None:
        raise InvalidError(f"{what} has no time zone; give the datetime a tzinfo")
    return dump(value, what)


def normalize_retry_only(kind: str, given: ExceptionClasses | None) -> tuple[type[BaseException],
                                                                             ...]:
    if given is None:
        return (BaseException,)
    classes = tuple(given) if isinstance(given, Sequence) else (given,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in classes):
        raise InvalidError(f"{kind}: retry_only is {given!r}; use a tuple of exception classes")
    return classes


def options_from_celery(countdown: float | None, eta: datetime | None,
                        expires: float | datetime | None) -> dict[str, Any]:
    """Converts the times of Celery's apply_async() to options. Numbers are seconds."""
    if countdown is not None and eta is not None:
        raise InvalidError("apply_async() has both countdown and eta; use one of them")
    options: dict[str, Any] = {"at": eta} if eta else {}
    if countdown is not None:
        options["delay"] = timedelta(seconds=max(countdown, 0))
    if isinstance(expires, datetime):
        expires = expires.timestamp() - time.time()
    if expires is not None:
        if expires <= 0:
            raise InvalidError("apply_async() has an expires that has already passed")
        options["expires_in"] = timedelta(seconds=expires)
    return options
