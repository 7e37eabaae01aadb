"""The broker refills its disk reserve, which PostgreSQL empties after a crash or a promotion."""
from test_postgres import Shared, make_replication_synchronous

from lib.main import main
from lib.postgres import Postgres
from lib.programs import wait_for

RESERVE = 8 << 20


class ReserveCase(Shared):
    settings = {"disk-reserve": RESERVE}

    def size_of_reserve_table(self):
        return int(self.postgres.sql("SELECT pg_relation_size('muster.reserve')", self.database))

    def wait_reserve_filled(self):
        """A VACUUM marks the end of filling. A crash resets the count, and a replica starts with
        none."""
        vacuums = "SELECT pg_stat_get_vacuum_count('muster.reserve'::regclass)"
        wait_for(lambda: int(self.postgres.sql(vacuums, self.database)), "the reserve")
        self.assertGreaterEqual(self.size_of_reserve_table(), RESERVE)


class Crash(ReserveCase):
    def test_after_a_crash(self):
        self.cluster.start_broker()
        self.wait_reserve_filled()
        self.postgres.stop()
        self.postgres.start()
        self.wait_reserve_filled()
        self.submit("work")


class Promotion(ReserveCase):
    def test_after_a_promotion(self):
        primary, replica = self.postgres, Postgres(primary=self.postgres)
        self.addCleanup(replica.close)
        make_replication_synchronous(primary)
        self.cluster.settings["store"] += f",{replica.folder}"
        self.cluster.start_broker()
        self.wait_reserve_filled()
        primary.stop()
        replica.sql("SELECT pg_promote()")
        self.postgres = replica
        self.wait_reserve_filled()
        self.submit("work")


if __name__ == "__main__":
    main()
