"""Reads, awaits and cancels a submitted job, and reads a batch and its results."""
import re
from collections.abc import AsyncIterator, Iterator
from typing import Any

from ._backend import current_backend
from ._errors import MusterError
from ._info import BatchInfo, JobInfo
from ._options import Duration
from ._transport.threads import make_async_twin, run_in_thread

_CUT_NOTE = re.compile(r"\[cut: the \w+ had \d+ bytes\]$")
_NOT_STORED_NOTE = re.compile(r"\[not stored: (.*)\]", re.DOTALL)


def get_job(id: str) -> JobInfo:
    """Returns the job.

    Raises MusterError with the code `not_found` for an unknown ID, and with `gone` for a job that
    has left the history.
    """
    return current_backend().get_job(id)


def cancel(id: str) -> JobInfo:
    """Cancels the job, and stops it if it is running.

    Raises MusterError with the code `wrong_state` if it has completed.
    """
    return current_backend().cancel(id)


def wait_for(id: str, timeout: Duration = None) -> JobInfo:
    """Returns the job when it has ended or is parked.

    A timeout raises MusterError with the code `timeout`, and does not affect the job.
    """
    return current_backend().wait_for(id, timeout)


async def await_for(id: str, timeout: Duration = None) -> JobInfo:
    """As wait_for(), but polls, so that waiting tasks do not need a thread each."""
    return await current_backend().await_for(id, timeout)


def get_batch(name: str) -> BatchInfo:
    """Returns the batch, or raises MusterError with the code `not_found`."""
    return current_backend().get_batch(name)


aget_job = make_async_twin(get_job)
acancel = make_async_twin(cancel)
aget_batch = make_async_twin(get_batch)


def batch_results(name: str) -> Iterator[tuple[str, Any]]:
    """Yields the ID and the result, as JSON, of each completed member with `keep_result`."""
    for page in current_backend().batch_result_pages(name):
        for id, result in page:
            yield id, check_result_stored(id, result)


async def abatch_results(name: str) -> AsyncIterator[tuple[str, Any]]:
    pages = current_backend().batch_result_pages(name)
    while (page := await run_in_thread(lambda: next(pages, None))) is not None:
        for id, result in page:
            yield id, check_result_stored(id, result)


def check_result_stored(id: str, result: Any) -> Any:
    """Returns the result, or raises if muster kept only a note that it was cut or not stored."""
    if isinstance(result, str) and (note := _NOT_STORED_NOTE.fullmatch(result)):
        raise MusterError(f"the result of job {id} was not stored: {note[1]}", "invalid_result")
    if isinstance(result, str) and _CUT_NOTE.search(result):
        raise MusterError(f"the result of job {id} was truncated "
                          "because it exceeds the broker's max-payload limit", "too_big")
    return result
