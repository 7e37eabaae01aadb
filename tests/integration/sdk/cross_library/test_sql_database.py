"""Rails, Django and Python's drivers submit on their own connections. The cases are in
sql_database/."""
import pathlib
import shutil
import socket
import unittest

from lib import rails, sdk
from lib.cluster import Case
from lib.main import main
from lib.pages import TOP
from lib.postgres import BINARIES, Postgres
from lib.programs import bin_folder


@unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
class SqlDatabase(Case):
    broker_first = False

    def setUp(self) -> None:
        super().setUp()
        self.postgres = Postgres()
        self.addCleanup(self.postgres.close)
        sdk.run_for_stdout(*self.cluster.broker_command(store=self.postgres.address), "--migrate")
        self.postgres.sql("CREATE ROLE stranger LOGIN")
        self.app = shutil.copytree(TOP / "tests/integration/sdk/cross_library/sql_database",
                                   self.cluster.folder / "app")
        self.environment = {
            "PGHOST": self.postgres.folder, "PGUSER": "muster", "PGDATABASE": "postgres",
            "RAILS_ENV": "production", "PYTHONPATH": str(TOP / "client/sdk/python"),
            "MUSTER_BIN": str(bin_folder())}

    def run_cases(self, url: str, *command: object) -> None:
        cases = self.cluster.start("cases", command, {**self.environment, "MUSTER_URL": url},
                                   cwd=self.app)
        self.assertEqual(cases.wait(120), 0, cases.out() + cases.log())

    def run_without_muster(self, *command: object) -> None:
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.run_cases(f"http://127.0.0.1:{closed.getsockname()[1]}", *command)

    def run_with_muster(self, start: list[object], *command: object) -> None:
        (self.app / "muster.yaml").write_text(f"broker:\n  store: {self.postgres.address}\n")
        up = self.cluster.start("up", [*start, "--data=data", "--listen=127.0.0.1:0"],
                                self.environment, cwd=self.app)
        self.run_cases(up.wait_ready(r"up: ready url=(\S+)")[1], *command)
        up.stop()

    def run_rails_without_muster(self, newer: bool) -> None:
        self.environment |= rails.ruby_environment_or_skip(
            "railties", "activerecord", "actionmailer", "sqlite3", "pg", newer=newer)
        self.run_without_muster("ruby", "cases.rb", "--name=/^Down#/")

    def python_or_skip(self, framework: str) -> pathlib.Path:
        python = TOP / "build/frameworks" / framework / "bin/python"
        if not python.exists():
            self.skipTest("needs Django: run tests/integration/sdk/frameworks.sh")
        return python

    def test_debians_rails(self) -> None:
        self.run_rails_without_muster(newer=False)

    def test_rails_7_2(self) -> None:
        self.run_rails_without_muster(newer=True)
        self.run_with_muster([rails.LIBRARY / "exe/muster", "up", "app.rb"],
                             "ruby", "cases.rb", "--name=/^Up#/")

    def test_drivers(self) -> None:
        self.run_without_muster(self.python_or_skip("drivers"), "-m", "unittest", "drivers")

    def test_django_5(self) -> None:
        self.run_without_muster(self.python_or_skip("drivers"), "-m", "unittest", "cases.Down")

    def test_django_6(self) -> None:
        python = self.python_or_skip("python")
        self.run_without_muster(python, "-m", "unittest", "cases.Down")
        self.run_with_muster([python, "-c", "from muster.cli import main; main()", "up", "app"],
                             python, "-m", "unittest", "cases.Up")


if __name__ == "__main__":
    main()
