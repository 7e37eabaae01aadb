"""Lets async code make blocking calls to muster."""
import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, ParamSpec, TypeVar

from .outbox import get_outbox

P = ParamSpec("P")
R = TypeVar("R")


async def run_in_thread(function: Callable[..., R], *args: object) -> R:
    """Runs a blocking call in the library's threads.

    An outage of muster would fill the event loop's own executor.
    """
    return await asyncio.wrap_future(get_outbox().threads.submit(function, *args))


def make_async_twin(function: Callable[P, R]) -> Callable[P, Coroutine[Any, Any, R]]:
    async def call_in_thread(*args: P.args, **kwargs: P.kwargs) -> R:
        return await run_in_thread(lambda: function(*args, **kwargs))
    return call_in_thread
