"""The jobs of a step that calls others: its children, and the collector of their results."""
from __future__ import annotations

import re
import sys
from collections.abc import Callable
from dataclasses import replace
from typing import Any, TypeVar

from .._api import list_jobs
from .._backend import current_backend
from .._client import Submission, store
from .._current import current
from .._errors import InvalidError, MusterError, Snooze, StepError
from .._info import JobFailure
from .._job import Job
from .._queries import batch_results, cancel, get_batch, get_job
from .._values import load_result, to_json
from .._worker.state import RunState
from .journal import Row

T = TypeVar("T")

COLLECTOR_KIND = "muster.collect"
# A queue's default limits must not end a collector, or its caller would wait forever.
_NO_LIMITS = {"expires_in": "3650d", "total_timeout": "3650d", "max_attempts": 1000}
_NO_RESULTS = ("batch_failed", "child_failed", "hidden_result", "invalid", "invalid_result",
               "too_big")
_NO_LONGER_WAITING = "not_found", "gone", "wrong_state", "too_late", "key_conflict"
_ERROR_KEY = "muster.error"  # marks a child's error in the list of results
_CHILD_FAILED = re.compile(r"job (\w+) failed with (.*?): (.*)", re.DOTALL)


def to_step_error(name: str, error: dict[str, str]) -> StepError:
    code, message = error["code"], error["message"]
    child = _CHILD_FAILED.match(message) if code == "child_failed" else None
    return StepError(name, code, message, JobFailure(*child.groups()) if child else None)


def load_outcomes(children: list[Submission[Any]], if_failed: str, row: Row) -> list[object]:
    """Returns each child's result or StepError from the row of their call."""
    if not isinstance(results := row["result"], list):
        raise InvalidError("the step was completed by a signal whose value is not a list")

    def load_outcome(index: int, data: object) -> object:
        if if_failed == "return" and isinstance(data, dict) and _ERROR_KEY in data:
            return to_step_error(row["name"], data[_ERROR_KEY])
        if len(results) != len(children):  # an earlier run had other jobs, whose types are lost
            return data
        child = children[index]
        return load_result(data, child.result_type, f"the result of {child.kind}")
    return [load_outcome(index, data) for index, data in enumerate(results)]


def _unless_obsolete(ask: Callable[..., T], *args: object) -> T | None:
    try:
        return ask(*args)
    except MusterError as error:
        if error.code not in _NO_LONGER_WAITING:
            raise
        return None


def cancel_children(batch: str) -> int:
    """Cancels a call's children, and theirs. Returns how many of them have not yet stopped."""
    batches, pending = [batch], 0
    while batches:  # a chain of calls can be deeper than Python's stack
        members = list_jobs(batch=(name := batches.pop()), limit=sys.maxsize)
        for job in members:
            if not job.ended:
                _unless_obsolete(cancel, job.id)
        # A cancelled job is pending until its handler has ended, and may make a call until then.
        if info := _unless_obsolete(get_batch, name):
            pending += info.pending
        batches += [call for job in members if job.state != "completed"
                    for call in _list_unfinished_calls(job.id)]
    return pending


def _list_unfinished_calls(id: str) -> list[str]:
    """Returns the batches of the job's calls whose children may still be at work."""
    job = _unless_obsolete(get_job, id)
    return [f"{id}/{step.origin}" for step in (job.steps if job else [])
            if step.type == "call" and step.state in ("open", "timeout")]


def check_child(child: object) -> Submission[Any]:
    if not isinstance(child, Submission):
        raise InvalidError(f"{child!r} is not a prepared job; use JOB.prepare(...)")
    if taken := child.options.keys() & {"batch", "idempotency_key", "idempotency_until",
                                        "unique_key"}:
        raise InvalidError(f"the {min(taken)} option is not allowed on a child job")
    return child


def _refuse_own_ordered_group(run: RunState, children: list[Submission[Any]]) -> None:
    """Refuses a child in the caller's ordered group, where it would never start."""
    places = {(child.options.get("queue", "default"), child.options.get("group_key"))
              for child in children}
    if run.group_key is None or (run.queue, run.group_key) not in places:
        return
    if current_backend().is_ordered(run.id):
        raise InvalidError("the child job would deadlock with its parent "
                           f"in ordered group {run.group_key}; use a different group or queue")


def submit_call_jobs(run: RunState, name: str, origin: str, children: list[Submission[Any]],
                     if_failed: str) -> bool:
    """Submits the children and the collector, unless an earlier try has. False in an outage."""
    batch = f"{run.id}/{origin}"
    try:
        info = _unless_obsolete(get_batch, batch)
        if not info or info.state == "open":  # the collector comes last, and seals the batch
            _refuse_own_ordered_group(run, children)
            ids = _submit_children(batch, children, if_failed)
            _submit_collector(run, name, batch, ids, if_failed)
        return True
    except MusterError as error:
        if error.code == "key_conflict":
            raise InvalidError("the child jobs differ from those of an earlier run; "
                               "compute their args inside a step "
                               "so that they are the same on every run") from error
        if not error.is_worth_waiting:
            raise
        return False


def _submit_children(batch: str, children: list[Submission[Any]], if_failed: str) -> list[str]:
    # Once the caller has handled a failure, nobody must retry the child.
    defaults = {} if if_failed == "wait" else {"discard_failed": True}
    members = [replace(child, options=defaults | child.options | {
        "batch": batch, "keep_result": True, "idempotency_key": f"{batch}/{number}"})
        for number, child in enumerate(children, 1)]
    # An inline fake must not run them here, where their errors would become the caller's.
    sent = store(current_backend(), members)
    return [each.id for each in sent]


def _submit_collector(run: RunState, name: str, batch: str, ids: list[str],
                      if_failed: str) -> None:
    """Submits the collector without the application's hooks, which might change its queue."""
    mode = {} if if_failed == "wait" else {"if_failed": if_failed}
    job = {"kind": COLLECTOR_KIND, "args": {"id": run.id, "name": name, "ids": ids, **mode},
           "queue": run.queue, "after": [batch], "expect": len(ids), "run_if": "ended",
           "idempotency_key": batch, "priority": get_job(run.id).priority, **_NO_LIMITS}
    current_backend().submit_internal(job)


def _describe_failure(id: str) -> dict[str, str]:
    job = _unless_obsolete(get_job, id)
    if job and (not job.ended or job.state == "completed"):
        raise Snooze("1s")  # it was retried meanwhile
    error = job and job.error or {"code": job.state if job else "gone"}
    reason = error.get("message") or "it has no result"
    message = f"job {id} failed with {error['code']}: {reason}"
    return {"code": "child_failed", "message": message}


def _read_child_results(batch: str, ids: list[str], if_failed: str) -> list[Any]:
    """Returns the children's results in the order of `ids`. Snoozes while one is parked."""
    info = get_batch(batch)
    if if_failed == "wait" and (info.lost or info.state == "failed"):
        raise MusterError(f"a job in batch {batch} expired, was cancelled, or was deleted",
                          "batch_failed")
    if info.pending or if_failed == "wait" and info.state != "completed":
        raise Snooze("1m")  # somebody may retry the parked job
    try:
        results = dict(batch_results(batch))
    except MusterError as error:
        if error.code == "disk_reserve":  # the results were dropped for good
            error.code = "batch_failed"
        raise
    for id in [id for id in ids if id not in results]:
        if if_failed != "return":
            raise MusterError(**_describe_failure(id))
        results[id] = {_ERROR_KEY: _describe_failure(id)}
    if hidden := next((id for id in ids if '"[hidden]"' in to_json(results[id])), None):
        raise MusterError(f"the result of job {hidden} contains a key that is masked "
                          "by `muster web --hide`; rename that key", "hidden_result")
    return [results[id] for id in ids]


def _signal_caller(id: str, name: str, **outcome: object) -> None:
    origin = current().after[0].removeprefix(f"{id}/")
    _unless_obsolete(current_backend().send_signal, id, dict(outcome, name=name, origin=origin))


def _is_caller_waiting(id: str, batch: str) -> bool:
    caller = _unless_obsolete(get_job, id)
    if not caller or (caller.ended and caller.state != "parked"):
        return False
    return any(step.state == "open" and f"{id}/{step.origin}" == batch for step in caller.steps)


def _run_collector(id: str, name: str, ids: list[str], if_failed: str = "wait",
                   **newer: object) -> None:
    """Closes the step `name` of the job `id` with the results of its children."""
    try:
        _signal_caller(id, name, value=_read_child_results(current().after[0], ids, if_failed))
    except Snooze:
        if _is_caller_waiting(id, current().after[0]):
            raise
    except MusterError as error:
        if error.code not in _NO_RESULTS:
            raise
        _signal_caller(id, name, error={"code": error.code, "message": str(error)})


collector: Job[..., None] = Job(_run_collector, COLLECTOR_KIND)
