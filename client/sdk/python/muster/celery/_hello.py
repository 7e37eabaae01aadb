"""The hello, in which a Celery worker tells muster what it runs. See proto/CHANNEL.md."""
import os
from typing import Any

from .._worker.channel import Line
from ._answers import milliseconds
from ._control import CHANGES_QUEUES, control_kind, control_queue
from ._envelope import to_name
from ._jobs import CANCEL_HANDLER
from ._link import Link
from ._publish import LONGEST_RUN

TASKS_MAX = 1022  # a hello has up to 1,024 kinds, and two of them are not tasks
QUEUES_MAX = 255  # besides the control queue
_MAX_SILENCE = 300  # seconds


def _silence_limit(options: dict[str, Any]) -> Line:
    visibility_timeout = float(options.get("visibility_timeout") or "inf")
    if visibility_timeout <= _MAX_SILENCE:
        return {"max_silence": milliseconds(visibility_timeout)}
    return {"max_silence_floor": milliseconds(_MAX_SILENCE)}


def own_control_kind(queue: str, hostname: str, link: Link) -> str:
    # A process ID tells apart workers with the same name. All processes of one muster-worker must
    # send the same hello, so they use their parent's.
    process = os.getpid() if link.has_child else os.getppid()
    suffix = CHANGES_QUEUES if link.can_change_queues else ""
    return f"{control_kind(queue, hostname)}{process}{suffix}"


def _task_kinds(consumer: Any) -> list[str]:
    if not consumer.task_consumer.queues:
        return []
    return [to_name(task) for task in consumer.app.tasks] + [CANCEL_HANDLER]


def build_hello(consumer: Any, link: Link, queues: tuple[str, ...]) -> Line:
    """A worker that has cancelled all its queues still names one, but no tasks.

    Without a queue, it would lose the slots of its running tasks, and have none left for commands.
    """
    conf = consumer.app.conf
    options = conf.broker_transport_options
    kinds = _task_kinds(consumer)
    hello = {
        "hello": 1,
        "kinds": kinds,
        "queues": [to_name(queue) for queue in queues],
        "slots": consumer.controller.max_concurrency or consumer.pool.limit,
        "strict": options.get("queue_order_strategy") == "priority",
        "drain_timeout": LONGEST_RUN,  # a warm shutdown waits for every task
        "updates": True,
        **_silence_limit(options),
    }

    queue = control_queue(conf.control_exchange)
    if conf.worker_enable_remote_control:
        kinds.append(own_control_kind(queue, consumer.hostname, link))
        hello["queue_slots"] = {queue: 1}
    elif not kinds:
        kinds.append(queue)  # a hello needs a kind, and no job has this one
    return hello
