"""A line of a spool file, as it is delivered."""
import json
import re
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
    return {f"{prefix} {name}" for name in (names if isinstance(names, list) else [names]) if name}


def _durations_ms(options: dict[str, Any]) -> dict[str, int]:
    """Returns the durations that count from the submit."""
    return {name: to_milliseconds(text, name) for name in ("delay", "expires_in")
            if isinstance(text := options.get(name), str) and text[:1].isdigit()}


def _split_timed_options(text: bytes) -> tuple[dict[str, Any], bytes] | None:
    """Returns the options before the args, and the rest of the line, if those options age."""
    head = _END_OF_OPTIONS.split(text, maxsplit=1)[0]
    options = json.loads(head + b"}")
    return (options, text[len(head):].strip()) if _durations_ms(options) else None


def _as_expired(options: dict[str, Any]) -> dict[str, Any]:
    """Makes a job expire before it is due, and keeps it from merging with a live one.

    Its group still routes it to the broker that knows its idempotency key.
    """
    kept = {name: value for name, value in options.items() if name not in _DROPPED_ON_EXPIRY}
    if group := options.get("group_key") or options.get("unique_key"):
        kept["group_key"] = group
    return kept | {"expires_in": "1ms", "delay": "1m"}


def _aged(options: dict[str, Any], age_ms: int) -> dict[str, Any]:
    left = {name: ms - age_ms for name, ms in _durations_ms(options).items() if ms}
    if "expires_in" in left and left["expires_in"] <= 0:
        return _as_expired(options)
    return options | {name: f"{max(1, ms)}ms" for name, ms in left.items()}  # 0 means the default


class Line:
    """A line waits for the earlier lines whose `tags` include one of its `awaited_tags`."""

    def __init__(self, file_name: str, text: bytes) -> None:
        job = json.loads(text.decode())
        if not (isinstance(job, dict) and job.get("kind") and job.get("idempotency_key")):
            raise MusterError("the line is not a JSON object with kind and idempotency_key")
        self._file_name, self.text = file_name, text
        durations = _durations_ms(job)
        self._parts = _split_timed_options(text) if durations else None
        aging_options = self._parts[0] if self._parts else {}
        if "expires_in" in durations and "expires_in" not in aging_options:
            raise MusterError("its expires_in comes after its args; put the args last")
        queue = job.get("queue") or "default"
        keys = _tags(f"key {queue}", [job.get("group_key"), job.get("unique_key")])
        awaited = keys | _tags("batch", job.get("after"))
        follows = follows_others(_aged(job, self._age_ms()) if self._parts else job)
        self.awaited_tags = awaited if follows else set()
        self.tags = awaited | _tags("batch", job.get("batch"))

    @property
    def body(self) -> bytes:
        """The JSON to send now. The args keep their bytes."""
        if not self._parts:
            return self.text.strip()
        options, rest = self._parts
        aged = json.dumps(_aged(options, self._age_ms()), separators=(",", ":"))
        return aged.encode().removesuffix(b"}") + rest

    def _age_ms(self) -> int:
        return round(age_of(self._file_name) * 1000)
