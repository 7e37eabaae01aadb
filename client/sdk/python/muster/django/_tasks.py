"""The tasks that this process knows, and how one of them runs as a job."""
import logging
import os
import socket
import traceback
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from asgiref.sync import iscoroutinefunction, sync_to_async
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_finished, task_started
from django.utils import timezone

from .._config import config
from .._current import current
from .._errors import Snooze, unwrap_control_error
from .._info import JobFailure
from .._integration import DJANGO_LOGGER
from .._job import F, Job, job, refuse_generator, registry
from .._options import normalize_retry_only
from .._worker.answers import note_result_not_stored
from .._worker.perform import run_if_coroutine
from .._worker.run import state_of
from . import _placement, _results
from ._connections import dedicated_sync_thread
from ._discovery import find_and_import_task_modules

_tasks: dict[str, Task] = {}

# Django would log each failure a second time, and also a Discard or a stop as an error. muster's
# record goes to the same handlers, such as that for the mail to the admins.
_is_muted = ContextVar("muster.django.is_muted", default=False)
logging.getLogger("django.tasks").addFilter(lambda record: not _is_muted.get())
config.integration.failure_logger = DJANGO_LOGGER


def find_task(kind: str) -> Task:
    if kind not in _tasks:
        find_and_import_task_modules()
    if kind not in _tasks:
        raise TaskResultDoesNotExist(f"{kind} is not a known task in this application")
    return _tasks[kind]


def declared_options(task: Task) -> dict[str, Any]:
    """Returns the task's options: its backend's OPTIONS, overridden by @options."""
    return {**task.get_backend().options, **getattr(task.func, "muster_options", {})}


def _record_task_start(task: Task, args: list[Any] | None,
                       kwargs: dict[str, Any] | None) -> TaskResult:
    run, now = current(), timezone.now()
    retry_only = declared_options(task).get("retry_only")
    state_of(run).retry_only = normalize_retry_only(task.module_path, retry_only)
    early = _results.EARLY_ID.match(run.meta or "")
    task = _placement.task_as_enqueued(task, run.queue, run.meta)
    result = _results.new_result(task, early[0] if early else run.id, args or [], kwargs or {})
    workers = [""] * (run.attempt - 1) + [f"{socket.gethostname()}:{os.getpid()}"]
    _results.set_fields(result, status=TaskResultStatus.RUNNING, started_at=now,
                        last_attempted_at=now, worker_ids=workers)
    task_started.send(type(task.get_backend()), task_result=result)
    return result


def _call_task(result: TaskResult) -> Any:
    context = [TaskContext(task_result=result)] if result.task.takes_context else []
    return result.task.func(*context, *result.args, **result.kwargs)


def _record_task_end(result: TaskResult, value: Any = None,
                     error: BaseException | None = None) -> Any:
    state = state_of(current())
    state.exit_if_forked(error)
    if state.journal and state.journal.ending is not None:
        value, error = None, state.journal.ending
    if error is not None and isinstance(unwrap_control_error(error), Snooze):
        return None
    failed = error is not None  # an exception with __len__ may be false
    if failed:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(TaskError(exception_class_path=path,
                                       traceback="".join(traceback.format_exception(error))))
    _results.set_fields(result, finished_at=timezone.now(), _return_value=value,
                        status=TaskResultStatus.FAILED if failed else TaskResultStatus.SUCCESSFUL)
    before = _is_muted.set(failed and not config.fake)
    try:  # a receiver must not change the outcome, and so repeat work that is done
        task_finished.send_robust(type(result.task.get_backend()), task_result=result)
    finally:
        _is_muted.reset(before)
    return value


def _result_json_or_note(value: Any) -> Any:
    try:
        return _results.to_plain_json(value)
    except BaseException as error:  # the work is done, and must not be repeated for this
        return note_result_not_stored(state_of(current()), error)


def register(task: Task) -> None:
    """Registers the task as a kind of job. A copy from using() is not registered again."""
    if (known := _tasks.get(task.module_path)) and known.func is task.func:
        return
    refuse_generator(task.func, task.module_path)

    def run(args: list[Any] | None = None, kwargs: dict[str, Any] | None = None) -> Any:
        result = _record_task_start(task, args, kwargs)
        try:
            value = run_if_coroutine(state_of(current()), _call_task(result))
        except BaseException as error:
            _record_task_end(result, error=error)
            raise
        return _record_task_end(result, _result_json_or_note(value))

    async def arun(args: list[Any] | None = None, kwargs: dict[str, Any] | None = None) -> Any:
        async with dedicated_sync_thread():
            result = await sync_to_async(_record_task_start)(task, args, kwargs)
            try:
                value = await _call_task(result)
            except BaseException as error:
                await sync_to_async(_record_task_end)(result, error=error)
                raise
            return await sync_to_async(_record_task_end)(result, _result_json_or_note(value))

    job(task.module_path, queue=task.queue_name)(arun if iscoroutinefunction(task.func) else run)
    _tasks[task.module_path] = task


def job_of(task: Task) -> Job[..., Any]:
    register(task)  # a task of another backend is not known yet
    return registry[task.module_path]


def on_failure(task: Task) -> Callable[[F], F]:
    """Runs `handler(failure, *arguments)` as a job when the task has failed for good."""
    def decorate(handler: F) -> F:
        def call(failure: JobFailure, args: list[Any] | None, kwargs: dict[str, Any] | None) -> Any:
            return handler(failure, *args or (), **kwargs or {})

        async def acall(*arguments: Any) -> Any:
            return await call(*arguments)
        refuse_generator(handler, f"the failure handler of {task.module_path}")
        chosen: Any = acall if iscoroutinefunction(handler) else call
        job_of(task).on_failure(chosen)
        return handler
    return decorate
