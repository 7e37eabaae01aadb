"""Submits and signals that wait until every transaction around them has committed."""
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from itertools import count, pairwise
from typing import Any

from django.db import connections

from .._backend import current_backend
from .._client import Submission, Submitted, submit_now, waits_for_commit
from .._current import running
from .._errors import MusterError, SubmitManyError
from .._worker.run import state_of
from ._precheck import check_options_and_size
from ._sql import try_insert, wants_sql

_IN_ERROR = 3  # a status of transactions in libpq
_clock = count(1)  # orders submits and savepoints


def connections_in_atomic() -> list[Any]:
    """The connections that are in an atomic block."""
    return [one for one in connections.all(initialized_only=True) if one.in_atomic_block]


@dataclass
class _Signal:
    job_id: str
    body: dict[str, Any]


@dataclass
class _Pending:
    request: Submission[Any] | _Signal
    on_stored: Callable[[Submitted[Any]], None]
    uncommitted: set[str]  # aliases of databases
    made_at: int
    is_waiting: bool = True  # neither sent nor rolled back


class _Callback:
    """The on_commit() callback of one submit or signal, and one database.

    Django drops it if its atomic block is rolled back.
    """

    def __init__(self, pending: _Pending, connection: Any) -> None:
        self.pending, self.connection = pending, connection
        self.group = [self]  # neighbours within the same savepoints share a request

    def __call__(self) -> None:
        if self.connection.in_atomic_block:  # a TestCase simulates the commit, for all databases
            self.pending.uncommitted.clear()
        group, self.group[:] = self.group[:], []
        _record_commit_and_send(group)


def _record_commit_and_send(callbacks: Iterable[_Callback], earlier: Sequence[Any] = ()) -> None:
    """Records a commit, and sends what waits for no other database.

    An error also has the `earlier` results, from the error of this commit that it replaces.
    """
    due = []
    for callback in callbacks:
        pending = callback.pending
        pending.uncommitted.discard(callback.connection.alias)
        if pending.is_waiting and not pending.uncommitted:
            pending.is_waiting = False
            due.append(pending)
    with ExitStack() as afterwards:  # sends each signal, even if something before it is refused
        for signal in reversed([each.request for each in due if isinstance(each.request, _Signal)]):
            afterwards.callback(current_backend().send_signal, signal.job_id, signal.body)
        _send_submits(due, earlier)


def _send_submits(due: list[_Pending], earlier: Sequence[Any]) -> None:
    jobs = [(each.request, each.on_stored) for each in due if isinstance(each.request, Submission)]
    results: Sequence[Any] = ()
    try:
        if submissions := [submission for submission, _ in jobs]:
            results = try_insert(submissions, []) or submit_now(submissions)
    except SubmitManyError as error:
        results = error.results
        raise SubmitManyError([*earlier, *results]) from None
    finally:
        for (_, on_stored), sent in zip(jobs, results):
            if isinstance(sent, Submitted):
                on_stored(sent)


class _ConnectionWatcher:
    """Wraps the methods of a connection after which on_commit() alone would be wrong."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._savepoints: dict[str, int] = {}  # when they were made
        self._wrapped = {}
        for name in "savepoint", "savepoint_rollback", "commit", "run_and_clear_commit_hooks":
            self._wrapped[name] = getattr(connection, name)
            setattr(connection, name, getattr(self, name))

    def _pending_callbacks(self) -> list[_Callback]:
        return [one for _, one, *_ in self._connection.run_on_commit if isinstance(one, _Callback)]

    def _drop_pending(self, since: int) -> None:
        for callback in self._pending_callbacks():
            if callback.pending.made_at > since:
                callback.pending.is_waiting = False

    def savepoint(self) -> Any:
        name = self._wrapped["savepoint"]()
        self._savepoints[name] = next(_clock)
        return name

    def savepoint_rollback(self, name: str) -> None:
        """Drops later requests. Django does that only for the savepoint of an atomic block."""
        self._drop_pending(since=self._savepoints.get(name, 0))
        self._wrapped["savepoint_rollback"](name)

    def commit(self) -> None:
        """PostgreSQL silently rolls back after an error that the application has caught.

        And without autocommit, Django calls the callbacks late or never.
        """
        info = getattr(self._connection.connection, "info", None)
        if getattr(info, "transaction_status", None) == _IN_ERROR:
            self._drop_pending(since=0)
        self._wrapped["commit"]()
        self._savepoints.clear()
        if not self._connection.commit_on_exit:
            _record_commit_and_send(self._pending_callbacks())

    def run_and_clear_commit_hooks(self) -> None:
        """Runs Django's callbacks. Ours run even if another raises, when Django drops the rest."""
        ours, earlier = self._pending_callbacks(), []
        for (place, first, *_), (other, second, *_) in pairwise(self._connection.run_on_commit):
            if isinstance(first, _Callback) and isinstance(second, _Callback) and place == other:
                second.group = first.group
                second.group.append(second)
        try:
            self._wrapped["run_and_clear_commit_hooks"]()
        except SubmitManyError as error:
            earlier = error.results
            raise
        finally:
            _record_commit_and_send(ours, earlier)


def send_after_commit(transactions: list[Any], request: Submission[Any] | _Signal,
                      on_stored: Callable[[Submitted[Any]], None] = lambda sent: None) -> None:
    """Sends when all the transactions have committed. For a job, it then calls `on_stored`."""
    pending = _Pending(request, on_stored, {one.alias for one in transactions}, next(_clock))
    for connection in transactions:
        if not hasattr(connection, "muster_watcher"):
            connection.muster_watcher = _ConnectionWatcher(connection)
        connection.on_commit(_Callback(pending, connection))


class _Deferred(Submitted[Any]):
    """What a submit returns in a transaction. It gets its fields when the job is stored."""

    __eq__, __hash__, __repr__ = object.__eq__, object.__hash__, object.__repr__

    def __init__(self) -> None:
        pass

    def __getattr__(self, name: str) -> Any:
        if name not in self.__dataclass_fields__:
            raise AttributeError(name)
        if sent := vars(self).get("_sent"):  # a job from the spool or SQL says why it has no ID
            return getattr(sent, name)
        raise MusterError(f"a job submitted with after_commit has no {name} until the transaction "
                          "commits; read it in transaction.on_commit()", "wrong_state")

    def _fill(self, sent: Submitted[Any]) -> None:
        vars(self).update(vars(sent), _sent=sent)


def join_transaction(submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
    """Inserts the jobs or makes them wait. It returns an empty list if they are to be sent now."""
    if not any(waits_for_commit(each) or wants_sql(each) for each in submissions):
        return []
    return try_insert(submissions, connections_in_atomic()) or _defer_in_transaction(submissions)


def _transactions_to_wait_for() -> list[Any]:
    run = running.get(None)  # a job ignores those of its test
    return [] if run and not state_of(run).own_transactions() else connections_in_atomic()


def defer_signal(job_id: str, body: dict[str, Any]) -> bool:
    """Makes the signal wait for the commit. Outside of a transaction, it only returns False."""
    if transactions := _transactions_to_wait_for():
        send_after_commit(transactions, _Signal(job_id, body))
    return bool(transactions)


def _defer_in_transaction(submissions: list[Submission[Any]]) -> list[Submitted[Any]]:
    """Makes the jobs wait for the commit. Outside of a transaction, it returns an empty list."""
    if not (transactions := _transactions_to_wait_for()):
        return []
    for each in submissions:
        check_options_and_size(each)
    deferred = [_Deferred() for _ in submissions]
    for each, sent in zip(submissions, deferred):
        send_after_commit(transactions, replace(each, options=dict(each.options)), sent._fill)
    return [*deferred]
