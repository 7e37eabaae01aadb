"""The spool: a submit that muster cannot take becomes a file, and is delivered later."""
import atexit
import os
import secrets
import sys
import threading
import time
from dataclasses import replace
from itertools import groupby

from ._config import config
from ._errors import MusterError
from ._option_rules import find_option_fault
from ._outbox import Entry, get_outbox, split_into_requests
from ._precheck import check_settings_and_size
from ._spool_background import SHORT_PAUSE, Background
from ._spool_folder import FILE_BYTES_MAX, Folder, SpoolStatus
from ._values import to_json

_BEHIND_WAIT = 1  # seconds


def _follows_others(entry: Entry) -> bool:
    return any(map(entry.job.get, ("ordered", "debounce", "after")))


def _passes_checks(entry: Entry) -> bool:
    """Gives the entry an error if muster would certainly refuse it."""
    try:
        if fault := find_option_fault(entry.job):
            raise MusterError(fault)
        check_settings_and_size(entry.job["kind"], entry.job["args"])
    except MusterError as error:
        entry.outcome = error
        return False
    return True


def _line_to_spool(entry: Entry) -> bytes:
    if entry.spooled_meta:
        job = entry.job | {"meta": entry.spooled_meta, "idempotency_key": entry.key}
        return to_json(job).encode()
    return entry.line


class Spool:
    def __init__(self, path: str) -> None:
        self.pid, self.folder = os.getpid(), Folder(path)
        self.background = Background(self.folder)
        self._writer = secrets.token_hex(4)
        self._last_time, self._time_lock = 0, threading.Lock()

    def is_involved(self, entries: list[Entry]) -> bool:
        """Whether any of the jobs may spool, or must wait for spooled ones."""
        return any(entry.spool for entry in entries) or self._is_behind(entries)

    def begin(self, entries: list[Entry]) -> list[Entry]:
        """Gives the jobs their places in the order. Returns those to try before finish()."""
        self._stamp(entries)
        candidates = [entry for entry in entries if entry.spool is True]
        if not candidates or self.background.is_in_outage():
            return []
        to_try, is_behind = [], self._is_behind(candidates)
        for entry in entries:
            if entry.spool is True and not (is_behind and _follows_others(entry)):
                to_try.append(entry)
            else:
                is_behind = True
        return to_try

    def finish(self, entries: list[Entry]) -> None:
        """Spools the jobs that are still unanswered, or sends those that cannot spool."""
        for may_spool, run in groupby(filter(Entry.is_unanswered, entries),
                                      lambda entry: bool(entry.spool)):
            if may_spool:
                self._write_or_send([*filter(_passes_checks, run)])
            else:
                self._send_in_order([*run])

    def _stamp(self, entries: list[Entry]) -> None:
        if not self._last_time and (util := sys.modules.get("multiprocessing.util")):
            util.Finalize(None, _finish_at_exit, exitpriority=0)  # its children skip atexit
        with self._time_lock:
            now = time.time_ns() // 1000
            for entry in entries:
                entry.time = self._last_time = max(now, self._last_time + 1)

    def _is_behind(self, entries: list[Entry]) -> bool:
        return any(map(_follows_others, entries)) and self.folder.has_files()

    def _write_or_send(self, entries: list[Entry]) -> None:
        try:
            for part in split_into_requests(entries):
                self._write(part)
        except OSError as error:
            self.folder.report("cannot take jobs", error)
            self._send_in_order(rest := [*filter(Entry.is_unanswered, entries)])
            for entry in rest:
                if isinstance(failure := entry.outcome, MusterError):
                    entry.outcome = MusterError(
                        f"{failure}; the spool did not take it: {error}", failure.code)

    def _write(self, entries: list[Entry]) -> None:
        data = b"\n".join(map(_line_to_spool, entries)) + b"\n"
        name = f"{entries[0].time:016}-{self._writer}-{len(data)}.jsonl"
        usage = self._check_room(len(data))
        is_always = all(entry.spool == "always" for entry in entries)
        cause = next((entry.outcome for entry in entries if entry.given_up), None)
        sync = not is_always or self.background.has_unsynced_file()
        self.folder.write(name, data, sync)
        usage.files += 1
        usage.bytes += len(data)
        if cause or not is_always and self.background.is_in_outage():
            self.background.outage_file = max(self.background.outage_file, name)
        self.background.add_file(name, sync)
        if cause:
            self.background.announce_outage(cause)
        for entry in entries:
            entry.outcome = {"spooled": True}

    def _check_room(self, size: int) -> SpoolStatus:
        usage = self.folder.usage or self.folder.survey()[0]
        if size > FILE_BYTES_MAX:
            raise OSError("the job is larger than 64 MiB")
        if usage.files >= config.spool_max_files or usage.bytes + size > config.spool_max_bytes:
            raise OSError(f"it is at its limit; spool_max_files is {config.spool_max_files}, and "
                          f"spool_max_bytes is {config.spool_max_bytes}")
        return usage

    def _send_in_order(self, entries: list[Entry]) -> None:
        """Sends the jobs as without a spool, except those that would overtake spooled ones."""
        followers = [*filter(_follows_others, entries)]
        if followers and not self._wait_for_files(before=followers[0].time):
            for entry in followers:
                entry.outcome = MusterError(
                    f"it must follow the jobs that wait in {self.folder.path}, and cannot be "
                    "spooled; submit it again when they are delivered", "spool_behind")
        for entry in entries:
            entry.given_up = False
        get_outbox().send(entries, "fail_fast", block=True).result()

    def _wait_for_files(self, before: int) -> bool:
        end = time.monotonic() + _BEHIND_WAIT
        while (has_files := self.folder.has_files(before)) and time.monotonic() < end:
            self.background.wake()
            time.sleep(SHORT_PAUSE)
        return not has_files


_current: Spool | None = None


def get_spool() -> Spool | None:
    """Returns this process's spool if it has a folder, and starts its delivery."""
    global _current
    if not config.spool_dir and (path := os.environ.get("MUSTER_SPOOL")):
        config.spool_dir = os.path.abspath(path)
    spool, path = _current, config.spool_dir
    if (spool and spool.folder.path) != path or spool and spool.pid != os.getpid():
        spool = Spool(path) if path else None
        old, _current = _current, spool
        if old:
            old.background.is_stopped = True
    return spool


def spool_status() -> SpoolStatus:
    """Counts the spool's files, such as for a health check. Without a folder, all is zero."""
    if not (spool := get_spool()):
        return SpoolStatus()
    return replace(spool.folder.survey()[0], refused=spool.folder.count_refused())


def _restart_in_child() -> None:
    if _current:
        _current.folder.close_lock_file()  # or the lock would outlast a parent that is killed
        get_spool()


@atexit.register
def _finish_at_exit() -> None:
    if _current and _current.pid == os.getpid():
        _current.background.finish()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restart_in_child)
