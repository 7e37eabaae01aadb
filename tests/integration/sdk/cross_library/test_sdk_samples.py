"""The current libraries deliver the spools of every release, and run the Sidekiq, Celery and BullMQ
jobs that it has left waiting."""
import datetime
import shlex
import shutil

from lib.bullmq import ON_MUSTER, BullmqCase
from lib.celery import CeleryCase
from lib.conformance import checks
from lib.conformance.outage import App, OutageCase, in_each_language
from lib.main import main
from lib.programs import wait_for
from lib.sample_contents import (ASK_BULLMQ, MONDAY_MS, SIDEKIQ_APPLICATION, UPSERT_WEEKLY, WEEK_MS,
                                 ask_broker)
from lib.sample_store import keep_known_keys
from lib.samples import OPENED_AT, WRITTEN_AT, WithSample, for_each_sample
from lib.sidekiq import APPLICATIONS, SidekiqCase


class Spool(WithSample, OutageCase):
    @classmethod
    def setUpClass(cls) -> None:
        checks.setUpModule()

    @for_each_sample("spool")
    @in_each_language
    def check_delivery(self, app: App) -> None:
        backup = shutil.copytree(app.folder, app.folder.with_name("backup"))
        app.gateway.switch("forward")
        # The jobs have been stored by the time the backup is delivered, so it must add none.
        for app.folder in app.folder, backup:
            app.start(MUSTER_SPOOL=str(app.folder))
            app.await_files()
            self.assertEqual(list(app.folder.glob("refused/*")), [])
            self.assertCountEqual(app.stored(), self.answers)
        jobs = app.jobs()
        self.assertEqual([job["args"] for job in jobs if job["ordered"]], [1, 2, 3])
        later = self.json("show", f"--queue={app.name}", "--idempotency-key=own")
        self.assertFits(later, {"args": "later", "state": "scheduled", "priority": 2})
        due = datetime.datetime.fromisoformat(later["run_at"]).timestamp()
        self.assertTrue(WRITTEN_AT - 1 < due - 3600 < OPENED_AT - 1, later["run_at"])

        self.cluster.start_worker(f"--app=exec {shlex.quote(str(app.subject))} work 4",
                                  name=f"worker-{app.name}", queues=[app.name])
        self.muster("run-now", later["id"])
        for job in jobs:
            self.assertEqual(self.wait_state(job["id"], "completed")["result"], job["args"])


class Framework(WithSample):
    """The jobs are ready, delayed or between two tries, and some are in the spool."""

    def assert_same_answers(self) -> None:
        then = self.answers["broker"]
        self.assertEqual(keep_known_keys(ask_broker(self, then), then), keep_known_keys(then, then))

    def release_delayed_jobs(self) -> None:
        self.muster("run-now", *(job["id"] for job in self.json("list", "--state=scheduled")))

    def await_all_completed(self) -> None:
        wait_for(lambda: {job["state"] for job in self.json("list")} == {"completed"},
                 lambda: self.json("list"))


class Sidekiq(Framework, SidekiqCase):
    @for_each_sample("sidekiq")
    def check_jobs_run(self) -> None:
        self.use_sidekiq()
        self.environment["RUBYLIB"] += f":{APPLICATIONS}"
        self.write_file("app.rb", SIDEKIQ_APPLICATION)
        self.run_to_end("ruby", "-r./app", "-e", 'Unique.perform_async("unique", 2)')
        self.assert_same_answers()
        self.release_delayed_jobs()
        self.start_on_muster("-r", "./app.rb", "-q", "default", "-q", "mail",
                             MUSTER_SPOOL=str(self.folder / "spool"))
        self.assertCountEqual(self.await_notes("echo", 4), [
            ["ü", {"n": [2**63, 0.5, None]}], ["delayed"], ["unique", 1], ["spooled"]])
        self.assertEqual(self.await_notes("try", 2), self.notes("jid") * 2)
        self.assertEqual(self.notes("retry"), [[0]])
        self.await_all_completed()


class Celery(Framework, CeleryCase):
    @for_each_sample("celery")
    def check_jobs_run(self) -> None:
        self.assert_same_answers()
        self.release_delayed_jobs()
        (self.folder / "gate").write_text("open")
        self.start_worker()
        result = self.run_python("import muster; until(lambda: not muster.spool_status().files)\n"
                                 "print(app.AsyncResult('retried').get(60))",
                                 MUSTER_SPOOL=str(self.folder / "spool"))
        self.assertEqual((result, self.notes("try")), ("7\n", [[7, 0], [7, 1]]))
        self.assertCountEqual(self.await_notes("mark", 4), [
            ["ü", {"n": [1, None]}, "datetime.date(2030, 1, 2)"], ["delayed"], ["compressed"],
            ["spooled"]])
        self.assertCountEqual(self.await_notes("done", 2), [[1, 3], [2, 3]])  # a chain and a chord
        self.await_all_completed()


class Bullmq(Framework, BullmqCase):
    ADD_AGAIN = """
        await queue.add("ready", "again", { jobId: "own" });
        await queue.add("single", "again", { deduplication: { id: "d" } });"""
    WORK = """
        new Worker("shop", async (job) => {
          note("ran", job.name, job.data, job.attemptsMade, job.priority);
        }, { connection });"""

    @for_each_sample("bullmq")
    def check_jobs_run(self) -> None:
        then = self.answers["bullmq"]
        self.assertEqual(keep_known_keys(self.evaluate(self.ADD_AGAIN + ASK_BULLMQ), then), then)
        self.assert_same_answers()
        self.release_delayed_jobs()
        self.muster("schedule", "trigger", "shop/leap")
        self.start_node(*ON_MUSTER, "shop.cjs", "eval", self.WORK)
        jobs = [["flaky", "updated", 1, 0], ["ready", {"ü": [1, None]}, 0, 0], ["delayed", 2, 0, 5],
                ["single", 3, 0, 0], ["tick", {"n": 4}, 0, 0], ["week", 5, 0, 0]]
        if self.sample.is_since("ba36498"):
            jobs.append(["flaky", {"text": "x" * 50_000, "n": 2}, 1, 0])
        self.assertCountEqual(self.await_notes("ran", len(jobs)), jobs)
        self.await_all_completed()
        # A scheduler of 0.3.0 gets its phase only now.
        weekly = self.evaluate(UPSERT_WEEKLY + 'return queue.getJobScheduler("weekly")')
        self.assertEqual(weekly["next"], MONDAY_MS + 2 * WEEK_MS)


if __name__ == "__main__":
    main()
