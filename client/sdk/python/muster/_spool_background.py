"""The spool's two threads: one delivers, and one syncs the files that were written without."""
import _thread
import logging
from collections import deque
from contextlib import suppress
from itertools import takewhile
from threading import Event
from time import monotonic, sleep, thread_time

from ._config import config
from ._http import Failure, connection_pool
from ._precheck import refresh_max_payload
from ._spool_delivery import Held, Pass
from ._spool_folder import Folder, log

# All in seconds.
SHORT_PAUSE = 0.02
_IDLE_PAUSE = 1
_PAUSE_MAX = 10
_RETRY_PAUSE_MAX = 30
_SYNC_AGE = 0.5
_SYNC_AGE_MAX = 1.5
_EXIT_WAIT = 1
_REST_FACTOR = 10  # a pause lasts this much longer than the work, to leave the application its CPU


class Background:
    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self.is_stopped = self._has_failed = self._is_announced = False
        self._newest_own = ""
        self.outage_file = ""  # the newest one that was written because of an outage
        self._unsynced: deque[tuple[float, str]] = deque()  # each with the time of its writing
        self._written = Event()
        self._held, self._retry_at = Held(), 0.0
        self._undeletable: set[str] = set()
        self._listing_time = 0.0
        # Thread.start() waits, which with gevent would run other greenlets in the middle of a fork.
        with suppress(RuntimeError):  # Python is exiting, so another process must deliver
            _thread.start_new_thread(self._keep_delivering, ())
            _thread.start_new_thread(self._keep_syncing, ())

    def add_file(self, name: str, is_synced: bool) -> None:
        self._newest_own = max(self._newest_own, name)
        if not is_synced:
            self._unsynced.append((monotonic(), name))
        self.wake()

    def wake(self) -> None:
        if not self._has_failed and not self._written.is_set():
            self._written.set()

    def is_in_outage(self) -> bool:
        return self._folder.has(self.outage_file)

    def announce_outage(self, cause: object) -> None:
        was_announced, self._is_announced = self._is_announced, True
        if not was_announced:
            log(logging.WARNING, f"spooling jobs in {self._folder.path}: {cause}")

    def has_unsynced_file(self, age: float = _SYNC_AGE_MAX) -> bool:
        try:
            return monotonic() - self._unsynced[0][0] >= age
        except IndexError:
            return False

    def finish(self) -> None:
        """Gives the delivery a moment before the process exits, and syncs what is left."""
        end = monotonic() + _EXIT_WAIT
        while self._folder.has(self._newest_own) and not self._has_failed and monotonic() < end:
            self.wake()
            sleep(SHORT_PAUSE)
        self._newest_own = ""
        self._sync_files(age=0)

    def _keep_syncing(self) -> None:
        while self._unsynced or not self.is_stopped:
            sleep(_SYNC_AGE / 2)
            self._sync_files(_SYNC_AGE)

    def _sync_files(self, age: float) -> None:
        with suppress(IndexError):  # at exit, two threads do this
            while self.has_unsynced_file(age):
                if self._folder.has(name := self._unsynced.popleft()[1]):
                    self._folder.sync(name)
                    self._folder.sync(".")

    def _keep_delivering(self) -> None:
        connection_pool.set("spool")
        while not self.is_stopped:
            self._written.wait(_IDLE_PAUSE)
            sleep(min(max(SHORT_PAUSE, _REST_FACTOR * self._listing_time), _PAUSE_MAX))
            self._written.clear()
            try:
                if self._may_deliver():
                    self._look_and_deliver()
                    refresh_max_payload()
            except Exception as error:
                self._record_failure(error)

    def _may_deliver(self) -> bool:
        return not self.is_stopped and not config.fake

    def _record_failure(self, error: Exception) -> None:
        self._has_failed = True
        self._written.clear()
        if self._folder.has(self._newest_own):
            self.announce_outage(error)
        if not isinstance(error, Failure) or not error.temporary or error.proxy_status:
            self._folder.report("cannot be delivered", error)

    def _look_and_deliver(self) -> None:
        awaited = self._is_announced and (self.outage_file or self._newest_own)
        began = thread_time()
        _, newest = self._folder.survey()
        self._listing_time = thread_time() - began
        if newest:
            with self._folder.try_lock() as is_ours:
                if is_ours:
                    self._deliver_up_to(newest)
        self._has_failed = False
        if awaited and not self._folder.has(awaited):  # under load, there are always newer files
            self._is_announced, self.outage_file = False, ""
            log(logging.WARNING, f"the spool {self._folder.path} has caught up")

    def _deliver_up_to(self, newest: str) -> None:
        """A listing can miss a file and see a later one, so `newest` is from an earlier listing."""
        began = monotonic()
        if is_retry := began >= self._retry_at or not self._held.names:
            self._held = Held()
        names = sorted(name for name in self._folder.names()
                       if name <= newest and name not in self._held.names)
        delivery = Pass(self._folder, self._held, self._undeletable, probe=self._has_failed)
        delivery.deliver(takewhile(lambda _: self._may_deliver(), names))
        if is_retry:
            pause = max(_IDLE_PAUSE, _REST_FACTOR * (monotonic() - began))
            self._retry_at = monotonic() + min(pause, _RETRY_PAUSE_MAX)
