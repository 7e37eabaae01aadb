"""Reads and writes the rows of a job's steps: for its run, and for a signal from anywhere."""
from __future__ import annotations

import json
import logging
import re
import sys
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import Any

from .._client import _job_path, make_async_twin
from .._config import config
from .._errors import InvalidError, MusterError
from .._transport.failure import Failure
from .._transport.http import Call, request
from .._values import dump, to_json
from .._worker.run import Run, running
from .journal import Row

_NAME_MAX = 128  # bytes
_NAME = re.compile("[^\0-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]+")
_NO_STEPS_STATUSES = 404, 501, 502  # the statuses of a muster web or a broker without steps


@dataclass(frozen=True)
class Signalled:
    """A signal that muster has stored. It is a `duplicate` if the job already had it."""

    duplicate: bool


def list_atomic_blocks(run: Run | None = None) -> list[Any]:
    """Django's open atomic blocks in this thread, except a TestCase's and those around `run`."""
    db = sys.modules.get("django.db")
    if not db or sys.modules["django"].VERSION < (4, 1) or not (
            sys.modules["django.conf"].settings.configured):
        return []
    return [block for connection in db.connections.all(initialized_only=True)
            for block in connection.atomic_blocks
            if not block._from_testcase and not (run and block in run._outer_blocks)]


def check_step_name(name: object) -> str:
    if isinstance(name, str) and _NAME.fullmatch(name) and len(name.encode()) <= _NAME_MAX:
        return name
    raise InvalidError(f"{name!r} is not the name of a step; use text of 1 to {_NAME_MAX} bytes "
                       "without control characters")


def read_step_rows(run: Run) -> list[Row]:
    rows: list[Row] = (config.fake._steps.read_rows(run.id) if config.fake
                       else _post_with_run_token(run, "replay", {})["steps"])
    return rows


def write_step_row(run: Run, change: Row) -> Row:
    """Returns the stored row, which is the old one if the step was closed before."""
    if config.fake:
        return config.fake._steps.write_row(run.id, change)
    return _post_with_run_token(run, "steps", change)


def _post_with_run_token(run: Run, route: str, body: dict[str, Any]) -> dict[str, Any]:
    """Posts to a route of the running job, and retries until muster answers or the run stops."""
    call, data = Call(), to_json({"token": run.token, **body}).encode(errors="replace")
    while True:
        try:
            return call.send_and_parse("POST", f"/v1/jobs/{run.id}/{route}", json.loads, data)
        except Failure as failure:
            # The run has lost its job, which the worker will learn too.
            if failure.code == "wrong_state":
                run._request_stop(run._stop_reason or "abandon")
            run.raise_if_stopped()
            if failure.status in _NO_STEPS_STATUSES:
                raise MusterError(f"to use steps, upgrade muster web and the broker: {failure}",
                                  failure.code) from None
            if not failure.temporary or failure.status == 500:
                raise MusterError(str(failure), failure.code) from None
        if not call.fail_over_and_pause():
            call = Call()


@cache
def _warn_once_of_transaction() -> None:
    logging.getLogger("muster").warning(
        "send_signal() was called in a transaction, so the job may go on before the commit, or "
        "despite a rollback; pass after_commit=True to wait for the commit, or after_commit=False")


def _warn_if_in_transaction(run: Run | None) -> None:
    if list_atomic_blocks(run):
        _warn_once_of_transaction()


def send_signal(id: str, name: str, value: object = True, *,
                after_commit: bool | None = None) -> Signalled:
    """Gives `value` to the job's `steps.wait(name)`, also before the job has got there.

    Returns when the signal is on disk, and is safe to repeat. Raises MusterError with the code
    `too_late` after the wait's timeout, `key_conflict` if the step has another value, and
    `wrong_state` if the job has ended. With `after_commit`, it waits for Django's transactions.
    """
    signal = {"name": check_step_name(name), "value": dump(value, f"signal {name}: value")}
    if after_commit and "django.db" in sys.modules:
        from ..django._commit import defer_signal
        _job_path(id)  # a wrong ID must raise before the commit
        if defer_signal(id, signal):
            return Signalled(duplicate=False)
    elif after_commit is None:
        _warn_if_in_transaction(running.get(None))
    return send_signal_body(id, signal)


def send_signal_body(id: str, signal: dict[str, Any]) -> Signalled:
    """Sends a signal, which has the step's `name`, and a `value` or an `error`."""
    if config.fake:
        return Signalled(config.fake._steps.apply_signal(id, signal))
    return request("POST", f"{_job_path(id)}/signals",
                   lambda answer: Signalled(answer["duplicate"]), body=signal)


async def asend_signal(id: str, name: str, value: object = True, *,
                       after_commit: bool | None = None) -> Signalled:
    asgiref = sys.modules.get("asgiref.sync")  # Django imports it
    if asgiref and after_commit is None:
        # A transaction would be in the thread that has called async_to_sync(). That thread may
        # be missing, finished or blocked, so the signal does not wait for this check.
        with suppress(AttributeError, RuntimeError):
            asgiref.AsyncToSync.executors.current.submit(_warn_if_in_transaction, running.get(None))
    to_async = asgiref.sync_to_async if asgiref and after_commit else make_async_twin
    sent: Signalled = await to_async(send_signal)(id, name, value, after_commit=after_commit)
    return sent
