"""Treats the connections to databases and caches around a job as a server does around a request."""
import asyncio
import logging
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

from asgiref.sync import SyncToAsync, ThreadSensitiveContext, sync_to_async
from django.core.cache import caches
from django.db import close_old_connections, connections, reset_queries

from .._config import Hook
from .._worker.run import Run

_POOL_SIZE = 4  # psycopg's default


class Connections(Hook):
    def __init__(self) -> None:
        self._idle_caches: list[dict[str, Any]] = []

    @contextmanager
    def run(self, run: Run) -> Iterator[None]:
        """Lends the job cache connections, and closes old database connections around it.

        Django keeps caches in context variables, so each job would otherwise open new ones.
        """
        try:
            own = self._idle_caches.pop()
        except IndexError:
            own = {alias: caches.create_connection(alias) for alias in caches}
        for alias, cache in own.items():
            caches[alias] = cache
        reset_queries()
        close_old_connections()
        try:
            yield
        finally:
            self._idle_caches.append(own)
            close_old_connections()


@asynccontextmanager
async def dedicated_sync_thread() -> AsyncIterator[None]:
    """Gives the job's sync_to_async() calls a thread of their own, as in an ASGI request.

    The ORM then has separate connections for each job.
    """
    async with ThreadSensitiveContext() as context:
        try:
            yield
        finally:
            if context in SyncToAsync.context_to_thread_executor:  # the job has used its thread
                closed = asyncio.create_task(sync_to_async(connections.close_all)())
                while not closed.done():  # or the context's exit would block the loop to join it
                    with suppress(asyncio.CancelledError):
                        await asyncio.wait([closed])
                closed.result()


def warn_of_small_pools(slots: int) -> None:
    for alias, database in connections.settings.items():
        if pool := database["OPTIONS"].get("pool"):
            sizes = pool if isinstance(pool, dict) else {}
            if (size := sizes.get("max_size") or sizes.get("min_size") or _POOL_SIZE) < slots:
                logging.getLogger("muster").warning(
                    "the connection pool for database %r is too small (size %d for %d slots), "
                    "so jobs will wait and may time out; increase its max_size or reduce --slots",
                    alias, size, slots)
