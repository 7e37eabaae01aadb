import asyncio
import contextlib
import functools
import logging
import threading

from django.core.cache import caches
from django.db import connections, transaction
from django.db.backends.signals import connection_created
from django.dispatch import receiver
from django.tasks import task
from django.tasks.signals import task_finished, task_started

import muster
from muster.django import on_failure, options
from shop.models import Order

opened, heard, used_caches = [], [], set()


class SoldOut(Exception):
    def __len__(self):  # This makes the exception falsy, as an empty list of errors is.
        return 0


@receiver(connection_created)
def record_new_connection(connection, **_):
    opened.append(connection)


@receiver([task_started, task_finished])
def record_task_signal(task_result, **_):
    connections["default"].cursor()  # Django would refuse this call on the event loop.
    heard.append([task_result.id, task_result.status])


@receiver(task_finished)
def raise_for_marked_order(task_result, **_):
    if task_result.kwargs.get("order") == "breaks the audit":
        raise SoldOut


@task
def echo(value=None, **more):
    logging.getLogger(__name__).info("echoing")
    return [value, more]


@task
def item_of(order):
    return Order.objects.get(pk=order).item


@task(takes_context=True)
async def aitem_of(context, order):
    item = (await Order.objects.aget(pk=order)).item
    return [item, context.task_result.id, threading.current_thread() is threading.main_thread()]


@task
async def aorder(order):
    await Order.objects.acreate(item=order)


@task(takes_context=True)
def flaky(context):
    if context.attempt == 1:
        raise SoldOut("no more")
    return context.attempt


@task
@options(max_attempts=1, group_key=lambda arguments: arguments["user"])
def broken(user):
    raise KeyError(user)


@task(takes_context=True, queue_name="mail")
@options(retry_only=SoldOut)
def ship(context, order, sold_out=False):
    raise SoldOut if sold_out else KeyError(order)


@on_failure(ship)
def note_unshipped(failure, order, **_):
    return Order.objects.create(item=f"{order}: {failure.code}").item


@task
async def aship(order):
    raise muster.Park("closed")


@on_failure(aship)
async def anote_unshipped(failure, order):
    return (await Order.objects.acreate(item=f"{order}: {failure.message}")).item


@task
def unstorable(what):
    circle = []
    circle.append(circle)
    return {"circle": circle, "set": {1}, "nan": float("nan"), "lazy": range(10**15),
            "long": "x" * 2**22}[what]


@task(takes_context=True, priority=10)
def placement(context):
    own = context.task_result.task
    if context.attempt == 1:
        raise SoldOut
    return [own.queue_name, own.priority, own.run_after and own.run_after.isoformat()]


@task
def convert_keys_to_int(counts):
    return {int(key): count for key, count in counts.items()}


def with_client(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function("client", *args, **kwargs)
    return wrapper


@task
@with_client
def charge(client, order):
    return [client, order]


@task
@with_client
async def acharge(client, order):
    await asyncio.sleep(0)
    return [client, order]


@task
@with_client
@options(run_timeout="100ms", max_attempts=1)
async def wait_forever(client):
    await asyncio.Event().wait()


@task
def count_distinct_caches_used():
    used_caches.add(caches["default"])
    return len(used_caches)


@task
def fulfil(order):
    steps = muster.current().steps
    pk = steps.run("save", transaction.atomic(lambda key: Order.objects.create(item=order).pk))
    steps.sleep("cool-off", "1ms")
    return [steps.wait("approved"), steps.call("read", item_of, pk)]


@task
async def afulfil(order):
    async def save(key):
        return (await Order.objects.acreate(item=order)).pk
    steps = muster.current().asteps
    pk = await steps.run("save", save)
    await steps.sleep("cool-off", "1ms")
    return [await steps.wait("approved"), *await steps.call_many("read", [item_of.prepare(pk)])]


@task
@options(retry_only=SoldOut)
def reserve(how):
    def work(key):
        raise SoldOut if how == "sold out" else KeyError(how)
    with transaction.atomic() if how == "in a transaction" else contextlib.nullcontext():
        with contextlib.suppress(BaseException):
            muster.current().steps.run("reserve", work)


@muster.job
async def acount_orders():
    return await Order.objects.acount()


@muster.job
def count_db_connections():
    return [len(opened), sum(one.connection is not None for one in opened)]


@muster.job
def signals_of(id):
    return [status for one, status in heard if one == id]


@task
@options(after_commit=False)
def report():
    pass
