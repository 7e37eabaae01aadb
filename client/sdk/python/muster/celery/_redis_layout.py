"""How Celery's queues are laid out in the Redis that tasks are moved from or to."""
import re
from collections.abc import Iterable
from typing import Any, NamedTuple

from ._envelope import Message

_BINDINGS_KEY = "_kombu.binding."  # between the global_keyprefix and the name of an exchange
# A routing key, a topic's pattern and a queue, joined by a separator that is not known.
_ANY_BINDING = re.compile(r"(.*?)(\W+)(\^.*\$|)\2(.+)")


def route_of(message: Message) -> tuple[str, str]:
    delivery_info = message["properties"].get("delivery_info") or {}
    exchange = delivery_info.get("exchange") or ""
    routing_key = delivery_info.get("routing_key") or ""
    return exchange, routing_key


class _Binding(NamedTuple):
    """Celery stores one in Redis when it declares a queue, and so reveals two of its options."""
    prefix: str
    sep: str
    routing_key: str
    pattern: str
    queue: str

    def matches(self, routing_key: str) -> bool:
        if self.pattern:
            return bool(re.match(self.pattern, routing_key))
        return routing_key == self.routing_key


def _parse_binding(text: str, prefix: str, expected_sep: str) -> _Binding | None:
    if text.count(expected_sep) == 2:
        routing_key, pattern, queue = text.split(expected_sep)
        return _Binding(prefix, expected_sep, routing_key, pattern, queue)

    match = _ANY_BINDING.fullmatch(text)
    if not match:
        return None
    routing_key, sep, pattern, queue = match.groups()
    return _Binding(prefix, sep, routing_key, pattern, queue)


class RedisLayout:
    """Tells which queues the keys in Redis belong to. A name alone cannot: `shard:5` may be a
    queue, or priority 5 of the queue `shard`."""

    def __init__(self, redis: Any, channel: Any) -> None:
        self._redis = redis
        self._channel = channel
        self._prefix = channel.global_keyprefix

        self._by_exchange: dict[str, list[_Binding]] = {}
        self.bindings: list[_Binding] = []
        for key in self.keys("set", f"*{_BINDINGS_KEY}*"):
            self._read_bindings(key)
        self._declared = {binding.queue for binding in self.bindings
                          if binding.prefix == self._prefix}

    def keys(self, of_type: str, pattern: str = "*") -> set[bytes]:
        keys = self._redis.scan_iter(pattern, count=1000, _type=of_type)
        return {key for key in keys if key.startswith(self._prefix.encode())}

    def _read_bindings(self, key: bytes) -> None:
        prefix, _, exchange = key.decode(errors="replace").partition(_BINDINGS_KEY)
        if exchange.endswith(".pidbox"):  # it carries no tasks, and its bindings pile up
            return

        for member in self._redis.smembers(key):
            text = member.decode(errors="replace")
            binding = _parse_binding(text, prefix, self._channel.sep)
            if binding:
                self.bindings.append(binding)
                self._by_exchange.setdefault(exchange, []).append(binding)

    def destinations(self, tasks: Iterable[Message], *, any_prefix: bool) -> set[str]:
        """Returns the queues to which the tasks were sent."""
        queues = set()
        for exchange, routing_key in set(map(route_of, tasks)):
            if routing_key and not exchange:
                queues.add(routing_key)
            for binding in self._by_exchange.get(exchange, []):
                is_in_scope = any_prefix or binding.prefix == self._prefix
                if is_in_scope and binding.matches(routing_key):
                    queues.add(binding.queue)
        return queues

    def queue_of(self, key: bytes, destinations: set[str]) -> str:
        """Returns the queue of a list, provided that the move has the application's options."""
        name = key.decode(errors="replace").removeprefix(self._prefix)
        queue, _, step = name.rpartition(self._channel.sep)
        has_step = bool(queue) and step in map(str, self._channel.priority_steps)
        if has_step and name not in destinations:
            return queue
        return name

    def disguised_queues(self, name: str, destinations: set[str]) -> set[str]:
        """Returns the destinations that an unknown prefix or priority has turned into this name."""
        if name in destinations or name in self._declared:
            return set()
        return {queue for queue in destinations
                if re.fullmatch(rf".*{re.escape(queue)}(\D+\d+)?", name)}

    def is_of_another_app(self, key: bytes) -> bool:
        """Whether the key has another prefix, although the move's own prefix is in use too."""
        if not self._declared:
            return False
        other_prefixes = {binding.prefix for binding in self.bindings} - {self._prefix}
        return any(key.startswith(prefix.encode()) for prefix in other_prefixes)
