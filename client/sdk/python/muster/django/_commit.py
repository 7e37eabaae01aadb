"""Submits that wait for the commit of a transaction."""
from collections.abc import Callable
from typing import Any

from django.db import connections

from .. import Submission, submit_many


def in_transaction() -> Any:
    """The connection that is in a transaction, or None. Of several, the first in DATABASES."""
    return next((one for one in connections.all(initialized_only=True) if one.in_atomic_block),
                None)


class _OnCommit:
    """Each submit has a callback of its own, which Django drops if its savepoint is rolled back."""

    def __init__(self, submission: Submission[Any], stored: Callable[[], None]) -> None:
        self.waiting = [(submission, stored)]
        self.next: _OnCommit | None = None  # certain to be called right after this one

    def __call__(self) -> None:
        waiting, self.waiting = self.waiting, []
        if self.next:
            waiting += self.next.waiting
            self.next.waiting = waiting
            return
        submit_many(submission for submission, _ in waiting)
        for _, stored in waiting:
            stored()


def submit_after(connection: Any, submission: Submission[Any], stored: Callable[[], None]) -> None:
    """Submits that follow each other within the same savepoints share a request."""
    callback = _OnCommit(submission, stored)
    for savepoints, last, *_ in connection.run_on_commit[-1:]:
        if isinstance(last, _OnCommit) and savepoints == set(connection.savepoint_ids):
            last.next = callback
    connection.on_commit(callback)
