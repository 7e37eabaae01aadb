"""The seam where a framework plugs into the core. _django_integration.py fills it for Django."""
from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from ._concurrency import run_on_loop

if TYPE_CHECKING:
    from ._backend import Backend
    from ._client import Submission, Submitted
    from ._job import Job

DJANGO_LOGGER = "django.tasks.muster"  # below `django`, which mails the admins
_awaiting_loop = ContextVar[asyncio.AbstractEventLoop]("muster.awaiting_loop")


class Integration:
    """What the core asks of the application's framework. The defaults assume there is none."""

    def __init__(self) -> None:
        # The framework's modules replace these as the application loads them.
        self.failure_logger = "muster"
        self.around_coroutine: Callable[[], AbstractAsyncContextManager[object]] = nullcontext
        self.async_to_sync: Callable[..., Any] = _async_to_sync
        self.sync_to_async: Callable[..., Any] = _sync_to_async
        self.prepare_task: Callable[..., Submission[Any]] | None = None

    @property
    def sql_database(self) -> str | None:
        """The name of the database through which all jobs are submitted, or None."""
        return None

    def test_backend(self) -> Backend | None:
        """The backend to use while the framework's test runner is active, or else None."""
        return None

    def admin_logger(self) -> str | None:
        """The name of a logger that notifies the admins, or None."""
        return None

    def job_of(self, task: Any) -> Job[..., Any]:
        """Returns the job that runs one of the framework's tasks. A job stands for itself."""
        job: Job[..., Any] = task
        return job

    def is_record(self, value: object) -> bool:
        """Whether the value is a database record, whose ID is its attribute `pk`."""
        return False

    def open_transactions(self) -> list[object]:
        """The transactions that the application has open in this thread."""
        return []

    def join_transaction(self, submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
        """Ties the jobs to a transaction. Returns an empty list if they are to be sent now."""
        return []

    async def ajoin_transaction(self, submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
        return []

    def defer_signal(self, job_id: str, signal: dict[str, Any], after_commit: bool | None) -> bool:
        """Makes the signal wait for a commit. Returns False if it is to be sent now."""
        return False

    def begin_async_signal(self, after_commit: bool | None) -> Callable[..., Any] | None:
        """Returns the sync_to_async() that asend_signal() must use, or None if any thread works."""
        return None


def _async_to_sync(function: Callable[..., Any]) -> Callable[..., Any]:
    """As in asgiref, a thread of _sync_to_async() uses the loop that awaits it."""
    if _awaiting_loop.get(None) and not asyncio._get_running_loop():
        return lambda *args: run_on_loop(function(*args), _awaiting_loop.get())
    return lambda *args: asyncio.run(function(*args))


def _sync_to_async(function: Callable[..., Any]) -> Callable[..., Any]:
    async def call(*args: object) -> Any:
        _awaiting_loop.set(asyncio.get_running_loop())
        return await asyncio.to_thread(function, *args)
    return call
