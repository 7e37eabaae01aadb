"""The step that joins a Celery worker to muster, from its start to its shutdown."""
import logging
import os
import select
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from celery import Task, bootsteps, signals
from celery.exceptions import ImproperlyConfigured
from celery.worker import state
from celery.worker.consumer import Mingle

from .._run import Line
from ._control import control_kind, control_queue, worker_name
from ._dispatcher import Dispatcher
from ._envelope import to_name
from ._jobs import CANCEL_HANDLER
from ._link import Link
from ._publish import LONGEST_RUN
from ._transport import Channel, check_result_backend

_KINDS_MAX = 1024  # of a hello
_ACCEPT_TIMEOUT = 10  # seconds
# What this package uses of Celery without its being documented.
_INTERNALS = {"pool": ["on_apply", "close"], "consumer": ["task_buckets"],
              "state": ["should_stop", "should_terminate", "revoked", "requests", "task_ready"],
              "transport": ["_callbacks", "_deliver"],
              "channel": ["_lookup", "_get_message_priority"]}

logger = logging.getLogger("muster")
Mingle.compatible_transports.add("muster")  # a new worker asks the others what is revoked


def _check_application(consumer: Any) -> None:
    owners = {"pool": consumer.pool, "state": state, "consumer": consumer,
              "transport": consumer.conninfo.transport, "channel": Channel}
    for owner, names in _INTERNALS.items():
        for name in names:
            if not hasattr(owners[owner], name):
                raise ImproperlyConfigured(f"this Celery lacks {owner}.{name}; update muster-jobs")
    check_result_backend(consumer.app)
    if len(consumer.app.tasks) + 2 > _KINDS_MAX:
        raise ImproperlyConfigured(f"a worker of muster runs at most {_KINDS_MAX - 2} tasks, and "
                                   f"this one has {len(consumer.app.tasks)}; import fewer in each")
    for task in consumer.app.tasks.values():
        if task.Strategy != Task.Strategy:
            raise ImproperlyConfigured(f"muster cannot run {task.name}, which has its own Strategy "
                                       "as with celery-batches; make it an ordinary task")


class MusterStep(bootsteps.StartStopStep):
    requires = ("celery.worker.consumer.tasks:Tasks",)

    def include_if(self, consumer: Any) -> bool:
        return bool(consumer.conninfo.transport.driver_type == "muster")

    def create(self, consumer: Any) -> None:
        _check_application(consumer)
        self._consumer = consumer
        self._link = Link(worker_name(consumer.hostname))

    def start(self, consumer: Any) -> None:
        queues = tuple(queue.name for queue in consumer.task_consumer.queues)
        self._dispatcher = Dispatcher(consumer, self._link, queues)
        consumer.connection.transport.served_queues = queues
        consumer.pool.close = partial(self._drain_and_close_pool, consumer.pool.close)
        consumer.update_strategies = partial(self._update_tasks, consumer.update_strategies)
        if consumer.hub:
            consumer.hub.add_reader(self._link.logs, self._link.forward_logs)
        else:
            consumer.connection.transport.wait_for_jobs = self._wait_for_jobs
        self._start_reading()

    def _hello(self) -> Line:
        consumer = self._consumer
        app, worker = consumer.app, consumer.controller
        hello = {
            "hello": 1, "kinds": [*map(to_name, app.tasks), CANCEL_HANDLER],
            "queues": [*map(to_name, consumer.connection.transport.served_queues)],
            "slots": worker.max_concurrency or consumer.pool.limit,
            "strict": app.conf.broker_transport_options.get("queue_order_strategy") == "priority",
            "drain_timeout": LONGEST_RUN}  # a warm shutdown waits for every task
        if app.conf.worker_enable_remote_control:
            queue = control_queue(app.conf.control_exchange)
            # A process ID tells workers with one name apart. All processes of one muster-worker
            # must say the same hello, so they use their parent's.
            process = os.getpid() if self._link.has_child else os.getppid()
            hello["kinds"].append(f"{control_kind(queue, consumer.hostname)}{process}")
            hello["queue_slots"] = {queue: 1}
        return hello

    def _update_tasks(self, update_strategies: Callable[[], None]) -> None:
        """A reload, as in tests, may bring new tasks."""
        update_strategies()
        self._link.channel.send_hello(self._hello())

    def _start_reading(self) -> None:
        self._is_reading = True
        self._link.channel.send_hello(self._hello())
        if self._consumer.hub:
            self._consumer.hub.add_reader(self._link.channel, self._read)

    def _stop_reading(self) -> None:
        self._is_reading = False
        if self._consumer.hub:
            self._consumer.hub.remove(self._link.channel)

    def _wait_for_jobs(self, timeout: float | None) -> None:
        sources = [self._link.logs, self._link.channel] if self._is_reading else []
        readable, _, _ = select.select(sources, [], [], timeout)
        self._link.forward_logs()
        if self._link.channel in readable:
            self._read()

    def _read(self) -> None:
        if (lines := self._link.receive()) is not None:
            self._dispatcher.on_lines(lines)
            return
        self._stop_reading()
        self._dispatcher.forget_jobs()
        if self._link.replace_killed_child():
            logger.warning("muster-worker was killed, and starts again")
            self._start_reading()
        elif self._link.has_child:
            logger.critical("muster-worker has exited; its reason is on standard error")
            state.should_stop = 1  # Celery's exit status
        else:
            state.should_stop = 0

    def _drain_and_close_pool(self, close_pool: Callable[[], None]) -> None:
        """Running tasks finish after this."""
        if self._is_reading:
            self._stop_reading()
            self._dispatcher.release_unstarted(self._link.stop_receiving())
        if self._consumer.hub and state.should_terminate in (None, False):
            # A closed prefork pool forgets the tasks that it has not seen start, though they may.
            loop, deadline = self._consumer.hub.create_loop(), time.monotonic() + _ACCEPT_TIMEOUT
            while self._dispatcher.has_unaccepted() and time.monotonic() < deadline:
                next(loop)
        close_pool()

    def shutdown(self, consumer: Any) -> None:
        self._link.close()


@signals.worker_init.connect
def _add_step(sender: Any, **_: Any) -> None:
    sender.app.steps["consumer"].add(MusterStep)
