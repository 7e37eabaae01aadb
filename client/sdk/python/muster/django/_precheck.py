"""Raises before a commit what muster would certainly refuse after it."""
import json
import math
import time
from contextlib import suppress
from typing import Any

from .. import InvalidError, MusterError, Submission
from .._client import jobs_within_submit_hooks
from .._config import config
from .._http import Call, Failure
from .._option_rules import find_option_fault

_MIN_PAYLOAD_LIMIT = 1024  # the smallest max-payload that a broker allows
_CACHE_TIME = 10  # seconds

_max_payloads: dict[str, tuple[float, float]] = {}  # by URL: max-payload, and when to ask again


def check_options_and_size(submission: Submission[Any]) -> None:
    if find_option_fault(submission.options):
        with jobs_within_submit_hooks([submission]) as [job]:  # a hook may add what is missing
            if fault := find_option_fault(job):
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
