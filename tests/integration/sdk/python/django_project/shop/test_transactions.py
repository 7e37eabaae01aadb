"""A task is sent if, and only if, every transaction around it commits.

MUSTER_SEED repeats a run.
"""
import contextlib
import random

from asgiref.sync import async_to_sync
from django.db import DatabaseError, connections, transaction
from django.test import TestCase, TransactionTestCase

import muster
from muster._django_integration import _warn_once_of_transaction
from muster.testing import Fake
from shop import tasks
from shop.models import Order
from shop.seed import SEED

DATABASES = "default", "ledger"


class Planned(Exception):
    pass


def sent_echo_args(fake):
    return [args["args"][0] for args in fake.args_of("shop.tasks.echo")]


class Program:
    """A random program of transactions and submits. Each submit writes a row in every transaction
    around it, so that the databases themselves show what has committed."""

    def __init__(self, seed, fake):
        self.random, self.fake = random.Random(seed), fake
        self.around, self.steps, self.mistimed = {}, [], []

    def run_random_steps(self, depth=0):
        nesting = [self.run_in_atomic] * 4 + [self.run_in_savepoint, self.run_without_autocommit,
                                              self.run_on_commit, self.run_on_commit]
        failures = [self.fail, self.fail_in_sql, self.mark_for_rollback]
        steps = [self.enqueue_and_note_timing] * 5 + failures + nesting * (depth < 4)
        for _ in range(self.random.randint(1, 4)):
            step, database = self.random.choice(steps), self.random.choice(DATABASES)
            self.steps.append(f"{'  ' * depth}{step.__name__} {database}")
            caught = [Planned, DatabaseError]
            with contextlib.suppress(*caught * (not depth or self.random.random() < 0.6)):
                step(database, depth + 1)

    def enqueue_and_note_timing(self, _database, _depth):
        name = str(len(self.steps))
        around = self.around[name] = [one for one in DATABASES if connections[one].in_atomic_block]
        self.random.choice([tasks.echo.enqueue] * 9 + [async_to_sync(tasks.echo.aenqueue)])(name)
        if (name in sent_echo_args(self.fake)) == bool(around):
            self.mistimed.append(name)
        for database in around:
            Order.objects.using(database).create(item=name)

    def fail(self, _database, _depth):
        raise Planned

    def fail_in_sql(self, database, _depth):
        connections[database].cursor().execute("SELECT missing")

    def mark_for_rollback(self, database, _depth):
        transaction.set_rollback(True, database)

    def run_in_atomic(self, database, depth):
        with transaction.atomic(database, savepoint=self.random.random() < 0.7):
            self.run_random_steps(depth)

    def run_in_savepoint(self, database, depth):
        savepoint = transaction.savepoint(database)
        self.run_random_steps(depth)
        end = self.random.choice([transaction.savepoint_commit, transaction.savepoint_rollback])
        end(savepoint, database)

    def run_without_autocommit(self, database, depth):
        if connections[database].in_atomic_block or not transaction.get_autocommit(database):
            return
        transaction.set_autocommit(False, database)
        try:
            for _ in range(2):
                # SQLite's driver does not send BEGIN itself.
                connections[database].cursor().execute("BEGIN")
                with transaction.atomic(database):
                    self.run_random_steps(depth)
                self.random.choice([transaction.commit, transaction.rollback])(database)
        finally:
            transaction.rollback(database)
            transaction.set_autocommit(True, database)

    def run_on_commit(self, database, depth):
        transaction.on_commit(lambda: self.run_random_steps(depth), database,
                              self.random.random() < 0.2)

    def submits_expected_sent(self):
        rows = {one: {order.item for order in Order.objects.using(one)} for one in DATABASES}
        return [name for name, around in self.around.items()
                if all(name in rows[database] for database in around)]


class Transactions(TransactionTestCase):
    databases = DATABASES

    def test_random_programs(self):
        print(f"MUSTER_SEED={SEED}", flush=True)
        # Django logs the errors of robust callbacks.
        self.enterContext(self.assertLogs("django.db.backends.base"))
        for seed in range(SEED, SEED + 300):
            with Fake() as fake:
                program = Program(seed, fake)
                program.run_random_steps()
            steps = "\n".join([f"MUSTER_SEED={seed}", *(
                f"{number:3} {step}" for number, step in enumerate(program.steps, 1))])
            self.assertEqual(sorted(sent_echo_args(fake), key=int), program.submits_expected_sent(),
                             steps)
            self.assertEqual(program.mistimed, [], steps)
            for database in DATABASES:
                Order.objects.using(database).all().delete()

    def test_tasks_keep_their_place_among_the_callbacks(self):
        with Fake() as fake, self.assertRaises(ZeroDivisionError), transaction.atomic():
            transaction.on_commit(lambda: tasks.echo.enqueue(1))
            tasks.echo.enqueue(2)
            transaction.on_commit(lambda: tasks.echo.enqueue(3))
            transaction.on_commit(lambda: 1 / 0)
            tasks.echo.enqueue(4)
        self.assertEqual(sent_echo_args(fake), [1, 2, 3, 4])

    def test_signals_wait_for_the_commit_if_they_ask_to(self):
        with Fake() as fake, self.assertLogs("muster") as logs:
            id = tasks.echo.enqueue(1).id
            with self.assertRaisesRegex(muster.MusterError, "different value"), \
                    transaction.atomic():
                muster.send_signal(id, "now", after_commit=False)
                self.assertEqual(logs.output, [])
                for _ in range(2):
                    muster.send_signal(id, "unsaid")
                muster.send_signal(id, "now", "refused", after_commit=True)
                async_to_sync(muster.asend_signal)(id, "later", after_commit=True)
                tasks.echo.enqueue(2)
                with transaction.atomic():
                    muster.send_signal(id, "never", after_commit=True)
                    transaction.set_rollback(True)
                self.assertEqual(len(fake.all[0].steps), 2)
        self.assertEqual([step.name for step in fake.all[0].steps], ["now", "unsaid", "later"])
        self.assertEqual((len(logs.output), sent_echo_args(fake)), (1, [1, 2]))

    def test_a_step_stores_only_the_id_of_a_record(self):
        job = muster.Job(lambda: muster.current().steps.run(
            "create", lambda key: {"orders": [Order.objects.create(item="secret")]}), "create")
        with Fake([job]):
            self.assertEqual(job.submit().result(), {"orders": [Order.objects.get().pk]})

    def test_a_step_that_is_annotated_with_a_model_gives_the_id(self):
        def create(key) -> Order:
            return Order.objects.create(item="secret")

        def find(key) -> list[Order | None]:
            return [Order.objects.get(), None]
        job = muster.Job(lambda: [muster.current().steps.run(work.__name__, work)
                                  for work in (create, find)], "create")
        with Fake([job]):
            self.assertEqual(job.submit().result(), [id := Order.objects.get().pk, [id, None]])

    def test_an_async_signal_warns_in_a_transaction(self):
        _warn_once_of_transaction.cache_clear()
        self.addCleanup(_warn_once_of_transaction.cache_clear)
        with Fake():
            id = tasks.echo.enqueue(1).id
            with self.assertNoLogs("muster"):
                async_to_sync(muster.asend_signal)(id, "outside")
            with self.assertLogs("muster"), transaction.atomic():
                async_to_sync(muster.asend_signal)(id, "inside")

    def test_a_task_can_ask_not_to_wait(self):
        with Fake() as fake, transaction.atomic():
            result = tasks.report.enqueue()
            transaction.set_rollback(True)
        self.assertEqual([job.id for job in fake.all], [result.id])


class InATestCase(TestCase):
    databases = DATABASES

    def test_captured_callbacks_of_one_database_stand_for_the_commit(self):
        for database in DATABASES:
            with Fake() as fake, self.captureOnCommitCallbacks(using=database, execute=True):
                tasks.echo.enqueue("kept")
                with transaction.atomic("ledger"):
                    tasks.echo.enqueue("rolled back")
                    transaction.set_rollback(True, "ledger")
            self.assertEqual(sent_echo_args(fake), ["kept"])
