"""Runs jobs as a child of muster-worker, which takes care of leases, time limits and reconnects."""
from __future__ import annotations

import asyncio
import contextvars
import faulthandler
import inspect
import logging
import os
import queue  # gevent may replace its classes later
import sys
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any

from .._concurrency import open_event_loop, run_on_loop
from .._config import Hook, config
from .._current import running
from .._errors import InvalidError, MusterError
from .._job import Handler, Job, handler_of, index_by_kind, registered_jobs
from .._options import check_name
from .._steps.calls import collector
from .channel import Channel, Line
from .failure_log import format_summary, format_traceback
from .interrupt import current_stack, describe_hang, raise_in_handler, run_in_tracked_thread
from .log_masks import CopyingHandler, DefaultConsole, mask_failures_like, observe_filters
from .perform import aperform, perform
from .run import Run, state_of
from .sentry import copy_context_with_span, new_job_context
from .shutdown import install_sigterm_handler

SLOTS = 10
_STDERR_FD = 2  # the application may have replaced sys.stderr with an object that is not a file


class _JobLogHandler(CopyingHandler):
    """Writes each log record to the log of the job whose thread or task made it."""

    def handle(self, record: logging.LogRecord) -> bool:
        """Omits the handler's lock, which a job that logs in a loop would keep from the others."""
        accepted = self.filter(record)  # since Python 3.12, this may be a changed record
        if accepted:
            self.emit(accepted if isinstance(accepted, logging.LogRecord) else record)
        return bool(accepted)

    def emit(self, record: logging.LogRecord) -> None:
        if run := running.get(None):
            try:
                if (text := self.format_as_application(record)) is not None:
                    run.log(text)
            except Exception:
                self.handleError(record)


class _Worker:
    """Starts the jobs that arrive on the channel, and sends their answers.

    A thread reads the channel, so that a blocked event loop holds up only `async def`. Each job has
    context variables of its own, which begin empty except for Sentry's scopes.
    """

    def __init__(self, handlers: dict[str, Handler], channel: Channel, slots: int,
                 loop: asyncio.AbstractEventLoop) -> None:
        self._handlers = handlers
        self._channel = channel
        self._slots = slots
        self._loop = loop
        self._new_context = partial(new_job_context, contextvars.copy_context())
        self._runs: dict[str, Run] = {}
        self._interrupts: list[Callable[[], None]] = []
        self._tasks: set[asyncio.Task[None]] = set()  # the loop has only weak references
        self._for_main: queue.SimpleQueue[Run | Exception | None] = queue.SimpleQueue()
        self._for_threads: queue.SimpleQueue[Callable[[], Line]] = queue.SimpleQueue()
        self._idle_threads: list[None] = []  # one item for each; a Semaphore costs more
        self._flush_requests: queue.SimpleQueue[bool] = queue.SimpleQueue()

    def run(self) -> None:
        """Runs the event loop until the channel closes.

        With one slot, the loop pauses while a plain job runs on this thread.
        """
        threading.Thread(target=self._read_channel, name="muster-channel", daemon=True).start()
        threading.Thread(target=self._flush_on_request, name="muster-answers", daemon=True).start()
        while isinstance(run := self._run_loop_until_work(), Run):
            self._finish_run(self._perform(run, is_loop_paused=True))
            self._channel.flush()
            del run  # or an idle process would keep its data
        if run:
            raise run

    def _run_loop_until_work(self) -> Run | Exception | None:
        while self._for_main.empty():
            self._loop.run_forever()
        return self._for_main.get()

    def request_drain(self) -> None:
        """Asks for no more jobs. It writes nothing itself, since a signal may interrupt a write."""
        config.is_draining = True
        self._channel.buffer_drain_notice()
        self._flush_requests.put(True)

    def _read_channel(self) -> None:
        try:
            for lines in self._channel:
                if runs := [run for line in lines if (run := self._on_channel_line(line))]:
                    self._loop.call_soon_threadsafe(self._start_tasks, runs)
                while self._interrupts:  # only now, so that a freed loop finds all runs prepared
                    threading.Thread(target=self._interrupts.pop()).start()
        except Exception as error:
            if not self._channel.is_forked:  # gevent's threads live on in a child
                self._pass_to_main(error)
            return
        if self._runs:  # the jobs will run elsewhere, and only an exit ends their threads
            sys.stdout.flush()
            os._exit(0)
        self._pass_to_main(None)

    def _on_channel_line(self, line: Line) -> Run | None:
        """Starts or stops a run. A run for the event loop is returned instead of started."""
        if "refused" in line:
            raise MusterError("the worker refused the connection from this process: "
                              f"{line['refused']}", "denied")
        if "token" not in line:
            if "draining" in line:  # the channel closes after the last answer
                config.is_draining = True
            return None
        if "stop" in line:
            if (run := self._runs.get(line["token"])) and line.get("interrupt"):
                self._prepare_interrupt(run, line["stop"])
            elif run:
                _request_stop(run, line["stop"])
        elif "kind" in line:
            handler = self._handlers.get(line["kind"])
            run = self._runs[line["token"]] = Run(line, handler, self._channel.send_report)
            if handler and handler.is_async:
                return run
            if self._slots == 1 and len(self._runs) == 1:
                self._pass_to_main(run)
            else:
                self._pass_to_thread(partial(self._perform, run))
        return None

    def _pass_to_main(self, run_or_end: Run | Exception | None) -> None:
        self._loop.call_soon_threadsafe(self._queue_and_stop_loop, run_or_end)

    def _queue_and_stop_loop(self, run_or_end: Run | Exception | None) -> None:
        self._for_main.put(run_or_end)
        self._loop.stop()

    def _pass_to_thread(self, answer: Callable[[], Line]) -> None:
        self._for_threads.put(answer)
        try:
            self._idle_threads.pop()
        except IndexError:
            threading.Thread(target=self._run_job_thread, name="muster-job", daemon=True).start()

    def _run_job_thread(self) -> None:
        while True:
            answer = self._for_threads.get()()  # no name for the function, which holds the run
            self._idle_threads.append(None)
            self._finish_run(answer)
            if self._for_threads.empty():
                self._channel.flush()
            else:
                self._flush_requests.put(True)
            del answer  # or an idle thread would keep its data

    def _flush_on_request(self) -> None:
        """Flushes for job threads that have more to do, so that short jobs share a system call."""
        while self._flush_requests.get():
            self._channel.flush()

    def _start_tasks(self, runs: list[Run]) -> None:
        for run in runs:
            task = self._new_context().run(lambda: self._loop.create_task(self._aperform(run)))
            self._tasks.add(task)
            task.add_done_callback(self._forget_task_and_flush)

    def _perform(self, run: Run, is_loop_paused: bool = False) -> Line:
        state_of(run).run_on_loop = partial(run_on_loop, loop=self._loop, is_paused=is_loop_paused)
        context = self._new_context()
        context.run(perform, run)
        return _log_failure_and_get_answer(run, context)

    def _prepare_interrupt(self, run: Run, reason: str) -> None:
        """Logs the hang from this thread, since the job's own may never wake up."""
        state = state_of(run)
        if state.answer:
            return
        state.is_interrupted = state.has_seen_stop = True
        state.is_unwinding = False
        error = describe_hang(state, reason)
        context = (state.context or self._new_context()).run(copy_context_with_span)
        state.log(format_traceback(error))
        executor_calls = set(state.executor_threads)
        self._interrupts.append(partial(raise_in_handler, state, reason, executor_calls))
        if reason in ("timeout", "cancel"):
            summary = format_summary(error)
            state.log(summary)
            state.hang_summary = summary
        if reason == "timeout":
            self._interrupts.append(lambda: context.run(_log_failure, run, error))

    async def _aperform(self, run: Run) -> None:
        answer = await aperform(run)
        state = state_of(run)
        if state.failure is None:
            state.context = None  # it refers to the run
            self._finish_run(answer)
        else:  # a log handler may block, or use a database
            context = contextvars.copy_context()
            self._pass_to_thread(partial(_log_failure_and_get_answer, run, context))

    def _forget_task_and_flush(self, task: asyncio.Task[None]) -> None:
        self._tasks.remove(task)
        self._channel.flush()  # the answers of one turn of the loop share a system call

    def _finish_run(self, answer: Line) -> None:
        del self._runs[answer["token"]]
        self._channel.buffer_answer(answer)


def _request_stop(run: Run, reason: str) -> None:
    state = state_of(run)
    if reason == "timeout":  # a handler that returns late leaves no traceback, so save it now
        state.stack_at_timeout = current_stack(state)
    state.request_stop(reason)


def _log_failure_and_get_answer(run: Run, outside_of_hooks: contextvars.Context) -> Line:
    state = state_of(run)
    if state.failure is not None:
        (state.context or outside_of_hooks).run(_log_failure, run, state.failure)
    state.failure = state.context = None  # they refer to the run
    return state.answer


def _log_failure(run: Run, error: BaseException) -> None:
    """Reports a failure to `logging`, where error trackers listen."""
    running.set(None)  # the job's log has the error already
    with suppress(Exception):  # the job needs its answer, whatever a log handler raises
        # A logger that exists before the application's dictConfig() would be disabled by it.
        logging.getLogger(config.integration.failure_logger).error(
            "job %s (%s) failed on attempt %d", run.id, run.kind, run.attempt,
            exc_info=(type(error), error, error.__traceback__))


def total_slots(shared: int = SLOTS, own: Iterable[int] = ()) -> int:
    """Returns the sum of all slots.

    The worker's --slots and --queue-slots replace the arguments.
    """
    if flag := os.environ.get("MUSTER_QUEUE_SLOTS"):
        own = [int(pair.rpartition("=")[2]) for pair in flag.split(",")]
    return int(os.environ.get("MUSTER_SLOTS") or shared) + sum(own)


def _call_start_or_stop(hook: Hook, name: str, loop: asyncio.AbstractEventLoop) -> None:
    """Calls start() or stop(). It looks in the class, since a hook may have a field `start`."""
    if inspect.isawaitable(outcome := getattr(type(hook), name, lambda _: None)(hook)):
        loop.run_until_complete(outcome)


def _call_stop_hook(hook: Hook, loop: asyncio.AbstractEventLoop) -> None:
    try:
        _call_start_or_stop(hook, "stop", loop)
    except Exception:  # the other hooks must still flush what they have
        logging.getLogger("muster").exception("%s.stop() failed", type(hook).__name__)


def _capture_logs(jobs: Iterable[Job[..., Any]]) -> None:
    logging.basicConfig(level=logging.INFO, handlers=[DefaultConsole()])  # unless it is set up
    handler = _JobLogHandler()
    handler.setFormatter(logging.Formatter(logging.BASIC_FORMAT))
    logging.root.addHandler(handler)
    observe_filters()
    mask_failures_like(config.integration.failure_logger)
    for job in jobs:  # a Django task's kind begins with its module
        mask_failures_like(job.kind.rpartition(".")[0], job.__module__)


def work(jobs: Iterable[Job[..., Any]] | None = None, *, slots: int = SLOTS,
         queues: Iterable[str] | None = None, queue_slots: Mapping[str, int] | None = None) -> None:
    """Runs these jobs, or all registered ones, until the worker is done with this process.

    `queues` defaults to those of the definitions. A queue in `queue_slots` has that many slots of
    its own, and the others share `slots`. The worker's --slots, --queue and --queue-slots win.
    """
    kinds = index_by_kind(registered_jobs() if jobs is None else jobs)
    if not kinds:
        raise InvalidError("no jobs are defined; decorate a function with @muster.job "
                           "and make sure that the worker imports its module")
    own = dict(queue_slots or {})
    for name, count in own.items():
        if type(count) is not int or count < 1:
            raise InvalidError(f"the queue_slots value for queue {name} "
                               f"must be a positive integer, got {count!r}")
    queues = [queues] if isinstance(queues, str) else queues
    queues = queues or (job.options.get("queue", "default") for job in kinds.values())
    hello = {"hello": 1, "slots": slots, "kinds": [*kinds, collector.kind],
             "queues": sorted({check_name(name, "the queue name") for name in (*queues, *own)})}
    channel = Channel()
    config.is_worker = True
    if not faulthandler.is_enabled():
        faulthandler.enable(_STDERR_FD)
    _capture_logs(kinds.values())
    with open_event_loop() as loop, ExitStack() as started:
        vars(loop)["run_in_executor"] = partial(run_in_tracked_thread, loop.run_in_executor)
        for hook in config.hooks:
            _call_start_or_stop(hook, "start", loop)
            started.callback(_call_stop_hook, hook, loop)
        handlers = {job.kind: handler_of(job) for job in (*kinds.values(), collector)}
        worker = _Worker(handlers, channel, total_slots(slots, own.values()), loop)
        if channel.is_local:
            install_sigterm_handler(worker.request_drain)
        channel.send_hello(hello | {"queue_slots": own} if own else hello)
        worker.run()
