"""Submits a task's message as a job."""
import hashlib
import logging
import secrets
from datetime import datetime
from typing import Any

from celery import current_app
from celery.utils.time import maybe_iso8601, maybe_make_aware
from kombu.utils.functional import retry_over_time

from .._config import config
from .._errors import MusterError
from .._failure import PERMANENT_CODES
from .._outbox import Entry, get_outbox
from .._spool import get_spool
from ._envelope import Message, pack, to_name
from ._jobs import CANCEL_HANDLER, Job, find_jobs
from ._run import Run, current_run

LONGEST_RUN = f"{49 * 86_400_000}ms"  # 49 days
# Celery decides about retries and time limits, so muster's are at their maximum.
_TASK_OPTIONS = {"max_attempts": 1_000_000, "run_timeout": LONGEST_RUN,
                 "on_failure": CANCEL_HANDLER, "handle_cancelled": True}
_PAUSES = {"interval_start": 0.1, "interval_step": 0.1, "interval_max": 2}
_KEY_MAX = 256  # bytes


class _TemporaryError(MusterError):
    """The same submit may succeed later."""


def key_for(task_id: object) -> str:
    """Returns the idempotency key of the first job with this task ID."""
    text = str(task_id).encode()
    return text.decode() if len(text) <= _KEY_MAX else hashlib.sha256(text).hexdigest()


def eta_of(message: Message) -> datetime | None:
    eta = message["headers"].get("eta")
    time = maybe_make_aware(maybe_iso8601(eta)) if eta else None
    return time if time and time.year > 1970 else None  # muster's times begin there


def to_job(message: Message, priority: int) -> Job:
    job = {"kind": to_name(message["headers"]["task"]), "queue": to_name(message["queue"]),
           "priority": priority, "args": pack(message), **_TASK_OPTIONS}
    if eta := eta_of(message):
        job["at"] = eta.isoformat(timespec="milliseconds")
    return job


class _TaskEntry(Entry):
    def spooled_line(self) -> bytes:
        """A spooled job gets a new key if it can, since nobody could resolve a conflict later."""
        return self.line if self.may_exist else Entry(self.job, secrets.token_hex(16)).line


class SubmitTries:
    """The tries to store one job. All have the same key until it is certain that it is unused."""

    def __init__(self, job: Job, message: Message, key: str, *, may_spool: bool) -> None:
        self._job, self._message, self._key = job, message, key
        self._spool = get_spool() if may_spool else None
        self._may_exist = False

    def store(self, *, wait_forever: bool) -> bool:
        """Returns False if another job has the key. It normally gives up when Celery would."""
        try:
            retry_over_time(self._send, _TemporaryError, **_retry_policy(wait_forever))
        except MusterError as error:
            if error.code == "key_conflict":
                return False
            if error.code != "too_big" or "body" in self._job["args"]:
                raise
            self._job["args"] = pack(self._message, compress=True)
            return self.store(wait_forever=wait_forever)
        return True

    def renew_key(self) -> None:
        self._key, self._may_exist = secrets.token_hex(16), False

    def _send(self) -> None:
        entry = _TaskEntry(self._job | {"idempotency_key": self._key}, self._key, config.spool)
        entry.may_exist = self._may_exist
        entry.may_change_key = True
        if self._spool:
            futures = list(self._spool.submit([entry], block=True))
        else:
            futures = [get_outbox().send([entry], "once", block=True)]
        for future in futures:
            future.result()
        self._key, self._may_exist = entry.key, entry.may_exist
        if isinstance(error := entry.outcome, MusterError):
            is_permanent = error.code in PERMANENT_CODES
            raise error if is_permanent else _TemporaryError(str(error), error.code)


def _warn_of_outage(error: MusterError, pauses: Any, retries: int) -> float:
    if retries % 30 == 0:
        logging.getLogger("muster").warning("a task waits until it can submit the next: %s", error)
    return float(next(pauses))


def _retry_policy(wait_forever: bool) -> dict[str, Any]:
    if wait_forever:
        return {**_PAUSES, "errback": _warn_of_outage}
    policy = current_app.conf.task_publish_retry_policy
    return {name: policy[name] for name in ("max_retries", *_PAUSES) if name in policy}


def _is_repeated_successor(job: Job, task_id: object, run: Run) -> bool:
    """A task that runs again sends the next task of its chain again, which must not start twice."""
    if task_id not in run.successor_ids:
        return False
    earlier = find_jobs(idempotency_key=key_for(task_id), queue=job["queue"])
    return any(one["meta"] == job["meta"] for one in earlier)


def publish(message: Message, priority: int) -> None:
    """Returns when the task is stored or spooled, or has become the running task's next attempt."""
    job, task_id, run = to_job(message, priority), message["headers"]["id"], current_run.get()
    if run and run.take_retry(message, job["args"], eta_of(message)):
        return
    if run:
        job["meta"] = f"sent by {run.sender}"
    submit = SubmitTries(job, message, key_for(task_id), may_spool=not run)
    in_task = run is not None  # it waits for muster, or its chain would break
    if submit.store(wait_forever=in_task):
        return
    if not (run and _is_repeated_successor(job, task_id, run)):
        submit.renew_key()  # Celery may reuse a task's ID
        submit.store(wait_forever=in_task)
