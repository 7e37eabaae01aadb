"""Polls a job until it has ended."""
import asyncio
import logging
import math
import time
from collections.abc import Iterator

from .._current import running
from .._errors import MusterError
from .._info import JobInfo, parse_job
from .._options import Duration, to_milliseconds
from .http import request
from .paths import job_path
from .threads import run_in_thread

_LONG_POLL = 30  # seconds
_SLOT_WARNING_AFTER = 10  # seconds


def _yield_seconds_left(id: str, timeout: Duration) -> Iterator[float]:
    """Yields the seconds left until the timeout, then 0 once, and then raises."""
    left = math.inf if timeout is None else to_milliseconds(timeout, "timeout") / 1000
    end = time.monotonic() + left
    while (left := end - time.monotonic()) > 0:
        yield left
    yield 0
    raise MusterError(f"job {id} did not finish within {timeout}", "timeout")


def _poll_job(id: str, wait: float, left: float) -> JobInfo:
    # 1 s more, so that the last answer can arrive.
    return request("GET", job_path(id), parse_job, wait, limit=left + 1)


class _SlotWarning:
    """Warns once if a handler waits for a job that gets no slot.

    Waiting handlers may hold all slots, which is a deadlock.
    """

    def __init__(self) -> None:
        self._ready_since = time.monotonic()

    def warn_if_starved(self, job: JobInfo) -> None:
        if job.state != "ready":
            self._ready_since = max(self._ready_since, time.monotonic())
            return
        run = running.get(None)
        if run and time.monotonic() - self._ready_since >= _SLOT_WARNING_AFTER:
            self._ready_since = math.inf
            logging.getLogger("muster").warning(
                "job %s (%s) is waiting for job %s (%s), which has been ready to run in queue %s "
                "for %d s. Waiting jobs can deadlock if they occupy every slot; move the awaited "
                "job to a queue with dedicated slots (queue_slots or --queue-slots QUEUE=N)",
                run.id, run.kind, job.id, job.kind, job.queue, _SLOT_WARNING_AFTER)


def wait_for(id: str, timeout: Duration) -> JobInfo:
    countdown = _yield_seconds_left(id, timeout)
    warning = _SlotWarning()
    wait = _SLOT_WARNING_AFTER / 5 if running.get(None) else _LONG_POLL
    while True:
        left = next(countdown)
        job = _poll_job(id, min(left, wait), left)
        if job.ended:
            return job
        warning.warn_if_starved(job)


async def await_for(id: str, timeout: Duration) -> JobInfo:
    """Uses short polls, so that waiting tasks do not need a thread each."""
    countdown = _yield_seconds_left(id, timeout)
    warning = _SlotWarning()
    pause = 0.005
    while True:
        left = next(countdown)
        job = await run_in_thread(_poll_job, id, 0, left)
        if job.ended:
            return job
        warning.warn_if_starved(job)
        pause = min(1.5 * pause, 1)
        await asyncio.sleep(min(left, pause))
