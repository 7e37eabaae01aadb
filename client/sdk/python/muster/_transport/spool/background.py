"""The spool's two threads: one delivers, and one syncs the files written without a sync."""
import _thread
import logging
import os
import sys
import time
from contextlib import suppress
from threading import Event

from ..._config import config
from ..failure import Failure
from ..http import connection_pool
from ..precheck import refresh_max_payload
from .blocked_lines import BlockedLines
from .delivery import Pass
from .exit_wait import ExitWait, report_jobs_left
from .folder import Folder, age_of, log

_SHORT_PAUSE = 0.02  # seconds, as are the next six
_SYNC_PAUSE = 0.5
_IDLE_PAUSE = 1
_WAIT_MAX = 1
_REST_MAX = 10
_REST_AT_EXIT = 0.5
_OLD_AGE = 300
_REST_FACTOR = 5  # a rest lasts this much longer than futile work, to leave the application its CPU
_UNSYNCED_MAX = 1000


def _may_have_had_a_pool() -> bool:
    """Leaving `with multiprocessing.Pool()` kills the children, so their parent must deliver."""
    has_module = "multiprocessing.pool" in sys.modules
    return has_module and not sys.modules["multiprocessing"].parent_process()


class Background:
    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self._pid = os.getpid()
        self.is_spooling = False
        self.has_finished = False
        self._has_submitted = False
        self._is_stuck = False  # the last pass has failed, or has held jobs
        self._newest_own = ""  # the name of the last file that this process has written
        self._blocked = BlockedLines()
        self._exit: ExitWait | None = None
        self._unsynced: set[str] = set()
        self._wake = Event()
        self._started: list[Event] = []  # one for each thread

    def start(self) -> None:
        # Thread.start() waits, which with gevent would run other greenlets in the middle of a fork.
        with suppress(RuntimeError):  # Python is exiting, so another process must deliver
            for loop in self._keep_delivering, self._keep_syncing:
                started = Event()
                _thread.start_new_thread(loop, (started,))
                self._started.append(started)

    def note_submit(self) -> None:
        """The first submit wakes the delivery, so that short scripts deliver what others left."""
        if self._has_submitted:
            return
        self._has_submitted = True
        self._wake.set()

        util = sys.modules.get("multiprocessing.util")
        if util:  # the children of multiprocessing skip atexit
            util.Finalize(None, self.finish, exitpriority=0)

    def add_file(self, data: bytes, began: float, sync: bool) -> None:
        sync = sync or len(self._unsynced) > _UNSYNCED_MAX
        name = self._folder.add(data, began, sync)
        self._newest_own = name
        if not sync:
            self._unsynced.add(name)

        self.note_submit()
        if not self._wake.is_set():  # cheaper than setting it again
            self._wake.set()

    def begin_outage(self, cause: object) -> None:
        if not self.is_spooling:
            self.is_spooling = True
            log(logging.WARNING, f"spooling jobs in {self._folder.path}: {cause}")

    def wait_for_delivery(self, began: float) -> bool:
        """Returns whether the files that exist now are gone within a moment after `began`."""
        now = self._folder.next_stamp(time.time())
        polls_max = round(_WAIT_MAX / _SHORT_PAUSE)  # a test may have frozen the clock
        for _ in range(polls_max):
            if not self._folder.has_files(before=now):
                return True
            if abs(time.time() - began) >= _WAIT_MAX:
                break
            self._wake.set()
            time.sleep(_SHORT_PAUSE)
        return False

    def finish(self) -> None:
        """Waits for the delivery before the process exits."""
        for started in self._started:  # CPython can crash if a thread starts while it shuts down
            started.wait(_WAIT_MAX)
        self.has_finished = True

        if _may_have_had_a_pool():
            self._folder.adopt_newer_files()
        elif not self._has_submitted:
            return
        self._has_submitted = False  # with multiprocessing, this is called twice

        try:
            has_given_up = self._exit is not None and self._exit.has_timed_out()
            if self._is_in_use() and not has_given_up:
                with suppress(KeyboardInterrupt):
                    self._deliver_at_exit()
        finally:
            self._sync_files()
            report_jobs_left(self._folder)

    def _deliver_at_exit(self) -> None:
        began = time.time()
        self._exit = ExitWait(self._folder)
        self._exit.wait(self._wake.set)
        if not self._exit.is_futile:  # the files of other processes get only a moment
            self.wait_for_delivery(began)

    def _is_in_use(self) -> bool:
        return config.spool_dir == self._folder.path and not config.fake

    def _sync_files(self) -> None:
        names = set(self._unsynced)
        if names:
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
            rest = self._timed_pass()
            if self._is_stuck:
                self._rest(max(rest, _IDLE_PAUSE))
                continue

            self._rest(rest)
            if self._wake.wait(_IDLE_PAUSE):
                time.sleep(_SHORT_PAUSE)  # more files may follow

    def _timed_pass(self) -> float:
        """Tries a pass if the spool is in use. Returns how many seconds to rest afterwards."""
        began = time.thread_time()
        if not self._is_in_use():
            return 0

        is_done = self._try_pass()
        if is_done:
            return 0
        cpu_time = time.thread_time() - began
        return min(_REST_FACTOR * cpu_time, _REST_MAX)

    def _rest(self, seconds: float) -> None:
        while seconds > 0:
            time.sleep(min(seconds, _REST_AT_EXIT))
            if self._exit:
                return
            seconds -= _REST_AT_EXIT

    def _try_pass(self) -> bool:
        """Makes a pass, unless another process does. Returns whether it has left nothing behind."""
        exit_wait = self._exit  # an earlier pass may miss the files that the exit waits for
        # An outage ends with this file, since under load there are always newer ones.
        awaited_file = self._newest_own if self.is_spooling else ""
        delivery = Pass(self._folder, self._blocked, self._note_stored)
        oldest = ""
        cause = None
        has_lock = False

        try:
            survey = self._folder.survey()
            oldest = survey.oldest
            has_lock = self._deliver(delivery, survey.newest)
            if awaited_file and (has_lock or not self._folder.owns(awaited_file)):
                self._end_outage()
            is_futile = self._is_stuck and not delivery.is_worth_retrying
            refresh_max_payload()
        except Exception as error:
            self._is_stuck = True
            cause = error
            self._report_failure(error)
            may_recover = isinstance(error, Failure) and error.may_spool
            is_futile = not may_recover

        self._report_if_old(oldest, cause)
        if exit_wait:
            exit_wait.is_futile = is_futile
        return has_lock and not self._is_stuck

    def _deliver(self, delivery: Pass, newest: str) -> bool:
        """Returns False if another process has the lock."""
        if newest or self._has_submitted:  # a wrong folder must show before the first outage
            self._folder.ensure_writable()
        with self._folder.try_lock() as has_lock:
            if has_lock and newest:
                delivery.deliver(newest)
        self._is_stuck = delivery.has_held_lines
        return has_lock

    def _note_stored(self, name: str) -> None:
        if self._exit:
            self._exit.note_stored(name)

    def _end_outage(self) -> None:
        self.is_spooling = False
        if self._is_stuck:
            news = "still has undelivered jobs, although muster is reachable again"
        else:
            news = "has caught up on its backlog"
        log(logging.WARNING, f"the spool at {self._folder.path} {news}")

    def _report_failure(self, error: Exception) -> None:
        if isinstance(error, Failure) and self._folder.owns(self._newest_own):
            self.begin_outage(error)

        is_temporary = isinstance(error, Failure) and error.temporary
        if not is_temporary:
            self._folder.report(f"cannot deliver spooled jobs in {self._folder.path}", error,
                                topic="stuck")

    def _report_if_old(self, oldest: str, cause: Exception | None) -> None:
        if not oldest:
            return
        path = f"{self._folder.path}/{oldest}"
        age = age_of(oldest)
        if age < _OLD_AGE or not os.path.exists(path):
            return

        condition = f"spooled jobs have been waiting for {age // 60:.0f} minutes"
        detail = f"the oldest job is in {path}"
        if cause:
            detail += f": {cause}"
        self._folder.report(condition, detail, topic="age")
