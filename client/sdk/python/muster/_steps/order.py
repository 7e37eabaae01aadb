"""Makes run() steps return in the same order in every run: by their stored end, then by number.

TypeScript's steps/order.ts and Ruby's steps/order.rb work alike. See docs/reference/steps.md.
"""
import math
import threading
from bisect import insort
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from operator import attrgetter
from typing import Any, Protocol

Row = dict[str, Any]  # a step, as muster's JSON has it

KEYS_ROW = "muster.keys"  # left by `muster retry --new-keys`; no handler reaches it

_TICK = 0.002  # seconds; long enough for the broker's clock to show another millisecond
_PATIENCE = 500  # ticks to wait for a stored step that the handler has not reached
_HEAD_START = 5  # ticks in which a thread can use its step's value before the next step returns
_TOO_LATE = ("this step was reached too late during replay, "
             "so steps may return in a different order than in earlier runs; "
             "if this is not due to a code change, move slow work and locking inside steps")


class Waiter(Protocol):
    """Blocks a thread, or suspends a task."""

    def is_run_over(self) -> bool: ...

    def log_step(self, name: str, news: str) -> None: ...

    async def pause(self, seconds: float) -> None: ...

    async def await_future(self, future: Future[None]) -> None: ...

    async def let_tasks_run(self) -> None: ...


class _Turn:
    """A step that has ended, and has not yet returned in this run."""

    def __init__(self, row: Row, is_new: bool) -> None:
        self.row = row
        self.is_new = is_new  # it has ended in this run
        self.is_reached = False
        self.key = row["ended_at"], int(row["origin"].rpartition(".")[2])
        self.returned: Future[None] | None = None  # made when another step waits for this one

    def overlaps(self, earlier: "_Turn | None") -> bool:
        return earlier is not None and self.row["started_at"] < earlier.row["ended_at"]


def _takes_turn(row: Row) -> bool:
    return bool(row["type"] == "run" and row["state"] != "open" and row["name"] != KEYS_ROW)


class StepOrder:
    def __init__(self) -> None:
        self.returns = 0  # how many steps have had their turn
        self._turns: dict[str, _Turn] = {}
        self._writes: set[object] = set()
        self._queue: list[_Turn] = []
        self._skipped: list[_Turn] = []  # not reached in time, perhaps because the code has changed
        self._first_late: _Turn | None = None  # was skipped, and then reached
        self._patience = _PATIENCE
        self._last_returned: _Turn | None = None
        # The thread and the task that got the last value, until they begin another step.
        self._receiver: tuple[threading.Thread, object] | None = None
        self._lock = threading.Lock()

    def is_busy(self) -> bool:
        """Whether the next step is about to return, or was running now in an earlier run."""
        turn = self._next_turn()
        return turn is not None and (turn.is_reached or turn.overlaps(self._last_returned))

    def load(self, rows: list[Row]) -> None:
        with self._lock:
            self._enqueue(_Turn(row, is_new=False) for row in rows if _takes_turn(row))

    def begin_step(self, task: object) -> None:
        with self._lock:
            if self._receiver == (threading.current_thread(), task):
                self._receiver = None

    def track_write(self, write: Callable[[], Row]) -> Row:
        """Gives the step a turn if this write ends it."""
        self._writes.add(write)
        try:
            row = write()
            with self._lock:
                if _takes_turn(row) and row["name"] not in self._turns:
                    self._enqueue([_Turn(row, is_new=True)])
            return row
        finally:
            self._writes.remove(write)

    async def await_turn(self, name: str, others_are_running: bool, waiter: Waiter) -> None:
        """Waits until the step may return, after which the caller must call end_turn()."""
        with self._lock:
            if not (turn := self._turns.get(name)):
                return
            turn.is_reached = True
            if turn in self._skipped:  # if one comes after all, so may the others
                self._enqueue(self._skipped)
                self._skipped = []
                self._first_late = self._first_late or turn
        if turn is self._first_late:
            waiter.log_step(name, _TOO_LATE)
        if turn.is_new and others_are_running:
            await waiter.pause(_TICK)  # any write that begins after this gets a later time
            writes = self._writes.copy()
            while self._next_turn() is not turn:  # so that only one step polls
                await self._await_earlier_step(turn, waiter)
            while writes & self._writes:
                await waiter.pause(_TICK)
        while self._next_turn() is not turn:
            await self._await_earlier_step(turn, waiter)
        if self._receiver:
            await self._give_head_start(waiter)

    def end_turn(self, name: str, task: object) -> None:
        with self._lock:
            if not (turn := self._turns.pop(name, None)):
                return
            (self._queue if turn in self._queue else self._skipped).remove(turn)
            self.returns += 1
            self._last_returned, self._receiver = turn, (threading.current_thread(), task)
        if turn.returned:
            turn.returned.set_result(None)

    async def await_quiet(self, waiter: Waiter) -> None:
        while self.is_busy():
            await self._await_next_or_skip(waiter)

    def _next_turn(self) -> _Turn | None:
        with self._lock:
            return self._queue[0] if self._queue else None

    def _enqueue(self, turns: Iterable[_Turn]) -> None:
        for turn in turns:
            self._turns[turn.row["name"]] = turn
            insort(self._queue, turn, key=attrgetter("key"))

    async def _await_earlier_step(self, turn: _Turn, waiter: Waiter) -> None:
        with self._lock:
            earlier = reversed(self._queue[:self._queue.index(turn)])
            reached = next((one for one in earlier if one.is_reached), None)
            if reached and not reached.returned:
                reached.returned = Future()
                reached.returned.set_running_or_notify_cancel()  # a waiter cannot cancel it now
        if reached and reached.returned:
            await waiter.await_future(reached.returned)
        else:
            await self._await_next_or_skip(waiter)

    async def _await_next_or_skip(self, waiter: Waiter) -> None:
        """Waits for the handler to reach the next step. A wait in vain halves the following one."""
        turn = self._next_turn()
        for _ in range(self._patience):
            await waiter.pause(_TICK)
            if not turn or turn.is_reached or turn is not self._next_turn():
                return
            if waiter.is_run_over():
                break
        with self._lock:
            self._patience = math.ceil(self._patience / 2)
            while self._queue and not self._queue[0].is_reached:
                self._skipped.append(self._queue.pop(0))

    async def _give_head_start(self, waiter: Waiter) -> None:
        """Lets the branch that got the last value act on it."""
        await waiter.let_tasks_run()
        for _ in range(_HEAD_START):
            thread, _task = self._receiver or (None, None)
            if not thread or thread is threading.current_thread() or not thread.is_alive():
                return
            await waiter.pause(_TICK)
