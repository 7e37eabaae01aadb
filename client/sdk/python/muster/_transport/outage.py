"""Remembers that muster takes no jobs, so that later submits fail fast."""
import functools
import json
import math
import os
import threading
import time
from contextlib import suppress

from .._config import config
from .._errors import InvalidError
from .failure import Failure
from .http import Call

_QUIET_TIME = 300  # seconds without a failed submit, after which an outage is forgotten
_ON, _OFF = ("true", "1", "yes", "on"), ("false", "0", "no", "off")


class Outage:
    def __init__(self) -> None:
        self._timeout = 0.0  # the timeout that has passed in vain, or 0
        self._answered_at = self._failed_at = -math.inf
        self._asking = threading.Lock()

    def fails_fast(self) -> bool:
        return (_is_fail_fast_on() and config.timeout <= self._timeout
                and time.monotonic() - self._failed_at < _QUIET_TIME)

    def record_answers(self, answers: list[dict[str, object] | Failure]) -> None:
        if any(isinstance(one, dict) or one.ends_outage for one in answers):
            self._timeout, self._answered_at = 0, time.monotonic()

    def record_failure(self, failure: Failure, began: float) -> None:
        """Counts a failed submit as an outage, unless others reached a broker meanwhile."""
        if failure.is_outage and self._answered_at < began:
            self._timeout, self._failed_at = config.timeout, time.monotonic()

    def ask_in_background(self) -> None:
        """Ends the outage if muster is back, but is too slow for the short tries."""
        with suppress(RuntimeError):  # Python is exiting
            threading.Thread(target=self._ask_if_ready, args=(Call(single_try=True),),
                             daemon=True).start()

    def _ask_if_ready(self, call: Call) -> None:
        if self._asking.acquire(blocking=False):
            while self._timeout:
                with suppress(Failure):
                    if call.send_and_parse("GET", "/readyz", json.loads) == {"ready": True}:
                        self._timeout, self._answered_at = 0, time.monotonic()
                if self._timeout and not call.fail_over():
                    break
            self._asking.release()


def _is_fail_fast_on() -> bool:
    if config.fail_fast is None:
        if (text := os.getenv("MUSTER_FAIL_FAST") or "true").lower() not in _ON + _OFF:
            raise InvalidError(f"MUSTER_FAIL_FAST is {text!r}; use true or false")
        config.fail_fast = text.lower() in _ON
    return config.fail_fast


@functools.lru_cache(maxsize=16)
def _outage_for(pid: int, urls: str) -> Outage:
    return Outage()


def get_outage(call: Call) -> Outage:
    """Returns what this process knows about the call's URLs. A forked child knows nothing."""
    return _outage_for(os.getpid(), call.url_setting)
