"""A job that muster web refuses because the database's disk is full stays absent."""
from lib.main import main
from lib.postgres_case import FULL, Shared
from lib.web import WebCase


class NoRoom(Shared, WebCase):
    def start_web(self, *flags: str) -> None:
        if self.cluster.broker:
            super().start_web(*flags)

    def test_full_disk(self) -> None:
        self.cluster.start_broker()
        self.start_web("--timeout=1m")
        self.postgres.sql(FULL % "WHEN (octet_length(NEW.body) > 20000)", self.database)
        answer = self.ask("POST", "/v1/jobs", {"kind": "refused", "args": "x" * 30000})
        self.assert_problem(answer, 503, "disk_full", "; the job was not stored")
        self.postgres.sql("DROP FUNCTION full_disk CASCADE", self.database)
        # An ordered job is stored only after all that muster web still tries to submit.
        self.post("/v1/jobs", {"kind": "last", "group_key": "g", "ordered": True}, status=201)
        self.assertEqual([job["kind"] for job in self.json("list")], ["last"])


if __name__ == "__main__":
    main()
