"""The current broker opens a database that a release has filled, with schema 5, 6 or 8."""
import subprocess

from lib.cluster import READY
from lib.main import main
from lib.postgres import BINARIES
from lib.postgres_case import FromSql
from lib.programs import wait_for
from lib.released import (FIFTH, FOURTH, SIXTH, THIRD, repeat_for_later_releases,
                          skip_unless_selected)
from lib.released_data import COMMANDS_OF_SIXTH, NEW, OLD, Stored


class Upgrade(Stored, FromSql):
    commit, data_format, schema = FOURTH, 9, "6"

    @classmethod
    def setUpClass(cls) -> None:
        skip_unless_selected(cls.commit)  # before PostgreSQL starts
        super().setUpClass()

    def setUp(self) -> None:
        super().setUp()
        self.drop_schemas()
        self.run_musterd_of_version(OLD, "--migrate")
        self.assertEqual(self.sql("SELECT max(version) FROM muster.version"), self.schema)
        self.start_and_fill_broker(OLD)

    def drop_schemas(self) -> None:
        self.sql("DROP SCHEMA muster, muster_views CASCADE")

    def kill_broker_and_lose_stores(self) -> None:
        self.cluster.broker.kill()
        self.drop_schemas()
        self.cluster.data = self.cluster.folder / "another host"

    def check_migration_while_serving(self) -> None:
        self.sql("CREATE VIEW public.uses_it AS SELECT muster.submit('viewed')")
        self.run_musterd_of_version(NEW, "--migrate")
        keys = self.sql("TABLE public.uses_it"), self.sql("SELECT muster.submit('plain')")
        self.wait_inbox_empty()
        self.assertEqual([self.job_by_key(key)["kind"] for key in keys], ["viewed", "plain"])

    def test_after_a_kill(self) -> None:
        """The current broker starts with the local copy that the killed release has left."""
        self.cluster.broker.kill()
        self.run_musterd_of_version(NEW, "--migrate")
        self.start_and_assert_data_intact(NEW)

    def test_a_row_that_waits(self) -> None:
        self.cluster.broker.kill()
        key = self.sql("SELECT muster.submit('k', '[1]', group_key => 'other', delay => '1 h')")
        self.run_musterd_of_version(NEW, "--migrate")
        self.cluster.start_broker()
        self.wait_inbox_empty()
        job = self.job_by_key(key)
        self.assertEqual((job["state"], job["args"], job["group_key"], job["max_attempts"]),
                         ("scheduled", [1], "other", 5))

    def test_a_standby_of_today_takes_over(self) -> None:
        self.cluster.old = NEW
        standby = self.start_standby()
        self.cluster.broker.kill()
        standby.wait_ready(READY)
        self.assert_data_intact(NEW)

    def test_dump(self) -> None:
        dump = subprocess.check_output([f"{BINARIES}/pg_dump", "-n", "muster*", self.address])
        self.kill_broker_and_lose_stores()
        subprocess.run([f"{BINARIES}/psql", "-Xq", "-v", "ON_ERROR_STOP=1", self.address],
                       input=dump, check=True, stdout=subprocess.DEVNULL)
        self.run_musterd_of_version(NEW, "--migrate")
        self.start_and_assert_data_intact(NEW)

    def test_backup(self) -> None:
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.kill_broker_and_lose_stores()
        self.run_musterd_of_version(NEW, "--migrate")
        self.run_musterd_of_version(NEW, f"--restore={backup}")
        self.start_and_assert_data_intact(NEW)


class UpgradeFromThird(Upgrade):
    commit, data_format, schema = THIRD, 5, "5"

    def test_the_schema_changes_while_a_broker_serves(self) -> None:
        self.check_migration_while_serving()
        self.sql("SELECT muster.submit('k', on_failure => 'broken')")
        refused = wait_for(lambda: self.sql("SELECT refused FROM muster.inbox"), "a refusal")
        self.assertIn("on_failure", refused)


class UpgradeFromFifth(Upgrade):
    commit, data_format, schema = FIFTH, 10, "6"  # muster.version does not record 7 and 8.

    def test_a_row_with_the_options_of_schema_8(self) -> None:
        self.cluster.broker.kill()
        self.sql("SELECT muster.submit('row', delay => '1 h', on_failure => 'undo',"
                 " handle_cancelled => true, retain_for => '9 h', idempotency_key => 'row',"
                 " idempotency_until => 'ended')")
        self.run_musterd_of_version(NEW, "--migrate")
        self.cluster.start_broker()
        self.wait_inbox_empty()
        job = self.job_by_key("row")
        self.assertEqual((job["handle_cancelled"], job["retain_for"]), (True, "9h"))


@repeat_for_later_releases("UpgradeFrom{}")
class UpgradeFromSixth(UpgradeFromFifth):
    commit, more_commands = SIXTH, COMMANDS_OF_SIXTH

    def test_a_migration_while_a_broker_serves(self) -> None:
        self.check_migration_while_serving()


if __name__ == "__main__":
    main()
