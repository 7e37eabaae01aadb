"""A lock for I/O that jobs share."""
import threading
from collections.abc import Callable


class FairLock:
    """A reentrant lock that threads get in the order in which they ask for it.

    With a plain lock, a job that computes and writes in a loop takes it again before a waiting
    thread wakes up. Here, each thread holds a lock of its own, for which the next one waits.
    """

    def __init__(self) -> None:
        self._last_turn = threading.Lock()
        self._queue_lock = threading.Lock()
        # A thread that stops waiting ends its turn before the one ahead is done.
        self._lock = threading.RLock()
        self._queued_threads: set[int] = set()

    def call(self, action: Callable[[], None]) -> None:
        """Calls `action` with the lock.

        A context manager in Python could miss its exit after an asynchronous exception.
        """
        thread = threading.get_ident()
        if thread in self._queued_threads:  # a signal handler must not wait behind its own thread
            with self._lock:
                action()
            return
        try:
            self._queued_threads.add(thread)
            turn = threading.Lock()
            with turn:
                with self._queue_lock:
                    turn_ahead, self._last_turn = self._last_turn, turn
                with turn_ahead, self._lock:
                    action()
        finally:
            self._queued_threads.discard(thread)
