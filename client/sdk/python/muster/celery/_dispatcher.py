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
    def __init__(self, consumer: Any, jobs: OpenJobs, report_fd: int) -> None:
        self._consumer, self._app = consumer, consumer.app
        self._jobs, self._report_fd = jobs, report_fd
        self._transport = consumer.connection.transport
        self._control_queue = control_queue(self._app.conf.control_exchange)
        self._node = Pidbox(consumer).node

    def on_lines(self, lines: list[Line]) -> None:
        self._jobs.open(lines)  # all at once, so that a shutdown in between releases the rest
        _known_queues.update(line["queue"] for line in lines if "kind" in line)
        # Commands come first, since one may revoke a task that has arrived with it.
        for line in sorted(lines, key=lambda line: line.get("queue") != self._control_queue):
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
            raise InvalidError(f"{self._control_queue} is only for the commands of app.control; "
                               "send tasks and batches to another queue")

    def _run_command(self, job: OpenJob) -> None:
        self._check_command(job.line)
        _known_queues.update(map(to_name, self._transport.served_queues))
        message = self._consumer.task_consumer.channel.message_to_python(unpack(job.line))
        try:
            answer = run_command(self._node, message, _known_queues)
        except SystemExit:  # the command is `shutdown`
            self._jobs.answer(job, {"ok": None})
            raise
        self._jobs.answer(job, answer)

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
            try:
                self._deliver(job, message)
            finally:
                if not was_revoked:  # a later task may have the same ID
                    state.revoked.discard(task_id)
        self._jobs.answer(job, {"ok": None})

    def _start_task(self, job: OpenJob) -> None:
        try:
            if job.may_have_run:
                job.attempts = ask("GET", f"jobs/{job.line['id']}", _HISTORY_TIMEOUT)["attempts"]
        except MusterError as error:
            logger.warning("job %s waits until muster says whether it has run before: %s",
                           job.line["id"], error)
            self._consumer.timer.call_after(_HISTORY_TIMEOUT, self._start_or_fail, (job,))
            return
        message, interrupted = unpack(job.line), was_interrupted(job.attempts)
        task = self._app.tasks[message["headers"]["task"]]
        options = self._app.conf.broker_transport_options
        if interrupted and not (task.acks_late or options.get("rerun_lost")):
            self._jobs.answer(job, _answers.WORKER_LOST)
        elif (wait := self._rate_limit_wait(task)) > _RATE_WAIT_MAX:
            hold = _answers.milliseconds(min(wait, _HOLD_MAX))
            self._jobs.answer(job, {"hold": hold, "scope": "kind"})
        else:
            message["properties"]["delivery_info"]["redelivered"] = interrupted
            self._deliver(job, message)
            if not job.request:
                answer = _answers.REFUSED if self._is_consuming() else {"release": True}
                self._jobs.answer(job, answer)

    def _is_consuming(self) -> bool:
        """Celery stops consuming when its last queue is cancelled, or during a cold shutdown."""
        return any(queue in self._transport._callbacks for queue in self._transport.served_queues)

    def _rate_limit_wait(self, task: Any) -> float:
        bucket = not self._consumer.disable_rate_limits and self._consumer.task_buckets[task.name]
        if not bucket:
            return 0
        return float(bucket.expected_time(1) + len(bucket.contents) / bucket.fill_rate)

    def _deliver(self, job: OpenJob, message: Message) -> None:
        headers = message["headers"]
        has_attempts = job.line["attempt"] < job.line["max_attempts"]
        job.run = Run(job.token, headers.get("retries", 0),
                      identify(message) if has_attempts else None, self._report_fd)
        job.eta = headers.pop("eta", None)  # muster has waited, unless somebody chose Run now
        message["properties"]["delivery_tag"] = job.token
        self._transport._deliver(message, self._transport.served_queues[0])  # all share a callback

    def _stop(self, job: OpenJob, reason: str) -> None:
        """As on Redis, a task runs on when its worker drains or was cut off, or is only revoked."""
        if reason == "drain":
            return
        if job.is_in_pool and reason != "abandon" and job.request.id not in state.revoked:
            try:
                job.request.terminate(self._consumer.pool)
            except Exception as error:  # threads cannot be ended, and the backend may be down
                logger.warning("job %s was not revoked cleanly: %r", job.line["id"], error)
        self._jobs.release(job)
