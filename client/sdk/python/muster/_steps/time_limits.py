"""Finds the wait_for() and timeout() around a step, for which asyncio has no function.

A replay lets the same limit expire at once, so that asyncio itself raises what it raised before.
A limit that is not found only makes the replay wait for it.
"""
import asyncio
import gc
from collections.abc import Callable, Iterator
from functools import partial
from types import MethodType
from typing import Any, NamedTuple

from .._concurrency import list_awaiting_coroutines
from .journal import Task


class TimeLimit(NamedTuple):
    is_expiring: bool
    expire: Callable[[], None]


def _old_wait_for_locals(coroutine: Any) -> dict[str, Any]:
    """Before Python 3.12, wait_for() has no Timeout, and runs its argument as another task."""
    names = coroutine.cr_frame.f_locals if coroutine.cr_code is asyncio.wait_for.__code__ else {}
    return dict(names) if "timeout_handle" in names else {}


def list_owners(task: Task | None) -> list[Task]:
    """Returns the task, the one whose wait_for() has made it, and so on."""
    if task is None:
        return []
    owners = (other for other in asyncio.all_tasks() for one in list_awaiting_coroutines(other)
              if _old_wait_for_locals(one).get("fut") is task)
    return [task, *list_owners(next(owners, None))]


def _find_limits(coroutine: Any) -> Iterator[TimeLimit]:
    if waiter := _old_wait_for_locals(coroutine).get("waiter"):
        yield TimeLimit(waiter.done() and not waiter.cancelled(), partial(waiter.set_result, None))
    for held in gc.get_referents(coroutine):  # `async with` holds the manager or its __aexit__
        limit: Any = held.__self__ if type(held) is MethodType else held
        if type(limit) is getattr(asyncio, "Timeout", None):
            yield TimeLimit("expiring" in repr(limit), partial(limit.reschedule, 0))


async def list_limits(task: Task | None, handler: Task | None) -> list[TimeLimit]:
    """Returns the limits around a suspended task, and then those in the handler's own task."""
    return [limit for each in dict.fromkeys([*list_owners(task), handler])
            for one in list_awaiting_coroutines(each) for limit in _find_limits(one)]
