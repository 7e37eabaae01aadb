"""Finds options that muster would certainly refuse, for submits that are sent later.

proto/vectors/job_options.txt keeps these rules the same as muster's.
"""
import re
import time
from datetime import datetime
from typing import Any

from ._errors import InvalidError, MusterError
from ._options import DURATIONS, NAME, to_milliseconds
from ._values import to_json

_NEEDS = {"ordered": "group_key", "skip_parked": "ordered", "unique_until": "unique_key",
          "debounce": "unique_key", "debounce_max": "debounce", "run_if": "after",
          "expect": "after", "keep_result": "batch", "idempotency_until": "idempotency_key"}
_EXCLUDES = {"debounce": ("unique_until", "delay", "at"), "unique_key": ("batch", "after"),
             "delay": ("at",)}
_UNSET_VALUES: list[object] = [False, "false", "0ms", [], "none", "started"]
_ALWAYS_SET = "group_key", "unique_key", "batch", "run_if", "expect", "idempotency_key"
_TEN_YEARS = 315_360_000_000  # ms
_RANGES = {**dict.fromkeys(DURATIONS, (1, _TEN_YEARS)), "delay": (0, _TEN_YEARS),
           "run_timeout": (1, 2**32 - 2), "stall": (1, 2**32 - 2), "priority": (0, 9),
           "max_attempts": (1, 10**6), "expect": (0, 10**12), "retain_for": (0, _TEN_YEARS)}
_PATTERNS = {
    **dict.fromkeys(("ordered", "skip_parked", "keep_result", "discard_failed", "handle_cancelled"),
                    "true|false"),
    "unique_until": "started|ended", "run_if": "completed|ended|failed", "on_failure": NAME.pattern,
    "backoff": "(exponential|linear|fixed)(:[^:]{1,31}){1,2}", "idempotency_until": "ended|deleted",
    "traceparent": r"(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}",
    "at": r"(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(?::(?:[0-5]\d|60)(?:\.\d+)?)?([Zz]|[+-]\d\d:?\d\d)"}
_MAX_BYTES = {"idempotency_key": 256, "group_key": 256, "unique_key": 256, "meta": 1024}
_JOB_ID = re.compile("[6-9][0-9a-hjkmnp-tv-z]{12}")
_AFTER_MAX = 32
_EXPIRES_BEFORE_DUE = "the job would expire before it is due"  # as in proto/model/expiry.c


def find_option_fault(options: dict[str, Any]) -> str | None:
    faults = (_find_wrong_value(name, value) for name, value in options.items() if name != "args")
    return next(filter(None, faults), None) or _find_conflict(options) or find_expiry_fault(options)


def is_expiry_refusal(outcome: object) -> bool:
    return isinstance(outcome, MusterError) and _EXPIRES_BEFORE_DUE in str(outcome)


def find_expiry_fault(options: dict[str, Any]) -> str | None:
    expires_ms = _ms_from_now("expires_in", options)
    for name in "delay", "debounce", "at":
        due_ms = _ms_from_now(name, options)
        if 0 < expires_ms <= due_ms:
            return (f"{_EXPIRES_BEFORE_DUE}: it expires in {expires_ms}ms (expires_in) and is due "
                    f"in {due_ms}ms ({name}); raise expires_in")
    return None


def _ms_from_now(name: str, options: dict[str, Any]) -> int:
    """Returns 0 if the option does not give a time."""
    try:
        if name != "at":
            return to_milliseconds(options[name], name)
        at = datetime.fromisoformat(options[name].replace("Z", "+00:00"))
        return round((at.timestamp() - time.time()) * 1000)
    except (KeyError, ValueError):
        return 0


def _find_wrong_value(name: str, value: Any) -> str | None:
    text = value if isinstance(value, str) else to_json(value)  # muster reads each value as text
    if name in ("batch", "after"):
        return _find_wrong_batch(name, [value] if name == "batch" else value)
    if name in _MAX_BYTES and (len(text.encode()) > _MAX_BYTES[name] or "\0" in text):
        return (f"the {name} option must be at most {_MAX_BYTES[name]} bytes long and "
                "must not contain NUL characters")
    if name in _PATTERNS and text != "none" and not _is_well_formed(name, text):
        return (f"invalid value {value!r} for the {name} option; "
                "see `muster submit --help` for valid values")
    if name in _RANGES and text != "none":
        (least, most), unit = _RANGES[name], "ms" if name in DURATIONS else ""
        number = re.fullmatch("([0-9]{1,19})" + unit, text)
        if not number or not least <= int(number[1]) <= most:
            return f"the {name} option must be between {least} and {most}{unit}, got {value}"
    return None


def _find_wrong_batch(option: str, names: list[str]) -> str | None:
    if any(map(_JOB_ID.fullmatch, names)):
        return f"the {option} option must be a batch name such as order-17/pay, not a job ID"
    if len(names) > min(len(set(names)), _AFTER_MAX):
        return f"the {option} option must list at most {_AFTER_MAX} batches, with no duplicates"
    return None


def _is_well_formed(name: str, text: str) -> bool:
    parts = re.fullmatch(_PATTERNS[name], text, re.ASCII)
    try:
        if parts and name == "backoff":
            delays = [to_milliseconds(delay, name) for delay in text.split(":")[1:]]
            return delays[0] <= delays[-1] <= _TEN_YEARS
        if parts and name == "at":
            minute = datetime.strptime(" ".join(parts.groups()).upper(), "%Y-%m-%d %H:%M %z")
            return minute.timestamp() >= 0
    except (InvalidError, ValueError):
        return False
    return bool(parts)


def _find_conflict(options: dict[str, Any]) -> str | None:
    given = {name for name, value in options.items()
             if value not in _UNSET_VALUES or name in _ALWAYS_SET}
    if "unique_key" in given and "group_key" not in given:  # the unique key is also the group
        if "ordered" in options.keys() - given:
            return "the unique_key option requires group_key unless the job is ordered"
        given |= {"group_key", "ordered"}
    for name in sorted(given):
        if _NEEDS.get(name, name) not in given:
            return f"the {name} option requires the {_NEEDS[name]} option"
        if excluded := given.intersection(_EXCLUDES.get(name, ())):
            return f"the {name} and {min(excluded)} options cannot be combined"
    if options.get("batch") in options.get("after", ()):
        return ("the after option cannot include the job's own batch, "
                "because the job would wait for itself")
    if "debounce_max" in given and (to_milliseconds(options["debounce_max"], "debounce_max")
                                    < to_milliseconds(options["debounce"], "debounce")):
        return "debounce_max must be at least as long as debounce"
    return None
