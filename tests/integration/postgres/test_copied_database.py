"""A broker on a dump of a running broker's database does not run its jobs. Replicas, recovery,
pg_upgrade and moves need no extra step."""
import os
import re
import shutil
import signal
import subprocess
from typing import Any

from lib.cluster import READY
from lib.main import main
from lib.postgres import BINARIES, Pooler, Postgres
from lib.postgres_case import Moved
from lib.programs import wait_for
from lib.samples import restore_dump

EXIT_DATA = 3


class Copies(Moved):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.start_broker()
        self.job = self.submit("work")
        self.other = f"{self.database}_other"
        self.elsewhere = {"data": self.cluster.folder / "elsewhere",
                          "store": self.postgres.address_of(self.other)}

    def dump(self, store: str | None = None) -> str:
        return subprocess.check_output([f"{BINARIES}/pg_dump", store or self.store], text=True)

    def load(self, dump: str, server: Postgres, database: str) -> str:
        server.sql(f"CREATE DATABASE {database}")
        restore_dump(dump, server.address_of(database))
        return server.address_of(database)

    def copy_while_running(self) -> None:
        self.load(self.dump(), self.postgres, self.other)
        self.cluster.broker.stop()

    def start_server(self, **more: Any) -> Postgres:
        server = Postgres(**more)
        self.addCleanup(server.close)
        return server

    def assert_refused(self, **settings: Any) -> dict[str, str]:
        """Returns the statements that the broker suggests."""
        status, said = self.capture_failed_start(**settings)
        self.assertEqual(status, EXIT_DATA, said)
        self.assertRegex(said, f"was copied from {self.database} ")
        return dict(re.findall(r'to_(adopt|empty)="(.*?)"', said))

    def assert_serves(self, jobs: list[str], **settings: Any) -> None:
        self.cluster.start_broker(**settings)
        self.assertEqual(self.job_ids(), jobs)

    def test_a_copy_waits_until_it_is_adopted_and_is_then_protected_itself(self) -> None:
        self.copy_while_running()
        self.assert_refused(**self.elsewhere)  # A supervisor's restart must not get through either.
        self.postgres.sql(self.assert_refused(**self.elsewhere)["adopt"], self.other)
        self.assert_serves([self.job], **self.elsewhere)
        self.cluster.broker.kill()
        self.assert_serves([self.job], **self.elsewhere)
        third = self.load(self.dump(self.elsewhere["store"]), self.postgres, f"{self.other}2")
        self.cluster.broker.stop()
        self.database = self.other
        self.assert_refused(store=third, data=self.cluster.folder / "third")

    def test_an_emptied_copy_has_no_jobs_not_even_from_sql(self) -> None:
        self.cluster.broker.kill()
        self.sql("SELECT muster.submit('waiting')")
        self.load(self.dump(), self.postgres, self.other)
        self.postgres.sql(self.assert_refused(**self.elsewhere)["empty"], self.other)
        tables = self.postgres.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'muster'"
                                   " AND tablename NOT IN ('version', 'reserve')", self.other)
        for table in tables.split():
            self.assertEqual(self.postgres.sql(f"TABLE muster.{table}", self.other), "", table)
        self.assert_serves([], **self.elsewhere)

    def test_the_same_name_on_another_server_behind_a_pooler(self) -> None:
        if not os.path.exists(Pooler.program):
            self.skipTest("PgBouncer is not installed")
        server = self.start_server()
        self.load(self.dump(), server, self.database)
        self.cluster.broker.stop()
        pooler, own = (Pooler(one, pool_mode="session") for one in (server, self.postgres))
        self.addCleanup(pooler.close)
        self.addCleanup(own.close)
        self.assert_refused(store=pooler.address_of(self.database))
        self.cluster.start_broker().kill()
        self.assert_serves([self.job], store=own.address_of(self.database))

    def test_a_standby_does_not_take_over_a_dump_that_was_restored_under_it(self) -> None:
        standby = self.start_standby()
        dump = self.dump()
        standby.signal(signal.SIGSTOP)
        self.cluster.broker.kill()
        self.postgres.sql(f"DROP DATABASE {self.database} WITH (FORCE)")
        self.load(dump, self.postgres, self.database)
        standby.signal(signal.SIGCONT)
        self.assertEqual(standby.wait(), EXIT_DATA, standby.log())
        self.sql(self.assert_refused()["adopt"])
        self.assert_serves([self.job])

    def test_a_template_is_copied_too(self) -> None:
        self.cluster.broker.kill()
        self.postgres.sql(f"CREATE DATABASE {self.other} TEMPLATE {self.database}")
        self.assert_refused(**self.elsewhere)

    def test_a_pair_stays_protected_after_a_takeover(self) -> None:
        standby = self.start_standby()
        self.cluster.broker.stop()
        standby.wait_ready(READY)
        self.cluster.broker = standby
        self.copy_while_running()
        self.assert_refused(**self.elsewhere)

    def test_a_move_or_rename_after_a_clean_stop(self) -> None:
        self.cluster.broker.stop()
        self.load(self.dump(), self.postgres, self.other)
        self.assert_serves([self.job], **self.elsewhere)
        self.cluster.broker.stop()
        self.postgres.sql(f"ALTER DATABASE {self.database} RENAME TO {self.other}2")
        self.assert_serves([self.job], store=self.postgres.address_of(f"{self.other}2"))

    def test_a_backup_of_a_running_broker_is_restored_on_purpose(self) -> None:
        self.muster("backup", self.cluster.folder / "backup")
        self.cluster.broker.kill()
        self.postgres.sql(f"CREATE DATABASE {self.other}")
        self.musterd("--migrate", store=self.elsewhere["store"])
        self.run_musterd(f"--restore={self.cluster.folder}/backup", **self.elsewhere)
        self.assert_serves([self.job], **self.elsewhere)

    def test_recovery_to_a_point_in_time_and_promotion(self) -> None:
        replica = self.start_server(primary=self.postgres, recovery_target_name="point",
                                    recovery_target_action="promote")
        self.sql("SELECT pg_create_restore_point('point')")
        self.submit("later")
        self.cluster.broker.kill()
        wait_for(lambda: replica.sql("SELECT pg_is_in_recovery()") == "f", "the promotion")
        self.assert_serves([self.job], store=replica.address_of(self.database))

    def test_pg_upgrade_after_a_kill(self) -> None:
        self.cluster.broker.stop()
        old, new = self.start_server(), self.start_server()
        store = self.load(self.dump(), old, self.database)
        self.cluster.start_broker(store=store).kill()
        old.stop(signal.SIGINT)
        new.stop(signal.SIGINT)
        shutil.rmtree(new.data)  # A new cluster has another system identifier.
        new.run_tool("initdb", "-U", "muster", "-E", "UTF8", "--locale=C", "-A", "trust", "-N")
        subprocess.run([f"{BINARIES}/pg_upgrade", "-U", "muster", "--link", "-b", BINARIES,
                        "-B", BINARIES, "-d", old.data, "-D", new.data, "-O", "-F"],
                       check=True, cwd=new.folder, stdout=subprocess.DEVNULL, **new.user)
        new.start()
        self.assert_serves([self.job], store=new.address_of(self.database))


if __name__ == "__main__":
    main()
