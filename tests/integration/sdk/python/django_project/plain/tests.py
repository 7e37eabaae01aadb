"""@muster.job in Django's transactions and tests."""
from asgiref.sync import async_to_sync
from django.contrib.auth.models import User
from django.db import transaction
from django.test import TestCase, TransactionTestCase, override_settings

import muster
from muster.testing import Fake
from plain.jobs import count_users
from plain.mail import send_receipt

WAYS = [
    send_receipt.submit, send_receipt.using(priority=1).delay, async_to_sync(send_receipt.asubmit),
    lambda order: send_receipt.apply_async([order]),
    lambda order: muster.submit_many([send_receipt.prepare(order)], idempotency_key=str(order))[0],
]


@override_settings(MUSTER_SEND_IN_TESTS=True)
class Transactions(TransactionTestCase):
    def test_only_what_commits_is_sent(self):
        for submit in WAYS:
            with Fake() as fake:
                submit(1)
                with transaction.atomic():
                    submit(2)
                    with transaction.atomic():
                        submit(3)
                        transaction.set_rollback(True)
                    self.assertEqual(len(fake.all), 1)
                self.assertEqual(fake.args_of(send_receipt), [{"order": 1}, {"order": 2}])

    def test_the_id_and_result_come_after_the_commit(self):
        ids = []
        with transaction.atomic():
            sent = send_receipt.submit(7)
            self.assertRaisesRegex(muster.MusterError, "no id until", sent.result)
            transaction.on_commit(lambda: ids.append(sent.id))
        self.assertEqual(sent.result("60s"), "sent the receipt for order 7")
        self.assertEqual(ids, [sent.id])

    def test_a_wrong_option_rolls_back(self):
        with self.assertRaisesRegex(muster.InvalidError, "backoff"), transaction.atomic():
            User.objects.create()
            send_receipt.using(backoff="fixed:30").submit(7)
        self.assertFalse(User.objects.exists())

    def test_the_error_has_every_lost_submit_and_the_others_get_ids(self):
        keyed = send_receipt.using(idempotency_key="taken")
        keyed.submit(0)
        with self.assertRaisesRegex(muster.SubmitManyError, "5 of 6"), transaction.atomic():
            stored = send_receipt.submit(7)
            keyed.submit(1)  # in the same request
            for order in range(2, 6):
                with transaction.atomic():
                    keyed.submit(order)
                if order == 3:
                    transaction.on_commit(lambda: None)
        self.assertEqual(stored.get().args, {"order": 7})


class InTheTransactionOfATest(TestCase):
    def test_other_submits_do_not_wait(self):
        User.objects.create()
        with Fake() as fake:
            self.assertEqual(count_users.submit().result(), 1)
            muster.submit_sql(None, send_receipt.prepare(7))
            self.assertEqual(len(fake.all), 2)

    def test_a_job_waits_only_for_its_own_transactions(self):
        def parent():
            with transaction.atomic():
                send_receipt.submit(1)
                transaction.set_rollback(True)
            return send_receipt.submit(2).id
        with Fake([job := muster.Job(parent, "parent")]) as fake, transaction.atomic():
            job.submit().result()
            self.assertEqual(fake.args_of(send_receipt), [{"order": 2}])

    def test_all_public_names_exist(self):
        self.assertLessEqual(set(muster.django.__all__), set(dir(muster.django)))

    def test_a_simulated_commit(self):
        with Fake() as fake, self.captureOnCommitCallbacks(execute=True):
            send_receipt.submit(7)
        self.assertEqual(len(fake.all), 1)
