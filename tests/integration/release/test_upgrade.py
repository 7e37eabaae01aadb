"""Upgrades a busy cluster from the last release in the documented order: the brokers, muster web,
and then the rest. Every acknowledged job must run exactly once."""
import collections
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
         "tick": "true", "bad": "exit 3"}
PARTS = "musterd", "second", "web", "worker", "scheduler", "muster"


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
        self.muster("backup", self.cluster.folder / "backup")
        self.upgrade_brokers()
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

    def replace_broker(self):
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.cluster.start_broker()
        self.assert_jobs_flow()

    def upgrade_brokers(self):
        self.upgrade("musterd")
        self.replace_broker()

    def test_rolling_back_while_the_format_is_the_same(self):
        self.start_old_parts()
        self.upgrade_brokers()
        self.cluster.old = frozenset(PARTS)
        self.replace_broker()
        self.cluster.open_gate()
        self.assert_each_job_ran_once()


class Pair(Upgrade, WebOnDemand, PairCase):
    def musterd(self, *flags):
        """Runs the version of the first broker, so the last release prepares the database."""
        answer = self.run_musterd(*flags, frontend=None, backend=None, feed=None)
        return answer.status, answer.out, answer.err

    def replace_standby(self, name, program, **settings):
        self.upgrade(name)
        self.assertEqual(program.stop(), 0)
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
        self.hand_over_to(self.replace_standby("second", self.second, data=data, **self.second_at))
        self.hand_over_to(self.replace_standby("musterd", self.first, **self.first_at))
        self.musterd("--migrate")


if __name__ == "__main__":
    main()
