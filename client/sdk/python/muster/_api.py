"""Lists of jobs and queues, and one call for every other route of `muster web`."""
from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ._backend import current_backend
from ._errors import InvalidError
from ._info import JobInfo, QueueInfo, State
from ._job import Job
from ._options import Key, normalize_options
from ._transport.threads import make_async_twin

if TYPE_CHECKING:
    from typing_extensions import Unpack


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
    return current_backend().api(method, path, body, token)


def list_jobs(job: Any = None, *, limit: int = 100, **filter: Unpack[JobFilter]) -> list[JobInfo]:
    """The jobs that match, newest first. A job or a Django task stands for its kind and queue."""
    query = normalize_options("list_jobs", filter, JobFilter.__annotations__)
    # A filter that is None by mistake must not select every job.
    if unset := filter.keys() - query.keys() - {"kind", "queue", "state", "before"}:
        raise InvalidError(f"list_jobs: the {min(unset)} filter must not be None; "
                           "omit it to list all jobs")
    if limit < 1:
        raise InvalidError(f"list_jobs: limit must be a positive integer, got {limit}")
    if isinstance(job, Job):
        query = {"kind": job.kind, "queue": job.options.get("queue", "default"), **query}
    elif hasattr(job, "module_path"):
        query = {"kind": job.module_path, "queue": job.queue_name, **query}
    elif job is not None:
        raise InvalidError(f"list_jobs: {job!r} is not a job or a task; "
                           "use the kind argument to filter by name")
    return current_backend().list_jobs(query, limit)


def list_queues() -> list[QueueInfo]:
    """Returns one entry for each queue, summed over all brokers."""
    return current_backend().list_queues()


aapi = make_async_twin(api)
alist_jobs = make_async_twin(list_jobs)
alist_queues = make_async_twin(list_queues)
