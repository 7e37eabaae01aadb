"""A line of a spool file, as it is delivered."""
import json
import re
from contextlib import suppress
from typing import Any

from ..._errors import MusterError
from ..._options import to_milliseconds
from .folder import age_of

_END_OF_OPTIONS = re.compile(rb'(?:,\s*)?"args":|}\s*$')
_DROPPED_ON_EXPIRY = ("at", "ordered", "skip_parked", "unique_key", "unique_until", "debounce",
                      "debounce_max")


def follows_others(job: dict[str, Any]) -> bool:
    return any(map(job.get, ("ordered", "debounce", "after")))


def _tags(prefix: str, names: object) -> set[str]:
    if not isinstance(names, list):
        names = [names]
    return {f"{prefix} {name}" for name in names if name}


def _durations_ms(options: dict[str, Any]) -> dict[str, int]:
    """Returns the durations that count from the submit."""
    durations = {}
    for name in "delay", "expires_in":
        text = options.get(name)
        if isinstance(text, str) and text[:1].isdigit():
            durations[name] = to_milliseconds(text, name)
    return durations


def _split_at_args(text: bytes) -> tuple[dict[str, Any], bytes]:
    """Returns the options before the args, and the rest of the line."""
    head = _END_OF_OPTIONS.split(text, maxsplit=1)[0]
    return json.loads(head + b"}"), text[len(head):].strip()


def _join(options: dict[str, Any], rest: bytes) -> bytes:
    return json.dumps(options, separators=(",", ":")).removesuffix("}").encode() + rest


def _as_expired(options: dict[str, Any]) -> dict[str, Any]:
    """Makes a job expire before it is due, and keeps it from merging with a live one.

    Its group still routes it to the broker that knows its idempotency key.
    """
    kept = {name: value for name, value in options.items() if name not in _DROPPED_ON_EXPIRY}
    group = options.get("group_key") or options.get("unique_key")
    if group:
        kept["group_key"] = group
    return kept | {"expires_in": "1ms", "delay": "1m"}


def expired_body(body: bytes) -> bytes:
    with suppress(ValueError):  # an edited line whose options cannot be found stays as it is
        options, rest = _split_at_args(body)
        return _join(_as_expired(options), rest)
    return body


def _aged(options: dict[str, Any], age_ms: int) -> dict[str, Any]:
    """Shortens the durations by the time that the job has spent in the spool."""
    aged = dict(options)
    for name, duration_ms in _durations_ms(options).items():
        if not duration_ms:
            continue
        left_ms = duration_ms - age_ms
        if name == "expires_in" and left_ms <= 0:
            return _as_expired(options)
        aged[name] = f"{max(1, left_ms)}ms"  # 0 would mean the default
    return aged


class Line:
    """A line waits for the earlier lines whose `tags` include one of its `awaited_tags`."""

    def __init__(self, file_name: str, text: bytes) -> None:
        job = json.loads(text.decode())
        if not (isinstance(job, dict) and job.get("kind") and job.get("idempotency_key")):
            raise MusterError("the line is not a JSON object with 'kind' "
                              "and 'idempotency_key' fields")
        self._file_name = file_name
        self.text = text

        self._aging_options: dict[str, Any] = {}  # empty if the line is sent as it is
        self._rest = b""  # what follows those options in the line
        durations = _durations_ms(job)
        parts = _split_at_args(text) if durations else None
        if parts and _durations_ms(parts[0]):
            self._aging_options, self._rest = parts
        if "expires_in" in durations and "expires_in" not in self._aging_options:
            raise MusterError("expires_in must come before args; make args the last key")

        queue = job.get("queue") or "default"
        keys = _tags(f"key {queue}", [job.get("group_key"), job.get("unique_key")])
        awaited = keys | _tags("batch", job.get("after"))
        self.tags = awaited | _tags("batch", job.get("batch"))

        if self._aging_options:
            job = _aged(job, self._age_ms())
        self.awaited_tags = awaited if follows_others(job) else set()

    @property
    def body(self) -> bytes:
        """The JSON to send now. The args keep their bytes."""
        if not self._aging_options:
            return self.text.strip()

        return _join(_aged(self._aging_options, self._age_ms()), self._rest)

    def _age_ms(self) -> int:
        return round(age_of(self._file_name) * 1000)
