"""Follows each task through Celery's pool, and answers its job when the task has ended."""
from collections.abc import Callable
from functools import partial
from typing import Any
from uuid import uuid4

from celery import signals
from celery.concurrency import prefork
from celery.exceptions import TaskRevokedError, TimeLimitExceeded, WorkerLostError
from celery.worker import state

from . import _answers
from ._open_jobs import OpenJob, OpenJobs
from ._run import Traced, exception_of, task_ids, trace, use_masks_of
from ._start_gate import StartGate


class PoolHooks:
    """Create it before the pool forks. Its callbacks may come from the threads of a pool."""

    def __init__(self, pool: Any, jobs: OpenJobs) -> None:
        self._pool = pool
        self._jobs = jobs
        # Celery's other pools start a task at once, and a custom one may not pass on the gate.
        self._gate = StartGate() if isinstance(pool, prefork.TaskPool) else None
        self._in_pool_at_shutdown: list[OpenJob] = []

    def install(self) -> None:
        """Call this once the pool has started."""
        self._pool.on_apply = partial(self._on_apply, self._pool.on_apply)
        # Without a dispatch_uid, Celery would not connect a second worker in the same process.
        signals.task_received.connect(self._on_received, dispatch_uid=uuid4())
        signals.task_revoked.connect(self._on_revoked, dispatch_uid=uuid4())

    def _job_of(self, properties: Any) -> OpenJob | None:
        if not properties:
            return None
        return self._jobs.get(properties.get("delivery_tag", ""))

    # ---- on the way into the pool ----

    def _on_received(self, request: Any, **_: Any) -> None:
        job = self._job_of(request.message.properties)
        if not job or not job.run:
            return

        job.request = request
        job.run.task_module = request.task.__module__
        use_masks_of(job.run.task_module)
        job.run.gate_key = self._gate.key if self._gate else None
        canvas = request.message.payload[2]  # after the args and kwargs
        job.run.successor_ids = tuple(task_ids(canvas))
        job.run.chord_id = request.group if request.chord else None

        request.request_dict["eta"] = job.eta
        request.on_reject = partial(self._on_reject, job)
        request.execute_using_pool = partial(self._execute, job, request.execute_using_pool)
        request.cancel = partial(self._on_cancel, job, request.cancel)

    def _execute(self, job: OpenJob, execute: Callable[..., Any], pool: Any) -> Any:
        """If a task cannot enter the pool, only TaskRevokedError makes Celery free its place."""
        try:
            return execute(pool)
        except Exception as error:
            if not isinstance(error, TaskRevokedError):
                self._jobs.fail(job, error)
            state.task_ready(job.request)
            raise TaskRevokedError(job.request.id) from error

    def _on_apply(self, apply: Callable[..., Any], tracer: Any, arguments: Any, kwargs: Any,
                  **options: Any) -> Any:
        """Wraps the call of the pool, and its callbacks."""
        if "correlation_id" not in options:  # it is not a task
            return apply(tracer, arguments, kwargs, **options)

        _, task_id, request, *_ = arguments
        job = self._job_of(request["properties"])
        if not job:  # the task was stopped while it waited
            raise TaskRevokedError(task_id)

        job.is_in_pool = True
        job.may_have_started = not self._gate
        options["accept_callback"] = partial(self._on_accepted, job, options["accept_callback"])
        options["callback"] = partial(self._on_result, job, options["callback"])
        options["error_callback"] = partial(self._on_error, job, options["error_callback"])
        options["timeout_callback"] = partial(self._on_timeout, job, options["timeout_callback"])
        return apply(trace, (job.run, tracer, *arguments), kwargs, **options)

    def _on_accepted(self, job: OpenJob, callback: Callable[..., Any], *arguments: Any) -> None:
        job.may_have_started = True
        self._read_gate()  # or its tokens would pile up
        callback(*arguments)

    def _read_gate(self) -> None:
        if not self._gate:
            return

        for token in self._gate.take_tokens():
            job = self._jobs.get(token)
            if job:
                job.may_have_started = True

    # ---- the ways in which a task ends ----

    def _on_reject(self, job: OpenJob, logger: Any, errors: Any, requeue: bool) -> None:
        job.requeued = requeue

    def _on_revoked(self, request: Any, **_: Any) -> None:
        job = self._job_of(request.properties)
        if job and not job.is_cancel_handler:
            self._jobs.answer(job, {"discard": True})

    def _on_result(self, job: OpenJob, callback: Callable[..., Any], result: Any) -> None:
        if isinstance(result, Traced):
            try:
                callback(result.result)
            finally:
                self._answer_result(job, result)
        elif result is None:  # the task has found the gate shut
            self._jobs.release(job)
        elif isinstance(result, tuple):  # gevent and eventlet report a killed task as a success
            try:
                callback(result)
            finally:
                self._answer_killed_greenlet(job)
        else:  # the task raised SystemExit in a pool without processes
            self._on_error(job, job.request.on_failure, result)

    def _answer_result(self, job: OpenJob, traced: Traced) -> None:
        if isinstance(traced.error, SystemExit):  # as when Celery 5.2 stops a solo worker
            self._answer_kill(job, traced.error)
            return
        try:
            answer = _answers.answer_for_result(traced, job.request.task, job.requeued)
        except Exception as error:  # as when `throws` is a list
            self._jobs.fail(job, error)
        else:
            log = traced.run.unsent_log.decode(errors="replace")
            self._jobs.answer(job, {**answer, "log": log})

    def _answer_killed_greenlet(self, job: OpenJob) -> None:
        if job.request.id in state.revoked:
            self._jobs.answer(job, {"discard": True})
        else:
            self._answer_kill(job, WorkerLostError("the task's greenlet was killed"))

    def _on_error(self, job: OpenJob, callback: Callable[..., Any], info: Any) -> None:
        try:
            callback(info)
        finally:
            self._answer_kill(job, exception_of(info))

    def _on_timeout(self, job: OpenJob, callback: Callable[..., Any], soft: bool,
                    timeout: float) -> None:
        try:
            callback(soft, timeout)
        finally:
            if not soft and self._pool.is_green:  # prefork also calls _on_error
                self._answer_kill(job, TimeLimitExceeded(timeout))

    def _answer_kill(self, job: OpenJob, error: BaseException) -> None:
        self._jobs.read_reports()
        if job.run and job.run.retry:  # on Redis, it would have been sent before the kill
            answer = _answers.answer_for_retry(job.token, job.run.retry, error)
        else:
            requeued = job.requeued or job.reruns_if_killed or not job.request.acknowledged
            answer = _answers.answer_for_kill(error, job.attempts, requeued)
        self._jobs.answer(job, answer)

    # ---- at a shutdown ----

    def _on_cancel(self, job: OpenJob, cancel: Callable[..., Any], *arguments: Any,
                   **options: Any) -> None:
        """An unacknowledged task must run again, even if the pool reports its kill as a success."""
        job.reruns_if_killed = not job.request.acknowledged
        cancel(*arguments, **options)

    def release_unstarted(self) -> None:
        if self._gate:
            self._gate.shut()
            self._read_gate()
        for job in self._jobs:
            if job.is_in_pool:
                self._in_pool_at_shutdown.append(job)
            if not job.may_have_started:
                self._jobs.release(job)

    def has_unaccepted(self) -> bool:
        """Whether the pool has yet to hear that a child has a task, even a released one."""
        return any(not job.request.time_start for job in self._in_pool_at_shutdown)

    def close(self) -> None:
        if self._gate:
            self._gate.close()
