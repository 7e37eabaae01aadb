"""Lists of jobs and queues, and one call for every other route of `muster web`."""
from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Any, Literal, TypedDict
from urllib.parse import quote, unquote, urlencode

from ._client import make_async_twin
from ._config import config
from ._errors import InvalidError
from ._info import JobInfo, QueueInfo, State, parse_job
from ._job import Job
from ._options import Key, normalize_options
from ._transport.http import request
from ._values import dump

if TYPE_CHECKING:
    from typing_extensions import Unpack

_PAGE_MAX = 1000
_COUNTED_STATES = ("ready", "running", "scheduled", "blocked", "parked", "completed", "cancelled",
                   "expired")


class JobFilter(TypedDict, total=False):
    """The filters of list_jobs().

    `unique_key` needs a kind and a queue. `before` is the ID of a job, to get the next page.
    """

    kind: str | None
    queue: str | None
    state: State | None
    batch: str
    group_key: Key
    unique_key: Key
    idempotency_key: Key
    before: str | None


def api(method: Literal["GET", "POST", "PUT", "DELETE"], path: str, body: object = None, *,
        token: str | None = None) -> Any:
    """Calls a route under /v1/, and returns its JSON.

    A POST that may have arrived is not repeated.
    """
    if config.fake:
        raise InvalidError(f"the fake cannot answer {method} {path}; mock muster.api in this test")
    if ".." in unquote(path.partition("?")[0]).split("/"):
        raise InvalidError(f"the path is {path!r}; a path cannot contain ..")
    target = "/v1/" + quote(path.removeprefix("/").removeprefix("v1/"), safe="/?&=%+:,")
    return request(method.upper(), target, copy, body=dump(body, "body"), token=token,
                   once=method.upper() == "POST")


def list_jobs(job: Any = None, *, limit: int = 100, **filter: Unpack[JobFilter]) -> list[JobInfo]:
    """The jobs that match, newest first. A job or a Django task stands for its kind and queue."""
    query = normalize_options("list_jobs", filter, JobFilter.__annotations__)
    # A filter that is None by mistake must not select every job.
    if unset := filter.keys() - query.keys() - {"kind", "queue", "state", "before"}:
        raise InvalidError(f"list_jobs: {min(unset)} is None; leave it out to list all")
    if limit < 1:
        raise InvalidError(f"list_jobs: limit is {limit}; use a whole number from 1")
    if isinstance(job, Job):
        query = {"kind": job.kind, "queue": job.options.get("queue", "default"), **query}
    elif hasattr(job, "module_path"):
        query = {"kind": job.module_path, "queue": job.queue_name, **query}
    elif job is not None:
        raise InvalidError(f"list_jobs: {job!r} is not a job or a task; for a name, use kind=")
    if config.fake:
        return config.fake._list_jobs(query)[:limit]
    jobs: list[JobInfo] = []
    while len(jobs) < limit and query.get("before", "") is not None:  # a page may even be empty
        query["limit"] = min(limit - len(jobs), _PAGE_MAX)
        page, query["before"] = request(
            "GET", f"/v1/jobs?{urlencode(query, quote_via=quote)}",
            lambda answer: ([*map(parse_job, answer["jobs"])], answer["next"]))
        jobs += page
    return jobs


def _sum_by_queue(rows: list[dict[str, Any]]) -> list[QueueInfo]:
    parts: dict[str, list[dict[str, Any]]] = {}
    for row in rows:
        parts.setdefault(row["queue"], []).append(row)
    return [QueueInfo(name, all(row.get("paused") for row in queue_rows),
                      **{state: sum(row.get(state, 0) for row in queue_rows)
                         for state in _COUNTED_STATES},
                      oldest_waiting_s=max(row.get("oldest_waiting_s", 0.0) for row in queue_rows))
            for name, queue_rows in sorted(parts.items())]


def list_queues() -> list[QueueInfo]:
    """Returns one entry for each queue, summed over all brokers."""
    if fake := config.fake:
        return _sum_by_queue([{"queue": job.queue, fake._counted_as(job): 1} for job in fake.all])
    return request("GET", "/v1/queues", _sum_by_queue)


aapi = make_async_twin(api)
alist_jobs, alist_queues = make_async_twin(list_jobs), make_async_twin(list_queues)
