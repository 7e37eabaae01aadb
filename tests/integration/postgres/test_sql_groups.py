"""Groups, unique jobs and batches from SQL: their options, their order, and their shard."""
import json

from lib.main import main
from lib.postgres_case import FromSql
from lib.programs import wait_for
from lib.wire import PARKED

OPTIONS = "group_key ordered skip_parked unique_key unique_until debounce debounce_max".split()


def ordered_submit_sql(n, kind="k", more=""):
    return f"SELECT muster.submit('{kind}', '{n}', group_key => 'g', ordered => true{more});"


class Groups(FromSql):
    def args_in_id_order(self):
        """Returns the args of all jobs by ID, which is the order in which a group's ordered jobs
        run."""
        return [job["args"] for job in self.cluster.client().all_jobs()]

    def test_options_and_views(self):
        self.cluster.start_broker(sql_views=100)
        for named, flags in (
                ("group_key => 'é'", ["--group=é"]),
                ("group_key => 'g', ordered => true, skip_parked => true",
                 ["--group=g", "--ordered", "--skip-parked"]),
                ("unique_key => 'u', unique_until => 'ended', skip_parked => false",
                 ["--unique=u", "--unique-until=ended"]),
                ("unique_key => 'd', debounce => '1 h', debounce_max => '2 h'",
                 ["--unique=d", "--debounce=1h", "--debounce-max=2h"])):
            key = self.sql(f"SELECT muster.submit('sql', {named})")
            self.wait_inbox_empty()
            ours, theirs = self.job_by_key(key), self.show(self.submit("cli", *flags))
            self.assertEqual([ours[name] for name in OPTIONS], [theirs[name] for name in OPTIONS])

        def query_jobs_view(where):
            return json.loads(self.sql(
                "SELECT coalesce(json_agg(r), '[]') FROM (SELECT id, run_at, waits"
                f" FROM muster.jobs WHERE {where}) r"))
        blocked = wait_for(lambda: query_jobs_view("kind = 'cli' AND group_key = 'g'"),
                           "the view")[0]
        self.assertIsNone(blocked["run_at"])
        self.assertEqual(blocked["waits"]["reason"], self.show(blocked["id"])["waits"]["reason"])
        wait_for(lambda: len(query_jobs_view("unique_key = 'd'")) == 2, "the debounced jobs")
        merged = self.sql("SELECT muster.submit('sql', '7', unique_key => 'd', debounce => '1 h')")
        wait_for(lambda: query_jobs_view("args = '7'"), "the new args in the view", 20)
        self.assertEqual(self.job_by_key(merged)["id"], ours["id"])

    def test_order_is_that_of_the_calls(self):
        """Ordered jobs keep the order of the calls, whichever transaction began first and whatever
        is refused in between."""
        early = self.open_session()
        early.sql("BEGIN; SELECT pg_current_xact_id()")
        self.sql(ordered_submit_sql(0))
        early.sql(f"{ordered_submit_sql(1)} COMMIT")
        self.sql(ordered_submit_sql(2) + ordered_submit_sql(f'"{"x" * 2000}"')
                 + ordered_submit_sql(3) + ordered_submit_sql(4, kind="other")
                 + "SELECT muster.submit_many('k', (SELECT jsonb_agg(i) FROM"
                 " generate_series(5, 1199) i), group_key => 'g', ordered => true)")
        self.cluster.start_broker(max_payload=1024)
        self.wait_inbox_empty(timeout=30)
        self.assertEqual(self.args_in_id_order(), list(range(1200)))
        self.assertIn("limit is 1024", self.sql("SELECT refused FROM muster.inbox"))

    def test_rows_wait_for_a_full_queue(self):
        self.start_broker_and_intake()
        self.muster("limit", "set", "--queue=default", "--max-waiting=2")
        self.sql("".join(ordered_submit_sql(n, more=", batch => 'b'") for n in range(4)) +
                 "SELECT muster.submit('then', '4', after => '{b}', queue => 'free');"
                 "SELECT muster.submit('k', '9', queue => 'free')")
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox") == "3", "those that fit")
        self.assertEqual(self.args_in_id_order(), [0, 1, 9])
        self.assertTrue(self.json("health")["healthy"])
        self.muster("limit", "set", "--queue=default", "--max-waiting=4")
        self.wait_inbox_empty(timeout=30)
        self.assertEqual(self.args_in_id_order(), [0, 1, 9, 2, 3, 4])

    def test_rows_that_were_put_off_are_not_overtaken(self):
        self.cluster.start_broker(parked_bytes=1)
        parked, worker = self.submit("k"), self.cluster.raw_worker(credit=1)
        worker.results(1, worker.jobs(1), outcome=PARKED)
        self.wait_state(parked, "parked")
        free = self.sql(ordered_submit_sql(0)
                        + ordered_submit_sql(0, more=", queue => 'free'")).split()[1]
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox") == "1", "the other queue")
        self.assertEqual(self.job_by_key(free)["queue"], "free")
        self.muster("parked", "delete", parked)
        self.sql(ordered_submit_sql(1))
        self.wait_inbox_empty(timeout=30)
        self.assertEqual(self.args_in_id_order(), [0, 0, 1])

    def test_a_graph_in_one_transaction(self):
        """A waiter is never submitted before a member of its batch, whichever transaction began
        first."""
        early = self.open_session()
        early.sql("BEGIN; SELECT pg_current_xact_id()")
        self.sql("SELECT muster.submit_many('k', (SELECT jsonb_agg(i) FROM"
                 " generate_series(1, 1100) i), batch => 'a', keep_result => true)")
        early.sql("SELECT muster.submit('k', batch => 'b', after => '{a}', expect => 1100);"
                  "SELECT muster.submit('k', batch => 'c', after => '{}');"
                  "SELECT muster.submit('k', after => '{b, c}', run_if => 'failed',"
                  " idempotency_key => 'last');"
                  "SELECT muster.submit('k', after => '{empty}', expect => 0);"
                  "SELECT muster.submit('k', batch => 'empty', after => '{c}');"
                  f"SELECT muster.submit('k', '\"{'x' * 2000}\"', batch => 'd');"
                  "SELECT muster.submit('k', batch => 'd');"
                  "SELECT muster.submit('k', after => '{d}', expect => 2); COMMIT")
        self.sql("SELECT muster.submit('k', batch => i::text, after => ARRAY[(i - 1)::text],"
                 " expect => sign(i - 1)::int, queue => 'q' || i / 40)"
                 " FROM generate_series(1, 100) i")
        self.cluster.start_broker(max_payload=1024, sql_views=1000)
        self.wait_inbox_empty(timeout=30)
        self.assertRegex(self.sql("SELECT refused FROM muster.inbox ORDER BY id"),
                         r"^batch empty has ended.*\n.*limit is 1024.*\n"
                         r"batch d has fewer than the expected 2 members.*$")
        last = self.job_by_key("last")
        self.assertEqual((last["after"], last["run_if"]), (["b", "c"], "failed"))
        wait_for(lambda: self.sql("SELECT batch FROM muster.jobs WHERE 'a' = ANY (after)") == "b",
                 "the view")

    def test_a_chain_over_two_queues_reads_few_rows_for_each_step(self):
        self.sql(f"ALTER DATABASE {self.database} SET track_functions = 'pl';"
                 "SELECT muster.submit('k', batch => i::text, after => ARRAY[(i - 1)::text],"
                 " expect => sign(i - 1)::int, queue => 'q' || i % 2)"
                 " FROM generate_series(1, 100) i")
        self.cluster.start_broker()
        self.wait_inbox_empty()
        self.cluster.broker.stop()
        wait_for(lambda: not self.sql("SELECT pid FROM pg_stat_activity"
                                      " WHERE application_name LIKE 'musterd inbox%'"), "its end")
        rows_read = self.sql("SELECT pg_stat_get_function_calls('muster.members_before'::regproc)")
        self.assertIn(int(rows_read), range(100, 500))

    def test_they_wait_for_the_lowest_shard(self):
        calls = ("SELECT muster.submit('k', group_key => i::text), muster.submit('k',"
                 " unique_key => i::text), muster.submit('k', batch => i::text), muster.submit('k',"
                 " after => ARRAY[i::text]), muster.submit('k') FROM generate_series(1, 10) i")
        self.sql(calls)  # No broker has started yet.
        self.sql("INSERT INTO muster.intake VALUES (1, true)")
        self.cluster.start_broker(shard=2)
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox") == "40", "the plain jobs")
        self.sql(calls)
        self.assertEqual(self.sql("SELECT shard, count(*) FROM muster.inbox"
                                  " WHERE options - 'temporary_keys' <> '{}' GROUP BY 1"), "1|80")
        self.sql("DELETE FROM muster.intake WHERE shard = 1;"
                 "UPDATE muster.inbox SET shard = NULL WHERE shard = 1")
        self.wait_inbox_empty()
        # Ten jobs were merged with others.
        self.assertEqual(len(self.cluster.client().all_jobs()), 90)


if __name__ == "__main__":
    main()
