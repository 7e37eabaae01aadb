"""idempotency_until and retain_for with the store in PostgreSQL, and from SQL."""
from typing import Any

from lib import lifetime
from lib.main import main
from lib.postgres_case import FromSql


class InPostgres(lifetime.Lifetime, FromSql):
    def start_web(self, *flags: str, **more: Any) -> None:
        self.start_broker_and_intake()
        self.cluster.start_worker(kinds=self.kinds)
        super().start_web(*flags, **more)

    def check_keys(self) -> None:
        super().check_keys()
        tied = "idempotency_key => 'sql', idempotency_until => 'deleted', retain_for => '0'"
        for first, second in ("a", "b"), ("b", "a"):
            self.sql(f"SELECT muster.submit('{first}', {tied})")
            self.sql(f"SELECT muster.submit('{second}', {tied})")
            self.wait_inbox_empty()
            job = self.job_by_key("sql")
            self.assertEqual((job["kind"], job["retain_for"]), (first, "0ms"))
            self.muster("cancel", job["id"])
        self.assertEqual(self.sql("SELECT count(*) FROM muster.inbox"), "0")


if __name__ == "__main__":
    main()
