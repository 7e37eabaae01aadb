"""Hands jobs to Celery's consumer, and answers them when their tasks have ended."""
import json
import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from uuid import uuid4

from celery import signals
from celery.backends.base import DisabledBackend
from celery.exceptions import TaskRevokedError, TimeLimitExceeded
from celery.worker import state
from celery.worker.pidbox import Pidbox

from .._errors import MusterError
from .._run import Line
from . import _answers
from ._control import control_queue, run_command
from ._envelope import Message, to_name, unpack
from ._jobs import CANCEL_HANDLER, Attempt, ask, was_interrupted
from ._link import Link
from ._run import Run, Traced, exception_of, identify, task_ids, trace

_HISTORY_TIMEOUT = 1  # seconds for which asking about a job may block Celery's loop
_RATE_WAIT_MAX = 0.1  # seconds for which a task may keep its slot while it waits for its rate_limit
_HOLD_MAX = 5  # seconds; a hold must not outlast a rate_limit that is changed or removed

logger = logging.getLogger("muster")


@dataclass
class OpenJob:
    line: Line
    run: Run | None = None  # once it is handed to Celery
    request: Any = None  # once Celery has received it
    attempts: list[Attempt] = field(default_factory=list)  # read only if it may have run
    eta: str | None = None
    is_in_pool: bool = False
    requeued: bool = False  # Celery wants it to run again

    @property
    def token(self) -> str:
        return str(self.line["token"])

    @property
    def may_have_run(self) -> bool:
        """False if the line alone shows that this is the first run of its message."""
        job_id, _, number = self.token.partition(".")
        retry_of = (self.line.get("checkpoint") or {}).get("retry_of")
        return number != "1" and retry_of != f"{job_id}.{int(number) - 1}"


class Dispatcher:
    """Its callbacks may come from the threads of a pool."""

    def __init__(self, consumer: Any, link: Link, queues: tuple[str, ...]) -> None:
        self._consumer, self._app, self._link = consumer, consumer.app, link
        self._queues = {to_name(queue): queue for queue in queues}
        self._control_queue = control_queue(self._app.conf.control_exchange)
        self._node = Pidbox(consumer).node
        self._jobs: dict[str, OpenJob] = {}
        consumer.pool.on_apply = partial(self._on_apply, consumer.pool.on_apply)
        # Without a dispatch_uid, Celery would not connect a second worker in the same process.
        signals.task_received.connect(self._on_received, dispatch_uid=uuid4())
        signals.task_revoked.connect(self._on_revoked, dispatch_uid=uuid4())

    def _answer(self, job: OpenJob, line: Line) -> None:
        """Only a job's first answer counts."""
        if self._jobs.pop(job.token, None):
            self._link.answer(job.token, line)

    def _park(self, job: OpenJob, error: Exception) -> None:
        logger.exception("job %s is parked", job.line["id"])
        self._answer(job, {"park": _answers.describe(error)})

    def _open_jobs(self, lines: list[Line]) -> None:
        self._jobs |= {line["token"]: OpenJob(line) for line in lines if "kind" in line}

    def _job_of(self, properties: Any) -> OpenJob | None:
        return self._jobs.get((properties or {}).get("delivery_tag", ""))

    # ---- from muster to Celery ----

    def on_lines(self, lines: list[Line]) -> None:
        self._open_jobs(lines)  # all at once, so that a shutdown in between releases the rest
        for line in lines:
            if "kind" in line:
                self._start_or_park(self._jobs[line["token"]])
            elif "stop" in line and line["token"] in self._jobs:
                self._stop(self._jobs[line["token"]], line["stop"])

    def _start_or_park(self, job: OpenJob) -> None:
        try:
            if job.token not in self._jobs:
                return
            if job.line["queue"] == self._control_queue:
                self._run_command(job)
            elif job.line["kind"] == CANCEL_HANDLER:
                self._announce_cancel(job)
            else:
                self._start_task(job)
        except Exception as error:
            self._park(job, error)

    def _run_command(self, job: OpenJob) -> None:
        channel = self._consumer.task_consumer.channel
        try:
            reply = run_command(self._node, channel.message_to_python(unpack(job.line)))
        except SystemExit:  # the command is `shutdown`
            self._answer(job, {"ok": None})
            raise
        self._answer(job, {"ok": reply})

    def _announce_cancel(self, job: OpenJob) -> None:
        """Delivers a cancelled task as a revoked one, so that its result and chord learn of it."""
        message = unpack(job.line)
        task_id, backend = message["headers"]["id"], self._app.backend
        was_cancelled = json.loads(job.line["meta"])["code"] in ("cancelled", "expired")
        was_running = "group_key" in job.line  # then its own worker has probably announced it
        if was_cancelled and not (was_running and (
                isinstance(backend, DisabledBackend) or self._app.AsyncResult(task_id).ready())):
            was_revoked = task_id in state.revoked
            state.revoked.add(task_id)
            self._deliver(job, message)
            if not was_revoked:  # a later task may have the same ID
                state.revoked.discard(task_id)
        self._answer(job, {"ok": None})

    def _start_task(self, job: OpenJob) -> None:
        try:
            if job.may_have_run:
                job.attempts = ask("GET", f"jobs/{job.line['id']}", _HISTORY_TIMEOUT)["attempts"]
        except MusterError as error:
            logger.warning("job %s waits until muster says whether it has run before: %s",
                           job.line["id"], error)
            self._consumer.timer.call_after(_HISTORY_TIMEOUT, self._start_or_park, (job,))
            return
        message, interrupted = unpack(job.line), was_interrupted(job.attempts)
        task = self._app.tasks[message["headers"]["task"]]
        options = self._app.conf.broker_transport_options
        if interrupted and not (task.acks_late or options.get("rerun_lost")):
            self._answer(job, _answers.WORKER_LOST)
        elif (wait := self._rate_limit_wait(task)) > _RATE_WAIT_MAX:
            hold = _answers.milliseconds(min(wait, _HOLD_MAX))
            self._answer(job, {"hold": hold, "scope": "kind"})
        else:
            message["properties"]["delivery_info"]["redelivered"] = interrupted
            self._deliver(job, message)
            if not job.request:  # a cold shutdown stops consuming at any moment
                is_consuming = self._consumer.connection.transport._callbacks
                self._answer(job, _answers.REFUSED if is_consuming else {"release": True})

    def _rate_limit_wait(self, task: Any) -> float:
        bucket = not self._consumer.disable_rate_limits and self._consumer.task_buckets[task.name]
        if not bucket:
            return 0
        return float(bucket.expected_time(1) + len(bucket.contents) / bucket.fill_rate)

    def _deliver(self, job: OpenJob, message: Message) -> None:
        headers = message["headers"]
        has_attempts = job.line["attempt"] < job.line["max_attempts"]
        job.run = Run(job.token, headers.get("retries", 0),
                      identify(message) if has_attempts else None, self._link.log_writer.fileno())
        job.eta = headers.pop("eta", None)  # muster has waited, unless somebody chose Run now
        message["properties"]["delivery_tag"] = job.token
        queue = self._queues.get(job.line["queue"]) or next(iter(self._queues.values()))
        self._consumer.connection.transport._deliver(message, queue)

    def _stop(self, job: OpenJob, reason: str) -> None:
        """As on Redis, a task runs on when its worker drains or was cut off, or is only revoked."""
        if reason == "drain":
            return
        if job.is_in_pool and reason != "abandon" and job.request.id not in state.revoked:
            try:
                job.request.terminate(self._consumer.pool)
            except Exception as error:  # threads cannot be ended, and the backend may be down
                logger.warning("job %s was not revoked cleanly: %r", job.line["id"], error)
        self._answer(job, {"release": True})

    # ---- from Celery to muster ----

    def _on_received(self, request: Any, **_: Any) -> None:
        if (job := self._job_of(request.message.properties)) and job.run:
            job.request = request
            job.run.successor_ids = tuple(task_ids(request.message.payload[2]))
            job.run.sender = f"group {request.group}" if request.chord else f"job {job.line['id']}"
            request.request_dict["eta"] = job.eta
            request.on_reject = lambda logger, errors, requeue: setattr(job, "requeued", requeue)
            request.execute_using_pool = partial(self._execute, job, request.execute_using_pool)

    def _on_revoked(self, request: Any, **_: Any) -> None:
        job = self._job_of(request.properties)
        if job and job.line["kind"] != CANCEL_HANDLER:
            self._answer(job, {"discard": True})

    def _execute(self, job: OpenJob, execute: Callable[..., Any], pool: Any) -> Any:
        """If a task cannot enter the pool, only TaskRevokedError makes Celery free its place."""
        try:
            return execute(pool)
        except Exception as error:
            if not isinstance(error, TaskRevokedError):
                self._park(job, error)
            state.task_ready(job.request)
            raise TaskRevokedError(job.request.id) from error

    def _on_apply(self, apply: Callable[..., Any], tracer: Any, arguments: Any, kwargs: Any,
                  **options: Any) -> Any:
        """Wraps the call of the pool, and its callbacks."""
        if "correlation_id" not in options:  # it is not a task
            return apply(tracer, arguments, kwargs, **options)
        _, task_id, request, *_ = arguments
        if not (job := self._job_of(request["properties"])):  # it was stopped while it waited
            raise TaskRevokedError(task_id)
        job.is_in_pool = True
        options["callback"] = partial(self._on_result, job, options["callback"])
        options["error_callback"] = partial(self._on_error, job, options["error_callback"])
        options["timeout_callback"] = partial(self._on_timeout, job, options["timeout_callback"])
        return apply(trace, (job.run, tracer, *arguments), kwargs, **options)

    def _on_result(self, job: OpenJob, callback: Callable[..., Any], traced: Any) -> None:
        if isinstance(traced, tuple):  # gevent has killed the task
            callback(traced)
        elif not isinstance(traced, Traced):  # it raised SystemExit in a pool without processes
            self._on_error(job, job.request.on_failure, traced)
        else:
            try:
                callback(traced.result)
            finally:
                self._answer_result(job, traced)

    def _answer_result(self, job: OpenJob, traced: Traced) -> None:
        try:
            answer = _answers.answer_for_result(traced, job.request.task, job.requeued)
        except Exception as error:  # as when `throws` is a list
            self._park(job, error)
        else:
            self._answer(job, {**answer, "log": traced.run.unsent_log.decode(errors="replace")})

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
            if not soft and self._consumer.pool.is_green:  # prefork also calls _on_error
                self._answer_kill(job, TimeLimitExceeded(timeout))

    def _answer_kill(self, job: OpenJob, error: BaseException) -> None:
        # After a cold shutdown, Redis would get back what is not acknowledged.
        requeued = job.requeued or not job.request.acknowledged
        self._answer(job, _answers.answer_for_kill(error, job.attempts, requeued))

    # ---- at the end ----

    def forget_jobs(self) -> None:
        """The channel has closed. muster counts them as lost, though their tasks run on."""
        self._jobs.clear()

    def release_unstarted(self, unread: list[Line]) -> None:
        self._open_jobs(unread)
        for job in list(self._jobs.values()):
            if not job.is_in_pool:
                self._answer(job, {"release": True})

    def has_unaccepted(self) -> bool:
        """Whether a task is on its way to a child of the pool, or its start is not reported yet."""
        return any(job.is_in_pool and not job.request.time_start
                   for job in list(self._jobs.values()))
