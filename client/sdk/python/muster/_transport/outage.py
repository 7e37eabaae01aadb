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
_ON = "true", "1", "yes", "on"
_OFF = "false", "0", "no", "off"


class Outage:
    def __init__(self) -> None:
        # During an outage, this is the timeout of the submit that failed. Otherwise, it is 0.
        self._timeout = 0.0
        self._answered_at = -math.inf
        self._failed_at = -math.inf
        self._asking = threading.Lock()

    def fails_fast(self) -> bool:
        if not _is_fail_fast_on():
            return False
        has_timed_out = config.timeout <= self._timeout
        return has_timed_out and time.monotonic() - self._failed_at < _QUIET_TIME

    def record_answers(self, answers: list[dict[str, object] | Failure]) -> None:
        if any(isinstance(answer, dict) or answer.ends_outage for answer in answers):
            self._end()

    def record_failure(self, failure: Failure, began: float) -> None:
        """Counts a failed submit as an outage, unless others reached a broker meanwhile."""
        if failure.is_outage and self._answered_at < began:
            self._failed_at = time.monotonic()
            self._timeout = config.timeout

    def ask_in_background(self) -> None:
        """Ends the outage if muster is back, but is too slow for the short tries."""
        with suppress(RuntimeError):  # Python is exiting
            call = Call(single_try=True)
            threading.Thread(target=self._ask_if_ready, args=(call,), daemon=True).start()

    def _ask_if_ready(self, call: Call) -> None:
        if not self._asking.acquire(blocking=False):
            return

        while self._timeout:
            if _is_ready(call):
                self._end()
            if self._timeout and not call.fail_over():
                break
        self._asking.release()

    def _end(self) -> None:
        self._answered_at = time.monotonic()
        self._timeout = 0


def _is_ready(call: Call) -> bool:
    try:
        answer: object = call.send_and_parse("GET", "/readyz", json.loads)
    except Failure:
        return False
    return answer == {"ready": True}


def _is_fail_fast_on() -> bool:
    if config.fail_fast is None:
        text = os.getenv("MUSTER_FAIL_FAST") or "true"
        if text.lower() not in _ON + _OFF:
            raise InvalidError(f"MUSTER_FAIL_FAST must be true or false, got {text!r}")
        config.fail_fast = text.lower() in _ON
    return config.fail_fast


@functools.lru_cache(maxsize=16)
def _outage_for(pid: int, urls: str) -> Outage:
    return Outage()


def get_outage(call: Call) -> Outage:
    """Returns what this process knows about the call's URLs. A forked child knows nothing."""
    return _outage_for(os.getpid(), call.url_setting)
