"""A line of a spool file, as it is delivered."""
import json
import re
from typing import Any

from .._errors import MusterError
from .._options import to_milliseconds
from .._outbox import GROUPING
from .folder import age_of

_RELATIVE_TIME = re.compile(rb'"(delay|expires_in)":\s*"(\w+)"')


def follows_others(job: dict[str, Any]) -> bool:
    return any(map(job.get, ("ordered", "debounce", "after")))


class Line:
    """A line that `follows` waits for the earlier lines that share one of its `tags`."""

    def __init__(self, file_name: str, text: bytes) -> None:
        job = json.loads(text.decode())
        if not (isinstance(job, dict) and job.get("kind") and job.get("idempotency_key")):
            raise MusterError("the line is not a JSON object with kind and idempotency_key")
        self.file_name, self.text, self.follows = file_name, text, follows_others(job)
        self.tags = {str(tag) for value in map(job.get, GROUPING) if value
                     for tag in (value if isinstance(value, list) else [value])}
        options, separator, args = text.strip().partition(b'"args":')
        self.body = _RELATIVE_TIME.sub(self._shorten, options) + separator + args

    def _shorten(self, match: re.Match[bytes]) -> bytes:
        given = to_milliseconds(match[2].decode(), match[1].decode())
        left = given - round(age_of(self.file_name) * 1000)
        if match[1] == b"expires_in" and left <= 0:
            raise MusterError("the job has expired in the spool", "expired")
        return b'"%b":"%dms"' % (match[1], max(1, left) if given else 0)  # 0 means the default
