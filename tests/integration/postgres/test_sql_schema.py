"""Tests musterd --migrate in databases as people have them, and which role may do what
afterwards."""
import re
import subprocess

from lib.main import main
from lib.postgres import BINARIES
from lib.postgres_case import FromSql
from lib.programs import bin_folder
from lib.samples import for_each_sample, restore_dump, sample_of_test, samples_of
from lib.wire import SOURCE

SUBMIT = "SELECT muster.submit('k')"
TRUNCATE = ("DO $$ BEGIN EXECUTE (SELECT 'TRUNCATE ' || string_agg('muster.' || tablename, ', ')"
            " || ' RESTART IDENTITY' FROM pg_tables WHERE schemaname = 'muster'); END $$")


class Empty(FromSql):
    """Starts with an empty database, and a role `broker` that is not a superuser."""

    def setUp(self):
        super().setUp()
        self.drop_muster_schemas()
        self.postgres.sql("DO $$ DECLARE r text; BEGIN FOR r IN SELECT oid::regrole FROM pg_roles"
                          " WHERE rolname !~ '^(pg_|muster$)' LOOP EXECUTE 'DROP ROLE ' || r;"
                          " END LOOP; END $$; CREATE ROLE broker LOGIN")
        self.addCleanup(self.postgres.sql, f"DROP DATABASE {self.database} WITH (FORCE)")
        self.sql(f"ALTER DATABASE {self.database} OWNER TO broker")
        self.cluster.settings["store"] = self.address.replace("muster@", "broker@")

    def drop_muster_schemas(self):
        self.sql("DROP SCHEMA IF EXISTS muster, muster_views CASCADE")

    def migrate(self, store=None):
        done = subprocess.run([bin_folder() / "musterd", "--migrate", "--store",
                               store or self.cluster.settings["store"]],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def restore_sample(self, sample, store=None):
        self.drop_muster_schemas()
        restore_dump(sample.read_dump(), store or self.cluster.settings["store"])

    def run_advised_statements(self, advice):
        """Runs the statements that --migrate has printed."""
        self.sql("\n".join(re.findall(r"^  (.*)$", advice, re.M)))

    def role_may_execute(self, role, statement):
        try:
            self.sql(f"SET ROLE {role}; {statement}")
        except RuntimeError as error:
            self.assertIn("permission denied", str(error))
            return False
        return True

    def assert_sql_submit_works(self):
        key = self.sql(SUBMIT)
        self.cluster.start_broker()
        self.wait_inbox_empty()
        self.assertEqual(self.job_by_key(key)["state"], "ready")


class Rights(Empty):
    def test_usage_is_enough_to_submit_and_for_nothing_else(self):
        self.migrate()
        self.sql("CREATE ROLE app; GRANT USAGE ON SCHEMA muster TO app;"
                 "CREATE ROLE member IN ROLE app; CREATE ROLE other")
        for role in ("app", "member", "broker", "muster"):
            self.assertTrue(self.role_may_execute(role, SUBMIT), role)
        for statement in ("TABLE muster.inbox", "TABLE muster.jobs", "TABLE muster_views.jobs",
                          "SELECT muster.take_over(0)",
                          "SELECT muster.read_inbox(0, '1:1:', '0', 0, 1, 1, 1)"):
            self.assertFalse(self.role_may_execute("app", statement), statement)
        self.assertFalse(self.role_may_execute("other", SUBMIT))
        self.sql("CREATE FUNCTION public.order_it() RETURNS text LANGUAGE sql SECURITY DEFINER"
                 f" AS $$ {SUBMIT} $$; ALTER FUNCTION public.order_it OWNER TO app")
        self.assertTrue(self.role_may_execute("other", "SELECT public.order_it()"))
        self.sql("GRANT USAGE ON SCHEMA muster TO PUBLIC")
        self.assertTrue(self.role_may_execute("other", SUBMIT))

    def test_reading_all_data_changes_nothing(self):
        if not self.sql("SELECT to_regrole('pg_read_all_data')"):
            self.skipTest("PostgreSQL 13 has no pg_read_all_data")
        self.migrate()
        self.sql("CREATE ROLE app; GRANT USAGE ON SCHEMA muster TO app;"
                 "CREATE ROLE reader IN ROLE pg_read_all_data")
        job = "'k', '[1]', false, NULL, '{}'"
        for call in ("submit('k')", "submit_many('k', '[1]')", f"put({job})",
                     f"enqueue(true, {job})", f"enqueue(NULL, {job})",
                     f"enqueue((SELECT true::muster.permit WHERE false), {job})",
                     f"enqueue(('{{t}}'::muster.permit[])[1], {job})", "take_over(0)",
                     "append(0, 0, 1, '')", "append(0, 0, 1, '', '{1}')",
                     "replace_job_rows(0, '', '', '{}', '[]', now())"):
            self.assertFalse(self.role_may_execute("reader", f"SELECT muster.{call}"), call)
        # A plan that the session has cached for another role must not bypass the check of rights.
        self.assertFalse(self.role_may_execute("app", f"PREPARE p AS {SUBMIT}; {'EXECUTE p;' * 8}"
                                                      "SET ROLE reader; EXECUTE p"))
        self.assertEqual(self.sql("SELECT proname FROM pg_proc WHERE prosecdef"
                                  " AND pronamespace = 'muster'::regnamespace"), "enqueue")
        self.assertTrue(self.role_may_execute("reader", "TABLE muster.jobs"))
        self.sql("GRANT app TO reader")
        self.assertTrue(self.role_may_execute("reader", SUBMIT))

    def test_roles_that_read_and_submit_are_named(self):
        self.migrate()
        self.sql('CREATE ROLE app; CREATE ROLE "An Analyst"; CREATE ROLE team;'
                 'CREATE ROLE member IN ROLE team;'
                 'GRANT USAGE ON SCHEMA muster TO app, "An Analyst", team;'
                 'GRANT SELECT ON muster.jobs, muster.runs TO "An Analyst";'
                 'GRANT SELECT ON muster.jobs TO member')
        advice = self.migrate()
        self.assertEqual(re.findall("The role (.*) can read", advice), ['"An Analyst"', "member"])
        self.assertIn("FROM team; -- this also affects other roles", advice)
        self.run_advised_statements(advice)
        for role in ('"An Analyst"', "member"):
            self.assertTrue(self.role_may_execute(role, "TABLE muster_views.jobs"))
            self.assertFalse(self.role_may_execute(role, SUBMIT))
            self.assertEqual(self.role_may_execute(role, "TABLE muster_views.runs"),
                             role != "member")
        self.assertRegex(self.migrate(), r"\Athe database is ready \(version \d+\)\n\Z")


class Migrate(Empty):
    @property
    def sample(self):
        return sample_of_test(self)

    def sample_version(self):
        return {"baa2499": 3, "a71977c": 5, "3d2612d": 6}.get(self.sample.commit, 8)

    def test_in_the_database_of_somebody_else(self):
        self.sql(f"ALTER DATABASE {self.database} OWNER TO muster")
        status, _, advice = self.musterd("--migrate")
        self.assertEqual(status, 2, advice)
        self.run_advised_statements(advice)
        advice = self.migrate()
        self.assertIn("CREATE SCHEMA muster_views AUTHORIZATION broker;", advice)
        self.assert_sql_submit_works()
        # The schema exists, but the role has no rights on it.
        self.sql("CREATE SCHEMA muster_views")
        self.run_advised_statements(self.migrate())
        self.assertNotIn("administrator", self.migrate())
        self.assertTrue(self.role_may_execute("broker", "TABLE muster_views.runs"))

    def restore_schema_only_dump(self):
        dump = subprocess.check_output([f"{BINARIES}/pg_dump", "-sxO", self.address], text=True)
        self.drop_muster_schemas()
        restore_dump(dump, self.cluster.settings["store"])

    def assert_version_is_found_without_rows(self, create_schema, version):
        for lose_rows in (self.restore_schema_only_dump, lambda: self.sql(TRUNCATE)):
            self.drop_muster_schemas()
            create_schema()
            lose_rows()
            self.assertRegex(self.migrate(), rf"previously {version}|ready \(version {version}")
            self.assertGreater(int(self.sql("SELECT max(version) FROM muster.version")), 3)
            self.sql(SUBMIT)

    def test_tables_without_rows(self):
        version = re.search(r"version (\d+)", self.migrate())[1]
        self.assert_version_is_found_without_rows(self.migrate, version)
        self.restore_schema_only_dump()
        self.assert_sql_submit_works()  # The restored structure works even without --migrate.

    @for_each_sample("postgres")
    def check_tables_without_rows(self):
        self.assert_version_is_found_without_rows(lambda: self.restore_sample(self.sample),
                                                  self.sample_version())

    @for_each_sample("postgres")
    def check_jobs_rows_and_grants(self):
        """The migration keeps jobs, rows and grants when an administrator owns the schema and has
        narrowed the rights."""
        self.restore_sample(self.sample, store=self.address)
        self.sql("CREATE ROLE app; CREATE ROLE analyst;"
                 "GRANT USAGE ON SCHEMA muster TO app, analyst, broker;"
                 "GRANT ALL ON ALL TABLES IN SCHEMA muster TO broker;"
                 "GRANT SELECT ON muster.jobs TO analyst;"
                 "REVOKE EXECUTE ON FUNCTION muster.put FROM PUBLIC;"
                 "GRANT EXECUTE ON FUNCTION muster.put TO app;"
                 "REVOKE EXECUTE ON FUNCTION muster.submit_many FROM PUBLIC;"
                 "CREATE VIEW public.uses_it AS SELECT muster.submit('viewed');"
                 "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
        pending = self.sql("SELECT muster.submit('k', delay => '1 h', backoff => 'fixed:1s')")
        self.assertRegex(self.migrate(store=self.address),
                         rf"(previously|ready \(version) {self.sample_version()}")
        self.assertTrue(self.role_may_execute("app",
                                              "SELECT muster.submit('k', backoff => 'fixed:1s')"))
        self.assertTrue(self.role_may_execute("app", "SELECT muster.submit('k', group_key => 'g')"))
        self.assertFalse(self.role_may_execute("app", "SELECT muster.submit_many('k', '[1]')"))
        viewed = self.sql("TABLE public.uses_it")
        self.assertTrue(self.role_may_execute("analyst", "SELECT group_key FROM muster.jobs"))
        self.assert_sql_submit_works()
        self.assertEqual([self.job_by_key(key)["state"] for key in (pending, viewed)],
                         ["scheduled", "ready"])
        self.assertEqual(self.job_by_key("k", "--queue=paused")["state"], "ready")
        if self.sample_version() == 3:
            self.assertEqual(self.sql("SELECT proname FROM pg_proc WHERE proname ~ '^submit.*4'"),
                             "submit_4")
            self.assertFalse(self.role_may_execute(
                "analyst", "SELECT muster.enqueue(true, 'k', '[1]', false, NULL, '{}')"))

    @for_each_sample("postgres", lambda sample: sample.commit == "baa2499")
    def check_schema_3_needs_an_outage(self):
        """A broker of that schema would drop the options that it does not know. --migrate knows it
        by its connection's name, and a new epoch stops one that is only cut off."""
        self.restore_sample(self.sample)
        epoch = int(self.sql("SELECT epoch FROM muster.shard"))
        session = self.open_session()
        for name in "musterd serving shard 7", "musterd standby shard 7 at host":
            session.sql(f"SET application_name = '{name}'")
            status, _, err = self.musterd("--migrate")
            self.assertEqual(status, 3, err)
            self.assertIn(name, err)
            self.assertEqual(self.sql("SELECT max(version) FROM muster.version"), "3")
        session.sql("RESET application_name")
        self.assertIn("previously 3", self.migrate())
        self.assertGreater(int(self.sql("SELECT epoch FROM muster.shard")), epoch)
        self.assert_sql_submit_works()
        self.assertIn("is ready", self.migrate())

    def test_a_standby_does_not_take_over_a_newer_schema(self):
        self.migrate()
        broker, standby = self.cluster.start_broker(), self.start_standby()
        self.sql("INSERT INTO muster.version VALUES (99)")
        broker.kill()
        self.assertEqual(standby.wait(), 3)
        self.assertIn("a newer musterd", standby.log())

    def test_the_views_of_readers_get_new_columns(self):
        self.migrate()
        self.sql("SET ROLE broker; DROP VIEW muster_views.jobs;"
                 "CREATE VIEW muster_views.jobs AS SELECT id, kind FROM muster.jobs")
        self.migrate()
        self.assertEqual(self.sql("SELECT count(waits) FROM muster_views.jobs"), "0")


class SchemaFile(Empty):
    maxDiff = None

    def dump_statements(self):
        """Returns pg_dump's view of the schema, without comments and layout. Strings stay as they
        are."""
        dump = subprocess.run([f"{BINARIES}/pg_dump", "--schema-only", self.address], check=True,
                              capture_output=True, text=True).stdout
        tokens = re.findall(r"--.*|^\\.*|('[^']*'|\w+|\S)", dump, re.M)
        return " ".join(filter(None, tokens)).split(";")

    def test_it_matches_a_new_and_an_upgraded_database(self):
        text = (SOURCE / "docs/schema.sql").read_text(encoding="utf-8")
        self.sql(f"SET ROLE broker; {text}")
        documented = self.dump_statements()
        self.assertIn("CREATE FUNCTION muster . submit (", "".join(documented))
        for sample in (None, *samples_of("postgres")):
            with self.subTest(upgraded_from=sample):
                self.drop_muster_schemas()
                if sample:
                    self.restore_sample(sample)
                version = re.search(r"(version \d+)[,)]", self.migrate())[1] + ","
                self.assertIn(version, text.splitlines()[0])
                self.assertEqual(documented, self.dump_statements())


if __name__ == "__main__":
    main()
