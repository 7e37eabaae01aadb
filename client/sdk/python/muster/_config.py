"""The settings of this process, and its hooks."""
from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from ._errors import InvalidError
from ._options import Duration, SpoolMode, normalize_options, to_milliseconds
from ._process import run_on_loop

if TYPE_CHECKING:
    from ._client import Submission
    from ._worker.run import Run
    from .testing.fake import Fake

_awaiting_loop = ContextVar[asyncio.AbstractEventLoop]("muster.awaiting_loop")
DJANGO_LOGGER = "django.tasks.muster"  # below `django`, which mails the admins


class Hook:
    """Code that runs around submits and jobs.

    Override any of its methods; write `submit` and `run` with @contextmanager.
    """

    def start(self) -> Awaitable[None] | None:
        """Called in a worker's process before its first job. It may be an `async def`."""

    def stop(self) -> Awaitable[None] | None:
        """Called after the last job, within `stop-timeout` (5 s). It may be an `async def`."""

    def submit(self, submissions: Sequence[Submission[Any]]) -> AbstractContextManager[object]:
        """Entered around each submit, in the caller's context. It may change the `options`."""
        return nullcontext()

    def run(self, run: Run) -> AbstractContextManager[object]:
        """Entered around each attempt, in the job's thread or task."""
        return nullcontext()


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


@dataclass
class Config:
    url: str | None = None
    token: str | None = field(default=None, repr=False)
    timeout: float = 10  # seconds
    fail_fast: bool | None = None  # None until MUSTER_FAIL_FAST is read
    spool_dir: str | None = None  # "" overrides MUSTER_SPOOL
    spool: SpoolMode = True
    spool_max_files: int = 100_000
    spool_max_bytes: int = 1 << 30
    hooks: list[Hook] = field(default_factory=list)
    entered_fake: Fake | None = None
    is_worker: bool = False
    is_draining: bool = False  # the worker wants this process to end
    failure_logger: str = "muster"
    around_coroutine: Callable[[], AbstractAsyncContextManager[object]] = nullcontext
    async_to_sync: Callable[..., Any] = _async_to_sync
    sync_to_async: Callable[..., Any] = _sync_to_async
    prepare_task: Callable[..., Submission[Any]] | None = None  # for a task of Django

    @property
    def sql_database(self) -> str | None:
        """The alias of the database of Django through which jobs are submitted, or None."""
        settings = getattr(sys.modules.get("django.conf"), "settings", None)
        is_loaded = settings is not None and settings.configured
        return getattr(settings, "MUSTER_SQL_DATABASE", None) if is_loaded else None

    @property
    def fake(self) -> Fake | None:
        """The fake that takes the place of muster in a test, or None."""
        if self.entered_fake or not _is_offline_django_test():
            return self.entered_fake
        from .testing.fake import _sink
        return _sink


def _is_offline_django_test() -> bool:
    """Whether a Django test runs that must not reach muster.

    This reads Django's private state, because its public sign, mail.outbox, can also exist in
    production.
    """
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    return hasattr(state, "saved_data") and not getattr(
        sys.modules["django.conf"].settings, "MUSTER_SEND_IN_TESTS", False)


config = Config()


def configure(*, url: str | None = None, token: str | None = None,
              timeout: Duration = None, fail_fast: bool | None = None,
              spool_dir: str | os.PathLike[str] | None = None, spool: SpoolMode | None = None,
              spool_max_files: int | None = None, spool_max_bytes: int | None = None) -> None:
    """Overrides the MUSTER_ variables, and sets what calls do while muster is unreachable."""
    if timeout is not None:
        seconds = to_milliseconds(timeout, "timeout") / 1000
        if not 0 < seconds <= 300:  # the broker forgets a generated key after ten minutes
            raise InvalidError(f"timeout is {timeout}; use 1ms to 5m")
        config.timeout = seconds
    if fail_fast is not None:
        if not isinstance(fail_fast, bool):
            raise InvalidError(f"fail_fast is {fail_fast!r}; use True or False")
        config.fail_fast = fail_fast
    config.url = url or config.url
    config.token = token or config.token
    _configure_spool(spool_dir, spool, spool_max_files=spool_max_files,
                     spool_max_bytes=spool_max_bytes)


def _configure_spool(folder: object, mode: SpoolMode | None, **limits: int | None) -> None:
    config.spool = normalize_options("configure", {"spool": mode}).get("spool", config.spool)
    for name, limit in limits.items():
        if limit is not None and (type(limit) is not int or limit < 1):
            raise InvalidError(f"{name} is {limit!r}; use a whole number from 1")
        setattr(config, name, limit or getattr(config, name))
    if folder is not None:
        if not isinstance(folder, (str, os.PathLike)) or "\0" in str(folder):
            raise InvalidError(f"spool_dir is {folder!r}; use the path of a folder")
        config.spool_dir = os.path.abspath(folder) if folder else ""
        from ._transport.spool import get_spool  # it imports this module
        get_spool()


def add_hook(hook: Hook) -> None:
    """Adds a hook to this process. The hook that is added first is the outermost."""
    config.hooks.append(hook)
