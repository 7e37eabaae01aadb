"""Rows of muster.inbox that are wrong, locked or out of reach: what becomes of them, and what the
log says."""
from test_sql_jobs import FromSql

from lib.main import main
from lib.programs import wait_for


class Log(FromSql):
    def wait_logged(self, text):
        wait_for(lambda: text in self.cluster.broker.log(), text)

    def test_it_tells_when_jobs_are_not_taken(self):
        self.cluster.start_broker()
        session = self.session()
        session.sql("BEGIN; LOCK TABLE muster.inbox")
        self.wait_logged("cannot take jobs from SQL")
        self.assertRegex(self.cluster.broker.log(), "cannot take jobs from SQL.*lock")
        session.sql("COMMIT")
        self.wait_logged("taking jobs from SQL again")

    def test_it_names_refused_jobs_but_not_all(self):
        self.cluster.start_broker(max_payload=1024)
        self.sql("SELECT muster.submit('big', to_jsonb(repeat('x', 2000)))"
                 " FROM generate_series(1, 100)")
        self.wait_logged("more jobs from SQL were refused")
        log = self.cluster.broker.log()
        self.assertRegex(log, "was refused.* id=1 kind=big reason=.*max-payload")
        self.assertLess(log.count("was refused"), 50)


if __name__ == "__main__":
    main()
