"""Runs billing.py as Celery tasks. $LOGGING may hold the application's dictConfig() as JSON."""
import json
import logging.config
import os
import sys

import billing
from celery import Celery, signals
from celery.exceptions import Reject
from celery.utils.log import get_task_logger

app = Celery("shop", broker="muster.broker://")
charge = app.task(billing.plain, name="charge")  # its name does not tell its module


def set_up_logging(**_):
    logging.config.dictConfig(json.loads(os.environ["LOGGING"]))


if "LOGGING" in os.environ:
    getattr(signals, os.environ["LOGGING_SIGNAL"]).connect(set_up_logging)


@app.task(autoretry_for=(Exception,), max_retries=1, default_retry_delay=0)
def bill(way):
    getattr(billing, way)()


@app.task(bind=True)
def handle(task, how):
    get_task_logger(__name__).warning("handling with %s", how)
    print("printed by the task")
    if how == "apply":
        charge.apply()
        return
    if how == "poll":
        raise task.retry(countdown=3600)
    try:
        billing.plain()
    except KeyError as error:
        if how == "reject":
            raise Reject(error)
        if how == "wrap":
            raise task.retry(exc=ValueError("not ready"), countdown=3600)
        if how == "hide":
            raise Reject(ValueError("not ready")) from None
        if how == "exit":
            sys.exit(3)
        if how == "quiet retry":
            task.retry(countdown=3600, throw=False)
            return
        raise task.retry(countdown=3600)
