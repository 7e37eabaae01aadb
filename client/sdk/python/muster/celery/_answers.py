"""The answer to a job, for each way in which its task can end."""
import time
from typing import Any

from celery.exceptions import Ignore, Reject, Retry

from .._worker.channel import Line
from .._worker.limits import error_message
from ._jobs import Attempt
from ._run import NextAttempt, Traced

_DEATHS_MAX = 5  # in a row, of the process that runs a task with reject_on_worker_lost

WORKER_LOST: Line = {"park": {
    "code": "worker_lost",
    "message": "this task may have started before its worker was lost; tasks without acks_late "
               "are not rerun automatically, so retry it manually if it is safe to do so"}}
REFUSED: Line = {"park": {
    "code": "refused",
    "message": "Celery rejected the message, possibly because its serializer is not listed in "
               "accept_content; see the worker's log"}}


def milliseconds(seconds: float) -> str:
    return f"{max(1, round(seconds * 1000))}ms"


def describe(error: BaseException) -> dict[str, str]:
    # Celery wraps an exception that cannot be pickled, and keeps its name in exc_cls_name.
    code = getattr(error, "exc_cls_name", type(error).__name__)
    return {"code": code, "message": error_message(error, code)[:1024]}


def answer_for_retry(token: str, retry: NextAttempt, cause: BaseException | None) -> Line:
    delay = milliseconds(retry.due - time.time())
    checkpoint = {**retry.envelope, "retry_of": token}
    if cause:
        return {"checkpoint": checkpoint, "error": {**describe(cause), "retry_after": delay}}
    return {"checkpoint": checkpoint, "snooze": delay}


def answer_for_result(traced: Traced, task: Any, requeued: bool) -> Line:
    run = traced.run
    error = traced.error
    if run.retry:
        cause = error.exc if isinstance(error, Retry) else error
        return answer_for_retry(run.token, run.retry, cause or run.retried_error)
    if error is None or isinstance(error, (Ignore, Retry)):
        return {"ok": None}  # the result is in the application's backend
    if requeued:
        return {"release": True}

    if isinstance(error, Reject) and isinstance(error.reason, BaseException):
        error = error.reason
    is_expected = isinstance(error, task.throws or ())
    if is_expected:
        return {"discard": describe(error)}
    return {"park": describe(error)}


def answer_for_kill(error: BaseException, attempts: list[Attempt], requeued: bool) -> Line:
    """For a task that has hit its hard limit, was stopped by a cold shutdown, or lost its child."""
    fault = describe(error)
    reruns_max = _DEATHS_MAX - 1
    recent_codes = [attempt["code"] for attempt in attempts[-reruns_max:]]
    if requeued and recent_codes.count("process_died") < reruns_max:
        return {"error": {**fault, "code": "process_died", "retry_after": "1s"}}
    return {"park": fault}
