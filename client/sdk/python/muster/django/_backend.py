"""Django's tasks as jobs: the kind is the function's path, the args are {"args", "kwargs"}."""
from __future__ import annotations

import inspect
import math
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar

from django.tasks import Task, TaskResult
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.signals import task_enqueued
from django.utils import timezone
from django.utils.json import normalize_json

from .. import Options, Submission, prepare
from .._client import resolve
from . import _commit, _results, _tasks

if TYPE_CHECKING:
    from typing_extensions import Unpack

T = TypeVar("T")


def options(**job_options: Unpack[Options]) -> Callable[[T], T]:
    """Gives a task the options that Django has no name for, such as max_attempts."""
    def decorate(task: T) -> T:
        setattr(getattr(task, "func", task), "muster_options", job_options)
        return task
    return decorate


def _priority(priority: int) -> int:
    """From 100 (first) to -100, to 0 (first) to 9. Only Django's default is muster's."""
    return 5 - math.ceil(priority / 20) if priority > 0 else 5 + math.ceil(-priority / 25)


def _check_json(name: str, value: object) -> None:
    """Django refuses the same values, but does not say where they are."""
    try:
        normalize_json(value)
    except _results.NOT_JSON as error:
        raise TypeError(f"{name} is not JSON: {error}; pass an ID or text instead") from None


class Backend(BaseTaskBackend):
    """The OPTIONS of its settings are the job options of all its tasks."""

    supports_async_task = supports_defer = supports_get_result = supports_priority = True

    def validate_task(self, task: Task) -> None:
        """Django calls this for each @task, so it is where the worker learns of them."""
        super().validate_task(task)
        _tasks.register(task)

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Returns when the job is on the broker's disk. In a transaction, it returns at once."""
        self.validate_task(task)
        submission = self._prepare(task, args, kwargs)
        result = _results.new(task, "", args, kwargs)

        def stored() -> None:
            _results.update(result, enqueued_at=timezone.now())
            task_enqueued.send(type(self), task_result=result)

        if connection := _commit.in_transaction():
            submission.options["meta"] = early_id = _results.early_id()
            _results.update(result, id=early_id)
            _commit.submit_after(connection, submission, stored)
        else:
            _results.update(result, id=submission.submit().id)
            stored()
        return result

    def get_result(self, result_id: str) -> TaskResult:
        job = _results.get_job(result_id)
        return _results.of_job(_tasks.find(job.kind), result_id, job)

    def _prepare(self, task: Task, args: Sequence[Any],
                 kwargs: Mapping[str, Any]) -> Submission[Any]:
        context = [None] if task.takes_context else []
        bound = inspect.signature(task.func).bind(*context, *args, **kwargs)
        for name, value in bound.arguments.items():
            _check_json(f"{task.module_path}: {name}", value)
        bound.apply_defaults()
        chosen = {**self.options, **getattr(task.func, "muster_options", {}),
                  "queue": task.queue_name}
        if task.priority:
            chosen["priority"] = _priority(task.priority)
        if at := task.run_after:
            chosen |= {"at": at if timezone.is_aware(at) else timezone.make_aware(at),
                       "delay": None}
        submission = prepare(task.module_path, normalize_json({"args": args, "kwargs": kwargs}))
        submission.options = resolve(task.module_path, chosen, lambda: bound.arguments)
        return submission
