"""Before it exits, a process waits for its spooled jobs, since its disk may not outlive it."""
import logging
import time
from collections.abc import Callable
from contextlib import suppress

from ..._config import config
from .folder import Folder, log, stamp_of

_POLL_PAUSE = 0.02  # seconds
_SILENT_TIME = 1
_PAUSE_PER_FILE = 0.00005  # long listings must not slow down the delivery


class ExitWait:
    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self._before = folder.next_stamp(time.time())  # other threads may never stop submitting
        self._idle_time = 0.0  # the sum of the pauses, since a test may have frozen the clock
        self.is_futile = False  # the remaining jobs need an operator

    def note_stored(self, name: str) -> None:
        """A job of this file has been stored. One file can take a thousand requests."""
        if stamp_of(name) < self._before:
            self._idle_time = 0

    def wait(self, wake: Callable[[], None]) -> None:
        """Returns when the jobs are delivered, or have made no progress for a whole timeout."""
        files = self._count_backlog()
        waited = 0.0
        while files and not self.is_futile and not self.has_timed_out():
            if waited >= _SILENT_TIME:  # the process may be killed before it can report
                self._folder.report("waiting to deliver spooled jobs before exiting",
                                    f"will give up if there is no progress for {config.timeout:g}s",
                                    logging.WARNING)

            wake()
            pause = _POLL_PAUSE + files * _PAUSE_PER_FILE
            waited += pause
            self._idle_time += pause
            time.sleep(pause)

            left = self._count_backlog()
            if left < files:  # another process may be delivering
                self._idle_time = 0
            files = left

    def has_timed_out(self) -> bool:
        return self._idle_time >= config.timeout

    def _count_backlog(self) -> int:
        """Counts the files from before the exit, or returns 0 if this process wrote none."""
        files = 0
        has_own = False
        with suppress(OSError):
            for name in self._folder.names():
                if stamp_of(name) < self._before:
                    files += 1
                    has_own = has_own or self._folder.has_written(name)
        return files if has_own else 0


def report_jobs_left(folder: Folder) -> None:
    jobs = 0
    with suppress(OSError, ValueError):
        for name in filter(folder.has_written, folder.names()):
            lines = folder.read(name).splitlines()
            jobs += sum(1 for line in lines if line)

    if jobs:
        log(logging.ERROR, f"this process is exiting with {jobs} of its jobs still "
                           f"in the spool at {folder.path}; "
                           "delivery will resume when another process uses that directory")
