"""A Django project whose default database is also muster's store."""
from concurrent.futures import ThreadPoolExecutor

import django
import muster
from django.conf import settings
from django.db import transaction

POSTGRES = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}
settings.configure(
    MUSTER_SQL_DATABASE="default", INSTALLED_APPS=["muster.django"], ROOT_URLCONF="cases",
    ALLOWED_HOSTS=["*"], TASKS={"default": {"BACKEND": "muster.django.Backend"}},
    DATABASES={"default": POSTGRES | {"ATOMIC_REQUESTS": True}, "observer": {**POSTGRES},
               "without_schema": POSTGRES | {"NAME": "template1"},
               "without_right": POSTGRES | {"USER": "stranger"},
               "other": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()


@muster.job
def echo(value):
    return value


@muster.job
def parent():
    def submit_children(_key):
        member = echo.using(batch=muster.current().batch)
        with transaction.atomic():
            waiting = member.submit(1)
        with ThreadPoolExecutor() as threads:
            assert waiting.id and threads.submit(member.submit, 2).result().id
        assert echo.submit(3).idempotency_key
    muster.current().steps.run("children", submit_children)
    return muster.current().steps.call("call", echo, 7)


if django.VERSION >= (6,):
    from django.tasks import task
    from muster.django import options

    @task
    def double(value):
        return 2 * value

    @task
    @options(unique_key="one", delay="1h", meta="mine")
    def unique():
        pass

    @task
    @options(after_commit=False)
    def at_once():
        pass
