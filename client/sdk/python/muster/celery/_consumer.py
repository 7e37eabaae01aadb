"""The step that joins a Celery worker to muster, from its start to its shutdown."""
import logging
import select
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from celery import Task, bootsteps, signals
from celery.exceptions import ImproperlyConfigured
from celery.worker import state
from celery.worker.consumer import Mingle

from ._autoscale import ShrinkGuard
from ._control import await_reachable, control_queue, worker_name
from ._dispatcher import Dispatcher
from ._hello import QUEUES_MAX, TASKS_MAX, build_hello, own_control_kind
from ._link import DRAINING, Link
from ._open_jobs import OpenJobs
from ._pool import PoolHooks
from ._signals import ShutdownSignals
from ._transport import Channel, check_result_backend

_ACCEPT_TIMEOUT = 10  # seconds
_ACCEPT_PAUSE = 0.01
# The undocumented parts of Celery that this package uses.
_INTERNALS = {"pool": ["on_apply", "close", "uses_semaphore"],
              "consumer": ["task_buckets", "call_soon", "add_task_queue", "cancel_task_queue"],
              "state": ["should_stop", "should_terminate", "revoked", "requests", "task_ready"],
              "transport": ["_callbacks", "_deliver"],
              "channel": ["_lookup", "_get_message_priority"]}

logger = logging.getLogger("muster")
Mingle.compatible_transports.add("muster")  # a new worker asks the others what is revoked


def _check_internals(consumer: Any) -> None:
    owners = {
        "pool": consumer.pool,
        "consumer": consumer,
        "state": state,
        "transport": consumer.conninfo.transport,
        "channel": Channel,
    }
    for owner, names in _INTERNALS.items():
        for name in names:
            if not hasattr(owners[owner], name):
                raise ImproperlyConfigured(
                    f"unsupported Celery version: {owner}.{name} not found; upgrade muster-jobs")


def _check_tasks(app: Any) -> None:
    if len(app.tasks) > TASKS_MAX:
        raise ImproperlyConfigured(
            f"too many registered tasks ({len(app.tasks)}): muster supports at most {TASKS_MAX} "
            "per worker; split the tasks across several workers")

    for task in app.tasks.values():
        if task.Strategy != Task.Strategy:
            raise ImproperlyConfigured(
                f"task {task.name} uses a custom Strategy (for example, from celery-batches), "
                "which muster does not support; convert it to a regular task")


class MusterStep(bootsteps.StartStopStep):
    requires = ("celery.worker.consumer.tasks:Tasks",)
    _is_reading = False
    _has_hooks = False
    _accept_deadline = 0.0
    _latest_queues: tuple[str, ...] = ()  # what it serves, or served before it cancelled them all

    def include_if(self, consumer: Any) -> bool:
        return bool(consumer.conninfo.transport.driver_type == "muster")

    def create(self, consumer: Any) -> None:
        _check_internals(consumer)
        check_result_backend(consumer.app)
        _check_tasks(consumer.app)

        self._consumer = consumer
        self._link = Link(worker_name(consumer.hostname))
        self._jobs = OpenJobs(self._link)
        self._pool_hooks = PoolHooks(consumer.pool, self._jobs)
        self._signals = ShutdownSignals()

    def start(self, consumer: Any) -> None:
        self._transport = consumer.connection.transport
        self._dispatcher = Dispatcher(consumer, self._jobs, self._link.report_key)
        if not self._has_hooks:  # Celery may restart its consumer
            self._install_hooks(consumer)
        self._note_served_queues()

        if consumer.hub:
            consumer.hub.add_reader(self._link.reports, self._jobs.read_reports)
        else:
            self._transport.wait_for_jobs = self._wait_for_jobs
        self._start_reading()

        if consumer.app.conf.worker_enable_remote_control:  # Celery sends worker_ready next
            queue = control_queue(consumer.app.conf.control_exchange)
            await_reachable(queue, own_control_kind(queue, consumer.hostname, self._link))

    def _install_hooks(self, consumer: Any) -> None:
        self._has_hooks = True
        self._pool_hooks.install()

        autoscaler = getattr(consumer.controller, "autoscaler", None)
        if autoscaler:
            ShrinkGuard(autoscaler, self._jobs).install()

        consumer.update_strategies = partial(self._update_tasks, consumer.update_strategies)
        if self._link.can_change_queues:
            consumer.add_task_queue = partial(self._add_queue, consumer.add_task_queue)
            consumer.cancel_task_queue = partial(self._cancel_queue, consumer.cancel_task_queue)

        consumer.pool.close = partial(self._drain_and_close_pool, consumer.pool.close)
        self._signals.install(consumer.pool)

    # ---- what the worker serves ----

    def _send_hello(self) -> None:
        hello = build_hello(self._consumer, self._link, self._latest_queues)
        self._link.channel.send_hello(hello)

    def _note_served_queues(self) -> None:
        queues = tuple(queue.name for queue in self._consumer.task_consumer.queues)
        self._transport.served_queues = queues
        if queues:
            self._latest_queues = queues

    def _update_tasks(self, update_strategies: Callable[[], None]) -> None:
        """A reload, as in tests, may bring new tasks."""
        update_strategies()
        self._send_hello()

    def _add_queue(self, add: Callable[..., None], queue: str, *rest: Any, **options: Any) -> None:
        if len({*self._transport.served_queues, queue}) > QUEUES_MAX:
            raise ImproperlyConfigured(
                f"muster supports at most {QUEUES_MAX} queues per worker; "
                f"add {queue!r} to another worker")

        self._transport.served_queues += (queue,)  # or the transport would refuse to consume it
        try:
            add(queue, *rest, **options)
        finally:
            self._note_served_queues()
        self._send_hello()

    def _cancel_queue(self, cancel: Callable[[str], None], queue: str) -> None:
        cancel(queue)
        self._note_served_queues()
        self._send_hello()

    # ---- reading the channel ----

    def _start_reading(self) -> None:
        self._is_reading = True
        self._signals.is_watched = True
        self._send_hello()
        if self._consumer.hub:
            self._consumer.hub.add_reader(self._link.channel, self._read)
            self._consumer.hub.add_reader(self._signals, self._on_shutdown_signal)

    def _stop_reading(self) -> None:
        self._is_reading = False
        self._signals.is_watched = False
        if self._consumer.hub:
            self._consumer.hub.remove(self._link.channel)
            self._consumer.hub.remove(self._signals)

    def _wait_for_jobs(self, timeout: float | None) -> None:
        sources: list[Any] = [self._link.reports]
        if self._is_reading:
            sources += [self._signals, self._link.channel]
        readable, _, _ = select.select(sources, [], [], timeout)

        self._jobs.read_reports()
        if self._signals in readable:
            self._on_shutdown_signal()
        elif self._link.channel in readable:
            self._read()

    def _read(self) -> None:
        lines = self._link.receive()
        if lines is None:
            self._on_channel_closed()
            return

        self._dispatcher.on_lines(lines)
        if DRAINING in lines and not self._link.has_child:  # a deploy sends Celery no signal
            self._stop_embedded_beat()
            self._signals.announce_shutdown(self._consumer.hostname)

    def _on_channel_closed(self) -> None:
        self._stop_reading()
        self._jobs.forget_all()

        if self._link.replace_killed_child():
            logger.warning("muster-worker was killed and has been restarted")
            self._start_reading()
        elif self._link.has_child:
            logger.critical("muster-worker has exited; see standard error for details")
            state.should_stop = 1  # Celery's exit status
        else:
            state.should_stop = 0

    # ---- the shutdown ----

    def _stop_embedded_beat(self) -> None:
        """The worker that replaces this one has a beat of its own."""
        beat = getattr(self._consumer.controller, "beat", None)
        if beat:
            beat.stop()

    def _on_shutdown_signal(self) -> None:
        if not self._link.has_child:
            self._stop_embedded_beat()
        self._drain()
        self._run_handler_when_accepted()

    def _run_handler_when_accepted(self) -> None:
        """Celery 5.2 no longer hears from its children once the handler has ended its loop."""
        if self._signals.defers_warm_shutdown and self._is_awaiting_pool():
            self._consumer.hub.call_later(_ACCEPT_PAUSE, self._run_handler_when_accepted)
        else:
            self._signals.run_deferred_handler()

    def _is_awaiting_pool(self) -> bool:
        """A closed prefork pool forgets unaccepted tasks. Their results would be lost, and their
        children would wait 30 s for them to be read."""
        has_time = time.monotonic() < self._accept_deadline
        return bool(self._consumer.hub) and has_time and self._pool_hooks.has_unaccepted()

    def _drain(self) -> None:
        if self._is_reading:
            self._stop_reading()
            late_lines = self._link.stop_receiving()
            self._jobs.open(late_lines)

        self._pool_hooks.release_unstarted()
        if not self._accept_deadline:
            self._accept_deadline = time.monotonic() + _ACCEPT_TIMEOUT

    def _drain_and_close_pool(self, close_pool: Callable[[], None]) -> None:
        """Running tasks finish after this."""
        self._drain()

        is_warm_shutdown = state.should_terminate in (None, False)
        if self._consumer.hub and is_warm_shutdown:
            loop = self._consumer.hub.create_loop()
            while self._is_awaiting_pool():
                next(loop)
        close_pool()

    def shutdown(self, consumer: Any) -> None:
        """The threads of a pool outlive a cold shutdown, and Python waits for them as it exits."""
        self._signals.close()
        self._pool_hooks.close()

        executor = getattr(consumer.pool, "executor", None)
        if executor and len(self._jobs) > 0:
            threading.Thread(target=self._close_link_after, args=(executor,), daemon=False).start()
        else:
            self._link.close()

    def _close_link_after(self, executor: Any) -> None:
        executor.shutdown()
        self._link.close()


@signals.worker_init.connect
def _add_step(sender: Any, **_: Any) -> None:
    sender.app.steps["consumer"].add(MusterStep)
