"""Tests musterd --migrate in databases as people have them, and which role may do what
afterwards."""
import re
import signal
import subprocess

from lib.cluster import READY
from lib.main import main
from lib.postgres import BINARIES
from lib.postgres_case import STANDBY, FromSql
from lib.programs import bin_folder, wait_for
from lib.released import SECOND, SIXTH, build_release, for_releases_since, releases_since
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

    def migrate(self, programs=None, store=None):
        musterd = (programs or bin_folder()) / "musterd"
        done = subprocess.run([musterd, "--migrate", "--store",
                               store or self.cluster.settings["store"]],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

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
        dump = subprocess.run([f"{BINARIES}/pg_dump", "-sxO", self.address], check=True,
                              capture_output=True).stdout
        self.drop_muster_schemas()
        subprocess.run([f"{BINARIES}/psql", "-Xq", "-v", "ON_ERROR_STOP=1",
                        self.cluster.settings["store"]], input=dump, check=True,
                       stdout=subprocess.DEVNULL)

    def check_tables_without_rows(self, programs):
        for lose_rows in (self.restore_schema_only_dump, lambda: self.sql(TRUNCATE)):
            self.drop_muster_schemas()
            versions = int(self.migrate(programs).split("version ")[1].split(",")[0])
            lose_rows()
            self.assertRegex(self.migrate(), rf"previously {versions}|ready \(version {versions}")
            self.assertGreater(int(self.sql("SELECT max(version) FROM muster.version")), 3)
            self.sql(SUBMIT)

    def test_tables_without_rows(self):
        for release in releases_since(SECOND):
            with self.subTest(release=release):
                self.check_tables_without_rows(build_release(release) / "build/bin")
        self.check_tables_without_rows(bin_folder())
        self.restore_schema_only_dump()
        self.assert_sql_submit_works()  # The restored structure works even without --migrate.

    def test_jobs_rows_and_grants_of_the_second_release(self):
        self.check_jobs_rows_and_grants(SECOND, "previously 3")
        self.assertEqual(self.sql("SELECT proname FROM pg_proc WHERE proname ~ '^submit.*4'"),
                         "submit_4")
        self.assertFalse(self.role_may_execute(
            "analyst", "SELECT muster.enqueue(true, 'k', '[1]', false, NULL, '{}')"))

    @for_releases_since(SIXTH, "test_jobs_rows_and_grants_of_the_{}_release")
    def check_current_schema(self, commit):
        self.check_jobs_rows_and_grants(commit, "is ready")

    def check_jobs_rows_and_grants(self, commit, report):
        """The migration keeps jobs, rows and grants when an administrator owns the schema and has
        narrowed the rights."""
        programs = build_release(commit) / "build/bin"
        self.migrate(programs, store=self.address)
        self.sql("CREATE ROLE app; CREATE ROLE analyst;"
                 "GRANT USAGE ON SCHEMA muster TO app, analyst, broker;"
                 "GRANT ALL ON ALL TABLES IN SCHEMA muster TO broker;"
                 "GRANT SELECT ON muster.jobs TO analyst;"
                 "REVOKE EXECUTE ON FUNCTION muster.put FROM PUBLIC;"
                 "GRANT EXECUTE ON FUNCTION muster.put TO app;"
                 "REVOKE EXECUTE ON FUNCTION muster.submit_many FROM PUBLIC;"
                 "CREATE VIEW public.uses_it AS SELECT muster.submit('viewed');"
                 "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
        old = self.cluster.start("old", [programs / "musterd", *self.cluster.broker_command()[1:]])
        old.wait_ready(READY)
        stored = self.sql(SUBMIT)
        self.wait_inbox_empty()
        self.assertEqual(old.stop(), 0)
        pending = self.sql("SELECT muster.submit('k', delay => '1 h', backoff => 'fixed:1s')")
        self.assertIn(report, self.migrate(store=self.address))
        self.assertTrue(self.role_may_execute("app",
                                              "SELECT muster.submit('k', backoff => 'fixed:1s')"))
        self.assertTrue(self.role_may_execute("app", "SELECT muster.submit('k', group_key => 'g')"))
        self.assertFalse(self.role_may_execute("app", "SELECT muster.submit_many('k', '[1]')"))
        viewed = self.sql("TABLE public.uses_it")
        self.assertTrue(self.role_may_execute("analyst", "SELECT group_key FROM muster.jobs"))
        self.assert_sql_submit_works()
        self.assertEqual([self.job_by_key(key)["state"] for key in (stored, pending, viewed)],
                         ["ready", "scheduled", "ready"])

    def start_old_broker(self, name, line):
        command = self.cluster.broker_command(data=self.cluster.folder / name)
        old = self.cluster.start(name, [build_release(SECOND) / "build/bin/musterd", *command[1:]])
        old.wait_ready(line)
        return old

    def assert_migrate_refused(self, broker):
        status, _, err = self.musterd("--migrate")
        self.assertEqual(status, 3, err)
        self.assertIn(broker, err)
        self.assertEqual(self.sql("SELECT max(version) FROM muster.version"), "3")

    def test_not_under_an_older_broker(self):
        """--migrate refuses while an older broker or standby runs, because that would drop the
        options that it does not know."""
        self.migrate(build_release(SECOND) / "build/bin")
        self.cluster.settings["shard"] = 7
        old = self.start_old_broker("old", READY)
        self.assert_migrate_refused("serving shard 7")
        standby = self.start_old_broker("standby", STANDBY)
        standby.signal(signal.SIGSTOP)
        self.assertEqual(old.stop(), 0)
        self.assert_migrate_refused("standby shard 7")
        standby.kill()
        self.assertIn("previously 3", self.migrate())
        self.assert_sql_submit_works()
        self.assertIn("is ready", self.migrate())

    def test_an_older_broker_that_was_cut_off_does_not_return(self):
        self.migrate(build_release(SECOND) / "build/bin")
        old = self.start_old_broker("old", READY)
        old.signal(signal.SIGSTOP)
        wait_for(lambda: not self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                                      " WHERE application_name LIKE 'musterd%'"), "no sessions")
        self.migrate()
        old.signal(signal.SIGCONT)
        self.assertEqual(old.wait(), 1)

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
        for release in (None, *releases_since(SECOND)):
            with self.subTest(upgraded_from=release):
                self.drop_muster_schemas()
                if release:
                    self.migrate(build_release(release) / "build/bin")
                version = re.search(r"(version \d+)[,)]", self.migrate())[1] + ","
                self.assertIn(version, text.splitlines()[0])
                self.assertEqual(documented, self.dump_statements())


if __name__ == "__main__":
    main()
