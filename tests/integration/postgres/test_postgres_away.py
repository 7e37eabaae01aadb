"""While the database is in trouble, running jobs continue, submits get BUSY with the reason,
results wait, and the broker's health says why. Everything resumes when the database is back."""
import re
import signal
import time

from lib.cluster import READY
from lib.main import main
from lib.postgres import Postgres
from lib.postgres_case import (FULL, STANDBY, WORK, PairCase, Shared, Told,
                               make_replication_synchronous)
from lib.programs import let_time_pass, quiet_time, wait_for


class Away(Shared):
    settings = {"commit-limit": "20s"}

    def setUp(self):
        super().setUp()
        # A frozen server would hang the next test.
        self.addCleanup(self.postgres.signal_all, signal.SIGCONT)
        self.broker = self.cluster.start_broker()
        self.cluster.start_worker(kinds={"work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        self.long = self.submit("long")
        self.wait_handled("start", self.long)
        self.client = self.cluster.client()

    def wait_health_reason(self, words):
        """Waits until `muster health` gives this reason. The intake of jobs from SQL may report the
        trouble a moment earlier."""
        def health_gives_reason():
            answer = self.cluster.muster("--timeout=3s", "health")
            return answer.status == 1 and any(
                line.startswith("database_away: unable to store anything for the last ")
                and words in line
                for line in answer.out.splitlines())
        wait_for(health_gives_reason, lambda: f"{words}: {self.cluster.muster('health')!r}")

    def assert_submit_busy(self, timeout=10):
        busy = self.client.submit("work", timeout=timeout)
        self.assertEqual((busy.symbol, busy.reason, busy.retry_ms), ("BUSY", "busy", 1000), busy)
        return busy.text

    def assert_recovered(self, timeout=30):
        """Asserts that the broker has recovered: waiting work completes, and the running job did
        not run twice."""
        self.cluster.open_gate()
        self.wait_state(self.long, "completed", timeout=timeout)
        # After a full disk, new jobs wait up to 10 s for the reserve.
        self.wait_state(self.submit("work", "--timeout=60s"), "completed")
        self.assertEqual(self.count_starts(self.long), 1)
        self.assertTrue(self.broker.alive())

    def test_stopped(self):
        """While the database is stopped, the standby waits for it as long as the serving broker
        does."""
        standby = self.start_standby()
        self.postgres.stop()
        self.cluster.open_gate()
        until = time.monotonic() + 11
        self.wait_health_reason("PostgreSQL: ")
        self.assertIn("unable to store anything", self.assert_submit_busy())
        away = "is unavailable: unable to store anything"
        for words in (["submit", "work"], ["queues"], ["list"], ["workers"], ["show", self.long]):
            self.muster_soon(away, *words, status=4)
        self.assertIn("database_away", self.muster("stats").out)
        submit = self.cluster.start_muster("submit", "submit", "work", "--wait", "--timeout=60s")
        let_time_pass(until - time.monotonic(), "neither broker may give up after ten seconds")
        self.postgres.start()
        self.assertEqual(submit.wait(), 0, submit.log())
        self.assert_recovered()
        self.assertIn("the database is available again", self.broker.log())
        self.assertEqual(self.muster("health").out, "healthy\n")
        wait_for(lambda: "the database is available again" in standby.log(), standby.log)
        self.assertEqual(standby.log().count("the database is unavailable;"), 1, standby.log())
        self.broker.kill()
        standby.wait_ready(READY)

    def test_it_ends_without_a_database(self):
        standby = self.start_standby()
        self.postgres.signal_all(signal.SIGSTOP)
        self.wait_health_reason("PostgreSQL is not responding")
        wait_for(lambda: "PostgreSQL is not responding" in standby.log(), standby.log)
        began = quiet_time()
        self.assertEqual(standby.stop(), 0)
        self.assertLess(quiet_time() - began, 1)
        self.assertEqual(self.broker.stop(), 0)
        self.postgres.signal_all(signal.SIGCONT)

    def test_it_stands_still(self):
        self.postgres.signal_all(signal.SIGSTOP)
        self.wait_health_reason("PostgreSQL is not responding")
        self.assert_submit_busy()
        self.postgres.signal_all(signal.SIGCONT)
        self.assert_recovered()

    def test_read_only(self):
        def set_read_only(value):
            self.postgres.sql(f"ALTER SYSTEM SET default_transaction_read_only = {value}")
            self.postgres.sql("SELECT pg_reload_conf()")
        set_read_only("on")
        self.addCleanup(set_read_only, "off")
        self.wait_health_reason("read-only")
        self.assert_submit_busy()
        set_read_only("off")
        self.assert_recovered()

    def test_full_disk(self):
        """First the disk has room for changes to jobs but not for new jobs, and then it has room
        for nothing."""
        self.postgres.sql(FULL % "WHEN (octet_length(NEW.body) > 20000)", self.database)
        refused = self.client.submit("work", ["x" * 30000])
        self.assertEqual((refused.symbol, refused.reason), ("BUSY", "disk_full"), refused)
        self.assertIn("disk_reserve", self.muster("health", status=1).out)
        self.wait_state(self.submit("work"), "completed")
        self.postgres.sql("DROP FUNCTION full_disk CASCADE;" + FULL % "", self.database)
        self.cluster.open_gate()
        self.wait_health_reason("No space left on device")
        self.assert_submit_busy()
        self.postgres.sql("DROP FUNCTION full_disk CASCADE", self.database)
        self.assert_recovered()

    def test_a_transaction_stays_open(self):
        """An open transaction that only reads does no harm. One that holds muster's lock delays the
        commits."""
        with self.postgres.start_psql(self.database) as other:
            other.stdin.write("BEGIN ISOLATION LEVEL REPEATABLE READ;"
                              "SELECT count(*) FROM muster.log;\n")
            other.stdin.flush()
            other.stdout.readline()
            self.wait_state(self.submit("work"), "completed")
            other.stdin.write("SELECT epoch FROM muster.shard FOR UPDATE;\n")
            other.stdin.flush()
            other.stdout.readline()
            self.cluster.open_gate()
            self.wait_health_reason("end it, if necessary with SELECT pg_terminate_backend(")
            self.assert_submit_busy()
            other.stdin.close()
            self.assert_recovered()


class Monitored(Told, PairCase):
    def test_the_broker_is_not_blamed(self):
        self.postgres.stop()
        long_enough = re.compile(
            r"temporarily unavailable: unable to store anything for the last (?![12] s)")
        wait_for(lambda: long_enough.search(self.ask("GET", "/readyz").body), self.web.log)
        metrics = self.metrics()
        self.assertEqual((metrics["up"], metrics["unhealthy_reason database_away"]), (1, 1))
        for data in (self.cluster.data, self.cluster.folder / "second"):
            wait_for(lambda data=data: self.run_musterd_probe(data) ==
                     (0, "waiting for its database\n"), data)
        self.postgres.start()
        self.submit("later", "--timeout=60s")
        stats = self.json("stats")
        self.assertEqual((stats["clock_shifts"], stats["health"]["reasons"]), (0, []))
        self.second.kill()
        self.first.signal(signal.SIGSTOP)
        let_time_pass(2.5, "the broker stands still for long enough to count it as a suspension")
        self.first.signal(signal.SIGCONT)
        wait_for(lambda: self.metrics().get("clock_shifts_total"), "a real suspension counts")


class FailOver(Shared):
    def test_a_replica_is_promoted(self):
        replica = Postgres(primary=self.postgres)
        self.addCleanup(replica.close)
        make_replication_synchronous(self.postgres)
        self.cluster.settings["store"] = (f"postgresql://muster@/{self.database}"
                                          f"?host={self.postgres.folder},{replica.folder}")
        broker = self.cluster.start_broker()
        self.cluster.start_worker(kinds={"work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        long, waiting = self.submit("long"), self.submit("later", "--delay=1h")
        self.wait_handled("start", long)
        self.postgres.stop()
        replica.sql("SELECT pg_promote()")
        self.cluster.open_gate()
        self.wait_state(long, "completed")
        self.wait_state(self.submit("work"), "completed")
        self.assertEqual((self.count_starts(long), self.show(waiting)["state"]), (1, "scheduled"))
        self.assertTrue(broker.alive())


class CutOff(PairCase):
    def test_who_is_cut_off_is_left(self):
        """When the serving broker is alive but cannot reach the database, its peers move to the
        next address."""
        both = self.cluster.endpoints
        self.second.kill()
        self.postgres.sql("CREATE ROLE first SUPERUSER LOGIN")
        self.cluster.endpoints = self.first_at
        first = self.cluster.restart_broker(
            store=self.cluster.settings["store"].replace("muster@", "first@"))
        self.cluster.endpoints = both
        second = self.cluster.start("second", self.cluster.broker_command(
            data=self.cluster.folder / "second", **self.second_at))
        second.wait_ready(STANDBY)
        self.cluster.start_worker(kinds={"work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        long = self.submit("long")
        self.wait_handled("start", long)
        waiting = self.cluster.start_muster("wait", "wait", long, "--timeout=60s")
        self.postgres.sql("ALTER ROLE first NOLOGIN")
        self.postgres.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                          " WHERE usename = 'first'")
        second.wait_ready(READY)
        self.cluster.open_gate()
        self.assertEqual(waiting.wait(60), 0, waiting.log())
        self.wait_state(self.submit("work"), "completed")
        self.assertEqual(self.count_starts(long), 1)
        self.assertTrue(first.alive())
        self.postgres.sql("ALTER ROLE first LOGIN")
        self.assertEqual(first.wait(), 1)
        self.assertIn("another broker has taken over", first.log())


if __name__ == "__main__":
    main()
