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

    size = _packed_size(args)
    if size <= _MIN_PAYLOAD_LIMIT:
        return

    if not config.spool_dir:  # a spool does this in the background
        refresh_max_payload()
    limit = _cached_max_payload()
    if size > limit:
        raise MusterError(f"{kind}: args ({size} bytes) exceed the broker's max-payload "
                          f"limit of {limit} bytes; "
                          "store the data elsewhere and pass a reference to it", "too_big")


def refresh_max_payload() -> None:
    """Asks for the broker's max-payload now and then. Only a spool remembers it in an outage."""
    urls = url_setting()
    limit, expires_at = _max_payloads.get(urls, _UNKNOWN)
    if time.monotonic() < expires_at:
        return

    if not config.spool_dir:
        limit = math.inf
    with suppress(Failure):
        limit = Call(limit=1).send_and_parse("GET", "/v1/info", _parse_max_payload)
    _max_payloads[urls] = limit, time.monotonic() + _CACHE_TIME


def learn_max_payload() -> bool:
    """Asks for the broker's max-payload if it is unknown. Returns whether it is known now."""
    if _cached_max_payload() == math.inf:
        refresh_max_payload()
    return _cached_max_payload() < math.inf


def _cached_max_payload() -> float:
    """Returns infinity if the limit is unknown."""
    limit, _ = _max_payloads.get(url_setting(), _UNKNOWN)
    return limit


def _parse_max_payload(body: bytes) -> int:
    info = json.loads(body)
    return int(info["max_payload"])


def _packed_size(value: Any) -> int:
    """The bytes of plain JSON as msgpack, which is what max-payload counts."""
    if isinstance(value, str):
        length = len(value.encode())
        if length < 32:
            return 1 + length
        if length < 2**8:
            return 2 + length
        return _wide_header_size(length) + length

    if isinstance(value, (list, dict)):
        items = [*value, *value.values()] if isinstance(value, dict) else value
        header = 1 if len(value) < 16 else _wide_header_size(len(value))
        return header + sum(map(_packed_size, items))

    if isinstance(value, int) and not -32 <= value < 128:
        return _wide_integer_size(value)
    if isinstance(value, float):
        return 9
    return 1  # None, a boolean or a small integer


def _wide_header_size(length: int) -> int:
    return 3 if length < 2**16 else 5


def _wide_integer_size(value: int) -> int:
    if value > 0:
        bits = value.bit_length()
    else:
        bits = (~value).bit_length() + 1  # with the sign

    if bits <= 8:
        return 2
    if bits <= 16:
        return 3
    if bits <= 32:
        return 5
    return 9
