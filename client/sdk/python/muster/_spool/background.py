"""The spool's two threads: one delivers, and one syncs the files written without a sync."""
import _thread
import logging
import os
import sys
import time
from contextlib import suppress
from threading import Event

from .._config import config
from .._http import Failure, connection_pool
from .._precheck import refresh_max_payload
from .delivery import Pass
from .folder import Folder, log

_SHORT_PAUSE = 0.02  # seconds, as are the next four
_SYNC_PAUSE = 0.5
_IDLE_PAUSE = 1
_WAIT_MAX = 1
_REST_MAX = 10
_REST_FACTOR = 5  # a rest lasts this much longer than futile work, to leave the application its CPU
_UNSYNCED_MAX = 1000


class Background:
    def __init__(self, folder: Folder) -> None:
        self._folder, self._pid = folder, os.getpid()
        self.is_spooling = self._has_submitted = False
        self._is_stuck = False  # the last pass has failed, or has held jobs
        self._newest_own = ""
        self._unsynced: set[str] = set()
        self._wake = Event()
        self._started: list[Event] = []  # one for each thread

    def start(self) -> None:
        # Thread.start() waits, which with gevent would run other greenlets in the middle of a fork.
        with suppress(RuntimeError):  # Python is exiting, so another process must deliver
            for loop in self._keep_delivering, self._keep_syncing:
                _thread.start_new_thread(loop, (started := Event(),))
                self._started.append(started)

    def note_submit(self) -> None:
        """The first submit wakes the delivery, so that short scripts deliver what others left."""
        if not self._has_submitted:
            self._has_submitted = True
            self._wake.set()
            if util := sys.modules.get("multiprocessing.util"):
                util.Finalize(None, self.finish, exitpriority=0)  # its children skip atexit

    def add_file(self, data: bytes, began: float, sync: bool) -> None:
        sync = sync or len(self._unsynced) > _UNSYNCED_MAX
        self._newest_own = name = self._folder.add(data, began, sync)
        if not sync:
            self._unsynced.add(name)
        if not self._wake.is_set():  # cheaper than setting it again
            self._wake.set()

    def begin_outage(self, cause: object) -> None:
        if not self.is_spooling:
            self.is_spooling = True
            log(logging.WARNING, f"spooling jobs in {self._folder.path}: {cause}")

    def wait_for_delivery(self, began: float) -> bool:
        """Returns whether the files that exist now are gone within a moment after `began`."""
        now = self._folder.next_stamp(time.time())
        while (is_behind := self._folder.has_files(now)) and abs(time.time() - began) < _WAIT_MAX:
            self._wake.set()
            time.sleep(_SHORT_PAUSE)
        return not is_behind

    def finish(self) -> None:
        """Gives the delivery a moment before the process exits, and syncs what is left."""
        for started in self._started:  # CPython can crash if a thread starts while it shuts down
            started.wait(_WAIT_MAX)
        if self._has_submitted and not (self._is_stuck and self.is_spooling):
            self.wait_for_delivery(time.time())
        self._has_submitted = False  # with multiprocessing, this is called twice
        self._sync_files()

    def _sync_files(self) -> None:
        if names := set(self._unsynced):
            self._folder.sync(*names, ".")
            self._unsynced -= names

    def _keep_syncing(self, started: Event) -> None:
        started.set()
        while os.getpid() == self._pid:  # a greenlet survives a fork
            time.sleep(_SYNC_PAUSE)
            self._sync_files()

    def _keep_delivering(self, started: Event) -> None:
        started.set()
        connection_pool.set("spool")
        self._wake.wait(_IDLE_PAUSE)  # the application may still be configuring the library
        while os.getpid() == self._pid:
            self._wake.clear()
            began = time.thread_time()
            if config.spool_dir == self._folder.path and not config.fake and not self._try_pass():
                time.sleep(min(_REST_FACTOR * (time.thread_time() - began), _REST_MAX))
            if self._is_stuck:
                time.sleep(_IDLE_PAUSE)
            elif self._wake.wait(_IDLE_PAUSE):
                time.sleep(_SHORT_PAUSE)  # more files may follow

    def _try_pass(self) -> bool:
        """Makes a pass, unless another process does. Returns whether it has left nothing behind."""
        awaited = self.is_spooling and self._newest_own  # under load, there are always newer files
        try:
            _, newest = self._folder.survey()
            if newest or self._has_submitted:  # a wrong folder must show before the first outage
                self._folder.ensure_writable()
            with self._folder.try_lock() as has_lock:
                self._is_stuck = has_lock and not Pass(self._folder).deliver(newest)
            if awaited and (has_lock or not self._folder.owns(awaited)):
                self.is_spooling = False
                news = "holds jobs, but muster answers again" if self._is_stuck else "has caught up"
                log(logging.WARNING, f"the spool {self._folder.path} {news}")
            refresh_max_payload()
        except Exception as error:
            self._is_stuck = True
            if isinstance(error, Failure) and self._folder.owns(self._newest_own):
                self.begin_outage(error)
            if not isinstance(error, Failure) or not error.temporary or error.proxy_status:
                self._folder.report(f"the spool {self._folder.path} does not work", error)
            return False
        return not self._is_stuck and has_lock
