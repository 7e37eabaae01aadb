"""`muster celery move`: moves waiting tasks from Redis to muster, or back. It never runs or decodes
a task, and an interrupted move can be repeated."""
import argparse
import base64
import json
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from celery import Celery
from celery.app.utils import find_app
from celery.utils.imports import import_from_cwd
from kombu.utils.json import dumps, loads
from redis import Redis

from .._errors import MusterError
from .._failure import REFUSED_CODES
from ._envelope import JSON_CONTENT, Message, to_name, unpack
from ._jobs import CANCEL_HANDLER, Job, ask, find_jobs, find_tasks, was_interrupted
from ._publish import SubmitTries, key_for, to_job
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
        return message if message["headers"]["task"] and message["headers"]["id"] else None
    except (ValueError, LookupError, TypeError, AttributeError):
        return None


class Move:
    def __init__(self, app: Any, url: str, queues: list[str] | None) -> None:
        self._app, self._queues = app, queues
        self._channel = app.connection_for_write(url).channel()
        self._redis = Redis(connection_pool=self._channel.pool)  # this one prefixes no keys
        self._prefix = self._channel.global_keyprefix
        self._moved_key = f"{self._prefix}muster.moved"
        self.moved = self.left = 0

    def _leave(self, what: str, why: object) -> None:
        self.left += 1
        print(f"muster: {what} stays: {why}", file=sys.stderr)

    def _is_chosen(self, queue: str) -> bool:
        return not self._queues or to_name(queue) in map(to_name, self._queues)

    # ---- from Redis ----

    def from_redis(self) -> None:
        exchange = f"{self._app.conf.control_exchange}.pidbox"
        topic = self._prefix + self._channel._get_publish_topic(exchange, "")
        if self._redis.publish(topic, _PING):  # it returns the number of listeners
            raise MusterError("a Celery worker is still connected to Redis, and holds the delayed "
                              "tasks; stop it first")
        steps = "|".join(map(str, self._channel.priority_steps))
        key_form = re.compile(
            f"{re.escape(self._prefix)}(.+?)(?:{re.escape(self._channel.sep)}(?:{steps}))?", re.S)
        self._restore_unacknowledged()
        for key in self._redis.scan_iter(count=1000, _type="list"):
            parts = key_form.fullmatch(key.decode(errors="replace"))
            if parts and self._is_chosen(parts[1]) and (self._queues or self._has_tasks(key)):
                self._move_list(key, parts[1])

    def _has_tasks(self, key: bytes) -> bool:
        ends = self._redis.lrange(key, 0, 9) + self._redis.lrange(key, -10, -1)
        return any(map(_parse_task, ends))

    def _restore_unacknowledged(self) -> None:
        """Puts back what killed workers held, as Celery would after its visibility_timeout."""
        for tag in self._redis.hkeys(self._prefix + self._channel.unacked_key):
            self._channel.qos.restore_by_tag(tag)

    def _move_list(self, key: bytes, queue: str) -> None:
        left = 0  # the oldest are at the list's end, where those that stay gather
        while texts := self._redis.lrange(key, -left - _PAGE, -left - 1):
            for text in reversed(texts):
                if self._submit(text, queue):
                    self._redis.lrem(key, -1, text)
                    self.moved += 1
                else:
                    left += 1

    def _submit(self, text: bytes, queue: str) -> bool:
        if not (message := _parse_task(text)):
            self._leave(f"a message in {queue}", "it is not a task of protocol 2")
            return False
        message["queue"], task_id = queue, message["headers"]["id"]
        priority = muster_priority(self._channel, message, self._app.conf.broker_transport_options)
        try:
            job = to_job(message, priority)
            # Both keys are the same when the move is repeated. The second is for a reused ID.
            for key in task_id, f"{task_id}/{message['properties']['delivery_tag']}":
                submit = SubmitTries(job, message, key_for(key), may_spool=False)
                if submit.store(wait_forever=False):
                    return True
            raise MusterError("another job has its key")
        except (MusterError, ValueError) as error:
            if getattr(error, "code", "invalid") not in REFUSED_CODES:
                raise
            self._leave(f"task {task_id}", error)
            return False

    # ---- to Redis ----

    def to_redis(self) -> None:
        for worker in ask("GET", "workers"):
            if CANCEL_HANDLER in worker["kinds"] and any(map(self._is_chosen, worker["queues"])):
                raise MusterError(f"the worker {worker['name']} is still on muster; stop it first")
        for job in self._waiting_tasks():
            if '"[hidden]"' in json.dumps([job["args"], job["checkpoint"]]):
                self._leave(f"job {job['id']}", "it has hidden values; use a web without --hide")
            elif (job["waits"] or {}).get("reason") == "restart":
                self._leave(f"job {job['id']}", "it may have been running when the broker went "
                            "down; repeat this command after the broker's restart-grace")
            elif job["state"] == "parked" or was_interrupted(job["attempts"]):
                self._leave(f"job {job['id']}", "it has failed, or may have started; decide on "
                            "the page whether to retry it")
            else:
                self._push(job)
                ask("POST", f"jobs/{job['id']}/cancel")
                self.moved += 1
        # Each cancel has left a job that would mark the task as revoked.
        for handler in find_jobs(kind=CANCEL_HANDLER, state="ready"):
            if self._redis.sismember(self._moved_key, json.loads(handler["meta"])["id"]):
                ask("POST", f"jobs/{handler['id']}/cancel")
        self._redis.delete(self._moved_key)

    def _waiting_tasks(self) -> Iterator[Job]:
        for state in "scheduled", "ready", "parked":  # in this order, none is missed when it is due
            for job in find_tasks(state=state):
                if self._is_chosen(job["queue"]):
                    yield ask("GET", f"jobs/{job['id']}")  # as it is now, with all its attempts

    def _push(self, job: Job) -> None:
        if self._redis.sismember(self._moved_key, job["id"]):
            return
        message = unpack(job)
        message["properties"]["delivery_tag"] = job["id"]  # a copy from the page has its original's
        message["body"], message["properties"]["body_encoding"] = self._channel.encode_body(
            message["body"], "base64")
        key = self._channel._q_for_pri(message.pop("queue"),
                                       self._channel._get_message_priority(message))
        transaction = self._redis.pipeline()
        transaction.lpush(self._prefix + key, dumps(message)).sadd(self._moved_key, job["id"])
        transaction.execute()


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="muster celery", description="Moves waiting tasks from Redis to the muster at "
        "MUSTER_URL, or back. Stop the workers on the side that the tasks leave.")
    parser.add_argument("command", choices=["move"])
    direction = parser.add_mutually_exclusive_group(required=True)
    direction.add_argument("--from", dest="source", metavar="URL", help="the Redis to empty")
    direction.add_argument("--to", metavar="URL", help="the Redis to go back to")
    parser.add_argument("-A", "--app", help="the application, for its broker_transport_options")
    parser.add_argument("-Q", "--queues", type=lambda text: text.split(","), help="only these")
    options = parser.parse_args(words)
    if not (url := options.source or options.to).startswith(("redis", "sentinel")):
        parser.error("the URL must be that of a Redis, such as redis://localhost:6379/0")
    app = find_app(options.app, imp=import_from_cwd) if options.app else Celery()
    app.set_current()
    try:
        move = Move(app, url, options.queues)
        move.from_redis() if options.source else move.to_redis()
    except (MusterError, *app.connection_for_write(url).connection_errors) as error:
        sys.exit(f"muster: {error}\nRepeat the command; no task is moved twice.")
    print(f"moved {move.moved} tasks, and left {move.left}")
    return 1 if move.left else 0
