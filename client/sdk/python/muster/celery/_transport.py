"""The transport that kombu loads for muster.broker://."""
import socket
from collections.abc import Callable
from typing import Any, NoReturn
from weakref import WeakSet

from celery import current_app
from celery.exceptions import ImproperlyConfigured
from kombu.transport import virtual
from kombu.utils.json import dumps

from . import _control
from ._caller import is_setting_up_queue, sending_app
from ._envelope import JSON_CONTENT, Message, to_name
from ._jobs import CANCEL_HANDLER, as_kombu_errors, ask
from ._publish import publish


def check_result_backend(app: Any) -> None:
    if str(app.conf.result_backend).startswith("rpc"):
        raise ImproperlyConfigured(
            "muster does not support the rpc:// result backend; use another backend, such as "
            "db+postgresql://")


def _refuse_consumer(queue: str) -> NoReturn:
    check_result_backend(current_app)
    if queue.startswith(current_app.conf.event_queue_prefix):
        raise ImproperlyConfigured(
            "Flower and `celery events` are not supported because muster discards Celery events; "
            "use muster's web page or `muster monitor` instead")
    raise ImproperlyConfigured(
        f"cannot consume from {queue!r}: only a Celery worker can consume from muster, and only "
        "from the queues selected with -Q; use a separate broker for this consumer")


def muster_priority(channel: Any, message: Message, options: dict[str, Any]) -> int:
    """muster runs 0 first, as Redis does. RabbitMQ runs the highest number first."""
    priority = channel._get_message_priority(message, reverse=options.get("highest_priority_first"))
    return int(priority)


class Channel(virtual.Channel):
    body_encoding = None  # a body stays as its serializer has made it
    do_restore = False

    def basic_publish(self, message: Message, exchange: str, routing_key: str,
                      **options: Any) -> Any:
        with as_kombu_errors():
            if exchange.endswith(".pidbox"):
                return _control.broadcast(exchange, message)
            if "task" in message["headers"]:
                self._refuse_broadcast(exchange)
                return super().basic_publish(message, exchange, routing_key, **options)
        if exchange != sending_app().conf.event_exchange:
            raise ImproperlyConfigured(
                "muster supports only Celery tasks that use task_protocol 2; use a separate broker "
                "for other messages")

    def _refuse_broadcast(self, exchange: str) -> None:
        if self.typeof(exchange).type == "fanout":
            raise ImproperlyConfigured(
                f"muster does not support Broadcast queues (exchange {exchange!r}); "
                "give each worker its own queue and send the task to each queue")

    def _lookup(self, exchange: str, routing_key: str, default: str | None = None) -> list[str]:
        """muster stores no bindings, so they come from the sending application's task_queues."""
        app = sending_app()
        for queue in list(app.amqp.queues.values()):
            queue(self).declare()
        bound_queues = super()._lookup(exchange, routing_key, default)
        self.connection.routing_apps.add(app)

        foreign_queues = self._queues_of_other_apps(app)
        queues = [name for name in bound_queues if name not in foreign_queues]
        if queues:
            return queues
        raise ImproperlyConfigured(
            f"exchange {exchange!r} has no queue bound to routing key {routing_key!r}; specify a "
            "queue, or add the binding to task_queues")

    def _queues_of_other_apps(self, app: Any) -> set[str]:
        """Applications in one process share their connections, and so the bindings on them."""
        names: list[str] = []
        for other in self.connection.routing_apps:
            names.extend(other.amqp.queues)
        return {name for name in names if name not in app.amqp.queues}

    def _put(self, queue: str, message: Message, **options: Any) -> None:
        priority = muster_priority(self, message, self.connection.client.transport_options)
        publish({**message, "queue": queue}, priority)

    def basic_consume(self, queue: str, no_ack: bool, *rest: Any, **options: Any) -> None:
        if queue not in self.connection.served_queues and not queue.endswith(".pidbox"):
            _refuse_consumer(queue)
        super().basic_consume(queue, True, *rest, **options)

    def _get(self, queue: str, timeout: float | None = None) -> NoReturn:
        _refuse_consumer(queue)

    def basic_ack(self, *arguments: Any, **options: Any) -> None:
        """Does nothing, since the task's outcome answers its job."""

    basic_reject = basic_ack
    _delete = basic_ack

    def after_reply_message_received(self, queue: str) -> None:
        _control.awaited.pop(queue, None)

    def _size(self, queue: str) -> int:
        if is_setting_up_queue():  # every sender does that, also while muster is down
            return 0
        with as_kombu_errors():
            rows = ask("GET", "queues")
        return sum(row["ready"] for row in rows if row["queue"] == to_name(queue))

    @property
    def client(self) -> NoReturn:
        raise AttributeError("muster has no Redis client; to get the length of a queue, use "
                             "queue_declare(name).message_count or muster.list_queues()")

    def _purge(self, queue: str) -> int:
        with as_kombu_errors():
            answer = ask("POST", "jobs/cancel", queue=to_name(queue), state="ready")
            ask("POST", "jobs/cancel", queue=to_name(queue), kind=CANCEL_HANDLER)
        return int(answer["cancelled"])


class Transport(virtual.Transport):
    Channel = Channel
    driver_type = "muster"
    driver_name = "muster"
    implements = virtual.Transport.implements.extend(asynchronous=True)
    default_connection_params: dict[str, Any] = {}

    # A worker sets these two on the connection from which it consumes.
    served_queues: tuple[str, ...] = ()
    wait_for_jobs: Callable[[float | None], None] | None = None

    def __init__(self, client: Any = None, **options: Any) -> None:
        if client is None:  # Celery is creating a result backend
            raise ImproperlyConfigured(
                "muster.broker:// cannot be used as a result backend; "
                "set result_backend to a Redis or db+postgresql:// URL")
        if client.port or client.hostname not in (None, "localhost"):
            raise ImproperlyConfigured(
                "the muster.broker:// URL must not include a host or port; set MUSTER_URL instead "
                "(workers also need MUSTER_BACKEND)")
        super().__init__(client, **options)
        self.routing_apps: WeakSet[Any] = WeakSet()  # those that have declared their bindings here

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        reply_queues = self._callbacks.keys() & _control.awaited.keys()
        for queue in reply_queues:
            with as_kombu_errors():
                reply = _control.awaited[queue].take(timeout)
            if reply:
                properties = {"delivery_tag": queue}
                message = {**JSON_CONTENT, "body": dumps(reply), "properties": properties}
                self._deliver(message, queue)
                return

        if not self.wait_for_jobs or self._consumes_pidbox():
            raise socket.timeout()
        self.wait_for_jobs(timeout)  # for pools without an event loop, such as gevent

    def _consumes_pidbox(self) -> bool:
        return any(queue.endswith(".pidbox") for queue in self._callbacks)
