"""Checks a job that is sent later, after a commit or from the spool."""
import json
import math
import time
from contextlib import suppress
from typing import Any

from .._config import config
from .._errors import MusterError
from .failure import Failure
from .http import Call, url_setting

_MIN_PAYLOAD_LIMIT = 1024  # the smallest max-payload that a broker allows
_CACHE_TIME = 10  # seconds
_UNKNOWN = math.inf, -math.inf

_max_payloads: dict[str, tuple[float, float]] = {}  # by URL: max-payload, and when to ask again


def check_settings_and_size(kind: str, args: Any) -> None:
    Call()  # checks the URL and the token
    if (size := _packed_size(args)) <= _MIN_PAYLOAD_LIMIT:
        return
    if not config.spool_dir:  # a spool does this in the background
        refresh_max_payload()
    limit, _ = _max_payloads.get(url_setting(), _UNKNOWN)
    if size > limit:
        raise MusterError(f"{kind}: the args have {size} bytes, and the broker's "
                          f"max-payload is {limit}; pass an ID or a file's name instead", "too_big")


def refresh_max_payload() -> None:
    """Asks for the broker's max-payload now and then. Only a spool remembers it in an outage."""
    limit, until = _max_payloads.get(urls := url_setting(), _UNKNOWN)
    if time.monotonic() >= until:
        limit = limit if config.spool_dir else math.inf
        with suppress(Failure):
            limit = Call(limit=1).send_and_parse("GET", "/v1/info",
                                                 lambda body: int(json.loads(body)["max_payload"]))
        _max_payloads[urls] = limit, time.monotonic() + _CACHE_TIME


def learn_max_payload() -> bool:
    """Asks for the broker's max-payload if it is unknown. Returns whether it is known now."""
    def is_known() -> bool:
        limit, _ = _max_payloads.get(url_setting(), _UNKNOWN)
        return limit < math.inf

    if not is_known():
        refresh_max_payload()
    return is_known()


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
