"""Hands the jobs that muster sends to Celery's consumer."""
import json
import logging
from typing import Any

from celery.backends.base import DisabledBackend
from celery.worker import state
from celery.worker.pidbox import Pidbox

from .._errors import InvalidError, MusterError
from .._worker.channel import Line
from . import _answers
from ._control import control_kind, control_queue, run_command
from ._envelope import Message, to_name, unpack
from ._jobs import ask, was_interrupted
from ._open_jobs import OpenJob, OpenJobs
from ._run import Run, identify

_HISTORY_TIMEOUT = 1  # seconds for which asking about a job may block Celery's loop
_RATE_WAIT_MAX = 0.1  # seconds for which a task may keep its slot while it waits for its rate_limit
_HOLD_MAX = 5  # seconds; a hold must not outlast a rate_limit that is changed or removed

logger = logging.getLogger("muster")
# Every queue that this process has served. Like Celery's own statistics and lists of tasks, it
# is global and outlasts cancel_consumer.
_known_queues: set[str] = set()


class Dispatcher:
    def __init__(self, consumer: Any, jobs: OpenJobs, report_key: str) -> None:
        self._consumer = consumer
        self._app = consumer.app
        self._jobs = jobs
        self._report_key = report_key
        self._transport = consumer.connection.transport
        self._control_queue = control_queue(self._app.conf.control_exchange)
        self._node = Pidbox(consumer).node

    def on_lines(self, lines: list[Line]) -> None:
        self._jobs.open(lines)  # all at once, so that a shutdown in between releases the rest
        _known_queues.update(line["queue"] for line in lines if "kind" in line)

        # Commands come first, since one may revoke a task that has arrived with it.
        commands_first = sorted(lines, key=lambda line: line.get("queue") != self._control_queue)
        for line in commands_first:
            job = self._jobs.get(line.get("token", ""))
            if job and "kind" in line:
                self._start_or_fail(job)
            elif job and "stop" in line:
                self._stop(job, line["stop"])

    def _start_or_fail(self, job: OpenJob) -> None:
        try:
            if not self._jobs.get(job.token):
                return
            if job.line["queue"] == self._control_queue:
                self._run_command(job)
            elif not self._is_consuming():
                self._jobs.release(job)
            elif job.is_cancel_handler:
                self._announce_cancel(job)
            else:
                self._start_task(job)
        except Exception as error:
            self._jobs.fail(job, error)

    def _check_command(self, line: Line) -> None:
        """muster web recognizes a reply by the job's kind, which the results of a batch lack."""
        kind = control_kind(self._control_queue, self._consumer.hostname)
        if not line["kind"].startswith(kind) or line.get("batch"):
            raise InvalidError(
                f"queue {self._control_queue} is reserved for app.control commands; send tasks and "
                "batches to another queue")

    def _run_command(self, job: OpenJob) -> None:
        self._check_command(job.line)
        _known_queues.update(map(to_name, self._transport.served_queues))
        channel = self._consumer.task_consumer.channel
        message = channel.message_to_python(unpack(job.line))

        try:
            answer = run_command(self._node, message, _known_queues)
        except SystemExit:  # the command is `shutdown`
            self._jobs.answer(job, {"ok": None})
            raise
        self._jobs.answer(job, answer)

    def _announce_cancel(self, job: OpenJob) -> None:
        """Delivers a cancelled task as a revoked one, so that its result and chord learn of it."""
        message = unpack(job.line)
        task_id = message["headers"]["id"]
        if self._needs_announcement(job, task_id):
            self._deliver_as_revoked(job, message, task_id)
        self._jobs.answer(job, {"ok": None})

    def _needs_announcement(self, job: OpenJob, task_id: str) -> bool:
        has_backend = not isinstance(self._app.backend, DisabledBackend)
        failure = json.loads(job.line["meta"])
        if failure["code"] not in ("cancelled", "expired"):
            return False

        was_running = "group_key" in job.line
        if not was_running:
            return True
        # The worker that ran the task has probably announced the cancel.
        return has_backend and not self._app.AsyncResult(task_id).ready()

    def _deliver_as_revoked(self, job: OpenJob, message: Message, task_id: str) -> None:
        was_revoked = task_id in state.revoked
        state.revoked.add(task_id)
        try:
            self._deliver(job, message)
        finally:
            if not was_revoked:  # a later task may have the same ID
                state.revoked.discard(task_id)

    def _start_task(self, job: OpenJob) -> None:
        try:
            if job.may_have_run:
                stored_job = ask("GET", f"jobs/{job.line['id']}", _HISTORY_TIMEOUT)
                job.attempts = stored_job["attempts"]
        except MusterError as error:
            logger.warning("cannot check whether job %s has already run (will retry): %s",
                           job.line["id"], error)
            self._consumer.timer.call_after(_HISTORY_TIMEOUT, self._start_or_fail, (job,))
            return

        message = unpack(job.line)
        interrupted = was_interrupted(job.attempts)
        task = self._app.tasks[message["headers"]["task"]]
        if interrupted and not self._may_rerun(task):
            self._jobs.answer(job, _answers.WORKER_LOST)
            return

        wait = self._rate_limit_wait(task)
        if wait > _RATE_WAIT_MAX:
            hold = _answers.milliseconds(min(wait, _HOLD_MAX))
            self._jobs.answer(job, {"hold": hold, "scope": "kind"})
            return

        message["properties"]["delivery_info"]["redelivered"] = interrupted
        self._deliver(job, message)
        if job.request:  # Celery has received the task
            return

        if self._is_consuming():
            self._jobs.answer(job, _answers.REFUSED)
        else:
            self._jobs.release(job)

    def _may_rerun(self, task: Any) -> bool:
        options = self._app.conf.broker_transport_options
        return bool(task.acks_late or options.get("rerun_lost"))

    def _is_consuming(self) -> bool:
        """Celery stops consuming when its last queue is cancelled, or during a cold shutdown."""
        return any(queue in self._transport._callbacks for queue in self._transport.served_queues)

    def _rate_limit_wait(self, task: Any) -> float:
        if self._consumer.disable_rate_limits:
            return 0
        bucket = self._consumer.task_buckets[task.name]
        if not bucket:
            return 0

        next_token_wait = bucket.expected_time(1)
        backlog_wait = len(bucket.contents) / bucket.fill_rate
        return float(next_token_wait + backlog_wait)

    def _deliver(self, job: OpenJob, message: Message) -> None:
        headers = message["headers"]
        has_attempts = job.line["attempt"] < job.line["max_attempts"]
        identity = identify(message) if has_attempts else None
        job.run = Run(job.token, headers.get("retries", 0), identity, self._report_key)
        job.eta = headers.pop("eta", None)  # muster has waited, unless somebody chose Run now

        message["properties"]["delivery_tag"] = job.token
        any_queue = self._transport.served_queues[0]  # all queues share one callback
        self._transport._deliver(message, any_queue)

    def _stop(self, job: OpenJob, reason: str) -> None:
        """As on Redis, a task runs on when its worker drains or was cut off, or is only revoked."""
        if reason == "drain":
            return

        was_cut_off = reason == "abandon"
        if job.is_in_pool and not was_cut_off and job.request.id not in state.revoked:
            try:
                job.request.terminate(self._consumer.pool)
            except Exception as error:  # threads cannot be ended, and the backend may be down
                logger.warning("job %s was not revoked cleanly: %r", job.line["id"], error)
        self._jobs.release(job)
