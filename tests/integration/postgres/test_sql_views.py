"""Tests the views muster.jobs and muster.runs, through which people see jobs in psql."""
import datetime
import json
import os
import signal

from lib.cluster import READY
from lib.main import main
from lib.postgres import Session
from lib.postgres_case import Shared
from lib.programs import quiet_time, wait_for

KEPT = 2000
COLUMNS = ("id kind queue state priority args result error created_at run_at started_at finished_at"
           " worker failures max_attempts schedule meta").split()
RUN_COLUMNS = "attempt worker started_at ended_at outcome code message exit_status log".split()
ODD = {"nul": "a\0b", "slash": "\\u0000 \\", "euro": "€", "deep": [[[{"x": None}]]],
       "big": 2**64 - 1}


def normalize_times_and_nuls(value):
    """Normalizes a value for comparison: times become datetimes, and NUL becomes "?", as it does in
    PostgreSQL."""
    if isinstance(value, dict):
        return {key: datetime.datetime.fromisoformat(item) if item and key.endswith("_at") else
                normalize_times_and_nuls(item) for key, item in value.items()}
    if isinstance(value, list):
        return [normalize_times_and_nuls(item) for item in value]
    return value.replace("\0", "?") if isinstance(value, str) else value


class Views(Shared):
    def setUp(self):
        super().setUp()
        self.cluster.settings["sql-views"] = KEPT

    def query_rows(self, text):
        return json.loads(self.sql(f"SELECT coalesce(json_agg(r), '[]') FROM ({text}) r"))

    def wait_views_current(self, timeout=30):
        """Waits until the views contain all changes up to now."""
        now = self.sql("SELECT now()")
        wait_for(lambda: self.sql(f"SELECT min(as_of) > '{now}' FROM muster.job_rows_of") == "t",
                 "complete views", timeout)

    def expected_rows(self):
        """Returns the jobs as `muster list` shows them, reduced to the columns of the views."""
        return [{**{name: job[name] for name in COLUMNS},
                 "runs": [{name: run[name] for name in RUN_COLUMNS} for run in job["attempts"]]}
                for job in self.json("list", "--limit=100000")]

    def check_views_match_list(self):
        self.wait_views_current()
        shown = self.query_rows(f"SELECT {', '.join(COLUMNS)} FROM muster.jobs ORDER BY id")
        runs = self.query_rows(f"SELECT job, {', '.join(RUN_COLUMNS)} FROM muster.runs"
                               " ORDER BY job, attempt")
        for job in shown:
            job["runs"] = [{name: run[name] for name in RUN_COLUMNS} for run in runs
                           if run["job"] == job["id"]]
        self.assertEqual(normalize_times_and_nuls(shown),
                         normalize_times_and_nuls(self.expected_rows()))
        return {job["id"]: job for job in shown}


class Jobs(Views):
    def test_deleted_jobs_leave(self):
        self.cluster.start_broker()
        jobs = [self.submit("k"), self.submit("k")]
        self.muster("cancel", *jobs)
        self.assertEqual(list(self.check_views_match_list()), jobs)
        self.muster("delete", jobs[0])
        self.assertEqual(list(self.check_views_match_list()), jobs[1:])

    def test_they_are_as_muster_has_them(self):
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"good": "cat", "bad": "echo oh >&2; exit 3",
                                         "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        good = self.submit("good", json.dumps(ODD))
        bad = self.submit("bad", "--max-attempts=2", "--backoff=fixed:10ms")
        long, later = self.submit("long"), self.submit("nobody", "--delay=1h", "--meta=m")
        soon = self.submit("nobody", "--delay=1s")
        self.wait_state(good, "completed")
        self.wait_state(bad, "parked")
        self.wait_state(long, "running")
        self.wait_state(soon, "ready")
        self.assertEqual({job: row["state"] for job, row in self.check_views_match_list().items()},
                         {good: "completed", bad: "parked", long: "running", later: "scheduled",
                          soon: "ready"})
        self.muster("pause", "default")
        self.muster("retry", bad)
        self.assertEqual(self.check_views_match_list()[bad]["state"], "ready")
        self.muster("cancel", bad)
        self.assertEqual(self.check_views_match_list()[bad]["state"], "cancelled")
        self.cluster.open_gate()

    def test_deleted_ones_are_gone(self):
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"bad": "exit 65"})
        job = self.submit("bad")
        self.wait_state(job, "parked")
        self.assertEqual(self.check_views_match_list()[job]["error"]["code"], "exit_65")
        self.muster("parked", "delete", job)
        self.assertEqual(self.check_views_match_list(), {})

    def test_checkpoints(self):
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={
            "long": 'sh "$HANDLERS/gate.sh" one; echo "checkpoint 7" >&3;'
                    ' exec sh "$HANDLERS/gate.sh" gate'})
        job = self.submit("long")
        self.wait_state(job, "running")
        self.check_views_match_list()
        self.cluster.open_gate("one")
        wait_for(lambda: self.show(job)["checkpoint"] == 7, "the checkpoint")
        self.wait_views_current()
        self.assertEqual(self.sql("SELECT checkpoint FROM muster.jobs"), "7")
        self.cluster.open_gate()

    def test_waiting_jobs_expire(self):
        """The views show a job as expired even if nobody has asked the broker, which notices an
        expiry only when asked."""
        self.cluster.start_broker()
        self.submit("k", "--expires-in=1s")
        self.submit("k", "--expires-in=1ms", "--delay=1m")  # as from a spool
        self.submit("k", "--expires-in=1h")
        wait_for(lambda: self.sql("SELECT state, count(*) FROM muster.jobs GROUP BY 1 ORDER BY 1")
                 == "expired|2\nready|1", lambda: self.sql("SELECT * FROM muster.jobs"), 10)

    def test_the_newest_are_kept(self):
        """The views keep the newest jobs, even when too many change to be tracked one by one."""
        self.cluster.start_broker()
        self.submit_many(75000)
        self.check_view_keeps_newest_jobs()
        self.submit_many(2500)  # These are few enough to be tracked one by one.
        self.check_view_keeps_newest_jobs()

    def submit_many(self, count):
        client = self.cluster.client()
        for _ in range(count // 500):
            self.assertEqual(len(client.submit("k", [b"\xc0"] * 500)), 500)

    def check_view_keeps_newest_jobs(self):
        self.wait_views_current()
        ids = [row["id"] for row in self.query_rows("SELECT id FROM muster.jobs ORDER BY id DESC")]
        newest = [job["id"] for job in self.json("list", "--newest", f"--limit={KEPT}")]
        self.assertEqual((len(newest), ids[:KEPT]), (KEPT, newest))
        self.assertLessEqual(len(ids), KEPT * 2)

    def test_large_jobs(self):
        """With large jobs, the broker writes the views in smaller pages."""
        self.cluster.start_broker(max_payload="4MiB")
        client = self.cluster.client()
        size = (4 << 20) - 100
        for _ in range(17):
            client.submit("k", [b"\xdb" + size.to_bytes(4, "big") + b"x" * size])
        self.wait_views_current()
        self.assertEqual(self.sql("SELECT count(*), min(length(args #>> '{}')) FROM muster.jobs"),
                         f"17|{size}")

    def test_too_large_even_alone(self):
        """A job that is too large for the views does not keep the other jobs out of them."""
        self.cluster.start_broker(max_payload="64MiB", sql_views=None)
        client = self.cluster.client()
        size = (64 << 20) - 5
        client.submit("before")
        client.submit("large", [b"\xdb" + size.to_bytes(4, "big") + b"x" * size], timeout=60)
        client.submit("behind")
        self.cluster.restart_broker(max_payload="64MiB")
        self.wait_views_current()
        self.assertEqual(self.sql("SELECT kind FROM muster.jobs ORDER BY id"), "before\nbehind")


class OtherEncoding(Views):
    encoding = "LATIN1"

    def test_letters_are_the_same(self):
        self.cluster.start_broker()
        self.submit("k", '"a\\u0000é"')
        self.sql("SELECT muster.submit('k', to_jsonb('b' || chr(233)))")
        wait_for(lambda: [job["args"] for job in self.json("list")] == ["a\0é", "bé"], "both jobs")
        self.wait_views_current()
        self.assertEqual(self.sql("SELECT args = to_jsonb('a?' || chr(233)),"
                                  " args = to_jsonb('b' || chr(233)) FROM muster.jobs ORDER BY id"),
                         "t|f\nf|t")


class Trouble(Views):
    def test_what_happened_meanwhile_is_there(self):
        """The views catch up after a takeover, after their connection is lost, and after a restart
        of the database."""
        first = self.cluster.start_broker()
        self.submit("one")
        self.check_views_match_list()
        second = self.start_standby()
        first.kill()
        second.wait_ready(READY)
        self.submit("two")
        self.assertEqual(len(self.check_views_match_list()), 2)
        self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                 " WHERE application_name LIKE 'musterd views%'")
        self.submit("three")
        self.assertEqual(len(self.check_views_match_list()), 3)
        self.postgres.stop()
        self.postgres.start()
        self.submit("four", "--timeout=60s")  # The broker has to reconnect first.
        self.assertEqual(len(self.check_views_match_list()), 4)

    def lock_views_and_submit(self):
        """Submits a job while another session locks the views' table, so that the broker's write
        has to wait."""
        other = Session(self.postgres.address_of(self.database))
        self.addCleanup(other.close)
        other.sql("BEGIN; LOCK TABLE muster.job_rows")
        job = self.submit("k", "--delay=1h")
        waits = ("SELECT pid FROM pg_locks WHERE NOT granted"
                 " AND relation = 'muster.job_rows'::regclass")
        return job, other, int(wait_for(lambda: self.sql(waits), "a page that waits"))

    def test_an_old_connection_changes_nothing(self):
        """A killed broker's pending write must not arrive after its successor's changes."""
        first = self.cluster.start_broker()
        self.check_views_match_list()
        job, other, old = self.lock_views_and_submit()
        os.kill(old, signal.SIGSTOP)
        self.addCleanup(self.postgres.signal_all, signal.SIGCONT)
        other.sql("COMMIT")
        second = self.start_standby()
        first.kill()
        second.wait_ready(READY)
        self.muster("cancel", job)
        self.check_views_match_list()
        os.kill(old, signal.SIGCONT)
        wait_for(lambda: not os.path.exists(f"/proc/{old}"), "its end")
        self.assertEqual(self.check_views_match_list()[job]["state"], "cancelled")

    def test_a_locked_table_holds_up_no_handover(self):
        self.cluster.start_broker()
        self.check_views_match_list()
        second = self.start_standby()
        self.lock_views_and_submit()
        wait_for(lambda: self.json("brokers")[0]["standbys"], "a standby")
        began = quiet_time()
        self.muster("brokers", "handover")
        second.wait_ready(READY)
        self.assertLess(quiet_time() - began, 2)

    def test_a_locked_table_holds_up_no_job(self):
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"work": "true"})
        other = Session(self.postgres.address_of(self.database))
        self.addCleanup(other.close)
        other.sql("BEGIN; LOCK TABLE muster.job_rows")
        for _ in range(5):
            self.wait_state(self.submit("work"), "completed")
        self.assertEqual(self.json("health")["healthy"], True)
        other.sql("COMMIT")
        self.assertEqual(len(self.check_views_match_list()), 5)


if __name__ == "__main__":
    main()
