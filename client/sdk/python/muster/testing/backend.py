"""The fake backend: answers each call of _backend.Backend from memory."""
import asyncio
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, NoReturn

from .._errors import InvalidError, MusterError
from .._info import BatchInfo, JobInfo, QueueInfo, sum_by_queue
from .._job import Job
from .._options import Duration
from .._transport.outbox import Entry
from .._transport.submit import NewJob
from .._worker.state import RunState
from .broker import FakeBroker
from .job import FakeJob, is_ordered
from .worker import FakeWorker


class FakeBackend:
    supports_sql = False

    def __init__(self, broker: FakeBroker, handlers: Iterable[Job[..., Any]] = (),
                 is_inline: Callable[[], bool] = lambda: False) -> None:
        self.broker = broker
        self.worker = FakeWorker(broker, handlers)
        self._is_inline = is_inline

    def submit(self, jobs: list[NewJob]) -> list[Entry]:
        return self.broker.store_jobs([job.fields for job in jobs])

    async def asubmit(self, jobs: list[NewJob]) -> list[Entry]:
        return self.submit(jobs)

    @contextmanager
    def around_submit(self) -> Iterator[None]:
        due = self._inline_jobs_from_now_on()
        yield
        for job in due:
            self.worker.run_attempt(job)

    @asynccontextmanager
    async def around_asubmit(self) -> AsyncIterator[None]:
        due = self._inline_jobs_from_now_on()
        yield
        for job in due:
            await self.worker.arun_attempt(job)

    def _inline_jobs_from_now_on(self) -> Iterable[FakeJob]:
        """The result is lazy, so it has the jobs that are stored before it is read."""
        if not self._is_inline():
            return ()
        return self.worker.yield_inline_jobs_then_raise(older=set(self.broker.jobs))

    def submit_internal(self, job: dict[str, Any]) -> None:
        self.broker.store_jobs([job])

    def check_deferred_job(self, kind: str, args: Any) -> None:
        """The fake needs no URL or token, and has no size limit."""

    def get_job(self, id: str) -> JobInfo:
        return self.broker.copy_job(id)

    def is_ordered(self, id: str) -> bool:
        return is_ordered(self.broker.find_job(id))

    def cancel(self, id: str) -> JobInfo:
        return self.broker.cancel(id)

    def wait_for(self, id: str, timeout: Duration) -> JobInfo:
        return self.worker.run_to_end(id)

    async def await_for(self, id: str, timeout: Duration) -> JobInfo:
        return await self.worker.arun_to_end(id)

    def list_jobs(self, filter: dict[str, Any], limit: int) -> list[JobInfo]:
        return self.broker.list_jobs(filter)[:limit]

    def find_by_meta(self, prefix: str, since: float) -> str | None:
        for job in self.broker.all:
            if job.meta and job.meta.startswith(prefix):
                return job.id
        return None

    def list_queues(self) -> list[QueueInfo]:
        rows = [{"queue": job.queue, self.broker.counted_as(job): 1} for job in self.broker.all]
        return sum_by_queue(rows)

    def get_batch(self, name: str) -> BatchInfo:
        return self.broker.get_batch(name)

    def batch_result_pages(self, name: str) -> Iterator[list[tuple[str, Any]]]:
        yield self.broker.batch_results(name)

    def put_schedule(self, name: str, entry: dict[str, Any]) -> None:
        self.broker.schedules.put(name, entry)

    def delete_schedule(self, name: str) -> bool:
        return self.broker.schedules.delete(name)

    def sync_schedules(self, source: str, entries: dict[str, Any],
                       allow_empty: bool) -> tuple[list[str], list[str]]:
        deleted = self.broker.schedules.sync(source, entries, allow_empty)
        return list(entries), deleted

    def read_steps(self, run: RunState) -> list[dict[str, Any]]:
        return self.broker.steps.read_rows(run.id)

    def write_step(self, run: RunState, change: dict[str, Any]) -> dict[str, Any]:
        return self.broker.steps.write_row(run.id, change)

    def send_signal(self, id: str, signal: dict[str, Any]) -> bool:
        return self.broker.steps.apply_signal(id, signal)

    def pause(self, seconds: float) -> Awaitable[object]:
        """Waits in a thread, since a test may have frozen the event loop's clock."""
        if not seconds:
            return asyncio.sleep(0)
        return asyncio.to_thread(threading.Event().wait, seconds)

    def api(self, method: str, path: str, body: object, token: str | None) -> NoReturn:
        raise InvalidError(f"the fake backend does not support {method} {path}; "
                           "mock muster.api in this test")

    def forward(self, method: str, target: str, body: bytes, headers: dict[str, str],
                token: str | None) -> NoReturn:
        raise MusterError("the web page is unavailable while the fake backend is active")
