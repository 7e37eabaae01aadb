"""The jobs that a worker has received from muster, and has not answered yet."""
import json
import logging
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from .._worker.channel import Line
from ._answers import describe
from ._jobs import CANCEL_HANDLER, Attempt
from ._link import Link
from ._run import NextAttempt, Run

logger = logging.getLogger("muster")


@dataclass
class OpenJob:
    line: Line
    run: Run | None = None  # once it is handed to Celery
    request: Any = None  # once Celery has received it
    attempts: list[Attempt] = field(default_factory=list)  # read only if it may have run
    eta: str | None = None
    is_in_pool: bool = False
    may_have_started: bool = False
    requeued: bool = False  # Celery wants it to run again
    reruns_if_killed: bool = False  # it has acks_late, and a cold shutdown has begun

    @property
    def token(self) -> str:
        return str(self.line["token"])

    @property
    def is_cancel_handler(self) -> bool:
        return bool(self.line["kind"] == CANCEL_HANDLER)

    @property
    def may_have_run(self) -> bool:
        """False if the line alone shows that this is the first run of its message."""
        job_id, _, number = self.token.partition(".")
        checkpoint = self.line.get("checkpoint") or {}
        retry_of = checkpoint.get("retry_of")
        if number == "1":
            return False

        previous_token = f"{job_id}.{int(number) - 1}"
        return retry_of != previous_token


class OpenJobs:
    """The threads of a pool may call its methods too."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._by_token: dict[str, OpenJob] = {}
        self._lock = threading.RLock()  # a job is open until its log and its answer are sent
        self.on_task_end: Callable[[], None] | None = None  # called while its job is still open

    def __iter__(self) -> Iterator[OpenJob]:
        return iter(list(self._by_token.values()))

    def __len__(self) -> int:
        with self._lock:
            return len(self._by_token)

    def get(self, token: str) -> OpenJob | None:
        return self._by_token.get(token)

    def open(self, lines: list[Line]) -> None:
        self._by_token |= {line["token"]: OpenJob(line) for line in lines if "kind" in line}

    def forget_all(self) -> None:
        """The channel has closed. muster counts them as lost, though their tasks run on."""
        self._by_token.clear()

    def read_reports(self) -> None:
        """Takes in what running tasks have sent."""
        with self._lock:
            for topic, token, text in self._link.take_reports():
                if topic == "log":
                    self._link.channel.send_report({"token": token, "log": text})
                elif topic == "retry":
                    self._note_retry(token, text)

    def _note_retry(self, token: str, text: str) -> None:
        job = self.get(token)
        if job and job.run:
            job.run.retry = NextAttempt(*json.loads(text))

    def answer(self, job: OpenJob, line: Line) -> None:
        """Only a job's first answer counts."""
        if job.is_in_pool and self.on_task_end:
            self.on_task_end()

        with self._lock:
            was_open = self._by_token.pop(job.token, None) is not None
            if was_open:
                self.read_reports()
                self._link.answer(job.token, line)

    def release(self, job: OpenJob) -> None:
        self.answer(job, {"release": True})

    def fail(self, job: OpenJob, error: Exception) -> None:
        """Parks a task. A cancel is retried, since the result backend may only be down for now."""
        if job.is_cancel_handler:
            logger.exception("job %s: cannot mark the task as revoked", job.line["id"])
            self.answer(job, {"error": describe(error)})
        else:
            logger.exception("parking job %s after an unexpected error", job.line["id"])
            self.answer(job, {"park": describe(error)})
