"""Submits with MUSTER_SQL_DATABASE."""
import asyncio
import unittest
from contextlib import contextmanager

import app
import django.test
import muster
from app import echo
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, transaction
from django.http import HttpResponse
from django.urls import path
from muster.testing import Fake

HAS_TASKS = django.VERSION >= (6,)
VALUES = ["one", "many", "many", *["task"] * HAS_TASKS]


def inbox(alias="observer"):
    with connections[alias].cursor() as cursor:
        cursor.execute("SELECT coalesce(args::json->>'value', args::json#>>'{args,0}') "
                       "FROM muster.inbox ORDER BY id")
        return [value for value, in cursor]


@contextmanager
def rolled_back(alias="default"):
    with transaction.atomic(alias):
        yield
        transaction.set_rollback(True, alias)


def submit_in_every_way():
    echo.using(spool="always", sql=True).submit("one")
    muster.submit_many([echo.using(batch="b").prepare("many")] * 2)
    if HAS_TASKS:
        assert app.double.enqueue("task").enqueued_at


def view(_request, divisor):
    submit_in_every_way()
    return HttpResponse(1 / divisor)


@transaction.non_atomic_requests
async def async_view(_request):
    await echo.asubmit("one")
    await muster.asubmit_many([echo.prepare("many")] * 2)
    if HAS_TASKS:
        await app.double.aenqueue("task")
    return HttpResponse()


urlpatterns = [path("<int:divisor>", view), path("async", async_view)]


class Down(unittest.TestCase):
    """muster is down, so the jobs stay in the inbox."""

    def tearDown(self):
        connections["observer"].cursor().execute("DELETE FROM muster.inbox")

    def test_jobs_are_part_of_the_transaction(self):
        with transaction.atomic():
            transaction.on_commit(lambda: echo.submit("callback"))
            submit_in_every_way()
            with rolled_back():
                submit_in_every_way()
            self.assertEqual([inbox("default"), inbox()], [VALUES, []])
        self.assertEqual(inbox(), [*VALUES, "callback"])

    def test_views(self):
        self.assertRaises(ZeroDivisionError, django.test.Client().get, "/0")
        django.test.Client().get("/1")
        asyncio.run(django.test.AsyncClient().get("/async"))
        self.assertEqual(inbox(), VALUES * 2)

    def test_jobs_wait_for_another_database_unless_they_can_join_a_transaction(self):
        with rolled_back("other"):
            echo.submit("dropped")
        with transaction.atomic("other"):
            handles = [echo.submit("waits")]
            with transaction.atomic():
                handles.append(echo.submit("joins"))
        self.assertEqual(inbox(), ["joins", "waits"])
        for handle in handles:
            self.assertTrue(handle.idempotency_key and repr(handle) and not handle.spooled)
            self.assertRaisesRegex(muster.MusterError, "sql=False", handle.result)

    def test_a_wrong_job_does_not_abort_the_transaction(self):
        with transaction.atomic():
            for wrong in echo.using(priority=10).prepare(1), echo.prepare("\0"):
                self.assertRaises(muster.InvalidError, muster.submit_many, [echo.prepare(1), wrong])
            echo.submit("right")
        self.assertEqual(inbox(), ["right"])

    def test_a_fake_gets_the_committed_jobs_and_those_of_a_test_case(self):
        class Case(django.test.TestCase):
            def runTest(self):
                echo.submit(2)
        with Fake() as fake:
            with rolled_back():
                echo.submit(0)
            with transaction.atomic():
                echo.submit(1)
            unittest.TestSuite([Case()]).debug()
        self.assertEqual([fake.args_of(echo), inbox()], [[{"value": 1}, {"value": 2}], []])

    def test_a_rollback_treats_a_job_that_opts_out_as_without_the_setting(self):
        waiting = muster.job("waiting", after_commit=True, sql=False)(echo.function)
        for alias in "default", None:
            with django.test.override_settings(MUSTER_SQL_DATABASE=alias), Fake() as fake:
                with rolled_back():
                    echo.using(sql=False).submit("stays")
                    waiting.submit("dropped")
            self.assertEqual([job.args for job in fake.all], [{"value": "stays"}])

    def test_wrong_settings(self):
        for alias, advice in {"other": "DATABASES", True: "DATABASES", "without_right": "denied",
                              "without_schema": "does not exist; run"}.items():
            with django.test.override_settings(MUSTER_SQL_DATABASE=alias):
                self.assertRaisesRegex(ImproperlyConfigured, advice, echo.submit, 1)


class Up(unittest.TestCase):
    """muster and a worker run."""

    def test_handlers_and_jobs_that_opt_out(self):
        with rolled_back():
            parent = app.parent.using(sql=False, batch="family").submit()
        last = echo.using(sql=False, after="family").submit(1)
        self.assertEqual([parent.result("60s"), last.result("60s")], [7, 1])
        self.assertEqual(muster.get_batch("family").completed, 3)

    @unittest.skipUnless(HAS_TASKS, "needs Django 6")
    def test_results_of_tasks(self):
        result = app.double.enqueue(4)
        muster.wait_for(muster.django.get_job(result.id).id, "60s")
        result.refresh()
        self.assertEqual(result.return_value, 8)
        first, merged = (muster.django.get_job(app.unique.enqueue().id) for _ in range(2))
        self.assertEqual([merged.id, merged.meta], [first.id, "mine"])
        with rolled_back():
            self.assertEqual(muster.get_job(app.at_once.enqueue().id).kind, "app.at_once")
