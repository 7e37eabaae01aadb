"""The jobs of a step that calls others: its children, and the collector of their results."""
from __future__ import annotations

from dataclasses import replace
from typing import Any

from ._client import Submission, _submit_to_fake, batch_results, get_batch, submit_many
from ._config import config
from ._errors import InvalidError, MusterError, Snooze
from ._http import request
from ._job import Job
from ._rows import send_signal_body
from ._run import COLLECTOR_KIND, Run, current
from ._values import to_json

# A queue's default limits must not end a collector, or its caller would wait forever.
_NO_LIMITS = {"expires_in": "3650d", "total_timeout": "3650d", "max_attempts": 1000}
_TEMPORARY_CODES = "unreachable", "no_broker", "shard_away", "shutting_down", "busy", "timeout"
_NO_RESULTS = "batch_failed", "hidden_result", "invalid", "invalid_result", "too_big"
_NO_LONGER_WAITING = "not_found", "gone", "wrong_state", "too_late", "key_conflict"


def check_child(child: object) -> Submission[Any]:
    if not isinstance(child, Submission):
        raise InvalidError(f"{child!r} is not a prepared job; use JOB.prepare(...)")
    if taken := child.options.keys() & {"batch", "idempotency_key", "unique_key"}:
        raise InvalidError(f"a job that is called cannot have the option {min(taken)}")
    return child


def _refuse_own_ordered_group(run: Run, children: list[Submission[Any]]) -> None:
    """Refuses a child in the caller's ordered group, where it would never start."""
    places = {(child.options.get("queue", "default"), child.options.get("group_key"))
              for child in children}
    if run.group_key is None or (run.queue, run.group_key) not in places:
        return
    if _is_job_ordered(run.id):
        raise InvalidError("its job would wait for the caller in the ordered group "
                           f"{run.group_key}; give it another group_key or queue")


def _is_job_ordered(id: str) -> bool:
    if config.fake:
        return config.fake._find_job(id)._is_ordered
    return request("GET", f"/v1/jobs/{id}", lambda job: bool(job.get("ordered")))


def submit_call_jobs(run: Run, name: str, origin: str, children: list[Submission[Any]]) -> None:
    """Submits the children and the collector, unless an earlier run has.

    It retries while muster is unreachable.
    """
    batch = f"{run.id}/{origin}"
    while True:
        try:
            if not _is_batch_sealed(batch):
                _refuse_own_ordered_group(run, children)
                _submit_collector(run, name, batch, _submit_children(batch, children))
            return
        except MusterError as error:
            if error.code == "key_conflict":
                raise InvalidError("an earlier run has called other jobs; compute their args "
                                   "in a step") from error
            if error.code not in _TEMPORARY_CODES:
                raise
        run.raise_if_stopped()


def _is_batch_sealed(batch: str) -> bool:
    """Whether all jobs of the call are submitted. The collector comes last, and seals the batch."""
    try:
        return get_batch(batch).state != "open"
    except MusterError as error:
        if error.code != "not_found":
            raise
        return False


def _submit_children(batch: str, children: list[Submission[Any]]) -> list[str]:
    members = [replace(child, options=child.options | {
        "batch": batch, "keep_result": True, "idempotency_key": f"{batch}/{number}"})
        for number, child in enumerate(children, 1)]
    # An inline fake must not run them here, where their errors would become the caller's.
    if config.fake:
        sent, _ = _submit_to_fake(config.fake, members, alone=False)
    else:
        sent = submit_many(members)
    return [each.id for each in sent]


def _submit_collector(run: Run, name: str, batch: str, ids: list[str]) -> None:
    """Submits the collector without the application's hooks, which might change its queue."""
    job = {"kind": COLLECTOR_KIND, "args": {"id": run.id, "name": name, "ids": ids},
           "queue": run.queue, "after": [batch], "expect": len(ids), "run_if": "ended",
           "idempotency_key": batch, **_NO_LIMITS}
    if config.fake:
        config.fake._store_jobs([job])
    else:
        request("POST", "/v1/jobs", dict, body=job)


def _read_child_results(batch: str, ids: list[str]) -> list[Any]:
    """Returns the children's results in the order of `ids`. Snoozes while one is parked."""
    info = get_batch(batch)
    if info.lost or info.state == "failed":
        raise MusterError(f"a job of batch {batch} was cancelled, expired or deleted",
                          "batch_failed")
    if info.state != "completed":
        raise Snooze("1m")  # somebody may retry the parked job
    try:
        results = dict(batch_results(batch))
    except MusterError as error:
        if error.code == "disk_reserve":  # the results were dropped for good
            error.code = "batch_failed"
        raise
    if hidden := next((id for id in ids if '"[hidden]"' in to_json(results[id])), None):
        raise MusterError(f"`muster web --hide` masks a key in the result of job {hidden}; "
                          "rename that key", "hidden_result")
    return [results[id] for id in ids]


def _signal_caller(id: str, name: str, **outcome: object) -> None:
    origin = current().after[0].removeprefix(f"{id}/")
    try:
        send_signal_body(id, {"name": name, "origin": origin, **outcome})
    except MusterError as error:
        if error.code not in _NO_LONGER_WAITING:
            raise


def _run_collector(id: str, name: str, ids: list[str], **newer: object) -> None:
    """Closes the step `name` of the job `id` with the results of its children."""
    try:
        _signal_caller(id, name, value=_read_child_results(current().after[0], ids))
    except MusterError as error:
        if error.code not in _NO_RESULTS:
            raise
        _signal_caller(id, name, error={"code": error.code, "message": str(error)})


collector: Job[..., None] = Job(_run_collector, COLLECTOR_KIND)
