"""Stores the jobs of tasks, in spite of outages, reused task IDs and large messages."""
import logging
import secrets
from collections.abc import Callable, Iterator
from typing import Any

from kombu.utils.functional import retry_over_time

from .._config import config
from .._errors import MusterError
from .._option_rules import is_expiry_refusal
from .._transport.failure import PERMANENT_CODES
from .._transport.outbox import Entry, get_outbox
from .._transport.precheck import learn_max_payload
from .._transport.spool import get_spool
from ._envelope import Message, pack
from ._jobs import Job

RetryPolicy = dict[str, Any]  # the options of kombu's retry_over_time()

_PAUSES = {"interval_start": 0.1, "interval_step": 0.1, "interval_max": 2}
_SMALL_BODY_MAX = 100_000  # bytes; its job fits the default max-payload of every release


class _TemporaryError(MusterError):
    """The same submit may succeed later."""


def _warn_of_outage(error: MusterError, pauses: Iterator[float], retries: int) -> float:
    if retries % 30 == 0:
        logging.getLogger("muster").warning("failed to send a task (will keep trying): %s", error)
    return next(pauses)


def _give_up_on_full_queue(error: MusterError, pauses: Iterator[float], retries: int) -> float:
    if error.code == "parked_full":  # the sender's other queues still work
        raise error
    return _warn_of_outage(error, pauses, retries)


RETRY_FOREVER: RetryPolicy = {**_PAUSES, "errback": _warn_of_outage}
RETRY_THROUGH_OUTAGES: RetryPolicy = {**_PAUSES, "errback": _give_up_on_full_queue}


def retry_policy_of(app: Any) -> RetryPolicy:
    policy = app.conf.task_publish_retry_policy
    return {name: policy[name] for name in ("max_retries", *_PAUSES) if name in policy}


def random_key() -> str:
    return secrets.token_hex(16)


class _TaskEntry(Entry):
    def spooled_line(self) -> bytes:
        """A spooled job gets a new key if it can, since nobody could resolve a conflict later."""
        if self.may_exist:
            return self.line
        return Entry(self.job, random_key()).line


class Submit:
    """The state of one job from try to try.

    If another job has `key`, it takes the key that `second_key` returns. If that is None or in use
    too, the job is dropped as a repeat.
    """

    def __init__(self, job: Job, message: Message, key: str,
                 second_key: Callable[[], str | None]) -> None:
        self._job = job
        self._message = message
        self._key = key
        self._second_key = second_key
        self._has_second_key = False
        self._may_exist = False
        self.is_pending = True
        self.is_repeat = False
        self.error: MusterError | None = None  # of the latest try

    def new_entry(self) -> Entry:
        job = self._job | {"idempotency_key": self._key}
        entry = _TaskEntry(job, self._key, config.spool)
        entry.may_exist = self._may_exist
        entry.may_change_key = True
        return entry

    def prepare_for_spool(self) -> None:
        """Nobody can compress a spooled job once muster has found it too big."""
        is_large = len(self._message["body"]) > _SMALL_BODY_MAX
        if is_large and not self._may_exist and not learn_max_payload():
            self._compress()

    def take_outcome(self, entry: Entry) -> None:
        """A submit that remains pending without an error has changed, and needs another try."""
        self._key = entry.key
        self._may_exist = entry.may_exist
        self.error = None

        if not isinstance(entry.outcome, MusterError):
            self.is_pending = False
        elif entry.outcome.code == "key_conflict":
            self._resolve_conflict()
        elif entry.outcome.code == "too_big" and "body" not in self._job["args"]:
            self._compress()
        elif is_expiry_refusal(entry.outcome) and "expires_in" not in self._job:
            self._job["expires_in"] = "none"  # the task runs when it is due, as on Redis
        else:
            self._fail(entry.outcome)

    def _compress(self) -> None:
        self._job["args"] = pack(self._message, compress=True)

    def _resolve_conflict(self) -> None:
        try:
            key = None if self._has_second_key else self._second_key()
        except MusterError as error:
            self._fail(error)
            return

        if key:
            self._key = key
            self._has_second_key = True
            self._may_exist = False
        else:
            self.is_pending = False
            self.is_repeat = True

    def _fail(self, error: MusterError) -> None:
        self.error = error
        self.is_pending = error.code not in PERMANENT_CODES


class Sender:
    """Sends submits on behalf of one caller, in as few requests as possible."""

    def __init__(self, retry_policy: RetryPolicy, *, may_spool: bool) -> None:
        self._retry_policy = retry_policy
        self._spool = get_spool() if may_spool else None

    def store(self, submits: list[Submit]) -> None:
        """Returns when all are stored or spooled. Otherwise, it raises the first error."""
        retry_over_time(self._try_or_raise, _TemporaryError, (submits,), **self._retry_policy)
        for submit in submits:
            if submit.error:
                raise submit.error

    def try_once(self, submits: list[Submit]) -> None:
        """Leaves any errors in the submits."""
        due = [submit for submit in submits if submit.is_pending]
        if len(due) > 1 and due[0].error:  # in an outage, only a single job fails fast
            probe = due.pop(0)
            self.try_once([probe])
            if probe.is_pending:
                return

        while due:
            self._send(due)
            due = [submit for submit in due if submit.is_pending and not submit.error]

    def _try_or_raise(self, submits: list[Submit]) -> None:
        self.try_once(submits)
        for submit in submits:
            if submit.is_pending and submit.error:
                raise _TemporaryError(str(submit.error), submit.error.code)

    def _send(self, submits: list[Submit]) -> None:
        if self._spool:
            for submit in submits:
                submit.prepare_for_spool()

        entries = [submit.new_entry() for submit in submits]
        if self._spool:
            for future in self._spool.submit(entries, block=True):
                future.result()
        else:
            get_outbox().send(entries, "once", block=True).result()

        for submit, entry in zip(submits, entries):
            submit.take_outcome(entry)
