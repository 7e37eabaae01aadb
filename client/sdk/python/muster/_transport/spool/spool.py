"""Decides whether a job is sent or spooled, and keeps one spool for each process and folder."""
import atexit
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import groupby

from ..._config import config
from ..._errors import MusterError
from ..._option_rules import find_option_fault
from ..failure import Failure
from ..outbox import Entry, get_outbox, split_into_requests
from ..precheck import check_settings_and_size
from .background import Background
from .folder import Folder, SpoolStatus
from .line import follows_others


def _fail_if_invalid(entry: Entry) -> None:
    """Gives the entry an error if muster would certainly refuse it."""
    try:
        fault = find_option_fault(entry.job)
        if fault:
            raise MusterError(fault)
        check_settings_and_size(entry.job["kind"], entry.job["args"])
    except MusterError as error:
        entry.outcome = error


class Spool:
    def __init__(self, path: str) -> None:
        self.folder = Folder(path)
        self.background = Background(self.folder)
        self._ordered_thread = ThreadPoolExecutor(1, "muster-spool")

    def submit(self, entries: list[Entry], block: bool) -> Iterator[Future[None]]:
        """Sends or spools the jobs. The caller waits for each future before it takes the next."""
        for mode, group in groupby(entries, lambda entry: entry.spool):
            part = list(group)
            began = time.time()
            outbox = get_outbox()
            needs_order = any(follows_others(entry.job) for entry in part)

            first_try = None
            if mode is True and self._may_send_directly(needs_order):
                first_try = outbox.send(part, "spool", block=block)

            if block:
                self._write_unanswered(part, began, first_try)
            elif needs_order:  # one thread keeps the order of submits in asyncio.gather()
                yield self._ordered_thread.submit(self._write_unanswered, part, began, first_try)
            else:
                yield from self._write_in_thread(part, began, first_try)

            if any(map(Entry.is_pending, part)):
                yield outbox.send(part, "fail_fast", block=block)

        # This wakes the delivery thread, so it comes last: if gevent's patches were applied late,
        # two threads that make their first requests at the same time can deadlock.
        self.background.note_submit()
        if self.background.has_finished and threading.current_thread() is threading.main_thread():
            self.background.finish()  # this submit is from an exit hook that runs after ours

    def _may_send_directly(self, needs_order: bool) -> bool:
        if self.background.is_spooling:
            return False
        could_overtake = needs_order and self.folder.has_files()
        return not could_overtake

    def _write_in_thread(self, part: list[Entry], began: float,
                         first_try: Future[None] | None) -> Iterator[Future[None]]:
        if first_try:
            yield first_try
        if part[0].spool and any(map(Entry.is_unanswered, part)):
            yield get_outbox().step_threads.submit(self._write_unanswered, part, began, None)

    def _write_unanswered(self, part: list[Entry], began: float,
                          first_try: Future[None] | None) -> None:
        """Jobs that cannot spool are left pending, unless they would overtake spooled ones."""
        if first_try:
            first_try.result()

        due = [entry for entry in part if entry.spool and entry.is_unanswered()]
        for entry in due:
            _fail_if_invalid(entry)
        valid = [entry for entry in due if entry.is_unanswered()]

        try:
            for request in split_into_requests(valid):
                self._write(request, began)
        except OSError as error:
            self.folder.report(f"cannot write jobs to the spool at {self.folder.path}", error)

        for entry in part:
            if entry.is_unanswered():
                entry.given_up = False
        self._prevent_overtaking(part, began)

    def _prevent_overtaking(self, part: list[Entry], began: float) -> None:
        followers = [entry for entry in part if entry.is_pending() and follows_others(entry.job)]
        if not followers or self.background.wait_for_delivery(began):
            return

        for entry in followers:
            entry.outcome = MusterError(
                "this job cannot be spooled, "
                f"and if sent now it could overtake jobs still in the spool at {self.folder.path}; "
                "retry after they have been delivered", "spool_behind")

    def _write(self, entries: list[Entry], began: float) -> None:
        data = b"".join(entry.spooled_line() + b"\n" for entry in entries)
        self.background.add_file(data, began, sync=entries[0].spool != "always")

        for entry in entries:
            if isinstance(entry.outcome, Failure) and entry.outcome.concerns_all_jobs:
                self.background.begin_outage(entry.outcome)
            entry.outcome = {"spooled": True}


_spools: dict[tuple[int, str], Spool] = {}  # by process ID and folder


def get_spool() -> Spool | None:
    """Returns this process's spool if it has a folder, and starts its delivery."""
    if config.spool_dir is None:
        path = os.environ.get("MUSTER_SPOOL")
        if path:
            config.spool_dir = os.path.abspath(path)
    if not config.spool_dir:
        return None

    key = os.getpid(), config.spool_dir
    if key not in _spools:
        spool = Spool(config.spool_dir)
        winner = _spools.setdefault(key, spool)  # several threads may get here at once
        if winner is spool:
            spool.background.start()
    return _spools[key]


def spool_status() -> SpoolStatus:
    """Counts the spool's files, such as for a health check. Without a folder, all is zero."""
    spool = get_spool()
    if not spool:
        return SpoolStatus()
    return spool.folder.status()


def _restart_in_child() -> None:
    for spool in _spools.values():
        spool.folder.close_lock_file()  # or the lock would outlast a parent that is killed
    _spools.clear()
    get_spool()


@atexit.register
def _finish_at_exit() -> None:
    for spool in _spools.values():
        spool.background.finish()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restart_in_child)
