"""The settings of this process, and its hooks."""
from __future__ import annotations

from collections.abc import Awaitable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

from ._integration import Integration
from ._options import SpoolMode

if TYPE_CHECKING:
    from ._backend import Backend
    from ._client import Submission
    from ._worker.run import Run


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


class Config:
    def __init__(self) -> None:
        # What configure() sets:
        self.url: str | None = None
        self.token: str | None = None
        self.timeout: float = 10  # seconds
        self.fail_fast: bool | None = None  # None until MUSTER_FAIL_FAST is read
        self.spool_dir: str | None = None  # "" overrides MUSTER_SPOOL
        self.spool: SpoolMode = True
        self.spool_max_files = 100_000
        self.spool_max_bytes = 1 << 30

        # What plugs into the core:
        self.hooks: list[Hook] = []
        self.integration = Integration()
        self.entered_fake: Backend | None = None

        # What this process is doing:
        self.is_worker = False
        self.is_draining = False  # the worker wants this process to end

    @property
    def fake(self) -> Backend | None:
        """The backend that takes the place of muster in a test, or None."""
        return self.entered_fake or self.integration.test_backend()


config = Config()


def add_hook(hook: Hook) -> None:
    """Adds a hook to this process. The hook that is added first is the outermost."""
    config.hooks.append(hook)
