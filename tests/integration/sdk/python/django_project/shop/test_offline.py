"""Tests that do not enable muster. test_django.py checks that muster gets none of their jobs."""
from django.db import transaction
from django.test import TransactionTestCase

import muster
from shop import tasks


class Offline(TransactionTestCase):
    def test_submits(self):
        with transaction.atomic():
            results = [tasks.echo.using(priority=50).enqueue(1)]
        for result in *results, tasks.echo.enqueue(2):
            result.refresh()
            self.assertEqual(result.status, "READY")
        self.assertEqual(tasks.signals_of.submit("none").result("1s"), [])

    def test_jobs_of_earlier_tests_are_not_in_the_way(self):
        for args in 1, 2:
            muster.prepare("any", args, idempotency_key="order-1").submit()
