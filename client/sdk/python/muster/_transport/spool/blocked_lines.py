"""Remembers the lines that a proxy refuses, since a firewall may ban a host that keeps trying."""
import time

from ..failure import Failure

_REST_MIN = 3  # seconds; each refused job adds one
_REST_MAX = 300
_LINES_MAX = 10_000


class BlockedLines:
    def __init__(self) -> None:
        self._failures: dict[int, Failure] = {}  # by the hash of the line
        self._retry_at = 0.0

    def add(self, text: bytes, failure: Failure) -> None:
        if len(self._failures) >= _LINES_MAX:
            return

        # The traceback would keep the whole request in memory.
        self._failures[hash(text)] = failure.with_traceback(None)
        rest = min(_REST_MIN + len(self._failures), _REST_MAX)
        self._retry_at = time.monotonic() + rest

    def failure_of(self, text: bytes) -> Failure | None:
        if not self._failures:  # the usual case needs no hashing
            return None
        return self._failures.get(hash(text))

    def forget_if_due(self) -> None:
        if time.monotonic() >= self._retry_at:
            self._failures.clear()
