"""Keeps `--autoscale` from shrinking the pool under a backlog.

Celery's autoscaler counts the tasks that the worker holds. On muster, a worker prefetches none, so
it looks idle whenever tasks have just ended. Shrinking then can kill the next task.
"""
import math
import time
from typing import Any

from ._open_jobs import OpenJobs


class ShrinkGuard:
    def __init__(self, autoscaler: Any, jobs: OpenJobs) -> None:
        self._autoscaler = autoscaler
        self._jobs = jobs
        self._full_at = -math.inf  # when all processes were last in use
        self._scale_down = autoscaler.scale_down

    def install(self) -> None:
        self._autoscaler.scale_down = self._scale_down_unless_busy
        self._jobs.on_task_end = self._note_load

    def _note_load(self) -> None:
        if len(self._jobs) >= self._autoscaler.processes:
            self._full_at = time.monotonic()

    def _scale_down_unless_busy(self, count: int) -> None:
        """A custom autoscaler may still shrink a full pool, for instance to save memory."""
        autoscaler = self._autoscaler
        looks_idle = autoscaler.qty < autoscaler.processes
        was_just_full = time.monotonic() - self._full_at < autoscaler.keepalive
        if not (looks_idle and was_just_full):
            self._scale_down(count)
