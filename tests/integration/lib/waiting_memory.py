"""The tests of the broker's memory that run on each store."""
import os
import sys
import threading
import time

import msgpack

from lib import wire
from lib.cluster import Case, Cluster
from lib.programs import wait_for
from lib.sdk import unsanitized_bin_folder
from lib.wall_clock import Clock

JOBS = int(os.environ.get("MUSTER_LARGE_JOBS") or 75)
KINDS = int(os.environ.get("MUSTER_KINDS") or JOBS)
PADDING = "x" * 4_000_000
MEMORY_LIMIT = 256 << 20
PATIENCE = 60 + JOBS


class Unsanitized(Cluster):
    """A sanitizer would keep freed memory."""

    def broker_command(self, **settings):
        return [unsanitized_bin_folder() / "musterd", *super().broker_command(**settings)[1:]]


class Waiting(Case):
    # The raw workers send no heartbeats.
    settings = {"lease": "1h", "restart-grace": "0s"}
    broker_first = False

    def make_cluster(self):
        return Unsanitized()

    def setUp(self):
        super().setUp()
        self.cluster.start_broker()
        self.client = self.cluster.client()
        self.numbers = {}  # by job ID
        self.peak = 0
        self.finished = threading.Event()
        self.watcher = threading.Thread(target=self.watch_memory)
        self.watcher.start()

    def tearDown(self):
        self.finished.set()
        self.watcher.join()
        print(f"peak: {self.peak >> 20} MiB", file=sys.stderr)
        self.assertTrue(self.cluster.broker.alive())
        self.assertGreater(self.peak, len(PADDING))
        self.assertLess(self.peak, MEMORY_LIMIT)

    def watch_memory(self):
        while not self.finished.wait(0.01):
            brokers = [program for program in self.cluster.programs if program.name == "musterd"]
            self.peak = max(self.peak, brokers[-1].anonymous_bytes())

    def submit_large(self, number, **options):
        [job] = self.client.submit(f"kind{number % KINDS}", [[number, PADDING]], timeout=PATIENCE,
                                   **options)
        self.numbers[job] = number
        return job

    def start_worker(self, slots, **more):
        return self.cluster.raw_worker(slots=slots, credit=slots, **more)

    def receive_large(self, worker):
        """Returns {ID: run} of the worker's next job, and checks its args."""
        message = worker.expect("JOBS", timeout=PATIENCE)
        [job] = message.job_ids()
        self.assertTrue(msgpack.unpackb(message.args) == [self.numbers[job], PADDING])
        return {job: message.runs[0] if message.runs else 1}

    def complete_all(self):
        """Returns the IDs of the jobs in the order in which they came."""
        worker, order = self.start_worker(4), []
        for number in range(1, JOBS + 1):
            runs = self.receive_large(worker)
            worker.results(number, runs)
            order += runs
        self.wait_for_all("completed")
        return order

    def take_all(self):
        """Returns a worker that runs all jobs, and {ID: run} of them. It asks for one at a time,
        since a raw worker does not limit the bytes in flight."""
        worker, runs = self.cluster.raw_worker(slots=JOBS), {}
        while len(runs) < JOBS:
            worker.credit(len(runs) + 1)
            runs.update(self.receive_large(worker))
        return worker, runs

    def wait_for_all(self, state):
        def count():
            queues, _ = self.client.ask("QUEUES", timeout=PATIENCE)
            return next(queue[state] for queue in queues if queue["queue"] == "default")
        wait_for(lambda: count() == JOBS, f"all jobs are {state}", PATIENCE)

    def test_behind_a_busy_worker_and_after_a_restart(self):
        self.client.submit("long", queue="other")
        self.start_worker(1, queues=["default", "other"]).jobs(1)
        jobs = [self.submit_large(number, priority=number % 3) for number in range(JOBS)]
        small = self.client.submit("small", [{}] * 500, queue="small")
        self.assertEqual(list(self.start_worker(500, queues=["small"]).jobs(500, PATIENCE)), small)

        self.cluster.restart_broker()
        self.client = self.cluster.client()
        # An answer waits for the commits that rewrite the large jobs.
        wait_for(lambda: self.client.ask("STATS", timeout=PATIENCE)[0]["in_doubt"] == 0,
                 "no job is in doubt", PATIENCE)
        self.assertEqual(self.complete_all(), jobs[0::3] + jobs[1::3] + jobs[2::3])

    def test_due_at_the_same_time(self):
        jobs = [self.submit_large(number, delay_ms=3_600_000) for number in range(JOBS)]
        clock = Clock(self.cluster.folder / "clock", time.time() + 7200)
        self.cluster.environment.update(clock.environment())
        self.cluster.restart_broker()
        self.client = self.cluster.client()
        self.assertEqual(self.complete_all(), jobs)

    def test_blocked_by_a_batch_or_a_group(self):
        self.client.submit("first", queue="other", batch="b")
        holds = {"after": "b"}, {"group_lengths": [1], "group_keys": b"g"}
        jobs = [self.submit_large(number, **holds[number % 2]) for number in range(JOBS)]
        worker = self.start_worker(1, queues=["other"])
        worker.results(1, worker.jobs(1))
        self.assertCountEqual(self.complete_all(), jobs)

    def test_parked_and_completed_together(self):
        for number in range(JOBS):
            self.submit_large(number, retain_for_ms=3_600_000)
        worker, runs = self.take_all()
        worker.results(1, runs, wire.PARKED)
        worker.send("GOODBYE")
        self.wait_for_all("parked")
        self.muster("--timeout=60s", "parked", "retry", "--all", timeout=PATIENCE)
        worker, runs = self.take_all()
        worker.results(1, runs)
        self.wait_for_all("completed")
