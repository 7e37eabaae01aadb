"""Moves jobs between a data directory and a database, and restores an old dump of the database. No
acknowledged job may be lost, and none may be served in two places."""
import signal

from lib.cluster import READY
from lib.main import main
from lib.postgres import Session
from lib.postgres_case import Moved
from lib.programs import bin_folder, wait_for

TABLES = ("shard", "log", "snap", "beat")
LOCK_SHARD_0 = "SELECT pg_advisory_lock(1836409716, 0)"
UNLOCK_WHEN_WANTED = """DO $$ BEGIN
    FOR look IN 1..3000 LOOP
        EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND NOT granted);
        PERFORM pg_sleep(0.01);
    END LOOP;
    PERFORM pg_advisory_unlock_all();
END $$"""


class Moves(Moved):
    def test_there_and_back_twice(self):
        """All moves use the same data directory."""
        jobs = []

        def start_check_and_submit(store):
            broker = self.cluster.start_broker(store=store)
            self.assertEqual(self.job_ids(), jobs)
            self.assertNotRegex(broker.log(), "data file|missing commits")
            jobs.append(self.submit("work", f"--idempotency-key={len(jobs)}"))
            self.assertEqual(self.submit("work", "--idempotency-key=0"), jobs[0])
            return broker
        for _ in range(2):
            broker = start_check_and_submit(None)
            self.assertIn("is in use by process",
                          self.restore_into_database(self.cluster.data, status=3))
            broker.kill()
            self.assertIn(f"into the database: {len(jobs)} ready",
                          self.restore_into_database(self.cluster.data))
            status, said = self.capture_failed_start(store=None)
            self.assertEqual(status, 3)
            self.assertIn("were moved to PostgreSQL", said)
            self.assertIn("already moved to PostgreSQL",
                          self.restore_into_database(self.cluster.data, status=2))

            broker = start_check_and_submit(self.store)
            standby = self.start_standby()
            self.assertNotIn("missing commits", standby.log())
            self.assertIn("a broker is serving this shard", self.restore(self.store, status=3))
            standby.stop()
            broker.kill()
            self.assertIn(f": {len(jobs)} ready", self.restore(self.store))
            self.assertIn("already contains jobs", self.restore(self.store, status=2))
            self.assertIn("were already moved to", self.restore(
                self.store, f"--data={self.cluster.folder}/standby", status=2))
            status, said = self.capture_failed_start(data=self.cluster.folder / "standby")
            self.assertEqual(status, 2)
            self.assertIn(f"were moved to {self.cluster.data} on ", said)
        start_check_and_submit(None)

    def test_a_session_may_outlive_its_broker(self):
        """PostgreSQL frees the lock only when it has noticed that the broker is gone."""
        broker = self.cluster.start_broker()
        self.submit("work")
        broker.kill()
        holder = Session(self.store)
        self.addCleanup(holder.close)
        holder.sql(LOCK_SHARD_0)
        move = self.cluster.start("move", [bin_folder() / "musterd", f"--restore={self.store}",
                                           f"--data={self.cluster.data}"])
        holder.sql(UNLOCK_WHEN_WANTED)
        self.assertEqual(move.wait(), 0, move.log())
        self.assertIn(": 1 ready", move.out())

    def test_groups_and_limits_move_too(self):
        def read_broker_state():
            return [self.json(*words) for words in (["list"], ["groups", "q"], ["limit", "list"])]
        self.cluster.start_broker(store=None)
        self.muster("limit", "set", "--queue=q", "--each-group", "--concurrency=0")
        self.muster("limit", "set", "--queue=q", "--group=g", "--concurrency=1")
        for flag in "--group=g", "--group=g", "--unique=u":
            job = self.submit("work", "--queue=q", flag)
        before = read_broker_state()
        self.assertEqual([one["blocked"] for one in before[0]], [False, True, True])
        for store in self.store, None:
            self.cluster.broker.kill()
            said = (self.restore_into_database(self.cluster.data) if store
                    else self.restore(self.store))
            self.assertIn("1 ready, 2 scheduled", said)
            self.cluster.start_broker(store=store)
            self.assertEqual(read_broker_state(), before)
            self.assertEqual(self.submit("work", "--queue=q", "--unique=u"), job)

    def test_the_way_back_leaves_nothing_behind(self):
        self.assertIn("has no jobs for this shard", self.restore(self.store, status=2))
        self.assertIn("remove `store`", self.restore_into_database(self.store, status=2))
        self.cluster.start_broker().stop()
        self.sql("SELECT muster.submit('from.sql')")
        self.assertIn("from SQL are still waiting", self.restore(self.store, status=2))
        broker = self.cluster.start_broker()
        jobs = wait_for(self.job_ids, "the job from SQL")
        broker.stop()
        self.cluster.data = self.cluster.folder / "on/another/host"
        self.restore(self.store)
        self.cluster.start_broker(store=None)
        self.assertEqual(self.job_ids(), jobs)

    def test_a_failed_move_changes_nothing(self):
        other = self.cluster.start_broker(data=self.cluster.folder / "other")
        self.submit("work")
        other.stop()
        broker = self.cluster.start_broker(store=None)
        job = self.submit("work")
        broker.stop()
        self.assertIn("the database already has jobs",
                      self.restore_into_database(self.cluster.data, status=2))
        self.cluster.start_broker(store=None)
        self.assertEqual(self.job_ids(), [job])

    def test_a_move_by_backup_retires_its_origin(self):
        broker = self.cluster.start_broker(store=None)
        job = self.submit("work")
        self.muster("backup", self.cluster.folder / "backup")
        broker.stop()
        self.restore_into_database(self.cluster.folder / "backup")
        self.assertEqual(self.capture_failed_start(store=None)[0], 3)
        self.assertNotIn("data file", self.cluster.start_broker().log())
        self.assertEqual(self.job_ids(), [job])

    def test_a_move_by_backup_leaves_newer_jobs_alone(self):
        broker = self.cluster.start_broker(store=None)
        self.muster("backup", self.cluster.folder / "backup")
        job = self.submit("work")
        broker.stop()
        self.assertIn("has changed since the backup",
                      self.restore_into_database(self.cluster.folder / "backup"))
        self.cluster.start_broker(store=None)
        self.assertEqual(self.job_ids(), [job])

    def test_a_broker_that_was_cut_off_does_not_return(self):
        broker = self.cluster.start_broker()
        broker.signal(signal.SIGSTOP)
        wait_for(lambda: not self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                                      " WHERE application_name LIKE 'musterd%'"), "no sessions")
        self.restore(self.store, f"--data={self.cluster.folder}/elsewhere")
        broker.signal(signal.SIGCONT)
        self.assertEqual(broker.wait(), 1)
        self.assertIn("the jobs were moved", broker.log())


class BackInTime(Moved):
    def snapshot_tables(self):
        self.sql("BEGIN ISOLATION LEVEL REPEATABLE READ;" + "".join(
            f"CREATE TABLE old_{table} AS TABLE muster.{table};" for table in TABLES) + "COMMIT")

    def restore_snapshot(self):
        self.sql("".join(f"DELETE FROM muster.{table}; INSERT INTO muster.{table}"
                         f" TABLE old_{table};" for table in TABLES))

    def submit_around_snapshot(self, restart=False):
        """Starts a broker, and submits one job before the dump and two after it."""
        self.cluster.start_broker()
        self.early = self.submit("early")
        self.snapshot_tables()
        if restart:
            self.cluster.restart_broker()
        self.late = [self.submit("late", f'{{"n": {n}}}') for n in range(2)]
        return self.cluster.broker

    def assert_copy_set_aside(self, broker, data):
        [aside] = data.glob("aside-*")
        self.assertIn(f"The copy is kept in {aside} (it holds 3 ready, 0 scheduled", broker.log())
        self.assertEqual(self.job_ids(), [self.early])
        return aside

    def test_the_copy_replaces_the_database(self):
        self.submit_around_snapshot().kill()
        self.restore_snapshot()
        broker = self.cluster.start_broker()
        aside = self.assert_copy_set_aside(broker, self.cluster.data)
        broker.stop()
        self.restore(self.store, f"--data={self.cluster.folder}/meanwhile")
        self.restore_into_database(aside)
        self.assertNotIn("missing commits", self.cluster.start_broker().log())
        self.assertEqual(self.job_ids(), [self.early, *self.late])

    def test_the_copy_survives_a_reboot_and_can_be_read(self):
        self.submit_around_snapshot().kill()
        self.restore_snapshot()
        (self.cluster.data / "postgresql/boot").write_text("another\n")
        broker = self.cluster.start_broker()
        aside = self.assert_copy_set_aside(broker, self.cluster.data)
        broker.stop()
        self.cluster.start_broker(store=None, data=aside)
        self.assertEqual([self.show(job)["args"] for job in self.late], [{"n": 0}, {"n": 1}])

    def assert_stops_for_lost_commits(self, broker):
        self.assertEqual(broker.wait(), 1)
        self.assertIn("PostgreSQL is missing commits that it had confirmed", broker.log())
        self.assertNotIn("another broker", broker.log())

    def test_under_a_broker_of_a_later_epoch(self):
        broker = self.submit_around_snapshot(restart=True)
        self.restore_snapshot()
        self.assert_stops_for_lost_commits(broker)
        self.assert_copy_set_aside(self.cluster.start_broker(), self.cluster.data)

    def test_under_a_broker_of_the_same_epoch(self):
        """The broker must stop, because its next commit would leave a gap that makes the log
        unreadable."""
        broker = self.submit_around_snapshot()
        standby = self.start_standby()
        self.restore_snapshot()
        submit = self.cluster.start_muster("submit", "submit", "never")
        standby.signal(signal.SIGSTOP)  # Otherwise the job might reach the standby.
        self.assert_stops_for_lost_commits(broker)
        submit.kill()
        standby.signal(signal.SIGCONT)
        standby.wait_ready(READY)
        self.assert_copy_set_aside(standby, self.cluster.folder / "standby")


if __name__ == "__main__":
    main()
