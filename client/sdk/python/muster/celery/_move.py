"""`muster celery move`: moves waiting tasks from Redis to muster, or back. It never runs or decodes
a task, and an interrupted move can be repeated."""
import argparse
import base64
import json
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any, NoReturn

from celery import Celery
from celery.app.utils import find_app
from celery.utils.imports import import_from_cwd
from kombu.utils.json import dumps, loads
from redis import Redis

from .._errors import MusterError
from .._transport.failure import REFUSED_CODES
from ._envelope import JSON_CONTENT, Message, to_name, unpack
from ._jobs import CANCEL_HANDLER, Job, ask, find_jobs, find_tasks, was_interrupted
from ._publish import key_for, to_job
from ._redis_layout import RedisLayout, route_of
from ._submit import Sender, Submit, retry_policy_of
from ._transport import muster_priority

_PAGE = 100
_PING = json.dumps({**JSON_CONTENT, "body": '{"method": "ping"}', "headers": {},
                    "properties": {"delivery_tag": "ping", "delivery_info": {}}})


def _parse_task(text: bytes) -> Message | None:
    """Returns None for anything but a task, since the application may have lists of its own."""
    try:
        message: Message = loads(text)
        if message["properties"].pop("body_encoding", None) == "base64":
            message["body"] = base64.b64decode(message["body"])
        headers = message["headers"]
        is_task = headers["task"] and headers["id"]
        return message if is_task else None
    except (ValueError, LookupError, TypeError, AttributeError):
        return None


def _parse_tasks(texts: Iterable[bytes]) -> Iterator[Message]:
    for text in texts:
        task = _parse_task(text)
        if task:
            yield task


def _unacknowledged_text(entry: bytes) -> bytes:
    """Returns the message in an entry of the hash that records what workers hold."""
    with suppress(ValueError, TypeError):
        message, _exchange, _routing_key = json.loads(entry)
        return json.dumps(message).encode()
    return entry


def _reason_to_stay(job: Job) -> str | None:
    """Returns why a job cannot move to Redis, or None if it can."""
    envelopes = json.dumps([job["args"], job["checkpoint"]])
    if '"[hidden]"' in envelopes:
        return ("the job contains hidden values; point MUSTER_URL at a `muster web` instance "
                "running without --hide")

    waits = job["waits"] or {}
    if waits.get("reason") == "restart":
        return ("the job may have been running when the broker went down; rerun this command "
                "after the broker's restart-grace period has ended")

    if job["state"] == "parked" or was_interrupted(job["attempts"]):
        return ("the job has failed or may have started already; review it on muster's web page "
                "and retry it if needed")
    return None


def _ask_for_app(reason: str) -> NoReturn:
    sys.exit(f"muster: nothing was moved because {reason}. Specify your application with -A so "
             "that the move uses the same broker_transport_options. If several applications share "
             "this Redis database, also select your queues with -Q.")


class Move:
    def __init__(self, app: Any, url: str, queues: list[str] | None) -> None:
        self._app = app
        self._queues = queues
        self._channel = app.connection_for_write(url).channel()
        self._redis = Redis(connection_pool=self._channel.pool)  # this one prefixes no keys
        self._prefix = self._channel.global_keyprefix
        self._moved_key = f"{self._prefix}muster.moved"
        self._unacked_key = f"{self._prefix}{self._channel.unacked_key}".encode()
        self._layout = RedisLayout(self._redis, self._channel)
        self.moved = 0
        self.left = 0

    def _leave(self, what: str, why: object) -> None:
        self.left += 1
        print(f"muster: skipped {what}: {why}", file=sys.stderr)

    def _is_chosen(self, queue: str) -> bool:
        if not self._queues:
            return True
        return to_name(queue) in map(to_name, self._queues)

    # ---- from Redis ----

    def from_redis(self) -> None:
        exchange = f"{self._app.conf.control_exchange}.pidbox"
        topic = self._prefix + self._channel._get_publish_topic(exchange, "")
        listeners = self._redis.publish(topic, _PING)
        if listeners:
            raise MusterError("a Celery worker is still connected to Redis and may be holding "
                              "delayed tasks; stop it first")

        lists = self._find_lists()
        self._check_unacknowledged()

        for tag in self._redis.hkeys(self._unacked_key):
            self._move_unacknowledged(tag)
        for key, queue in lists.items():
            self._move_list(key, queue)

    def _find_lists(self) -> dict[bytes, str]:
        """Returns the lists to move, with their queues. Refuses if it would misread a name."""
        lists = {}
        for key in self._layout.keys("list"):
            ends = self._redis.lrange(key, 0, 9) + self._redis.lrange(key, -10, -1)
            tasks = list(_parse_tasks(ends))
            destinations = self._layout.destinations(tasks, any_prefix=True)
            queue = self._layout.queue_of(key, destinations)

            real_queues = self._layout.disguised_queues(queue, destinations)
            if real_queues:
                if self._is_chosen(queue) or self._is_wanted(key, real_queues):
                    _ask_for_app(f"the list {key.decode(errors='replace')!r} holds tasks for the "
                                 f"queue {min(real_queues)!r}, which means they were sent with a "
                                 "different sep, priority_steps or global_keyprefix setting")
            elif self._is_chosen(queue) and (self._queues or tasks):
                lists[key] = queue
        return lists

    def _check_unacknowledged(self) -> None:
        """Refuses if killed workers have left tasks where this move would not look."""
        other_keys = self._layout.keys("hash", "*unacked*") - {self._unacked_key}
        for key in other_keys:
            texts = (_unacknowledged_text(entry) for _, entry in self._redis.hscan_iter(key))
            queues = self._layout.destinations(_parse_tasks(texts), any_prefix=True)
            if self._is_wanted(key, queues):
                _ask_for_app(f"the key {key.decode(errors='replace')!r} holds unacknowledged "
                             "tasks from a worker with a different global_keyprefix or "
                             "unacked_key setting")

    def _is_wanted(self, key: bytes, queues: set[str]) -> bool:
        """Whether the user expects a key with tasks for these queues to be moved."""
        if self._queues and self._layout.is_of_another_app(key):
            return False
        return any(map(self._is_chosen, queues))

    def _move_unacknowledged(self, tag: bytes) -> None:
        """Moves a task that a killed worker held. kombu's restore_by_tag() would drop one that came
        through a topic exchange, since only a worker's channel knows the types of exchanges."""
        entry = self._redis.hget(self._unacked_key, tag) or b""
        text = _unacknowledged_text(entry)
        task = _parse_task(text)
        queues: set[str] = set()
        if task:
            queues = self._layout.destinations([task], any_prefix=False)
        if not queues:
            if not self._queues:
                self._leave_unrouted(task)
            return

        stored = 0
        for queue in filter(self._is_chosen, queues):
            if self._submit(text, queue):
                stored += 1
        self.moved += stored

        if stored == len(queues):
            transaction = self._redis.pipeline()
            transaction.hdel(self._unacked_key, tag)
            transaction.zrem(self._prefix + self._channel.unacked_index_key, tag)
            transaction.execute()

    def _leave_unrouted(self, task: Message | None) -> None:
        if task:
            exchange, routing_key = route_of(task)
            self._leave(f"task {task['headers']['id']}",
                        f"exchange {exchange!r} has no queue bound to routing key {routing_key!r}; "
                        "run this task on a worker that still uses Redis")
        else:
            self._leave("an unacknowledged message", "not a Celery protocol 2 task")

    def _move_list(self, key: bytes, queue: str) -> None:
        left = 0  # the oldest messages are at the list's end, so skipped ones pile up there
        while True:
            texts = self._redis.lrange(key, -left - _PAGE, -left - 1)
            if not texts:
                return

            for text in reversed(texts):
                if self._submit(text, queue):
                    self._redis.lrem(key, -1, text)
                    self.moved += 1
                else:
                    left += 1

    def _submit(self, text: bytes, queue: str) -> bool:
        """Returns whether muster has stored the task."""
        message = _parse_task(text)
        if not message:
            self._leave(f"a message in queue {queue!r}", "not a Celery protocol 2 task")
            return False

        message["queue"] = queue
        priority = muster_priority(self._channel, message, self._app.conf.broker_transport_options)
        try:
            self._store(message, priority)
        except (MusterError, ValueError) as error:
            if getattr(error, "code", "invalid") not in REFUSED_CODES:
                raise
            self._leave(f"task {message['headers']['id']}", error)
            return False
        return True

    def _store(self, message: Message, priority: int) -> None:
        """Both idempotency keys are the same when the move is repeated."""
        task_id = message["headers"]["id"]

        def key_for_reused_id() -> str:
            delivery_tag = message["properties"]["delivery_tag"]
            return key_for(f"{task_id}/{delivery_tag}")

        job = to_job(message, priority)
        submit = Submit(job, message, key_for(task_id), key_for_reused_id)
        sender = Sender(retry_policy_of(self._app), may_spool=False)
        sender.store([submit])
        if submit.is_repeat:
            raise MusterError("the task's idempotency key is already in use by another job")

    # ---- to Redis ----

    def check_default_options(self) -> None:
        """Refuses if the workers that used this Redis would not look where the tasks would go."""
        bindings = self._layout.bindings
        unprefixed = [binding for binding in bindings if not binding.prefix]
        with_same_sep = [binding for binding in unprefixed if binding.sep == self._channel.sep]

        declared = {to_name(binding.queue) for binding in bindings}
        served = {to_name(binding.queue) for binding in unprefixed}
        served_by_priority = {to_name(binding.queue) for binding in with_same_sep}

        for job in chain(find_tasks(state="scheduled"), find_tasks(state="ready")):
            queue = job["queue"]
            if queue not in declared or not self._is_chosen(queue):
                continue
            if queue not in served:
                _ask_for_app(f"queue {queue!r} uses a global_keyprefix in this Redis database")
            if job["priority"] and queue not in served_by_priority:
                _ask_for_app(
                    f"queue {queue!r} uses a different sep setting in this Redis database")

    def to_redis(self) -> None:
        self._check_no_worker_on_muster()

        for job in self._waiting_tasks():
            reason = _reason_to_stay(job)
            if reason:
                self._leave(f"job {job['id']}", reason)
            else:
                self._push(job)
                ask("POST", f"jobs/{job['id']}/cancel")
                self.moved += 1

        self._drop_cancel_handlers()
        self._redis.delete(self._moved_key)

    def _check_no_worker_on_muster(self) -> None:
        for worker in ask("GET", "workers"):
            is_celery = CANCEL_HANDLER in worker["kinds"]
            if is_celery and any(map(self._is_chosen, worker["queues"])):
                raise MusterError(
                    f"worker {worker['name']} is still connected to muster; stop it first")

    def _drop_cancel_handlers(self) -> None:
        """Each cancel has left a job that would mark the moved task as revoked."""
        for handler in find_jobs(kind=CANCEL_HANDLER, state="ready"):
            cancelled_id = json.loads(handler["meta"])["id"]
            if self._redis.sismember(self._moved_key, cancelled_id):
                ask("POST", f"jobs/{handler['id']}/cancel")

    def _waiting_tasks(self) -> Iterator[Job]:
        for state in "scheduled", "ready", "parked":  # in this order, none is missed when it is due
            for job in find_tasks(state=state):
                if self._is_chosen(job["queue"]):
                    yield ask("GET", f"jobs/{job['id']}")  # as it is now, with all its attempts

    def _push(self, job: Job) -> None:
        if self._redis.sismember(self._moved_key, job["id"]):
            return

        message = unpack(job)
        properties = message["properties"]
        properties["delivery_tag"] = job["id"]  # a copy made on the page has its original's tag
        body, encoding = self._channel.encode_body(message["body"], "base64")
        message["body"] = body
        properties["body_encoding"] = encoding

        queue = message.pop("queue")
        priority = self._channel._get_message_priority(message)
        key = self._prefix + self._channel._q_for_pri(queue, priority)

        transaction = self._redis.pipeline()
        transaction.lpush(key, dumps(message))
        transaction.sadd(self._moved_key, job["id"])
        transaction.execute()


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="muster celery",
        description="Moves waiting tasks from Redis to the muster instance at MUSTER_URL, or back. "
                    "Before you run it, stop all workers connected to the source broker.")
    parser.add_argument("command", choices=["move"])

    direction = parser.add_mutually_exclusive_group(required=True)
    direction.add_argument("--from", dest="source", metavar="URL",
                           help="move tasks from this Redis database to muster")
    direction.add_argument("--to", metavar="URL",
                           help="move tasks from muster to this Redis database")

    parser.add_argument("-A", "--app",
                        help="the Celery application to read broker_transport_options from")
    parser.add_argument("-Q", "--queues", type=lambda text: text.split(","),
                        help="move only these queues (comma-separated)")
    return parser


def main(words: Sequence[str]) -> int:
    parser = _build_parser()
    options = parser.parse_args(words)
    url = options.source or options.to
    if not url.startswith(("redis", "sentinel")):
        parser.error("invalid URL; expected a Redis URL such as redis://localhost:6379/0")

    if options.app:
        app = find_app(options.app, imp=import_from_cwd)
    else:
        app = Celery()
    app.set_current()

    try:
        move = Move(app, url, options.queues)
        if options.to and not options.app:
            move.check_default_options()
        if options.source:
            move.from_redis()
        else:
            move.to_redis()
    except (MusterError, *app.connection_for_write(url).connection_errors) as error:
        sys.exit(f"muster: {error}\nIt is safe to rerun the command; no task will be moved twice.")

    print(f"moved {move.moved} tasks, and left {move.left}")
    return 1 if move.left else 0
