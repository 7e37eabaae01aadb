"""Raises before a commit what muster would certainly refuse after it.

The rules are those of proto/wire/option_fields.c and proto/model/job_options.def.
"""
import json
import math
import re
import time
from contextlib import suppress
from typing import Any

from .. import InvalidError, MusterError, Submission
from .._client import jobs_within_submit_hooks
from .._config import config
from .._http import Call, Failure
from .._options import DURATIONS, to_milliseconds

_NEEDS = {"ordered": "group_key", "skip_parked": "ordered", "unique_until": "unique_key",
          "debounce": "unique_key", "debounce_max": "debounce", "run_if": "after",
          "expect": "after", "keep_result": "batch"}
_EXCLUDES = {"debounce": ("unique_until", "delay", "at"), "unique_key": ("batch", "after")}
_UNSET_VALUES: list[object] = [False, "0ms", [], "none"]
_TEN_YEARS = 315_360_000_000  # ms
_RANGES = {**dict.fromkeys(DURATIONS, (1, _TEN_YEARS)), "delay": (0, _TEN_YEARS),
           "run_timeout": (1, 2**32 - 2), "stall": (1, 2**32 - 2), "priority": (0, 9),
           "max_attempts": (1, 10**6), "expect": (0, 10**12)}
_PATTERNS = {"backoff": r"(exponential|linear|fixed)(:\d[^:]*){1,2}",
             "unique_until": "started|ended", "run_if": "completed|ended|failed"}
_KEY_MAX = 256  # bytes
_MIN_PAYLOAD_LIMIT = 1024  # the smallest max-payload that a broker allows
_CACHE_TIME = 10  # seconds

_max_payloads: dict[str, tuple[float, float]] = {}  # by URL: max-payload, and when to ask again


def check_options_and_size(submission: Submission[Any]) -> None:
    if _find_option_fault(submission.options):
        with jobs_within_submit_hooks([submission]) as [job]:  # a hook may add what is missing
            if fault := _find_option_fault(job):
                raise InvalidError(f"{submission.kind}: {fault}")
    if config.fake:
        return
    call = Call(limit=1)  # checks the URL and the token
    size = _packed_size(submission.args)
    if size <= _MIN_PAYLOAD_LIMIT:
        return
    limit = _fetch_max_payload(call)
    if size > limit:
        raise MusterError(f"{submission.kind}: the args have {size} bytes, and the broker's "
                          f"max-payload is {limit}; pass an ID or a file's name instead", "too_big")


def _find_option_fault(options: dict[str, Any]) -> str | None:
    faults = (_find_wrong_value(name, value) for name, value in options.items())
    return next(filter(None, faults), None) or _find_conflict(options)


def _find_wrong_value(name: str, value: Any) -> str | None:
    if name.endswith("_key") and (len(value.encode()) > _KEY_MAX or "\0" in value):
        return f"{name} is too long or has a NUL; use up to {_KEY_MAX} bytes of text"
    if name in _PATTERNS and not re.fullmatch(f"{_PATTERNS[name]}|none", str(value)):
        return f"{name} is {value!r}; see `muster submit --help` for its values"
    number = to_milliseconds(value, name) if name in DURATIONS else value
    least, most = _RANGES.get(name, (-math.inf, math.inf))
    if isinstance(number, int) and not least <= number <= most:
        return f"{name} is {value}; use {least} to {most}{'ms' if name in DURATIONS else ''}"
    return None


def _find_conflict(options: dict[str, Any]) -> str | None:
    given = {name for name, value in options.items()
             if value not in _UNSET_VALUES or name == "expect" or name.endswith(("_key", "batch"))}
    if options.get("unique_until") == "started":
        given.remove("unique_until")
    if "unique_key" in given and "group_key" not in given:  # the unique key is also the group
        if options.get("ordered") is False:
            return "unique_key needs group_key if the job is not ordered"
        given |= {"group_key", "ordered"}
    for name in sorted(given):
        if _NEEDS.get(name, name) not in given:
            return f"{name} needs {_NEEDS[name]}"
        if excluded := given.intersection(_EXCLUDES.get(name, ())):
            return f"{name} cannot be combined with {min(excluded)}"
    if options.get("batch") in options.get("after", ()):
        return "after cannot have the name in batch: the job would wait for itself"
    if "debounce_max" in given and (to_milliseconds(options["debounce_max"], "debounce_max")
                                    < to_milliseconds(options["debounce"], "debounce")):
        return "debounce_max must be at least as long as debounce"
    return None


def _fetch_max_payload(call: Call) -> float:
    """Returns the broker's max-payload, cached for a while, or infinity if it is unknown."""
    limit, until = _max_payloads.get(call.url, (math.inf, -math.inf))
    if time.monotonic() >= until:
        limit = math.inf
        with suppress(Failure):
            limit = call.send_and_parse("GET", "/v1/info",
                                        lambda body: int(json.loads(body)["max_payload"]))
        _max_payloads[call.url] = limit, time.monotonic() + _CACHE_TIME
    return limit


def _packed_size(value: Any) -> int:
    """The bytes of plain JSON as msgpack, which is what max-payload counts."""
    if isinstance(value, str):
        size = len(value.encode())
        return size + (1 if size < 32 else 2 if size < 2**8 else 3 if size < 2**16 else 5)
    if isinstance(value, (list, dict)):
        items = [*value, *value.values()] if isinstance(value, dict) else value
        header = 1 if len(value) < 16 else 3 if len(value) < 2**16 else 5
        return header + sum(map(_packed_size, items))
    if isinstance(value, int) and not -32 <= value < 128:
        bits = value.bit_length() if value > 0 else (~value).bit_length() + 1
        return 2 if bits <= 8 else 3 if bits <= 16 else 5 if bits <= 32 else 9
    return 9 if isinstance(value, float) else 1
