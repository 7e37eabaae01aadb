"""Moves Celery's handlers of shutdown signals into the worker's loop.

Those handlers can raise an exception, sleep through a soft shutdown, or stop the pool. Outside the
loop, that could lose a job that is being read, and the worker would go on receiving jobs.
"""
import os
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from celery import signals
from celery.concurrency import solo
from celery.worker import state

# The names of Celery's handlers.
_WARM = "worker_Warm"
_COLD = "worker_Cold"


def _can_defer(handler_name: str, pool: Any) -> bool:
    """A task in this process may be waiting for worker_shutting_down, and may block the loop."""
    if handler_name == _WARM:
        return bool(pool.uses_semaphore)  # prefork
    return not isinstance(pool, solo.TaskPool)


def _stop_without_announcing(*_: Any) -> None:
    state.should_stop = 0  # Celery's exit status


class ShutdownSignals:
    """Wakes the loop when the first signal arrives. Later signals go straight to Celery."""

    def __init__(self) -> None:
        self._reader, self._writer = socket.socketpair()
        self._pid = os.getpid()
        self._deferred: Callable[[], None] | None = None
        self._got_signal = False
        self._has_announced = False
        self.defers_warm_shutdown = False
        self.is_watched = False  # whether the loop would notice a signal

    def install(self, pool: Any) -> None:
        for number in signal.SIGTERM, signal.SIGINT, signal.SIGQUIT:
            handler: Any = signal.getsignal(number)
            name = getattr(handler, "__name__", "")
            if name not in (_WARM, _COLD):
                continue

            wrapper = partial(self._on_signal, handler, _can_defer(name, pool))
            with suppress(ValueError):  # this worker is not in the main thread
                signal.signal(number, wrapper)

    def fileno(self) -> int:
        return self._reader.fileno()

    def run_deferred_handler(self) -> None:
        if self._deferred:
            self._deferred()

    def announce_shutdown(self, hostname: str) -> None:
        """Sends worker_shutting_down as SIGTERM would, unless a real signal does so.

        Raising SIGTERM would not do, since REMAP_SIGTERM can turn it into a cold shutdown.
        """
        if not self._got_signal:
            self._has_announced = True
            signals.worker_shutting_down.send(
                sender=hostname, sig="SIGTERM", how="Warm", exitcode=0)

    def close(self) -> None:
        self.is_watched = False
        self._reader.close()
        self._writer.close()

    def _on_signal(self, handler: Callable[..., None], can_defer: bool, *arguments: Any) -> None:
        self._got_signal = True
        is_warm = handler.__name__ == _WARM
        if self._has_announced and is_warm and arguments[0] == signal.SIGTERM:
            handler = _stop_without_announcing

        if self.is_watched and os.getpid() == self._pid:
            self.is_watched = False
            self._writer.send(b"!")
            if can_defer:
                self._deferred = partial(handler, *arguments)
                self.defers_warm_shutdown = is_warm
                return
        handler(*arguments)
