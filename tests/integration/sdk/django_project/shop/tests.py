"""With muster and the worker running."""
import contextlib
import json
import os
import urllib.request
from datetime import datetime, timedelta

from django.db import transaction
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist
from django.test import TestCase, TransactionTestCase, override_settings
from django.utils import timezone

import muster
from muster.django import get_job
from muster.testing import Fake
from shop import tasks
from shop.models import Order


class Requests(muster.Hook):
    """Notes the args of the jobs that go together."""

    made = []

    @contextlib.contextmanager
    def submit(self, submissions):
        self.made.append([one.args.get("args") for one in submissions])
        yield


muster.add_hook(Requests())


def ended(result):
    muster.wait_for(get_job(result.id).id, "60s")
    result.refresh()
    return result


def stored(result):
    url = f"{os.environ['MUSTER_URL']}/v1/jobs/{get_job(result.id).id}"
    with urllib.request.urlopen(url) as answer:
        return json.load(answer)


class Tasks(TransactionTestCase):
    def setUp(self):
        Requests.made.clear()

    def test_result(self):
        result = tasks.echo.using(queue_name="mail").enqueue((1, "ü"), size=2)
        self.assertEqual(result.status, "READY")
        self.assertEqual(ended(result).return_value, [[1, "ü"], {"size": 2}])
        again = tasks.echo.get_result(result.id)
        self.assertEqual((again.args, again.kwargs, again.attempts), ([[1, "ü"]], {"size": 2}, 1))
        self.assertTrue(again.enqueued_at <= again.started_at <= again.finished_at)
        job = get_job(result.id)
        self.assertEqual((job.kind, job.queue), ("shop.tasks.echo", "mail"))
        self.assertEqual(tasks.signals_of.submit(result.id).result(), ["RUNNING", "SUCCESSFUL"])

    def test_retry_with_context(self):
        result = ended(tasks.flaky.enqueue())
        self.assertEqual((result.return_value, result.attempts), (2, 2))
        [error] = result.errors
        self.assertIs(error.exception_class, tasks.SoldOut)
        self.assertIn('raise SoldOut("no more")', error.traceback)
        self.assertEqual(tasks.signals_of.submit(result.id).result(),
                         ["RUNNING", "FAILED", "RUNNING", "SUCCESSFUL"])

    def test_failure_and_options(self):
        result = ended(tasks.broken.enqueue(7))
        self.assertEqual((result.status, result.attempts), ("FAILED", 1))
        self.assertIs(result.errors[0].exception_class, KeyError)
        self.assertEqual(get_job(result.id).group_key, "7")

    def test_result_that_is_not_json_is_not_computed_again(self):
        for circular in False, True:
            result = ended(tasks.not_json.enqueue(circular))
            self.assertEqual((result.status, result.attempts), ("FAILED", 1))

    def test_priorities_and_run_after(self):
        at = timezone.now().replace(microsecond=0) + timedelta(days=1)
        for theirs, ours in {100: 0, 81: 0, 80: 1, 1: 4, 0: 5, -1: 6, -76: 9, -100: 9}.items():
            result = tasks.echo.using(priority=theirs, run_after=at).enqueue()
            job = stored(result)
            self.assertEqual((job["priority"], datetime.fromisoformat(job["run_at"])), (ours, at))
        muster.cancel(result.id)
        self.assertEqual(ended(result).status, "FAILED")
        self.assertIs(result.errors[-1].exception_class, muster.JobFailedError)

    @override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo")
    def test_without_time_zones(self):
        result = tasks.echo.using(run_after=datetime(2030, 1, 1, 9)).enqueue()
        self.assertRegex(stored(result)["run_at"], "^2030-01-01T00:00:00")
        result.refresh()
        self.assertLess(abs(result.enqueued_at - datetime.now()), timedelta(minutes=5))

    async def test_async(self):
        order = await Order.objects.acreate(item="tea")
        result = await tasks.aitem_of.aenqueue(order.pk)
        await muster.await_for(result.id, "60s")
        await result.arefresh()
        self.assertEqual(result.return_value, ["tea", result.id, True])

    def test_connections_are_closed(self):
        order = Order.objects.create(item="tea")
        for task in tasks.item_of, tasks.aitem_of:
            for pk in order.pk, 0:
                ended(task.enqueue(pk))
        opened, still_open = tasks.open_connections.submit().result()
        self.assertGreaterEqual(opened, 6)
        self.assertEqual(still_open, 0)

    def test_waits_for_the_commit(self):
        with transaction.atomic():
            result = tasks.aitem_of.enqueue(Order.objects.create(item="tea").pk)
            early_id = result.id
            self.assertRaises(TaskResultDoesNotExist, result.refresh)
        ended(tasks.echo.enqueue(early_id))  # a search finds this one first
        self.assertEqual(ended(result).return_value, ["tea", early_id, True])
        self.assertEqual(tasks.aitem_of.get_result(early_id).status, "SUCCESSFUL")

    def test_rollbacks_and_savepoints(self):
        with contextlib.suppress(KeyError), transaction.atomic():
            tasks.echo.enqueue("rolled back")
            raise KeyError
        with transaction.atomic():
            results = [tasks.echo.enqueue(n) for n in (1, 2, 3)]
            with contextlib.suppress(KeyError), transaction.atomic():
                tasks.echo.enqueue("rolled back")
                raise KeyError
            results.append(tasks.echo.enqueue(4))
            with transaction.atomic():
                results.append(tasks.echo.enqueue(5))
            with contextlib.suppress(KeyError), transaction.atomic():
                tasks.echo.enqueue("rolled back")
                raise KeyError
            self.assertEqual(Requests.made, [])
        self.assertEqual(Requests.made, [[[1], [2], [3], [4]], [[5]]])
        self.assertEqual([ended(one).return_value[0] for one in results], [1, 2, 3, 4, 5])

    def test_mistakes_raise_before_the_commit(self):
        with transaction.atomic():
            self.assertRaisesRegex(TypeError, "order", tasks.item_of.enqueue)
            self.assertRaisesRegex(ValueError, "size", tasks.echo.enqueue, size=float("nan"))
            self.assertRaisesRegex(TypeError, "order is not", tasks.item_of.enqueue, Order())
        self.assertEqual(Requests.made, [])

    def test_unknown_results(self):
        foreign = muster.prepare("os.getcwd", {}).submit().id
        for id in "", "../queues", 7, "0000000000000", f"{0:08}-{0:024}", "f" * 8 + "-" + "f" * 24:
            self.assertRaises(TaskResultDoesNotExist, default_task_backend.get_result, id)
        self.assertRaises(TaskResultDoesNotExist, default_task_backend.get_result, foreign)


class WithTheFake(TestCase):
    def test_task_sees_the_tests_transaction(self):
        with Fake() as jobs:
            tasks.echo.enqueue("never committed")
            with self.captureOnCommitCallbacks(execute=True):
                result = tasks.item_of.enqueue(Order.objects.create(item="tea").pk)
            self.assertEqual(len(jobs.run()), 1)
            result.refresh()
        self.assertEqual(result.return_value, "tea")
