"""A job that reports in a loop does not keep the others from the locks that they share."""
import json
import logging
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

from muster._current import running
from muster._worker.channel import Channel
from muster._worker.fair_lock import FairLock
from muster._worker.worker import _JobLogHandler

PATIENCE = 30  # seconds


def start_waiting_thread(lock, target):
    """Returns the thread once it is in the lock's queue."""
    last_turn, deadline = lock._last_turn, time.monotonic() + PATIENCE
    thread = threading.Thread(target=target, daemon=True)
    thread.start()
    while lock._last_turn is last_turn:
        assert time.monotonic() < deadline, "the thread has not asked for the lock"
        thread.join(0.001)
    return thread


def test_a_waiting_report_is_sent_before_the_next_one_of_a_busy_job():
    ours, theirs = socket.socketpair()
    channel = Channel(ours)

    def log_twice():
        for _ in range(2):
            channel.send_report({"token": "busy", "log": "x" * (8 << 20)})

    with ours, theirs, theirs.makefile() as worker:
        busy = threading.Thread(target=log_twice, daemon=True)
        busy.start()
        theirs.recv(1, socket.MSG_PEEK)  # the first line has begun, and does not fit
        short = start_waiting_thread(channel._send_lock,
                                     lambda: channel.send_report({"token": "short"}))
        assert [json.loads(next(worker))["token"] for _ in range(3)] == ["busy", "short", "busy"]
        short.join()
        busy.join()


def test_waiting_threads_go_first_but_a_nested_call_does_not_wait():
    lock, order = FairLock(), []

    def let_others_wait():
        start_waiting_thread(lock, lambda: lock.call(lambda: order.append("first")))
        start_waiting_thread(lock, lambda: lock.call(lambda: order.append("second")))
        lock.call(lambda: order.append("nested"))

    lock.call(let_others_wait)
    lock.call(lambda: order.append("again"))
    assert order == ["nested", "first", "second", "again"]


def test_two_jobs_log_at_once():
    handler, both_inside = _JobLogHandler(), threading.Barrier(2, timeout=PATIENCE)
    arrivals = []

    def log_in_job(text):
        running.set(SimpleNamespace(log=lambda _: arrivals.append(both_inside.wait())))
        handler.handle(logging.makeLogRecord({"msg": text}))

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(log_in_job, "ab"))
    assert len(arrivals) == 2
