"""shop.py in pools whose children do not share the worker's descriptors."""
import logging
import multiprocessing
import os
from concurrent.futures import ProcessPoolExecutor

import billiard
from celery import signals
from celery.concurrency.base import BasePool
from celery.concurrency.prefork import process_initializer
from shop import app

app.conf.worker_proc_alive_timeout = 120


@signals.worker_init.connect
def choose_start_method(**_):
    """Does what worker_pool_start_method does since Celery 5.7."""
    os.environ["FORKED_BY_MULTIPROCESSING"] = "1"
    billiard.set_start_method(os.environ.get("START_METHOD", "spawn"), force=True)


def prepare_child():
    process_initializer(app, "custom@test")


class CustomPool(BasePool):
    """It does not use billiard, and reports a task's start only at its end."""

    uses_semaphore = True

    def on_start(self):
        self.children = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), prepare_child)

    def on_stop(self):
        self.children.shutdown()

    def on_apply(self, target, args, kwargs, callback, accept_callback, **_):
        def report(future):
            accept_callback(os.getpid(), 1)
            self.options["semaphore"].release()
            callback(future.result())

        future = self.children.submit(target, *args, **kwargs)
        future.add_done_callback(report)
        return future


def take_free_descriptors():
    """They stay open, like the connections of a database pool."""
    for _ in range(64):
        os.open("export", os.O_WRONLY | os.O_CREAT | os.O_APPEND)


@app.task(name="shop.export", bind=True)
def export(self):
    take_free_descriptors()
    logging.warning("export %s", self.request.retries)
    if not self.request.retries:
        raise self.retry(countdown=0)


@app.task(name="shop.export_in_daemon")
def export_in_daemon():
    if not os.fork():
        os.closerange(3, 64)
        take_free_descriptors()
        logging.warning("detached")
        os._exit(0)
    os.wait()
