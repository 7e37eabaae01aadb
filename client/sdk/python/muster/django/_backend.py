"""Django's tasks as jobs: the kind is the function's path, the args are {"args", "kwargs"}."""
from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypeVar

from django.tasks import Task, TaskResult
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.signals import task_enqueued
from django.utils import timezone

from .._client import Submission, evaluate_options, prepare, submit_now, with_defaults
from .._config import config
from .._job import add_on_failure_option, bind_arguments
from .._options import ExceptionClasses, Options, normalize_retry_only, options_from_celery
from .._values.annotations import signature_of
from . import _commit, _placement, _results, _sql, _tasks
from ._precheck import check_options_and_size

if TYPE_CHECKING:
    from typing_extensions import Unpack

T = TypeVar("T")


def options(*, after_commit: bool | None = None, retry_only: ExceptionClasses | None = None,
            **job_options: Unpack[Options]) -> Callable[[T], T]:
    """Gives a task the options that Django has no name for, such as max_attempts.

    With after_commit=False, enqueue() does not wait for the transactions around it.
    """
    chosen: dict[str, object] = dict(job_options)
    if after_commit is not None:
        chosen["after_commit"] = after_commit
    if retry_only is not None:
        chosen["retry_only"] = normalize_retry_only("@options", retry_only)

    def decorate(task: T) -> T:
        setattr(getattr(task, "func", task), "muster_options", chosen)
        return task
    return decorate


def _check_json(name: str, value: object) -> None:
    """Raises for a value that is not JSON. Django would too, but without naming the argument."""
    try:
        _results.to_plain_json(value)
    except (TypeError, ValueError, RecursionError) as error:
        raise TypeError(f"{name} is not JSON serializable: {error}; "
                        "pass an ID or a string instead") from None


class _Task(Task):
    """Adds Celery's two ways to submit, and prepare() for steps."""

    __slots__ = ()
    delay = Task.enqueue

    def apply_async(self, args: Sequence[Any] | None = None,
                    kwargs: Mapping[str, Any] | None = None, *, countdown: float | None = None,
                    eta: datetime | None = None, expires: float | datetime | None = None,
                    queue: str | None = None) -> TaskResult:
        own = options_from_celery(countdown, eta, expires)
        task = self.using(queue_name=queue, run_after=own.pop("at", None))
        return task.get_backend().enqueue(task, args or (), kwargs or {}, **own)

    def prepare(self, /, *args: Any, **kwargs: Any) -> Submission[Any]:
        """The task's job, for steps.call() and steps.call_many()."""
        return _prepare_with_declared_options(self, args, kwargs)


class Backend(BaseTaskBackend):
    """The OPTIONS of its settings are the job options of all its tasks."""

    supports_async_task = supports_defer = supports_get_result = supports_priority = True
    task_class = _Task

    def validate_task(self, task: Task) -> None:
        """Also registers the task, since Django calls this for each @task."""
        super().validate_task(task)
        _tasks.register(task)

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any],
                **own: Any) -> TaskResult:
        """Returns when the job is on the broker's disk, in the spool or in MUSTER_SQL_DATABASE.

        In a transaction that the job cannot join, it returns at once, and submits after the commit.
        """
        self.validate_task(task)
        declared = {**self.options, **getattr(task.func, "muster_options", {})}
        after_commit = declared.get("after_commit", True)
        transactions = _commit.connections_in_atomic() if after_commit else []
        submission = _prepare_submission(task, args, kwargs, declared, own)
        note = _placement.format_priority_time_note(task, _tasks.find_task(task.module_path))
        result = _results.new_result(task, "", args, kwargs)
        if after_commit and (early_id := _try_insert(transactions, submission, note)):
            _results.set_fields(result, id=early_id)
            self._send_enqueued_signal(result)
        elif transactions:
            self._submit_after_commit(transactions, submission, note, result)
        else:
            self._submit_now(submission, note, result)
        return result

    def _submit_now(self, submission: Submission[Any], note: str | None,
                    result: TaskResult) -> None:
        early_id = _results.new_early_id()
        defaults = {"meta": note} if note else {}
        [submitted] = submit_now([with_defaults(submission, defaults, early_id)], alone=True)
        _results.set_fields(result, id=early_id if submitted.spooled else submitted.id)
        self._send_enqueued_signal(result)

    def _submit_after_commit(self, transactions: list[Any], submission: Submission[Any],
                             note: str | None, result: TaskResult) -> None:
        """The job has no ID before the commit, so the result gets one that the job's meta keeps."""
        early_id = _results.new_early_id()
        submission.options["meta"] = f"{early_id} {note}" if note else early_id
        check_options_and_size(submission)
        _results.set_fields(result, id=early_id)
        _commit.send_after_commit(transactions, submission,
                                  lambda _: self._send_enqueued_signal(result))

    def _send_enqueued_signal(self, result: TaskResult) -> None:
        _results.set_fields(result, enqueued_at=timezone.now())
        task_enqueued.send(type(self), task_result=result)

    def get_result(self, result_id: str) -> TaskResult:
        job = _results.get_job(result_id)
        task = _placement.task_as_enqueued(_tasks.find_task(job.kind), job.queue, job.meta, job)
        return _results.result_from_job(task, result_id, job)


def _try_insert(transactions: list[Any], submission: Submission[Any], note: str | None) -> str:
    """Returns the substitute ID if the job went through SQL. Its meta outlasts its key."""
    if not config.integration.sql_database:
        return ""
    id = _results.new_early_id()
    marks = {"idempotency_key": id, "meta": f"{id} {note}" if note else id}
    return id if _sql.try_insert([with_defaults(submission, marks)], transactions) else ""


def _prepare_submission(task: Task, args: Sequence[Any], kwargs: Mapping[str, Any],
                        declared: dict[str, Any], own: dict[str, Any]) -> Submission[Any]:
    chosen = {name: declared[name] for name in declared.keys() - {"after_commit", "retry_only"}}
    chosen |= _placement.queue_priority_time_options(task) | own
    context = [None] if task.takes_context else []
    bound = bind_arguments(task.func, signature_of(task.func), [*context, *args], kwargs)
    for name, value in (bound.arguments if bound else {"args": args, **kwargs}).items():
        _check_json(f"{task.module_path}: {name}", value)
    if bound:
        bound.apply_defaults()
    submission = prepare(task.module_path, _results.to_plain_json({"args": args, "kwargs": kwargs}))
    definition = _tasks.job_of(task)
    arguments = bound.arguments if bound else kwargs
    evaluated = evaluate_options(task.module_path, chosen, lambda: arguments)
    submission.options = add_on_failure_option(definition, evaluated)
    return submission


def _prepare_with_declared_options(task: Task, args: Sequence[Any],
                                   kwargs: Mapping[str, Any]) -> Submission[Any]:
    return _prepare_submission(task, args, kwargs, _tasks.declared_options(task), {})


config.integration.prepare_task = _prepare_with_declared_options
