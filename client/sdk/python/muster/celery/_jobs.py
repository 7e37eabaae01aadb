"""What this package asks muster about jobs.

Nothing here goes through the library's fake, since Celery's own test modes replace the broker.
"""
from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from typing import Any
from urllib.parse import quote, urlencode

from kombu.exceptions import OperationalError

from .._errors import MusterError
from .._transport.http import request

Job = dict[str, Any]  # in the JSON of muster's API, or a line of the channel
Attempt = dict[str, Any]

# The kind of the job that tells Celery about a task that was cancelled in muster.
CANCEL_HANDLER = "celery.cancelled"
# The codes of attempts that muster ended without the task's answer.
_UNANSWERED_CODES = "process_ended", "process_died", "bad_output", "worker_stopped"


@contextmanager
def as_kombu_errors() -> Iterator[None]:
    try:
        yield
    except MusterError as error:
        raise OperationalError(f"muster: {error}") from error


def ask(method: str, path: str, limit: float = float("inf"), **query: object) -> Any:
    """Calls a route under /v1/, for at most `limit` seconds."""
    if query:
        path += "?" + urlencode(query, quote_via=quote)
    return request(method, f"/v1/{path}", copy, limit=limit)


def find_jobs(**filter: object) -> Iterator[Job]:
    """Yields the jobs that match, oldest first."""
    after = "0" * 13  # lower than any job's ID
    while after:
        page = ask("GET", "jobs", **filter, after=after, limit=1000)
        yield from page["jobs"]
        after = page["next"]


def find_tasks(**filter: object) -> Iterator[Job]:
    """Yields Celery's jobs that match, oldest first."""
    return (job for job in find_jobs(**filter) if job["on_failure"] == CANCEL_HANDLER)


def was_interrupted(attempts: list[Attempt]) -> bool:
    """Whether a job's latest run may have started and has no answer, and nobody has retried it."""
    for attempt in reversed(attempts):
        outcome = attempt["outcome"]
        code = attempt["code"]
        if outcome == "lost":
            return bool(code != "lost")  # with this code, the broker has parked it

        was_returned_by_celery = outcome == "released" and not code
        if not was_returned_by_celery:
            return outcome == "timeout" or code in _UNANSWERED_CODES
    return False
