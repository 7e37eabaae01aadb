"""Tests what happens to rows of muster.inbox that are invalid, locked or not visible, and what the
broker logs about them."""
from lib.cluster import LARGEST_TEXT, MAX_PAYLOAD
from lib.main import main
from lib.postgres import Postgres
from lib.postgres_case import FromSql
from lib.programs import wait_for

GOOD = {"kind": "'bad'", "args": "'1'", "key": "gen_random_uuid()", "options": "'{}'"}


class Rows(FromSql):
    def insert_bad_and_good_rows(self, cases):
        """Inserts each bad row between two good jobs. A case is (column, value as SQL, reason for
        refusal)."""
        statements = ["SELECT muster.submit('good')"]
        for column, value, _ in cases:
            row = {**GOOD, column: value}
            statements += [f"INSERT INTO muster.inbox ({', '.join(row)})"
                           f" VALUES ({', '.join(row.values())})", statements[0]]
        self.sql(";".join(statements))

    def assert_only_bad_refused(self, cases):
        self.wait_inbox_empty()
        reasons = self.sql("SELECT refused FROM muster.inbox ORDER BY id").splitlines()
        self.assertEqual(len(reasons), len(cases), reasons)
        for (_, value, words), reason in zip(cases, reasons):
            self.assertRegex(reason, words, value)
        self.assertEqual(len(self.cluster.client().all_jobs(kind="good")), len(cases) + 1)
        self.assertNotIn("cannot fetch", self.cluster.broker.log_path.read_text("utf-8"))


class Wrong(Rows):
    def test_any_column(self):
        options = [("null", "small object"), ("7", "small object"), ("[]", "small object"),
                   ('{"queue": 7}', "queue: must be a string"), ('{"queue": null}', "texts"),
                   ('{"meta": {"a": 1}}', "texts"), ('{"meta": true}', "texts"),
                   ('{"backoff": 1}', "backoff: must be a string"),
                   ('{"backoff": "é"}', "backoff"),
                   ('{"traceparent": 55}', "must be a string"), ('{"delay": "1s"}', "whole number"),
                   ('{"priority": 1.5}', "whole number"), ('{"at": 1e100000}', "numbers"),
                   ('{"idempotency_key": "a"}', "unknown option"),
                   ('{"dealy": 1}', "unknown option"),
                   ('{"temporary_keys": 2}', "temporary_keys"),
                   ('{"ordered": 1, "group_key": ""}', "ordered needs group_key"),
                   ('{"ordered": 2, "group_key": "g"}', "ordered")]
        cases = [("options", f"'{value}'", words) for value, words in options] + [
            ("options", "jsonb_build_object('meta', repeat('x', 20000))", "small object"),
            ("options", "jsonb_build_object('meta', repeat('x', 2000000))", "small object"),
            ("options", "jsonb_build_object(repeat('é', 300), 1)", "unknown option"),
            ("options", "jsonb_build_object('unique_key', repeat('x', 5000))", "unique.*256"),
            ("kind", "''", "kind"), ("kind", "repeat('é', 64)", "kind"),
            ("kind", "repeat('k', 1000000)", "kind: too long"),
            ("key", "repeat('k', 1000000)", "key: too long"),
            ("args", "''", "args"), ("args", "'{\"a\": é'", "args"), ("args", "'1e999'", "args"),
            ("args", "repeat('[', 5000)", "args"),
            ("args", "repeat('1', 9000)", "9000 bytes of JSON"),
            ("args", "'[' || repeat('{},', 2000) || '1]'", "1024 .max-payload")]
        self.insert_bad_and_good_rows(cases)
        self.sql("INSERT INTO muster.inbox (since, kind, args, key, options) SELECT t, 'k', '1', t,"
                 " '{\"delay\": 1}' FROM unnest('{infinity, -infinity}'::timestamptz[]) t;"
                 # These are the largest args allowed.
                 "SELECT muster.submit('k', to_jsonb(array_fill(false, '{1021}')))")
        self.cluster.start_broker(max_payload=1024)
        self.assert_only_bad_refused(cases)

    def test_the_default_limit_with_the_least_memory(self):
        cases = [("args", f"to_jsonb(repeat('x', {len(LARGEST_TEXT) + 1}))",
                  f"{MAX_PAYLOAD} .max-payload")]
        self.insert_bad_and_good_rows(cases)
        self.sql(f"SELECT muster.submit('large', to_jsonb(repeat('x', {len(LARGEST_TEXT)})))")
        self.cluster.start_broker(max_memory="512MiB")
        self.assert_only_bad_refused(cases)
        [job] = self.cluster.client().all_jobs(kind="large")
        self.assertTrue(job["args"] == LARGEST_TEXT)

    def test_args_within_max_payload_do_not_exhaust_the_memory(self):
        cases = [("args", "repeat(repeat(' ', 1000), 40000) || '1'", "bytes.*max-memory")]
        self.insert_bad_and_good_rows(cases)
        self.sql("INSERT INTO muster.inbox (kind, args, key, options) VALUES"
                 " ('many', '[' || repeat('{}, ', 3000000) || '1]', 'many', '{}')")
        self.cluster.start_broker(max_payload="64MiB", max_memory="512MiB")
        self.assert_only_bad_refused(cases)


class Ascii(Rows):
    """A SQL_ASCII database stores any bytes, even invalid UTF-8."""
    encoding = "SQL_ASCII"
    bad = r"E'caf\xe9'"

    def test_text_that_has_no_utf8(self):
        cases = [(column, value, "converted to UTF-8") for column, value in (
            ("kind", self.bad), ("key", self.bad), ("args", f"to_jsonb({self.bad}::text)"),
            ("options", f"jsonb_build_object('meta', {self.bad})"))]
        euro = r"convert_from('\xe282ac', 'UTF8')"
        cases += [("options", f"jsonb_build_object('x' || repeat({euro}, 200), 1)",
                   "unknown option")]
        self.insert_bad_and_good_rows(cases)
        self.sql(f"SELECT muster.submit('k', to_jsonb({euro}), idempotency_key => 'euro')")
        self.cluster.start_broker()
        self.assert_only_bad_refused(cases)
        self.assertEqual(self.job_by_key("euro")["args"], "€")
        for wrong in (f"to_jsonb({self.bad}::text)", f"meta => {self.bad}",
                      f"idempotency_key => {self.bad}", f"idempotency_key => repeat({euro}, 86)",
                      f"meta => repeat({euro}, 342)"):
            with self.subTest(wrong):
                self.assertEqual(self.open_session().sql(f"SELECT muster.submit('k', {wrong})"), [])


class Windows(Ascii):
    """In WIN1252, each character is one byte, but some bytes are not characters."""
    encoding = "WIN1252"
    bad = r"E'caf\x81'"


class Locked(FromSql):
    def test_a_stored_row_is_not_submitted_again(self):
        self.sql("INSERT INTO muster.intake VALUES (0, true)")
        key = self.sql("SELECT muster.submit('locked')")
        self.sql("INSERT INTO muster.inbox (shard, kind, args, key, options)"
                 " VALUES (0, 'wrong', '', 'a', '{}'), (NULL, 'later', '1', 'b', '{}')")
        locker = self.open_session()
        locker.sql("BEGIN; SELECT FROM muster.inbox FOR UPDATE")
        self.cluster.start_broker()
        self.start_standby()
        self.submit_and_await_intake()
        self.muster("cancel", self.job_by_key(key)["id"])  # Cancelling frees the key.
        self.cluster.broker.kill()
        self.submit_and_await_intake()
        self.assertEqual(self.json("list", "--kind=locked", "--state=ready"), [])
        # Without a shard number, the row is open to any broker.
        locker.sql("UPDATE muster.inbox SET shard = NULL; COMMIT")
        self.wait_inbox_empty()
        self.assertEqual(self.json("list", "--kind=locked", "--state=ready"), [])
        self.assertEqual(self.job_by_key("b")["kind"], "later")
        self.assertEqual(self.sql("SELECT kind FROM muster.inbox"), "wrong")
        self.assertEqual(self.sql("SELECT count(*) FROM muster.inbox_stored"), "0")

    def submit_and_await_intake(self):
        """Submits a job, and waits until the broker has taken it, and so has seen all earlier
        rows."""
        self.sql("SELECT muster.submit('k')")
        wait_for(lambda: not self.sql("SELECT 1 FROM muster.inbox WHERE kind = 'k'"), "taken")

    def test_a_new_row_with_its_id_is_not_lost(self):
        self.sql("INSERT INTO muster.inbox_stored VALUES (1, pg_current_xact_id())")
        key = self.sql("TRUNCATE muster.inbox RESTART IDENTITY; SELECT muster.submit('k')")
        self.cluster.start_broker()
        self.wait_inbox_empty()
        self.assertEqual(self.job_by_key(key)["state"], "ready")


class TwoPhases(FromSql):
    @classmethod
    def setUpClass(cls):
        cls.postgres = Postgres(max_prepared_transactions=1)
        cls.addClassCleanup(cls.postgres.close)

    def test_without_the_notification(self):
        self.cluster.start_broker()
        wait_for(lambda: self.sql("SELECT asleep FROM muster.intake") == "t", "its sleep")
        prepare = "SELECT muster.submit('k', idempotency_key => 'two'); PREPARE TRANSACTION 'p'"
        with self.assertRaisesRegex(RuntimeError, "NOTIFY"):  # SET LOCAL ends with its COMMIT.
            self.sql(f"BEGIN; SET LOCAL muster.notify = off; COMMIT; BEGIN; {prepare}")
        self.sql(f"BEGIN; SET LOCAL muster.notify = off; {prepare}")
        self.sql("COMMIT PREPARED 'p'")
        # The timeout is too short for the periodic scan of all rows.
        self.wait_inbox_empty(timeout=20)
        self.assertEqual(self.job_by_key("two")["state"], "ready")


class Log(FromSql):
    def wait_logged(self, text):
        wait_for(lambda: text in self.cluster.broker.log(), text)

    def test_it_tells_when_jobs_are_not_taken(self):
        self.cluster.start_broker()
        session = self.open_session()
        session.sql("BEGIN; LOCK TABLE muster.inbox")
        self.wait_logged("cannot fetch jobs submitted from SQL")
        self.assertRegex(self.cluster.broker.log(), "cannot fetch jobs submitted from SQL.*lock")
        session.sql("COMMIT")
        self.wait_logged("resumed fetching jobs submitted from SQL")

    def test_it_names_refused_jobs_but_not_all(self):
        self.start_broker_and_intake(max_payload=1024)
        self.sql("SELECT muster.submit('big', to_jsonb(repeat('x', 2000)))"
                 " FROM generate_series(1, 100)")
        self.wait_logged("more jobs from SQL were refused")
        log = self.cluster.broker.log()
        self.assertRegex(log, "was refused.* id=1 kind=big reason=.*max-payload")
        self.assertLess(log.count("was refused"), 50)


if __name__ == "__main__":
    main()
