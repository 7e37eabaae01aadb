"""Tests of the Django backend that need muster and a worker running."""
import contextlib
import json
import os
import random
import re
import urllib.request
from collections import UserDict, deque
from datetime import datetime, timedelta
from unittest import mock

from asgiref.sync import sync_to_async
from django.db import transaction
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist
from django.test import TestCase, TransactionTestCase, override_settings
from django.utils import timezone

import muster
from muster.django import get_job
from muster.testing import Fake
from shop import tasks
from shop.mail import reminders
from shop.models import Order
from shop.seed import SEED

OPTIONS = {
    "group_key": ["g", "none", "é" * 128, "é" * 129, "\0"], "ordered": [True, False],
    "skip_parked": [True, False], "unique_until": ["started", "ended", "ever"],
    "debounce": ["0s", "1s", "2s"], "debounce_max": ["1s"], "delay": ["0s", "1h", "3651d"],
    "batch": ["b"], "after": [["a"], []], "run_if": ["completed", "ended", "ever"],
    "expect": [0, 1, -1], "keep_result": [True, False], "priority": [0, 9, 10],
    "max_attempts": [0, 1, 10**6 + 1], "run_timeout": ["0s", "49d", "50d"],
    "backoff": ["fixed:1s", "linear:1s:1m", "fixed", "1s", "none"],
}


class Requests(muster.Hook):
    """A hook that records the args of the jobs that are sent in one request."""

    made = []

    @contextlib.contextmanager
    def submit(self, submissions):
        self.made.append([one.args.get("args") for one in submissions])
        yield


muster.add_hook(Requests())


def rows():
    yield


def wait_for_result(result):
    muster.wait_for(get_job(result.id).id, "60s")
    result.refresh()
    return result


def patch_options(**options):
    return mock.patch.object(tasks.echo.func, "muster_options", options, create=True)


def fetch_stored_job(result):
    url = f"{os.environ['MUSTER_URL']}/v1/jobs/{get_job(result.id).id}"
    with urllib.request.urlopen(url) as answer:
        return json.load(answer)


@override_settings(MUSTER_SEND_IN_TESTS=True)
class Tasks(TransactionTestCase):
    def setUp(self):
        Requests.made.clear()

    def test_result(self):
        result = tasks.echo.using(queue_name="mail").enqueue((1, "ü"), size=2)
        self.assertEqual(result.status, "READY")
        self.assertEqual(wait_for_result(result).return_value, [[1, "ü"], {"size": 2}])
        again = tasks.echo.get_result(result.id)
        self.assertEqual((again.args, again.kwargs, again.attempts), ([[1, "ü"]], {"size": 2}, 1))
        self.assertTrue(again.enqueued_at <= again.started_at <= again.finished_at)
        job = get_job(result.id)
        self.assertEqual((job.kind, job.queue), ("shop.tasks.echo", "mail"))
        self.assertEqual(tasks.signals_of.submit(result.id).result(), ["RUNNING", "SUCCESSFUL"])

    def test_retry_with_context(self):
        result = wait_for_result(tasks.flaky.enqueue())
        self.assertEqual((result.return_value, result.attempts), (2, 2))
        [error] = result.errors
        self.assertIs(error.exception_class, tasks.SoldOut)
        self.assertEqual(error.traceback.count('raise SoldOut("no more")'), 1)
        self.assertEqual(tasks.signals_of.submit(result.id).result(),
                         ["RUNNING", "FAILED", "RUNNING", "SUCCESSFUL"])

    def test_steps(self):
        for task in tasks.fulfil, tasks.afulfil:
            result = task.enqueue(task.name)
            muster.send_signal(result.id, "approved", "ada")
            self.assertEqual(wait_for_result(result).return_value, ["ada", task.name])
            self.assertEqual((result.attempts, result.errors), (1, []))
            self.assertEqual(Order.objects.filter(item=task.name).count(), 1)
            *runs, last = tasks.signals_of.submit(result.id).result()
            self.assertEqual(({*runs}, last), ({"RUNNING"}, "SUCCESSFUL"))
            self.assertGreater(len(runs), 1)

    def test_a_failed_step_fails_its_task_even_if_it_is_swallowed(self):
        for how, attempts, code in (("sold out", 2, "SoldOut"), ("unknown", 1, "KeyError"),
                                    ("in a transaction", 1, "invalid_step")):
            result = wait_for_result(tasks.reserve.enqueue(how))
            self.assertEqual((result.status, result.attempts), ("FAILED", attempts))
            self.assertEqual(tasks.signals_of.submit(result.id).result(),
                             ["RUNNING", "FAILED"] * attempts)
            self.assertEqual(get_job(result.id).error["code"], code)

    def test_failure_and_options(self):
        result = wait_for_result(tasks.broken.enqueue(7))
        self.assertEqual((result.status, result.attempts), ("FAILED", 1))
        self.assertIs(result.errors[0].exception_class, KeyError)
        self.assertEqual(get_job(result.id).group_key, "7")

    def test_retry_only_and_failure_handlers(self):
        for result, attempts, noted in (
                (tasks.ship.delay(1), 1, "1: KeyError"), (tasks.aship.delay(2), 1, "2: closed"),
                (tasks.ship.delay(order=3, sold_out=True), 2, "3: SoldOut")):
            self.assertEqual((wait_for_result(result).status, result.attempts),
                             ("FAILED", attempts))
            [handler] = [job for job in muster.list_jobs(kind=f"{result.task.module_path}:failed")
                         if result.id in job.meta]
            self.assertEqual(muster.wait_for(handler.id, "60s").result, noted)

    def test_apply_async(self):
        later = timezone.now().replace(microsecond=0) + timedelta(hours=1)
        with transaction.atomic():
            first = tasks.echo.apply_async([1], {"a": 2}, countdown=60, expires=90, queue="mail")
        second = tasks.echo.apply_async(eta=later)
        job = fetch_stored_job(first)
        created, *times = (datetime.fromisoformat(job[key])
                           for key in ("created_at", "run_at", "expires_at"))
        # Round, because the times come from two clocks.
        seconds = [round((at - created).total_seconds()) for at in times]
        self.assertEqual([job["queue"], job["args"], *seconds],
                         ["mail", {"args": [1], "kwargs": {"a": 2}}, 60, 90])
        [job] = muster.list_jobs(tasks.echo, state="scheduled", limit=1)
        self.assertEqual((job.id, job.run_at), (second.id, later))
        for result in first, second:
            muster.cancel(get_job(result.id).id)

    def test_schedule(self):
        muster.put_schedule("ship/7", {"job": tasks.ship, "kwargs": {"order": 7},
                                       "every": timedelta(days=300), "start": timezone.now()})
        self.addCleanup(muster.delete_schedule, "ship/7")
        entry = muster.api("GET", "schedules/ship%2F7")["entry"]
        self.assertEqual([entry[key] for key in ("queue", "max_attempts", "on_failure", "args")], [
            "mail", 2, "shop.tasks.ship:failed", {"args": [], "kwargs": {"order": 7}}])

    def test_result_that_cannot_be_stored_fails_only_its_reader(self):
        for what in "circle", "set", "nan", "lazy", "long":
            result = wait_for_result(tasks.unstorable.enqueue(what))
            self.assertEqual((result.status, result.attempts), ("SUCCESSFUL", 1))
            with self.assertRaises(muster.MusterError) as raised:
                result.return_value
            self.assertEqual(raised.exception.code,
                             "too_big" if what == "long" else "invalid_result")

    def test_a_receiver_that_raises_does_not_repeat_the_task(self):
        for task in tasks.charge, tasks.aorder:
            result = wait_for_result(task.enqueue(order="breaks the audit"))
            self.assertEqual((result.status, result.attempts), ("SUCCESSFUL", 1))

    def test_an_async_task_under_a_plain_decorator_is_cancelled(self):
        self.assertIn("CancelledError",
                      wait_for_result(tasks.wait_forever.enqueue()).errors[0].traceback)

    def test_accepts_what_djangos_backends_accept(self):
        self.assertEqual(wait_for_result(tasks.convert_keys_to_int.enqueue({7: 3})).return_value,
                         {"7": 3})
        value = {None: b"bytes", 1.5: range(2), True: UserDict(a=deque([1])), b"key": 0}
        self.assertEqual(wait_for_result(tasks.echo.enqueue(value)).return_value[0],
                         {"null": "bytes", "1.5": [0, 1], "true": {"a": [1]}, "key": 0})
        for task in tasks.charge, tasks.acharge:
            for result in task.enqueue(7), task.enqueue(order=7):
                self.assertEqual(wait_for_result(result).return_value, ["client", 7])

    def test_tasks_outside_of_the_tasks_module(self):
        for task in reminders.remind, reminders.elsewhere.using(backend="default"):
            self.assertEqual(wait_for_result(task.enqueue()).status, "SUCCESSFUL")

    def test_result_keeps_queue_priority_and_time(self):
        at = timezone.now()
        for changes in {}, {"priority": 0}, {"queue_name": "mail", "priority": -7, "run_after": at}:
            for block in contextlib.nullcontext, transaction.atomic:
                task = tasks.placement.using(**changes)
                with block():
                    result = task.enqueue()
                self.assertEqual(wait_for_result(result).return_value, [
                    task.queue_name, task.priority, task.run_after and at.isoformat()])
                self.assertEqual(task.get_result(result.id).task, task)

    def test_own_meta_leaves_the_nearest_priority_and_time(self):
        at = timezone.now().replace(microsecond=0) + timedelta(days=1)
        with patch_options(meta="ours"):
            result = tasks.echo.using(priority=50, run_after=at).enqueue()
        task = tasks.echo.get_result(result.id).task
        self.assertEqual((get_job(result.id).meta, task.priority, task.run_after), ("ours", 60, at))

    def test_a_cache_serves_many_tasks(self):
        counts = [wait_for_result(tasks.count_distinct_caches_used.enqueue()).return_value
                  for _ in range(6)]
        self.assertLessEqual(counts[-1], 3)  # There is at most one cache for each slot.

    def test_priorities_and_run_after(self):
        at = timezone.now().replace(microsecond=0) + timedelta(days=1)
        for theirs, ours in {100: 0, 81: 0, 80: 1, 1: 4, 0: 5, -1: 6, -76: 9, -100: 9}.items():
            result = tasks.echo.using(priority=theirs, run_after=at).enqueue()
            job = fetch_stored_job(result)
            self.assertEqual((job["priority"], datetime.fromisoformat(job["run_at"])), (ours, at))
        muster.cancel(result.id)
        self.assertEqual(wait_for_result(result).status, "FAILED")
        self.assertIs(result.errors[-1].exception_class, muster.JobFailedError)

    @override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo")
    def test_without_time_zones(self):
        result = tasks.echo.using(run_after=datetime(2030, 1, 1, 9)).enqueue()
        self.assertRegex(fetch_stored_job(result)["run_at"], "^2030-01-01T00:00:00")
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
                wait_for_result(task.enqueue(pk))
        self.assertEqual(tasks.acount_orders.submit().result(), 1)
        opened, still_open = tasks.count_db_connections.submit().result()
        self.assertGreaterEqual(opened, 7)
        self.assertEqual(still_open, 0)

    def test_waits_for_the_commit(self):
        with transaction.atomic():
            result = tasks.aitem_of.enqueue(Order.objects.create(item="tea").pk)
            early_id = result.id
            self.assertRaises(TaskResultDoesNotExist, result.refresh)
        wait_for_result(tasks.echo.enqueue(early_id))  # A search for the ID finds this job first.
        self.assertEqual(wait_for_result(result).return_value, ["tea", early_id, True])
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
        self.assertEqual([wait_for_result(one).return_value[0] for one in results], [1, 2, 3, 4, 5])

    def test_mistakes_raise_before_the_commit(self):
        with transaction.atomic():
            self.assertRaisesRegex(TypeError, "order", tasks.item_of.enqueue)
            self.assertRaisesRegex(ValueError, "size", tasks.echo.enqueue, size=float("nan"))
            self.assertRaisesRegex(TypeError, "order is not", tasks.item_of.enqueue, Order())
        self.assertEqual(Requests.made, [])

    def check_refused_before_the_commit(self, enqueue):
        """Checks that a task is refused before the commit exactly if muster refuses it outside a
        transaction. Returns whether it is refused."""
        codes = []
        for block in contextlib.nullcontext, transaction.atomic:
            with block():
                try:
                    enqueue()
                    codes.append(None)
                except muster.MusterError as error:
                    codes.append(error.code)
        self.assertEqual(bool(codes[0]), bool(codes[1]), codes)
        return bool(codes[0])

    def test_options_are_refused_before_the_commit(self):
        print(f"MUSTER_SEED={SEED}", flush=True)
        chance, refused = random.Random(SEED), set()
        for number in range(200):
            names = chance.sample([*OPTIONS], chance.randint(1, 3))
            chosen = {name: chance.choice(OPTIONS[name]) for name in names}
            if chance.random() < 0.3:
                chosen["unique_key"] = "key"
            if chosen.get("after"):  # The outcome must not depend on what the broker has stored.
                chosen |= {"expect": 0}
            if "batch" in chosen:
                chosen["batch"] = f"batch-{number}"
            with self.subTest(chosen), patch_options(**chosen):
                task = tasks.echo.using(run_after=chance.choice([None, None, timezone.now()]))
                refused.add(self.check_refused_before_the_commit(task.enqueue))
        self.assertEqual(refused, {False, True})

    def test_a_hook_may_complete_the_options(self):
        class Tenant(muster.Hook):
            def submit(self, submissions):
                submissions[0].options["group_key"] = "tenant"
                return contextlib.nullcontext()
        with patch_options(ordered=True), mock.patch("muster._config.config.hooks", [Tenant()]):
            self.assertFalse(self.check_refused_before_the_commit(tasks.echo.enqueue))

    def test_long_args_are_refused_before_the_commit(self):
        numbers = [sign * 2**bits + step for bits in (5, 7, 8, 15, 16, 31, 32)
                   for sign in (1, -1) for step in (-1, 0)]
        mixed = [numbers, 0.5, None, True, *("é" * n for n in (15, 16, 127, 128, 2**15)),
                 [0] * 15, [0] * 16, [0] * 2**16, dict.fromkeys("abcdefghijklmnop")]
        with self.assertRaises(muster.SubmitError) as raised:
            tasks.echo.enqueue([mixed, "x" * 2**22])
        fitting = 2**23 - int(re.search(r"(\d+) bytes", str(raised.exception))[1])
        for length in fitting, fitting + 1:
            self.assertEqual(self.check_refused_before_the_commit(
                lambda: tasks.echo.enqueue([mixed, "x" * length])), length > fitting)

    def test_settings_are_refused_before_the_commit(self):
        for variable in "MUSTER_URL", "MUSTER_API_TOKEN":
            with mock.patch.dict(os.environ, {variable: "not valid"}):
                self.assertTrue(self.check_refused_before_the_commit(tasks.echo.enqueue))

    def test_an_unknown_limit_refuses_nothing(self):
        with mock.patch.dict(os.environ, MUSTER_URL=f"{os.environ['MUSTER_URL']}/nowhere"):
            with transaction.atomic():
                self.assertEqual(tasks.echo.enqueue("x" * 2**22).status, "READY")
                transaction.set_rollback(True)

    def test_a_generator_is_refused(self):
        self.assertRaisesRegex(muster.InvalidError, "rows is a generator function",
                               tasks.task, rows)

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

    def test_args_of_accepts_a_task(self):
        with Fake() as jobs, self.captureOnCommitCallbacks(execute=True):
            tasks.echo.enqueue(1, size=2)
            reminders.remind.enqueue()
        for task in tasks.echo, tasks.echo.using(queue_name="mail"):
            self.assertEqual(jobs.args_of(task), [{"args": [1], "kwargs": {"size": 2}}])
        self.assertEqual(jobs.args_of(reminders.elsewhere), [])

    def test_the_fakes_own_jobs_may_be_tasks(self):
        with Fake([tasks.ship, reminders.elsewhere]) as jobs:
            with self.captureOnCommitCallbacks(execute=True):
                tasks.ship.enqueue(7)
            muster.prepare(reminders.elsewhere.module_path, {}).submit()
            self.assertEqual([(job.state, job.result) for job in jobs.run()],
                             [("parked", None), ("completed", None), ("completed", "7: KeyError")])

    def test_only_the_jobs_own_transaction_forbids_steps(self):
        with Fake() as jobs, transaction.atomic():
            with self.captureOnCommitCallbacks(execute=True):
                results = [tasks.fulfil.enqueue("tea"), tasks.afulfil.enqueue("milk")]
                tasks.reserve.enqueue("in a transaction")
            self.assertIn("step reserve: cannot run inside a transaction",
                          jobs.run()[2].error["message"])
            for result in results:
                muster.send_signal(get_job(result.id).id, "approved")
            self.assertEqual([wait_for_result(result).return_value for result in results],
                             [[True, "tea"], [True, "milk"]])

    def enqueue_reader_and_writer(self):
        with self.captureOnCommitCallbacks(execute=True):
            tasks.item_of.enqueue(Order.objects.create(item="tea").pk)
            tasks.aorder.enqueue("milk")
        tasks.acount_orders.submit()

    def test_async_jobs_share_the_tests_transaction(self):
        with Fake() as jobs:
            self.enqueue_reader_and_writer()
            self.assertEqual([job.result for job in jobs.run()], ["tea", None, 2])

    async def test_jobs_share_the_transaction_of_an_async_test(self):
        with Fake() as jobs:
            await sync_to_async(self.enqueue_reader_and_writer)()
            self.assertEqual([job.result for job in await jobs.arun()], ["tea", None, 2])
