"""Upgrades a busy cluster from the last release in the documented order: the brokers, muster web,
and then the rest. Every acknowledged job must run exactly once."""
import collections
import hashlib
import http.client
import json
import threading
import urllib.request

from lib.cluster import READY
from lib.main import main
from lib.postgres_case import STANDBY, PairCase
from lib.programs import wait_for
from lib.released import WithMixed
from lib.web import WebCase

KINDS = {"work": 'exec sh "$HANDLERS/work.sh" 0.05', "hold": 'exec sh "$HANDLERS/gate.sh" gate',
         "tick": "true", "bad": "exit 3", "index": "grep -v broken"}
LONG_BACKOFF = "--backoff=fixed:1h"
PARTS = "musterd", "second", "web", "worker", "scheduler", "muster"
NEWER_DATA = "newer version"


class Application(threading.Thread):
    """Submits one job after the other over HTTP, and repeats each request until it succeeds."""

    def __init__(self, url):
        super().__init__()
        self.url, self.acknowledged, self.stopping = url, [], threading.Event()

    def run(self):
        while not self.stopping.wait(0.02):
            job = {"kind": "work", "idempotency_key": str(len(self.acknowledged))}
            request = urllib.request.Request(f"{self.url}/v1/jobs", json.dumps(job).encode())
            try:
                with urllib.request.urlopen(request, timeout=60) as answer:
                    self.acknowledged.append(json.load(answer)["id"])
            except (OSError, http.client.HTTPException):
                continue

    def stop(self):
        self.stopping.set()
        self.join()


class Upgrade(WithMixed):
    old = PARTS
    settings = {"lease": "30s", "restart-grace": "30s"}  # No worker dies here.

    def upgrade(self, *parts):
        self.cluster.old -= set(parts)

    def start_old_parts(self):
        self.worker = self.cluster.start_worker(kinds=KINDS)
        self.muster("schedule", "put", "tick", "--every=1s", "--kind=tick")
        self.scheduler = self.cluster.start_muster("scheduler", "scheduler")
        self.start_web()
        self.held = self.submit("hold")
        self.wait_handled("start", self.held)
        self.delayed = self.submit("work", "--delay=1h")
        self.parked = self.json("submit", "bad", "--max-attempts=1", "--wait", status=1)["id"]
        self.application = Application(self.url)
        self.application.start()
        self.addCleanup(self.application.stop)
        self.assert_jobs_flow()

    def start_failing_jobs(self):
        """Leaves a scheduled run and a unique job that wait for retries, and hold up newer ones."""
        self.muster("schedule", "put", "failing", "--every=1s", "--kind=bad", LONG_BACKOFF)
        self.broken = self.submit("index", '"broken"', "--unique=page", LONG_BACKOFF)
        wait_for(lambda: len(self.json("list", "--failing")) == 2, "both jobs have failed")
        [self.failed_run] = [job["id"] for job in self.json("list", "--failing", "--kind=bad")]
        self.corrected = self.submit("index", '"corrected"', "--unique=page")
        self.assertTrue(self.show(self.corrected)["blocked"])

    def assert_failing_jobs_give_way(self):
        self.assertEqual(self.wait_state(self.failed_run, "parked")["error"]["code"], "exit_3")
        self.muster("schedule", "pause", "failing")
        self.muster("run-now", self.broken)  # The last release has not linked the two versions.
        self.assertEqual(self.wait_state(self.broken, "cancelled")["error"]["code"], "superseded")
        self.assertEqual(self.wait_state(self.corrected, "completed")["result"], "corrected")

    def assert_jobs_flow(self):
        """Waits until new jobs from the application and from the schedule have completed."""
        jobs = self.application.acknowledged
        later, ticks = len(jobs) + 3, self.count_ticks()
        wait_for(lambda: len(jobs) > later, "more submits")
        self.wait_state(jobs[later], "completed")
        wait_for(lambda: self.count_ticks() > ticks, "the schedule's next run")

    def count_ticks(self):
        return len(self.json("list", "--kind=tick", "--state=completed"))

    def upgrade_web(self):
        self.upgrade("web")
        self.assertEqual(self.web.stop(), 0)
        self.start_web(f"--listen={self.host}:{self.port}")
        self.assert_jobs_flow()

    def upgrade_the_rest(self):
        self.upgrade("worker", "scheduler", "muster")
        self.assertEqual(self.scheduler.stop(), 0)
        self.cluster.start_muster("scheduler", "scheduler")
        self.muster("workers", "drain", "worker")
        self.cluster.start_worker(kinds=KINDS, name="new")
        self.assert_jobs_flow()
        self.cluster.open_gate()
        self.wait_state(self.held, "completed")
        self.assertEqual(self.worker.stop(), 0)

    def assert_each_job_ran_once(self):
        self.application.stop()
        self.muster("run-now", self.delayed)
        jobs = [self.held, self.delayed, *self.application.acknowledged]
        self.muster("wait", *jobs)
        starts = collections.Counter(
            line[1] for line in self.cluster.handled() if line[0] == "start")
        self.assertEqual({job: starts[job] for job in jobs}, dict.fromkeys(jobs, 1))
        self.assertEqual(self.show(self.parked)["state"], "parked")

    def test_upgrade(self):
        self.start_old_parts()
        self.start_failing_jobs()
        self.muster("backup", self.cluster.folder / "backup")
        self.upgrade_brokers()
        self.assert_failing_jobs_give_way()
        self.upgrade_web()
        self.upgrade_the_rest()
        self.assert_each_job_ran_once()


class WebOnDemand(WebCase):
    broker_first = False

    def setUp(self):
        super(WebCase, self).setUp()


class Files(Upgrade, WebOnDemand):
    def setUp(self):
        super().setUp()
        self.cluster.start_broker()

    def upgrade_brokers(self):
        self.upgrade("musterd")
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.cluster.start_broker()
        self.assert_jobs_flow()

    def read_data_files(self):
        return {path.name: hashlib.sha256(path.read_bytes()).hexdigest()
                for path in self.cluster.data.glob("data.*")}

    def assert_last_release_refuses_the_data(self):
        self.cluster.old = frozenset(PARTS)
        self.assertIn(NEWER_DATA, self.run_musterd(status=3).err)

    def test_going_back_needs_the_backup(self):
        cluster, jobs = self.cluster, [self.submit("work")]
        self.muster("backup", cluster.folder / "backup")
        self.assertEqual(cluster.broker.stop(), 0)
        self.upgrade("musterd")
        cluster.start_broker()
        jobs.append(self.submit("work"))
        cluster.broker.kill()
        self.assert_last_release_refuses_the_data()  # It applies the log before it sees the format.

        self.upgrade("musterd")
        cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], jobs)
        self.assertEqual(cluster.broker.stop(), 0)
        before = self.read_data_files()
        self.assert_last_release_refuses_the_data()
        self.assertEqual(self.read_data_files(), before)

        cluster.data.rename(cluster.folder / "newer")
        self.run_musterd(f"--restore={cluster.folder}/backup")
        cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], jobs[:1])


class Pair(Upgrade, WebOnDemand, PairCase):
    def musterd(self, *flags):
        """Runs the version of the first broker, so the last release prepares the database."""
        answer = self.run_musterd(*flags, frontend=None, backend=None, feed=None)
        return answer.status, answer.out, answer.err

    def start_upgraded_standby(self, name, **settings):
        self.upgrade(name)
        standby = self.cluster.start(name, self.cluster.broker_command(**settings))
        standby.wait_ready(STANDBY)
        wait_for(lambda: self.json("brokers")[0]["standbys"], "a ready standby")
        return standby

    def hand_over_to(self, standby):
        self.muster("brokers", "handover")
        standby.wait_ready(READY)
        self.assert_jobs_flow()

    def upgrade_brokers(self):
        data = self.cluster.folder / "second"
        self.assertEqual(self.second.stop(), 0)
        self.hand_over_to(self.start_upgraded_standby("second", data=data, **self.second_at))
        self.assertEqual(self.first.wait(), 3)
        self.assertIn(NEWER_DATA, self.first.log())
        self.hand_over_to(self.start_upgraded_standby("musterd", **self.first_at))
        self.musterd("--migrate")


if __name__ == "__main__":
    main()
