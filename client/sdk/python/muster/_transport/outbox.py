"""Sends submits: many in one request, and again with the same keys until they are confirmed."""
import base64
import functools
import itertools
import json
import os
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
_INTERRUPTED = MusterError("the sending thread was interrupted", "io")


class Entry:
    """A job that is being submitted. Its `outcome` becomes muster's answer, or an error."""

    spooled_meta: str | None = None  # replaces the job's meta if it is spooled

    def __init__(self, job: dict[str, Any], key: str, spool: SpoolMode = False) -> None:
        self.job = job
        self.key = key
        self.spool = spool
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
        if not self.spooled_meta:
            return self.line
        job = self.job | {"meta": self.spooled_meta}
        return Entry(job, self.key).line

    def is_unanswered(self) -> bool:
        outcome = self.outcome
        if outcome is _INTERRUPTED:
            return True
        return isinstance(outcome, Failure) and outcome.temporary

    def is_pending(self) -> bool:
        return not self.given_up and self.is_unanswered()

    def has_failed_with(self, code: str) -> bool:
        return isinstance(self.outcome, MusterError) and self.outcome.code == code

    def waits_for_shard(self) -> bool:
        """Whether the job's broker is unreachable, and has certainly not received the job."""
        return self.has_failed_with("shard_away") and not self.may_exist

    def renew_key(self, key: str) -> None:
        """Replaces the generated key, since another key may lead to a broker that is up."""
        self.line = Entry(self.job, key).line
        self.key = key


class Post:
    """One caller's jobs, and the future that the caller waits for."""

    def __init__(self, entries: list[Entry]) -> None:
        self.entries = entries
        self.settled: Future[None] = Future()
        self.settled.set_running_or_notify_cancel()

    def is_pending(self) -> bool:
        return any(map(Entry.is_pending, self.entries))


Answer = dict[str, Any] | Failure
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
        line_size = len(entry.line) + 1
        is_full = len(part) == LINES_MAX or size + line_size > BYTES_MAX
        if part and (is_full or entry.has_temporary_key != part[0].has_temporary_key):
            yield part
            part = []
            size = 0
        part.append(entry)
        size += line_size

    if part:
        yield part


def _ends_response(failure: Failure) -> bool:
    """Whether muster web stops at this error, which then also applies to the remaining jobs."""
    if failure.code == "shard_away":
        return False
    return failure.may_spool or failure.code == "denied"


def _parse_answers(count: int, body: bytes) -> list[Answer]:
    json_array = b"[%b]" % b",".join(body.splitlines())
    answers: list[Answer] = []
    for line in json.loads(json_array):
        is_stored = isinstance(line.get("id"), str) and "watch_token" in line
        if is_stored:
            answers.append(line)
        else:
            error = line["error"]
            answers.append(failure_from_error(error["code"], error["message"]))

    last = answers[-1]
    if isinstance(last, Failure) and _ends_response(last):
        answers += [last] * (count - len(answers))
    if len(answers) != count:
        raise ValueError("the response does not contain a result for every job")
    return answers


def send_lines(call: Call, lines: list[bytes], *, bulk: bool, temporary_key: bool) -> list[Answer]:
    """Makes one request, and returns the answer to each line."""
    path = "/v1/jobs/bulk?watch_tokens=true&" if bulk else "/v1/jobs?"
    path += "temporary_key=true" if temporary_key else "temporary_key=false"
    parse = functools.partial(_parse_answers, len(lines))
    try:
        answers = call.send_and_parse("POST", path, parse, b"\n".join(lines))
    except Failure as failure:
        answers = [failure] * len(lines)

    get_outage(call).record_answers(answers)
    return answers


def _send_entries_once(call: Call, entries: list[Entry], patience: Patience) -> list[Entry]:
    """Makes one request. Returns the entries to try again."""
    try:
        lines = [entry.line for entry in entries]
        answers = send_lines(call, lines, bulk=len(lines) > 1,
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
    call = Call(limit=_FAIL_FAST_LIMIT, single_try=True)
    began = time.monotonic()
    while True:
        again = _send_entries_once(call, [entry], "fail_fast")
        outage = get_outage(call)
        if not again or not outage.fails_fast():
            return

        failure = entry.outcome
        if isinstance(failure, Failure):
            if isinstance(failure.__cause__, TimeoutError):
                outage.ask_in_background()
            if not call.fail_over_and_pause():
                outage.record_failure(failure, began)
                raise failure


def _new_call(patience: Patience) -> Call:
    if patience == "spool":
        return Call(limit=_SPOOL_TRY_LIMIT, single_try=True)
    return Call(single_try=patience == "once")


def _send_until_settled(entries: list[Entry], keys: Iterator[str], patience: Patience,
                        wait_for_shards: bool) -> None:
    """Sends the entries until each has a final outcome.

    Without `wait_for_shards`, it returns when all that remain wait for a shard. Raises if the time
    runs out, or if the settings are wrong.
    """
    call = _new_call(patience)
    began = time.monotonic()
    may_fail_fast = patience in ("fail_fast", "once")
    request_size = len(entries)

    while entries:
        if may_fail_fast and get_outage(call).fails_fast():
            _probe(entries[0])
            entries = [entry for entry in entries if entry.is_pending()]
            continue

        again = _send_entries_once(call, entries[:request_size], patience)
        entries = again + entries[request_size:]
        if not entries:
            return
        request_size = len(entries)

        away = [entry for entry in again if entry.waits_for_shard()]
        movable = [entry for entry in away if entry.may_change_key]
        for entry in movable:
            entry.renew_key(next(keys))
        all_wait_for_shards = not movable and len(away) == len(entries)
        if all_wait_for_shards and not wait_for_shards:
            return

        failure = again[0].outcome if again else None
        if not isinstance(failure, Failure):
            continue

        if movable:  # new keys need no pause
            may_retry = call.has_time_left()
        else:
            may_retry = call.fail_over_and_pause()
        if not may_retry:
            if patience != "spool" and not call.has_time_left():
                get_outage(call).record_failure(failure, began)
            raise failure

        if failure.code == "no_broker":
            # Probe with one job, which is refused at once. A bulk request would wait, and end in
            # doubt.
            request_size = 1


def _is_single_broker_failure(part: list[Entry], failure: MusterError) -> bool:
    """Whether a request ran out of time because of one broker, while others accept jobs."""
    if failure.code == "shard_away":
        return True
    if failure.code == "no_broker":
        return False
    return any(isinstance(entry.outcome, dict) for entry in part)


def _ends_all_requests(error: MusterError, part: list[Entry], patience: Patience,
                       wait_for_shards: bool) -> bool:
    """Whether the error of one request is a reason not to send the later ones."""
    if patience == "spool":
        is_held = isinstance(error, Failure) and error.is_held
        return not is_held
    return wait_for_shards or not _is_single_broker_failure(part, error)


def _give_up(entries: list[Entry], error: MusterError) -> None:
    for entry in entries:
        entry.given_up = True
        if entry.outcome is _INTERRUPTED:
            entry.outcome = error


def _has_pending_group(entries: list[Entry]) -> bool:
    return any(entry.grouped and entry.is_pending() for entry in entries)


def _refuse_groups_behind(part: list[Entry], entries: list[Entry]) -> None:
    """Jobs of groups and batches must not overtake one that its caller may submit again."""
    refused = [entry for entry in part if entry.grouped and entry.has_failed_with("parked_full")]
    if not refused:
        return

    for entry in entries:
        if entry.grouped and entry.outcome is _INTERRUPTED:
            entry.outcome = refused[0].outcome


def _send_submits(posts: list[Post], keys: Iterator[str], patience: Patience,
                  wait_for_shards: bool) -> list[Post]:
    """Sends the entries of all posts. Returns the posts that still wait for a shard."""
    entries = [entry for post in posts for entry in post.entries if entry.is_pending()]
    requests = split_into_requests(entries) if len(entries) > 1 else [entries]
    hold_groups = False  # later jobs of groups must not overtake one that waits or is in doubt

    for request in requests:
        part = [entry for entry in request if entry.is_pending()]
        if hold_groups:
            part = [entry for entry in part if not entry.grouped]

        try:
            _send_until_settled(part, keys, patience, wait_for_shards)
        except MusterError as error:
            if _ends_all_requests(error, part, patience, wait_for_shards):
                _give_up(entries, error)
                break
            if _has_pending_group(part):
                part += [entry for entry in entries if entry.grouped]
            _give_up(part, error)

        if len(request) < len(entries):
            _refuse_groups_behind(part, entries)
            hold_groups = hold_groups or _has_pending_group(part)

    return [post for post in posts if post.is_pending()]


class Outbox:
    """Collects the submits that are made while a request is under way."""

    def __init__(self) -> None:
        # This equals secrets.token_urlsafe(), whose module is slow to import.
        prefix = base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")
        key_template = prefix + "{:09x}"
        # Sequential keys are cheaper for the broker than random ones.
        self.keys = map(key_template.format, itertools.count())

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
        post = Post(entries)
        with self._lock:
            is_first = patience not in self._waiting
            self._waiting.setdefault(patience, []).append(post)

        if is_first and block:
            self._flush(patience)
        elif is_first:
            self._send_threads.submit(self._flush, patience)
        return post.settled

    def _flush(self, patience: Patience) -> None:
        has_lock = False
        posts: list[Post] = []
        handed_over: set[Post] = set()  # another thread settles these
        try:
            try:
                has_lock = self._send_lock.acquire(timeout=_COLLECT_MAX)
            finally:
                with self._lock:
                    posts = self._waiting.pop(patience)

            wait_for_shards = patience == "spool"  # its single try ends at once
            pending = _send_submits(posts, self.keys, patience, wait_for_shards)
            if pending:
                # Jobs for an unreachable shard are retried in a thread, so other callers go on.
                threading.Thread(target=self._retry_for_shards, args=(pending, patience),
                                 daemon=True).start()
                handed_over = {*pending}
        finally:
            if has_lock:
                self._send_lock.release()
            for post in posts:
                if post not in handed_over:
                    post.settled.set_result(None)

    def _retry_for_shards(self, posts: list[Post], patience: Patience) -> None:
        try:
            _send_submits(posts, self.keys, patience, wait_for_shards=True)
        finally:
            for post in posts:
                post.settled.set_result(None)


@functools.lru_cache(maxsize=1)
def _outbox_for_pid(pid: int) -> Outbox:
    return Outbox()


def get_outbox() -> Outbox:
    """Returns this process's outbox. A forked child needs keys, locks and threads of its own."""
    return _outbox_for_pid(os.getpid())
