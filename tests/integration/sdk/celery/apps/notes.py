"""How the applications tell a test what they have seen, wait for it, and stop for it."""
import json
import os
import sys
import time

from celery import signals
from celery.worker import state


def note(topic, *values):
    with open("notes", "a", encoding="utf-8") as file:
        file.write(json.dumps([topic, *values], default=repr) + "\n")


def has_note(topic, *values):
    with open("notes", encoding="utf-8") as file:
        return json.dumps([topic, *values]) + "\n" in file


def until(condition):
    deadline = time.monotonic() + 120
    while not (value := condition()):
        assert time.monotonic() < deadline, "it has not happened"
        time.sleep(0.02)
    return value


def await_gate(name):
    until(lambda: os.path.exists(name))


@signals.worker_shutting_down.connect
def remember_shutdown(how, exitcode, **_):
    """Celery 5.2 stops by raising from its signal handler, and Python drops the exception if a
    finalizer or a fork hook is running. Newer versions set this flag themselves, and so does muster
    for the default pool."""
    if "-P" in sys.argv:
        setattr(state, "should_stop" if how == "Warm" else "should_terminate", exitcode)
