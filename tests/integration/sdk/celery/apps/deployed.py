"""shop.py, with notes on what it hears of a deploy."""
import os

from celery import signals
from notes import note, remember_shutdown
from shop import app  # noqa: F401

signals.worker_shutting_down.disconnect(remember_shutdown)


@signals.beat_init.connect
def note_beat(**_):
    note("beat", os.getpid())


@signals.worker_ready.connect
def note_ready(**_):
    note("ready", os.getpid())


@signals.worker_shutting_down.connect
def note_shutdown(how, **_):
    note("stopping", how, os.getpid())
