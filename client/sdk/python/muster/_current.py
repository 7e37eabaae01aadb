"""Tells any code which job, if any, its thread or task is running."""
from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._worker.run import Run

running: ContextVar[Run | None] = ContextVar("muster.running")


def current() -> Run:
    """The attempt that this thread or task is running. Raises LookupError outside of a job."""
    if (run := running.get(None)) is None:
        raise LookupError("not inside a running job; "
                          "in tests, submit the job to muster.testing.Fake")
    return run
