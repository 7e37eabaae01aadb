"""Runs examples from the guides in docs/moving. For bulk calls, it counts the broker's syncs."""
import contextlib
from collections.abc import Iterator

from lib import rails
from lib.bullmq import BullmqCase
from lib.celery import CeleryCase
from lib.cluster import Cluster
from lib.main import main
from lib.pages import FENCED
from lib.programs import preload
from lib.sidekiq import SidekiqCase
from lib.web import WebCase

USERS = 300


def find_example(guide: str, call: str) -> str:
    text = (rails.TOP / f"docs/moving/{guide}.md").read_text(encoding="utf-8")
    return str(next(code for _, code in FENCED.findall(text) if call in code))


class SyncCase(WebCase):
    def make_cluster(self) -> Cluster:
        cluster = Cluster()
        self.sync_log = cluster.folder / "syncs"
        self.sync_log.touch()
        cluster.environment.update(preload("slow_sync", SLOW_SYNC_LOG=str(self.sync_log)))
        return cluster

    def count_jobs(self) -> int:
        return len(self.json("list", "--limit=10000"))

    @contextlib.contextmanager
    def assert_few_syncs(self, jobs: int = USERS) -> Iterator[None]:
        before = self.count_jobs()
        self.sync_log.write_text("")
        yield
        self.assertIn(len(self.sync_log.read_text().split()), range(1, USERS // 10))
        self.assertEqual(self.count_jobs() - before, jobs)


class Bullmq(SyncCase, BullmqCase):
    def test_add_bulk(self) -> None:
        with self.assert_few_syncs():
            self.evaluate(f"const userIds = [...Array({USERS}).keys()];"
                          + find_example("bullmq", "addBulk("))


class Celery(SyncCase, CeleryCase):
    def test_group(self) -> None:
        with self.assert_few_syncs():
            self.run_python(f"send_welcome, user_ids = mark, range({USERS})\n"
                            + find_example("celery", "group("))
        self.start_worker("-P", "solo")
        self.assertEqual(self.await_notes("mark", USERS), [[user] for user in range(USERS)])

    def test_chord_of_chains(self) -> None:
        with self.assert_few_syncs(jobs=100):
            self.run_python("chord([mark.s(n) | mark.s() for n in range(100)])(mark.s())")


class Ruby(SyncCase, SidekiqCase):
    def check_example(self, setup: str, guide: str, call: str) -> None:
        with self.assert_few_syncs():
            self.run_to_end("ruby", "-rlogger", "-e", setup, "-e", f"user_ids = [*1..{USERS}]",
                            "-e", find_example(guide, call))

    def test_sidekiq(self) -> None:
        setup = 'require "muster/sidekiq"; class WelcomeJob; include Sidekiq::Job; end'
        for newer in False, True:
            self.use_sidekiq(newer=newer)
            self.check_example(setup, "sidekiq", "WelcomeJob.perform_bulk")
            self.check_example(setup, "sidekiq", "Muster.bulk")

    def test_active_job(self) -> None:
        self.use_sidekiq("railties", "activejob", "activerecord", "actionmailer", "sqlite3")
        rails.copy_application(self.folder)
        setup = 'require "./config/environment"; class WelcomeJob < ActiveJob::Base; end'
        self.check_example(setup, "solid-queue", "perform_all_later")
        self.check_example(setup, "solid-queue", "Muster.bulk")

    def test_recurring_task_keeps_the_time_zone_of_rails(self) -> None:
        self.use_sidekiq("railties", "activejob", "activerecord", "actionmailer", "sqlite3")
        rails.copy_application(self.folder)
        setup = ('require "./config/environment"; class DigestJob < ActiveJob::Base; end; '
                 'Time.zone = "Central Time (US & Canada)"')
        self.run_to_end("ruby", "-rlogger", "-e", setup,
                        "-e", find_example("solid-queue", "sync_schedules"))
        self.assertRegex(self.get("/v1/schedules/digest")["next"][0]["local"], "T06:00:00-0[56]:00")


if __name__ == "__main__":
    main()
