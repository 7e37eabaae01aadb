"""Tests what an operator learns about a pair of brokers and about jobs from SQL, through muster
health, /v1/stats, /metrics, the log, musterd --probe and muster brokers handover."""
import os
import pathlib
import signal
import socket
import subprocess
import unittest

from lib.cluster import READY
from lib.main import main
from lib.postgres_case import STANDBY, PairCase, Shared, Told
from lib.programs import wait_for

HOST = socket.gethostname()
UNSHARE = ["unshare", "-m" if os.geteuid() == 0 else "-Urm"]
SMALL_DISK = 'mount -t tmpfs -o size="$0" none "$1" && fallocate -l "$2" "$1/other" && shift 2'


def can_mount():
    return subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "none", "/mnt"], check=False,
                          capture_output=True).returncode == 0


class Standby(Told, PairCase):
    def setUp(self):
        super().setUp()
        self.second_data = self.cluster.folder / "second"
        wait_for(lambda: self.metrics().get("standbys") == 1, self.metrics)

    def test_it_hangs_and_dies(self):
        self.assertEqual(self.muster("health").err, "")
        wait_for(lambda: self.run_musterd_probe(self.second_data) == (0, "standby\n"),
                 "a sign of life")
        self.assertEqual(self.run_musterd_probe(self.cluster.data), (0, "serving\n"))
        self.second.signal(signal.SIGSTOP)
        self.assertIn(f"{HOST} is active again because the standby is lagging",
                      self.muster("brokers", "handover", status=3).err)
        self.assertIn("no standby took over", self.first.log())

        self.wait_warning_shown_everywhere("standby_lags")
        self.assertEqual(self.metrics()["standbys"], 0)
        self.assertGreater(self.metrics()["standby_lag_seconds"], 3)
        self.assertIn("the standby is lagging and", self.first.log())
        self.assertIn("is lagging and cannot", self.muster("brokers", "handover", status=3).err)
        wait_for(lambda: "unresponsive" in self.run_musterd_probe(self.second_data)[1],
                 "silence")
        self.assertEqual(self.run_musterd_probe(self.second_data)[0], 1)

        self.second.kill()
        self.wait_warning_shown_everywhere("no_standby")
        self.assertIn("there is no standby", self.first.log())
        self.assertNotIn("standby_lag_seconds", self.metrics())
        self.assertEqual(self.metrics()["took_over"], 0)
        self.assertEqual(self.run_musterd_probe(self.second_data), (
            1, f"musterd: no broker is running with the data directory {self.second_data}\n"))

        self.start_standby("second", **self.second_at)
        wait_for(lambda: self.muster("health").err == "", "no warning")

    def test_it_takes_over(self):
        self.kill_first_await_second()
        self.wait_warning_shown_everywhere("took_over")
        self.assertEqual(self.metrics()["took_over"], 1)
        self.assertIn("took over from another broker", self.second.log())

    def test_handover_with_little_time(self):
        """A handover with a short timeout: given one address, the command does not expect a
        successor to answer. Given both, it does."""
        alone = self.muster(f"--broker={self.first_at['frontend']}", "--timeout=700ms", "brokers",
                            "handover")
        self.assertEqual((alone.out, "specify both" in alone.err), ("", True), alone.err)
        wait_for(lambda: self.metrics().get("standbys") == self.metrics().get("took_over") == 1,
                 self.metrics)
        self.first.signal(signal.SIGSTOP)
        self.addCleanup(self.first.kill)
        self.assertIn("no standby has taken over yet",
                      self.muster("--timeout=700ms", "brokers", "handover", status=6).err)


class OwnRole(Shared):
    """Tests a single broker whose database role is not a superuser, so that connection limits and
    grants apply to it."""

    def setUp(self):
        super().setUp()
        self.postgres.sql("CREATE ROLE plain LOGIN CONNECTION LIMIT 2;"
                          "GRANT USAGE ON SCHEMA muster TO plain;"
                          "GRANT ALL ON ALL TABLES IN SCHEMA muster TO plain", self.database)
        self.cluster.start_broker(store=self.cluster.settings["store"].replace("muster@", "plain@"))


class FromSql(Told, OwnRole):
    def wait_sql_jobs_stopped(self, why):
        wait_for(lambda: why in self.cluster.muster("health").out, self.cluster.broker.log)
        self.assertIn("sql_jobs_stopped: ", self.muster("health", status=1).out)
        self.assertEqual(self.metrics()["unhealthy_reason sql_jobs_stopped"], 1)
        self.assertGreaterEqual(self.metrics()["sql_jobs_stopped_seconds"], 3)

    def test_stopped_waiting_and_refused(self):
        self.wait_sql_jobs_stopped("too many connections")
        self.assertIn("too many connections", self.cluster.broker.log())
        # An unknown count is left out, not shown as 0.
        self.assertNotIn("sql_jobs waiting", self.metrics())
        self.sql("REVOKE ALL ON muster.inbox FROM plain; ALTER ROLE plain CONNECTION LIMIT -1")
        self.wait_sql_jobs_stopped("permission denied")
        self.sql("GRANT ALL ON muster.inbox TO plain")
        wait_for(lambda: self.metrics()["healthy"], self.metrics)
        # There is no warning, because this broker never had a standby.
        self.assertEqual(self.muster("health").err, "")
        self.assertEqual(self.metrics()["standbys"], 0)

        for amount in (10, 20):
            self.sql(f"SELECT muster.submit('invoice', '{amount}', idempotency_key => 'a')")
        self.wait_warning_shown_everywhere("sql_jobs_refused")
        self.assertEqual(self.metrics()["sql_jobs refused"], 1)


@unittest.skipUnless(can_mount(), "needs a mount namespace (unshare)")
class FullDisk(Shared):
    def start_on_small_disk(self, name, size, filled):
        data = self.cluster.folder / name
        data.mkdir()
        program = self.cluster.start(name, [
            *UNSHARE, "sh", "-c", f'{SMALL_DISK} && exec "$@"', size, data, filled,
            *self.cluster.broker_command(data=data, disk_reserve="4MiB")])
        return program, pathlib.Path(f"/proc/{program.pid}/root{data}/other")

    def test_a_standby_with_room_takes_over(self):
        self.cluster.start_broker().stop()  # This start only picks the ports.
        first, _ = self.start_on_small_disk("first", "8m", "4m")
        first.wait_ready(READY)
        submit = self.cluster.start_muster("submit", "submit", "work", "--timeout=60s")
        wait_for(lambda: "local disk (not the database's) is full" in first.log(), first.log)
        self.postgres.sql("SELECT muster.submit('work');"
                          "UPDATE muster.inbox SET since = since - interval '2 min'", self.database)
        second, other = self.start_on_small_disk("second", "80m", "20m")
        second.wait_ready(STANDBY)
        wait_for(lambda: "standby_disk_low" in self.muster("health", status=1).err, first.log)
        self.assertIn("sql_jobs_wait", self.muster("health", status=1).err)
        self.assertGreater(self.json("stats")["sql_jobs"]["oldest_s"], 120)
        self.assertRegex(first.log(), r"waiting in muster.inbox count=1 oldest_s=1\d\d")
        self.assertNotIn("handing over", first.log())
        other.unlink()
        self.assertEqual(submit.wait(), 0, submit.log())
        second.wait_ready(READY)
        first.wait_ready(STANDBY)


if __name__ == "__main__":
    main()
