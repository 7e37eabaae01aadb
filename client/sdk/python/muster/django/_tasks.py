"""The tasks that this process knows, and how one of them runs as a job."""
import os
import socket
import traceback
from typing import Any

from asgiref.sync import ThreadSensitiveContext, iscoroutinefunction, sync_to_async
from django.db import connections
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import autodiscover_modules

from .. import Park, Snooze, current, job
from . import _results

_tasks: dict[str, Task] = {}


def find(kind: str) -> Task:
    if kind not in _tasks:
        autodiscover_modules("tasks")
    if kind not in _tasks:
        raise TaskResultDoesNotExist(f"{kind} is not a task of this application")
    return _tasks[kind]


def _start(task: Task, args: list[Any] | None, kwargs: dict[str, Any] | None) -> TaskResult:
    run, now = current(), timezone.now()
    early = _results.EARLY_ID.fullmatch(run.meta or "")
    result = _results.new(task, early[0] if early else run.id, args or [], kwargs or {})
    workers = [""] * (run.attempt - 1) + [f"{socket.gethostname()}:{os.getpid()}"]
    _results.update(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now,
                    worker_ids=workers)
    task_started.send(type(task.get_backend()), task_result=result)
    return result


def _call(result: TaskResult) -> Any:
    context = [TaskContext(task_result=result)] if result.task.takes_context else []
    return result.task.func(*context, *result.args, **result.kwargs)


def _finish(result: TaskResult, value: Any = None, error: BaseException | None = None) -> Any:
    if isinstance(error, Snooze):
        return None
    failed = error is not None  # an exception with __len__ may be false
    if failed:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(TaskError(exception_class_path=path,
                                       traceback="".join(traceback.format_exception(error))))
    _results.update(result, finished_at=timezone.now(), _return_value=value,
                    status=TaskResultStatus.FAILED if failed else TaskResultStatus.SUCCESSFUL)
    task_finished.send(type(result.task.get_backend()), task_result=result)
    return value


def _as_json(value: Any) -> Any:
    try:
        return normalize_json(value)
    except _results.NOT_JSON as error:  # the work is done, and must not be repeated for this
        raise Park(f"the result is not JSON: {error}", "invalid_result") from None


def register(task: Task) -> None:
    """Makes it a kind of job. The copies that using() makes change nothing."""
    if (known := _tasks.get(task.module_path)) and known.func is task.func:
        return

    def run(args: list[Any] | None = None, kwargs: dict[str, Any] | None = None) -> Any:
        result = _start(task, args, kwargs)
        try:
            value = _as_json(_call(result))
        except BaseException as error:
            _finish(result, error=error)
            raise
        return _finish(result, value)

    async def arun(args: list[Any] | None = None, kwargs: dict[str, Any] | None = None) -> Any:
        # As in an ASGI request, the ORM and the receivers of signals get a thread for this run.
        async with ThreadSensitiveContext():
            try:
                result = await sync_to_async(_start)(task, args, kwargs)
                try:
                    value = _as_json(await _call(result))
                except BaseException as error:
                    await sync_to_async(_finish)(result, error=error)
                    raise
                return await sync_to_async(_finish)(result, value)
            finally:
                await sync_to_async(connections.close_all)()

    job(task.module_path, queue=task.queue_name)(arun if iscoroutinefunction(task.func) else run)
    _tasks[task.module_path] = task
