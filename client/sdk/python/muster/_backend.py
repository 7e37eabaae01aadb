"""The interface between the library's functions and muster.

HttpBackend (_transport/backend.py) implements it for a real muster, and FakeBackend
(testing/backend.py) for tests. A method without a docstring works as the public function of the
same name does.
"""
from __future__ import annotations

from collections.abc import Awaitable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from http.client import HTTPResponse
from typing import TYPE_CHECKING, Any, Protocol

from ._config import config
from ._info import BatchInfo, JobInfo, QueueInfo
from ._options import Duration
from ._transport.backend import HttpBackend
from ._transport.outbox import Entry
from ._transport.submit import NewJob

if TYPE_CHECKING:
    from ._worker.state import RunState


class Backend(Protocol):
    supports_sql: bool  # whether it receives the jobs that are inserted with muster.submit()

    def submit(self, jobs: list[NewJob]) -> list[Entry]:
        """Returns an entry for each job. Its `outcome` is muster's answer or an error."""

    async def asubmit(self, jobs: list[NewJob]) -> list[Entry]: ...

    def around_submit(self) -> AbstractContextManager[object]:
        """Surrounds a submit and its hooks. An inline fake runs the new jobs at the exit."""

    def around_asubmit(self) -> AbstractAsyncContextManager[object]: ...

    def submit_internal(self, job: dict[str, Any]) -> None:
        """Submits one of the library's own jobs, which must have an idempotency key."""

    def check_deferred_job(self, kind: str, args: Any) -> None:
        """Raises MusterError if a later submit would certainly fail."""

    def get_job(self, id: str) -> JobInfo: ...

    def is_ordered(self, id: str) -> bool:
        """Whether the job is in an ordered group."""

    def cancel(self, id: str) -> JobInfo: ...

    def wait_for(self, id: str, timeout: Duration) -> JobInfo: ...

    async def await_for(self, id: str, timeout: Duration) -> JobInfo: ...

    def list_jobs(self, filter: dict[str, Any], limit: int) -> list[JobInfo]: ...

    def find_by_meta(self, prefix: str, since: float) -> str | None:
        """The ID of a job whose meta has this prefix. `since` (Unix time) may bound the search."""

    def list_queues(self) -> list[QueueInfo]: ...

    def get_batch(self, name: str) -> BatchInfo: ...

    def batch_result_pages(self, name: str) -> Iterator[list[tuple[str, Any]]]:
        """Yields the members' IDs and results, and fetches each page on demand."""

    def put_schedule(self, name: str, entry: dict[str, Any]) -> None: ...

    def delete_schedule(self, name: str) -> bool: ...

    def sync_schedules(self, source: str, entries: dict[str, Any],
                       allow_empty: bool) -> tuple[list[str], list[str]]:
        """Returns the names of the source's schedules, and of those that were deleted."""

    def read_steps(self, run: RunState) -> list[dict[str, Any]]:
        """Returns the stored rows of the job's steps."""

    def write_step(self, run: RunState, change: dict[str, Any]) -> dict[str, Any]:
        """Returns the stored row, which is the old one if the step was closed before."""

    def send_signal(self, id: str, signal: dict[str, Any]) -> bool:
        """`signal` has a `name`, and a `value` or an `error`. Returns whether it is a duplicate."""

    def pause(self, seconds: float) -> Awaitable[object]:
        """Sleeps between two polls of an async step."""

    def api(self, method: str, path: str, body: object, token: str | None) -> Any: ...

    def forward(self, method: str, target: str, body: bytes, headers: dict[str, str],
                token: str | None) -> tuple[HTTPResponse, bytes]:
        """Passes on a request of the web page, and returns the response with its body."""


_http: Backend = HttpBackend()


def current_backend() -> Backend:
    return config.fake or _http
