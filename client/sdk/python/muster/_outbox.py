"""Sends submits: many in one request, and again with the same keys until they are confirmed."""
import functools
import itertools
import json
import os
import secrets
import threading
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from ._errors import MusterError
from ._http import Call, Failure, reported
from ._values import to_json

_LINES_MAX = 1000
_BYTES_MAX = 1 << 20  # small for muster web, and for nginx's default
_COLLECT_MAX = 0.02  # seconds
_INTERRUPTED = MusterError("the thread that was sending it was interrupted", "io")


class Entry:
    """A job on its way. Its `outcome` becomes muster's answer, or an error."""

    def __init__(self, job: dict[str, Any], key: str) -> None:
        self.key = key
        self.line = to_json({**job, "idempotency_key": key}).encode()
        self.temporary = "idempotency_key" not in job
        self.can_merge = not self.temporary or "unique_key" in job
        self.may_exist = False
        self.outcome: dict[str, Any] | MusterError = _INTERRUPTED


def _requests(entries: list[Entry]) -> Iterator[list[Entry]]:
    """Keeps the order. The keys of a request are all temporary, or none is."""
    part: list[Entry] = []
    size = 0
    for entry in entries:
        size += len(entry.line) + 1
        if part and (len(part) == _LINES_MAX or size > _BYTES_MAX
                     or entry.temporary != part[0].temporary):
            yield part
            part, size = [], len(entry.line) + 1
        part.append(entry)
    if part:
        yield part


def _read_answers(count: int, body: bytes) -> list[dict[str, Any] | Failure]:
    answers = [line if "id" in line else reported(line["error"]["code"], line["error"]["message"])
               for line in json.loads(b"[%b]" % b",".join(body.splitlines()))]
    last = answers[-1]
    if isinstance(last, Failure) and (last.temporary or last.code == "denied"):
        answers += [last] * (count - len(answers))  # it has ended the answer, and holds for all
    if len(answers) != count:
        raise ValueError("not an answer for each job")
    return answers


def _send(call: Call, entries: list[Entry]) -> list[Entry]:
    """Makes one request. Returns the entries to try again."""
    path = "/v1/jobs/bulk?watch_tokens=true&" if len(entries) > 1 else "/v1/jobs?"
    path += f"temporary_key={to_json(entries[0].temporary)}"
    try:
        answers = call.send("POST", path, functools.partial(_read_answers, len(entries)),
                            b"\n".join(entry.line for entry in entries))
    except Failure as failure:
        answers = [failure] * len(entries)
    except BaseException:
        for entry in entries:
            entry.may_exist = True
        raise
    again = []
    for entry, answer in zip(entries, answers):
        entry.outcome = answer
        if isinstance(answer, Failure):
            entry.may_exist |= answer.unsure
            again += [entry] * answer.temporary
        elif not entry.can_merge:
            answer["duplicate"] = False  # it can only repeat our own earlier try
    return again


def _deliver(entries: list[Entry]) -> None:
    """Raises if the time runs out, or if the settings are wrong."""
    call, count = Call(), len(entries)
    while entries:
        again = _send(call, entries[:count])
        entries = again + entries[count:]
        count = len(entries)
        if again and isinstance(trouble := again[0].outcome, Failure):
            if not call.retry():
                raise trouble
            if trouble.code == "no_broker":
                count = 1  # one job is refused at once; many would wait, and end in doubt


class Outbox:
    """Collects the submits that are made while a request is under way."""

    def __init__(self) -> None:
        prefix = secrets.token_urlsafe(16)
        # Keys that follow each other are cheaper for the broker than random ones.
        self._keys = map(f"{prefix}{{:09x}}".format, itertools.count())
        self._waiting: list[Entry] = []
        self._settled: list[Future[None]] = []
        self._lock = threading.Lock()
        self._turn = threading.Lock()
        self.threads = ThreadPoolExecutor(32, "muster-http")

    def post(self, jobs: list[dict[str, Any]], *, block: bool) -> tuple[list[Entry], Future[None]]:
        """The future is done when the entries have their outcomes.

        Whoever finds the outbox empty sends all that gathers there, in this thread if it may block.
        """
        entries = [Entry(job, job.get("idempotency_key") or next(self._keys)) for job in jobs]
        settled: Future[None] = Future()
        settled.set_running_or_notify_cancel()
        with self._lock:
            first = not self._settled
            self._waiting += entries
            self._settled.append(settled)
        if first and block:
            self._flush()
        elif first:
            self.threads.submit(self._flush)
        return entries, settled

    def _flush(self) -> None:
        has_turn = False
        try:
            try:
                has_turn = self._turn.acquire(timeout=_COLLECT_MAX)
            finally:
                with self._lock:
                    entries, self._waiting = self._waiting, []
                    futures, self._settled = self._settled, []
            for part in _requests(entries):
                _deliver(part)
        except MusterError as error:
            for entry in entries:
                if entry.outcome is _INTERRUPTED:
                    entry.outcome = error
        finally:
            if has_turn:
                self._turn.release()
            for future in futures:
                future.set_result(None)


@functools.lru_cache(maxsize=1)
def _outbox_of(pid: int) -> Outbox:
    return Outbox()


def outbox() -> Outbox:
    """A forked process needs keys, locks and threads of its own."""
    return _outbox_of(os.getpid())
