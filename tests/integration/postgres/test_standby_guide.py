"""Follows the manual with the packaged settings and services: from three hosts to a pair of
brokers, through nightly backups and an outage of the database, and back to a data directory."""
import os
import pathlib
import re
import unittest
import urllib.parse

from lib.alerts import Alerts
from lib.cluster import ADDRESS, Case
from lib.hosts import NAMES, PROGRAMS, Host, install_programs
from lib.main import main
from lib.pages import TOP
from lib.postgres import Postgres
from lib.programs import NotReady, bin_folder, free_ports, wait_for

INSTALLATION = (("broker", "2. Start the broker"), ("broker", "3. Start the scheduler"),
                ("web", "4. Start the web server and alerts"), ("worker", "5. Start the worker"))


def blocks(page: str, heading: str, language: str = "sh") -> list[str]:
    """Returns the code blocks of a section and its subsections."""
    level = heading.split()[0]
    section = (TOP / "docs" / page).read_text().split(f"\n{heading}\n")[1].split(f"\n{level} ")[0]
    found = re.findall(r"^```(\w*)\n(.*?)^```$", section, re.M | re.S)
    return [code for name, code in found if name == language]


@unittest.skipUnless(os.geteuid() == 0, "only root can run the services as their own users")
class Guide(Case):
    broker_first = False

    def setUp(self) -> None:
        if not all((bin_folder() / name).exists() for name in PROGRAMS):
            self.skipTest("this build lacks one of the programs")
        super().setUp()
        self.start_database()
        ports = zip((7670, 7671, 7672, 7680), free_ports(4))
        replacements = {
            **{f":{usual}": f":{port}" for usual, port in ports},
            "@db.example.org": "@" + urllib.parse.quote(self.postgres.folder, safe=""),
            "db.example.org": self.postgres.folder,
            "https://hooks.slack.com": self.start_slack(),
            "on: broker.unhealthy": "on: broker.unhealthy, for: 1s"}
        install_programs(self.cluster)
        self.hosts = {name: Host(self.cluster, name, replacements) for name in NAMES}

    def start_database(self) -> None:
        """The server already has the role, but asks for its password only for the new database."""
        self.postgres = Postgres()
        self.addCleanup(self.postgres.close)
        os.chmod(self.postgres.folder, 0o755)
        access = pathlib.Path(self.postgres.data, "pg_hba.conf")
        access.write_text("local muster all scram-sha-256\n" + access.read_text())
        self.postgres.sql("SELECT pg_reload_conf()")
        [sql] = blocks("postgres.md", "## Setting it up", "")
        for statement in re.findall("CREATE .*", sql):
            self.postgres.sql(statement.replace("CREATE ROLE", "ALTER ROLE"))

    def start_slack(self) -> str:
        alerts = Alerts(self.cluster)
        self.slack = alerts.receiver
        self.cluster.environment["no_proxy"] = "*"
        return f"http://{ADDRESS}:{alerts.port}"

    def follow(self, heading: str, page: str = "postgres.md") -> str:
        """Runs each block on the hosts that its first line names, and returns the output."""
        output = ""
        for code in blocks(page, heading):
            names = re.findall(r"(\w+)\.example", code.splitlines()[0])
            self.assertTrue(names, code)
            for name in names:
                output += self.hosts[name].run(code)
        return output

    def check_nightly_backup(self) -> None:
        [script] = blocks("backups.md", "## Backup")
        former = self.hosts["broker"]
        wait_for(lambda: "standby" in former.run("musterd --probe --data /var/lib/muster"),
                 "the first broker stands by")
        for name, count in ("broker", 0), ("standby", 1):
            host = self.hosts[name]
            host.run(script)
            self.assertEqual(len(list(host.root.glob("var/backups/muster/*/MANIFEST"))), count)

    def check_that_owners_matter(self) -> None:
        host = self.hosts["broker"]
        for file, words in ("broker.key", "Permission denied"), ("pgpass", "password"):
            with self.assertRaisesRegex(NotReady, words):
                host.run(f"chown root {file}\nsystemctl restart musterd\n")
            host.run(f"chown muster {file}")

    def check_alert_for_an_outage(self) -> None:
        self.postgres.stop()
        wait_for(lambda: "broker is unhealthy" in self.slack.out(),
                 lambda: f"an alert among {self.slack.out()}")
        self.postgres.start()

    def test_there_and_back(self) -> None:
        for name, heading in INSTALLATION:
            self.hosts[name].run("".join(blocks("install.md", f"### {heading}")))
        broker = self.hosts["broker"]
        jobs = [broker.run("muster submit before --delay 1h").strip()]
        self.assertRegex(self.follow("## Setting it up"), r"has taken over\n6\n$")
        jobs.append(broker.run("muster submit after --delay 1h").strip())
        self.check_nightly_backup()
        self.check_that_owners_matter()
        self.check_alert_for_an_outage()
        self.follow("### From PostgreSQL", "reference/postgres.md")
        for job in jobs:
            self.assertIn(job, broker.run("muster list --state scheduled"))


if __name__ == "__main__":
    main()
