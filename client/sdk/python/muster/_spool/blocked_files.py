"""Remembers the files whose jobs a proxy refuses, since a firewall may ban a host that insists."""
import time

from .._failure import Failure

_REST_MIN = 3  # seconds; each refused job adds one
_REST_MAX = 300


class BlockedFiles:
    def __init__(self) -> None:
        self._failures: dict[str, Failure] = {}
        self._jobs = 0
        self._retry_at = 0.0

    def add(self, name: str, failure: Failure) -> None:
        self._failures[name] = failure
        self._jobs += 1
        self._retry_at = time.monotonic() + min(_REST_MIN + self._jobs, _REST_MAX)

    def failure_of(self, name: str) -> Failure | None:
        return self._failures.get(name)

    def forget_if_due(self) -> None:
        if time.monotonic() >= self._retry_at:
            self._failures.clear()
            self._jobs = 0
