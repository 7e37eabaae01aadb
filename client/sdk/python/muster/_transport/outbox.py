"""Sends submits: many in one request, and again with the same keys until they are confirmed."""
import functools
import itertools
import json
import os
import secrets
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Literal

from .._errors import MusterError
from .._options import SpoolMode
from .._values import to_json
from .failure import Failure, failure_from_error
from .http import Call
from .outage import get_outage

LINES_MAX = 1000
BYTES_MAX = 1 << 20  # small for muster web, and for nginx's default
_COLLECT_MAX = 0.02  # seconds
_FAIL_FAST_LIMIT = 0.5 - _COLLECT_MAX
_SPOOL_TRY_LIMIT = 1 - _COLLECT_MAX
_GROUPING = "group_key", "unique_key", "batch", "after"
_INTERRUPTED = MusterError("the thread that was sending it was interrupted", "io")


class Entry:
    """A job that is being submitted. Its `outcome` becomes muster's answer, or an error."""

    spooled_meta: str | None = None  # replaces the job's meta if it is spooled

    def __init__(self, job: dict[str, Any], key: str, spool: SpoolMode = False) -> None:
        self.job, self.key, self.spool = job, key, spool
        self.line = to_json({**job, "idempotency_key": key}).encode()
        has_generated_key = "idempotency_key" not in job
        self.has_temporary_key = has_generated_key and not spool  # a spooled job outlasts it
        self.can_merge = not has_generated_key or "unique_key" in job
        # A grouped job always goes to the lowest shard, whatever its key is.
        self.grouped = any(map(job.get, _GROUPING))
        self.may_change_key = has_generated_key and not self.grouped
        self.may_exist = False
        self.given_up = False
        self.outcome: dict[str, Any] | MusterError = _INTERRUPTED

    def spooled_line(self) -> bytes:
        meta = self.spooled_meta
        return Entry(self.job | {"meta": meta}, self.key).line if meta else self.line

    def is_unanswered(self) -> bool:
        outcome = self.outcome
        return outcome is _INTERRUPTED or isinstance(outcome, Failure) and outcome.temporary

    def is_pending(self) -> bool:
        return not self.given_up and self.is_unanswered()

    def waits_for_shard(self) -> bool:
        """Whether the job's broker is unreachable, and has certainly not received the job."""
        return getattr(self.outcome, "code", None) == "shard_away" and not self.may_exist

    def renew_key(self, key: str) -> None:
        """Replaces the generated key, since another key may lead to a broker that is up."""
        self.line = Entry(self.job, key).line
        self.key = key


Answer = dict[str, Any] | Failure
Post = tuple[list[Entry], Future[None]]  # one caller's jobs, and the future that it waits for
# With "timeout", a submit is retried for the whole timeout, and with "fail_fast" until an outage is
# known. With "once", the caller retries it. With "spool", it gets a single short try.
Patience = Literal["timeout", "fail_fast", "once", "spool"]


def split_into_requests(entries: list[Entry]) -> Iterator[list[Entry]]:
    """Splits the entries into requests, in order.

    One request never mixes temporary keys with lasting ones.
    """
    part: list[Entry] = []
    size = 0
    for entry in entries:
        size += len(entry.line) + 1
        if part and (len(part) == LINES_MAX or size > BYTES_MAX
                     or entry.has_temporary_key != part[0].has_temporary_key):
            yield part
            part, size = [], len(entry.line) + 1
        part.append(entry)
    if part:
        yield part


def _parse_answers(count: int, body: bytes) -> list[Answer]:
    answers = [line if isinstance(line.get("id"), str) and "watch_token" in line
               else failure_from_error(line["error"]["code"], line["error"]["message"])
               for line in json.loads(b"[%b]" % b",".join(body.splitlines()))]
    last = answers[-1]
    if isinstance(last, Failure) and last.code != "shard_away" and (
            last.may_spool or last.code == "denied"):
        # Such an error ends the response, and applies to the remaining jobs.
        answers += [last] * (count - len(answers))
    if len(answers) != count:
        raise ValueError("not an answer for each job")
    return answers


def send_lines(call: Call, lines: list[bytes], *, bulk: bool, temporary_key: bool) -> list[Answer]:
    """Makes one request, and returns the answer to each line."""
    path = "/v1/jobs/bulk?watch_tokens=true&" if bulk else "/v1/jobs?"
    path += f"temporary_key={'true' if temporary_key else 'false'}"
    try:
        answers = call.send_and_parse("POST", path, functools.partial(_parse_answers, len(lines)),
                                      b"\n".join(lines))
    except Failure as failure:
        answers = [failure] * len(lines)
    get_outage(call).record_answers(answers)
    return answers


def _send_entries_once(call: Call, entries: list[Entry], patience: Patience) -> list[Entry]:
    """Makes one request. Returns the entries to try again."""
    try:
        answers = send_lines(call, [entry.line for entry in entries], bulk=len(entries) > 1,
                             temporary_key=entries[0].has_temporary_key)
    except BaseException:
        for entry in entries:
            entry.may_exist = True
        raise
    again = []
    for entry, answer in zip(entries, answers):
        entry.outcome = answer
        if isinstance(answer, Failure):
            entry.may_exist |= answer.in_doubt
            if answer.may_spool and patience == "spool":  # the spool retries it
                answer.temporary = True
            if answer.temporary:
                again.append(entry)
        elif not entry.can_merge:
            answer["duplicate"] = False  # the original can only be our own earlier try
    return again


def _probe(entry: Entry) -> None:
    """Gives one job a single short try during an outage. Raises if the outage continues."""
    call, began = Call(limit=_FAIL_FAST_LIMIT, single_try=True), time.monotonic()
    while _send_entries_once(call, [entry], "fail_fast") and get_outage(call).fails_fast():
        if isinstance(getattr(entry.outcome, "__cause__", None), TimeoutError):
            get_outage(call).ask_in_background()
        if isinstance(failure := entry.outcome, Failure) and not call.fail_over_and_pause():
            get_outage(call).record_failure(failure, began)
            raise failure


def _send_until_settled(entries: list[Entry], keys: Iterator[str], patience: Patience,
                        wait_for_shards: bool) -> None:
    """Sends the entries until each has a final outcome.

    Without `wait_for_shards`, it returns when all that remain wait for a shard. Raises if the time
    runs out, or if the settings are wrong.
    """
    call = (Call(limit=_SPOOL_TRY_LIMIT, single_try=True) if patience == "spool"
            else Call(single_try=patience == "once"))
    count, began = len(entries), time.monotonic()
    while entries:
        if patience in ("fail_fast", "once") and get_outage(call).fails_fast():
            _probe(entries[0])
            entries = [*filter(Entry.is_pending, entries)]
            continue
        again = _send_entries_once(call, entries[:count], patience)
        if not (entries := again + entries[count:]):
            return
        count = len(entries)
        away = [entry for entry in again if entry.waits_for_shard()]
        movable = [entry for entry in away if entry.may_change_key]
        for entry in movable:
            entry.renew_key(next(keys))
        if not wait_for_shards and not movable and len(away) == count:
            return
        if again and isinstance(failure := again[0].outcome, Failure):
            # New keys need no pause.
            may_retry = call.has_time_left() if movable else call.fail_over_and_pause()
            if not may_retry:
                if patience != "spool" and not call.has_time_left():
                    get_outage(call).record_failure(failure, began)
                raise failure
            if failure.code == "no_broker":
                # Probe with one job, which is refused at once; a bulk request would wait, and end
                # in doubt.
                count = 1


def _is_single_broker_failure(part: list[Entry], failure: MusterError) -> bool:
    """Whether a request ran out of time because of one broker, while others accept jobs."""
    return failure.code == "shard_away" or (
        failure.code != "no_broker" and any(isinstance(entry.outcome, dict) for entry in part))


def _refuse_groups_behind(part: list[Entry], entries: list[Entry]) -> None:
    """Jobs of groups and batches must not overtake one that its caller may submit again."""
    outcomes = (entry.outcome for entry in part if entry.grouped)
    failure = next((one for one in outcomes if getattr(one, "code", None) == "parked_full"), None)
    if not failure:
        return
    for entry in entries:
        if entry.grouped and entry.outcome is _INTERRUPTED:
            entry.outcome = failure


def _send_submits(posts: list[Post], keys: Iterator[str], patience: Patience,
                  wait_for_shards: bool) -> list[Post]:
    """Sends the entries of all posts. Returns the posts that still wait for a shard."""
    entries = [entry for own, _ in posts for entry in own if entry.is_pending()]
    hold_groups = False  # later jobs of groups must not overtake one that waits or is in doubt
    for request in split_into_requests(entries) if len(entries) > 1 else [entries]:
        part = [entry for entry in request
                if entry.is_pending() and not (hold_groups and entry.grouped)]
        try:
            _send_until_settled(part, keys, patience, wait_for_shards)
        except MusterError as error:
            if patience == "spool":
                ends_all = not (isinstance(error, Failure) and error.is_held)
            else:
                ends_all = wait_for_shards or not _is_single_broker_failure(part, error)
            if any(entry.grouped and entry.is_pending() for entry in part):
                part += [entry for entry in entries if entry.grouped]
            for entry in entries if ends_all else part:
                entry.given_up = True
                if entry.outcome is _INTERRUPTED:
                    entry.outcome = error
            if ends_all:
                break
        if len(request) < len(entries):
            _refuse_groups_behind(part, entries)
        hold_groups = hold_groups or any(entry.grouped and entry.is_pending() for entry in part)
    return [post for post in posts if any(map(Entry.is_pending, post[0]))]


class Outbox:
    """Collects the submits that are made while a request is under way."""

    def __init__(self) -> None:
        prefix = secrets.token_urlsafe(16)
        # Keys that follow each other are cheaper for the broker than random ones.
        self.keys = map(f"{prefix}{{:09x}}".format, itertools.count())
        self._waiting: dict[Patience, list[Post]] = {}  # these never share a request
        self._lock = threading.Lock()
        self._send_lock = threading.Lock()
        # Submits have their own threads, since other calls wait for their timeout in an outage.
        self._send_threads = ThreadPoolExecutor(64, "muster-submit")
        self.threads = ThreadPoolExecutor(32, "muster-http")
        # Steps and the spool must not wait for the threads that other calls have filled.
        self.step_threads = ThreadPoolExecutor(32, "muster-steps")

    def send(self, entries: list[Entry], patience: Patience, *, block: bool) -> Future[None]:
        """Queues the jobs. The returned future is done when their entries have outcomes.

        The caller that finds the outbox empty sends all that gathers there: in its own thread with
        `block`, and otherwise in one of the pool.
        """
        settled: Future[None] = Future()
        settled.set_running_or_notify_cancel()
        with self._lock:
            first = patience not in self._waiting
            self._waiting.setdefault(patience, []).append((entries, settled))
        if first and block:
            self._flush(patience)
        elif first:
            self._send_threads.submit(self._flush, patience)
        return settled

    def _flush(self, patience: Patience) -> None:
        has_lock = False
        posts: list[Post] = []
        waiting: list[Post] = []
        try:
            try:
                has_lock = self._send_lock.acquire(timeout=_COLLECT_MAX)
            finally:
                with self._lock:
                    posts = self._waiting.pop(patience)
            wait_for_shards = patience == "spool"  # its single try ends at once
            if left := _send_submits(posts, self.keys, patience, wait_for_shards):
                # Jobs for an unreachable shard are retried in a thread, so other callers go on.
                threading.Thread(target=self._retry_for_shards, args=(left, patience),
                                 daemon=True).start()
                waiting = left
        finally:
            if has_lock:
                self._send_lock.release()
            later = {future for _, future in waiting}
            for _, future in posts:
                if future not in later:
                    future.set_result(None)

    def _retry_for_shards(self, posts: list[Post], patience: Patience) -> None:
        try:
            _send_submits(posts, self.keys, patience, wait_for_shards=True)
        finally:
            for _, future in posts:
                future.set_result(None)


@functools.lru_cache(maxsize=1)
def _outbox_for_pid(pid: int) -> Outbox:
    return Outbox()


def get_outbox() -> Outbox:
    """Returns this process's outbox. A forked child needs keys, locks and threads of its own."""
    return _outbox_for_pid(os.getpid())
