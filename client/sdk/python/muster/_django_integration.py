"""Plugs Django into the core, even if the application has never imported muster.django.

Importing Django is slow, and it may not be installed. So this module only inspects what the
application has loaded, and imports django/ when a call needs it.
"""
from __future__ import annotations

import logging
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any

from ._backend import Backend
from ._client import Submission, Submitted, waits_for_commit
from ._current import running
from ._integration import DJANGO_LOGGER, Integration
from ._job import Job
from ._transport.paths import check_job_id
from ._worker.run import Run, state_of


def _loaded(module: str, name: str) -> Any:
    """Returns an attribute of the module, or None if the application has not imported it."""
    return getattr(sys.modules.get(module), name, None)


@cache
def _warn_once_of_transaction() -> None:
    logging.getLogger("muster").warning(
        "send_signal() was called inside a transaction, so the job may resume "
        "before the transaction commits, or even if it rolls back; pass after_commit=True to wait "
        "for the commit, or after_commit=False to silence this warning")


class DjangoIntegration(Integration):
    @property
    def sql_database(self) -> str | None:
        settings = _loaded("django.conf", "settings")
        if settings is None or not settings.configured:
            return None
        return getattr(settings, "MUSTER_SQL_DATABASE", None)

    def test_backend(self) -> Backend | None:
        """Detects tests by Django's private state, since mail.outbox can exist in production."""
        if not hasattr(_loaded("django.test.utils", "_TestState"), "saved_data"):
            return None
        if getattr(_loaded("django.conf", "settings"), "MUSTER_SEND_IN_TESTS", False):
            return None
        from .testing.sink import sink
        return sink

    def job_of(self, task: Any) -> Job[..., Any]:
        if not hasattr(task, "module_path"):
            return super().job_of(task)
        from .django._tasks import job_of
        return job_of(task)

    def admin_logger(self) -> str | None:
        return DJANGO_LOGGER if "django.utils.log" in sys.modules else None

    def is_record(self, value: object) -> bool:
        return isinstance(value, _loaded("django.db.models", "Model") or ())

    def open_transactions(self) -> list[object]:
        """Django's atomic blocks, except those of a TestCase."""
        db = sys.modules.get("django.db")
        if not db or _loaded("django", "VERSION") < (4, 1):
            return []
        if not _loaded("django.conf", "settings").configured:
            return []
        return [block for connection in db.connections.all(initialized_only=True)
                for block in connection.atomic_blocks if not block._from_testcase]

    def join_transaction(self, submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
        if not self._may_join_transaction(submissions):
            return []
        from .django._commit import join_transaction
        return join_transaction(submissions)

    async def ajoin_transaction(self, submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
        if not self._may_join_transaction(submissions):
            return []
        from .django._commit import join_transaction  # this also installs asgiref's adapter
        return list(await self.sync_to_async(join_transaction)(submissions))

    def _may_join_transaction(self, submissions: list[Submission[Any]]) -> bool:
        return bool(self.sql_database) or any(map(waits_for_commit, submissions))

    def defer_signal(self, job_id: str, signal: dict[str, Any], after_commit: bool | None) -> bool:
        if after_commit is None:
            self._warn_if_in_transaction(running.get(None))
        if not after_commit or "django.db" not in sys.modules:
            return False
        from .django._commit import defer_signal
        check_job_id(job_id)  # a wrong ID must raise before the commit
        return defer_signal(job_id, signal)

    def begin_async_signal(self, after_commit: bool | None) -> Callable[..., Any] | None:
        asgiref = sys.modules.get("asgiref.sync")  # Django imports it
        if not asgiref:
            return None
        if after_commit is None:
            # A transaction would be in the thread that has called async_to_sync(). That thread may
            # be missing, finished or blocked, so the signal does not wait for this check.
            with suppress(AttributeError, RuntimeError):
                calling_thread = asgiref.AsyncToSync.executors.current
                calling_thread.submit(self._warn_if_in_transaction, running.get(None))
        return asgiref.sync_to_async if after_commit else None

    def _warn_if_in_transaction(self, run: Run | None) -> None:
        transactions = state_of(run).own_transactions() if run else self.open_transactions()
        if transactions:
            _warn_once_of_transaction()


integration = DjangoIntegration()
