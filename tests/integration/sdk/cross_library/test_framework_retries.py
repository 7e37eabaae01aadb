"""A retry that a framework makes after an error counts as failing, but uses no attempt."""
import itertools
import json
import pathlib
import subprocess

from lib import celery, rails, sdk
from lib.alerts import Alerts
from lib.cluster import WORKER_READY
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.released import SEVENTH, Mixed, WithMixed, build_release
from lib.web import WebCase

APPLICATION = sdk.TOP / "tests/integration/sdk/cross_library/failures/retrying.rb"
POLLING_TASK = """
from celery import Celery
app = Celery("polling", broker="muster.broker://")

@app.task(bind=True, max_retries=2)
def fetch(task):
    try:
        raise KeyError("customer")
    except KeyError:
        raise task.retry(countdown=0)
"""


def source_of(old: bool) -> pathlib.Path:
    return build_release(SEVENTH) if old else sdk.TOP


def programs_of(old: bool) -> pathlib.Path:
    return build_release(SEVENTH) / "build/bin" if old else bin_folder()


class RailsCase(WebCase):
    kinds = {"other": "true"}
    settings = {"heartbeat": "5s", "lease": "60s"}

    def setUp(self):
        self.ruby = rails.ruby_environment_or_skip("railties", "activejob")
        super().setUp()

    def start_rails(self, old_gem=False, old_worker=False):
        command = self.cluster.worker_command(
            f"--app=exec ruby -r{APPLICATION} -e Muster.work", name="rails")
        environment = {**self.ruby, "MUSTER_URL": self.url,
                       "RUBYLIB": str(source_of(old_gem) / "client/sdk/ruby/lib")}
        worker = self.cluster.start(
            "rails", [programs_of(old_worker) / "muster-worker", *command[1:]], environment)
        worker.wait_ready(WORKER_READY)
        return worker

    def enqueue(self, plan, max_attempts=3, kind="Planned"):
        return self.submit(kind, json.dumps([plan]), f"--max-attempts={max_attempts}",
                           "--backoff=fixed:1ms")

    def wait_attempts(self, job, count):
        wait_for(lambda: len(self.show(job)["attempts"]) >= count, f"attempt {count} ends", 90)
        return self.show(job)

    def count_runs_until_parked(self, job):
        self.wait_state(job, "parked", timeout=90)
        return (self.cluster.folder / f"{job}.runs").stat().st_size


class Rails(RailsCase):
    def test_the_failures_are_seen(self):
        alerts = Alerts(self.cluster, failing={"on": "job.failing", "failures": 1})
        alerts.start()
        self.start_rails()
        jobs = [self.enqueue("w"), self.enqueue("error", kind="Manual")]
        polling = self.enqueue("none", kind="Manual")
        self.assertEqual(self.wait_attempts(polling, 1)["attempts"][0]["outcome"], "snoozed")
        for job, code in zip(jobs, ("ZeroDivisionError", "IOError")):
            shown = self.wait_attempts(job, 1)
            self.assertEqual(shown["error"], {"code": code, "message": "it broke"})
            self.assertEqual((shown["failures"], shown["failures_uncounted"]), (1, True))

        groups = self.get("/v1/errors?failing=true")["groups"]
        self.assertCountEqual([group["code"] for group in groups], ["ZeroDivisionError", "IOError"])
        [queue] = self.json("queues")
        self.assertEqual((queue["failing"], queue["failed"]), (2, 2))
        self.assertIn("it broke", json.dumps(alerts.wait_message("failing")))
        self.assertEqual([job["id"] for job in self.json("retry", "--all")], jobs)
        self.assertEqual(self.wait_attempts(jobs[0], 2)["failures"], 2)

    def test_each_sequence_of_errors_runs_as_often_as_with_snoozes(self):
        self.start_rails()
        plans = [(3, "r", 40), (1, "r", 40), (3, "r" * 35 + "u", 38), (1, "rrru", 4),
                 (3, "uurru", 7), (3, "ur" * 39 + "u", 61)]
        jobs = [self.enqueue(plan, max_attempts) for max_attempts, plan, _ in plans]
        self.assertEqual([self.count_runs_until_parked(job) for job in jobs],
                         [runs for *_, runs in plans])
        self.assertEqual(self.show(jobs[0])["failures"], 40)
        wait_for(lambda: self.json("queues")[0]["parked_per_s_1m"], "the rate of parked jobs")


class MixedRails(WithMixed, RailsCase):
    commit = SEVENTH

    def switch_broker(self, old):
        self.cluster.broker.stop()
        self.cluster.old = {"musterd"} if old else set()
        self.cluster.start_broker()

    def test_with_any_old_part_the_retry_is_a_snooze(self):
        for old_broker in False, True:
            self.switch_broker(old_broker)
            for old in itertools.product((False, True), repeat=2):
                with self.subTest(old_broker=old_broker, old_gem_and_worker=old):
                    worker, job = self.start_rails(*old), self.enqueue("rrru", max_attempts=2)
                    self.assertEqual(self.count_runs_until_parked(job), 5)
                    self.assertEqual(self.show(job)["attempts"][0]["outcome"],
                                     "snoozed" if old_broker or any(old) else "failed")
                    worker.stop()

    def test_the_old_broker_continues_the_store(self):
        self.start_rails()
        jobs = [self.enqueue(plan, max_attempts=2) for plan in ("rrrwr", "rrrwu")]
        for job in jobs:
            self.assertEqual(self.wait_attempts(job, 4)["failures"], 4)
        self.cluster.broker.stop()
        subprocess.run([programs_of(old=True) / "musterd", "--verify",
                        f"--data={self.cluster.data}"], check=True, capture_output=True)
        self.cluster.old = {"musterd"}
        self.cluster.start_broker()
        self.muster("run-now", *jobs)
        self.assertEqual([self.count_runs_until_parked(job) for job in jobs], [41, 6])


class MixedCelery(celery.CeleryCase):
    old_broker = False

    def make_cluster(self):
        return Mixed(SEVENTH, old=["musterd"] if self.old_broker else [])

    def test_the_task_runs_as_often_with_each_wheel_and_worker(self):
        (self.folder / "polling.py").write_text(POLLING_TASK)
        for old_wheel, old_worker in itertools.product((False, True), repeat=2):
            with self.subTest(old_wheel=old_wheel, old_worker=old_worker):
                self.environment |= {"PYTHONPATH": f"{source_of(old_wheel)}/client/sdk/python",
                                     "MUSTER_BIN": str(programs_of(old_worker))}
                worker = self.start_worker("-c1", "--without-mingle", app="polling")
                sender = self.start(self.python, "-c", "import polling; polling.fetch.delay()")
                self.assertEqual(sender.wait(90), 0, sender.log())
                job = max(job["id"] for job in self.json("list", "--queue=celery"))
                attempts = self.wait_state(job, "parked", timeout=90)["attempts"]
                self.assertEqual([attempt["outcome"] for attempt in attempts],
                                 ["snoozed" if old_wheel else "failed"] * 2 + ["failed"])
                worker.stop()


class MixedCeleryOnOldBroker(MixedCelery):
    old_broker = True


if __name__ == "__main__":
    main()
