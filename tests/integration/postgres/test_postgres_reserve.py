"""The broker refills its disk reserve, which PostgreSQL empties after a crash or a promotion."""
from lib.main import main
from lib.postgres import Postgres
from lib.postgres_case import ReserveCase, make_replication_synchronous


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
