"""The expiry and retention of cleanup jobs with the store in PostgreSQL, and from SQL."""
from lib import cleanups
from lib.main import main
from lib.postgres_case import FromSql


class InPostgres(cleanups.Cleanups, FromSql):
    def setUp(self) -> None:
        super().setUp()
        self.start_broker_and_intake()

    def test_a_job_from_sql(self) -> None:
        self.set_defaults("--queue=default", "--expires-in=1ms")
        self.sql("SELECT muster.submit('book', on_failure => 'undo', handle_cancelled => true,"
                 " retain_for => '1 hour')")
        handler = self.handler_in("default")
        self.assertEqual((handler["expires_at"], handler["retain_for"]), (None, "1h"))


if __name__ == "__main__":
    main()
