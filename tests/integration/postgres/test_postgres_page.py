"""Checks that PostgreSQL accepts the SQL in docs/postgres.md, docs/sql.md and their reference
pages, and that the commands there print what the pages show."""
import os
import pathlib
import re
import subprocess

from lib.main import main
from lib.pages import COMMAND, matches_page
from lib.postgres import BINARIES
from lib.postgres_case import PairCase
from lib.programs import bin_folder, wait_for

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"
PAGE = "".join((DOCS / name).read_text() for name in (
    "postgres.md", "sql.md", "reference/postgres.md", "reference/sharding.md"))
BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^ *```$", re.M | re.S)
# Matches the call as Rails, Django and Prisma write it, with a placeholder for the args.
PLACE = re.compile(r"SELECT muster\.submit\('order\.ship', (?:\?|%s|\$\{.*\})(?:::jsonb)?\)")


class Page(PairCase):
    def code_blocks(self, language):
        return [text for _, one, text in BLOCK.findall(PAGE) if one == language]

    def test_commands(self):
        [block] = self.code_blocks("console")
        environment = {**os.environ, "MUSTER_BROKER": self.cluster.endpoints["frontend"],
                       "PATH": f"{bin_folder()}:{os.environ['PATH']}"}
        wait_for(lambda: self.json("brokers")[0]["standbys"], "a standby")
        for command, expected in COMMAND.findall(block):
            done = subprocess.run(command, shell=True, check=True, text=True, timeout=60,
                                  stdout=subprocess.PIPE, env=environment)
            self.assertTrue(matches_page(expected, done.stdout), done.stdout)

    def test_sql(self):
        """The test server already has a role called muster, so the page's role is renamed. The
        administrator is not a superuser, as on a managed service."""
        [create] = [text for text in self.code_blocks("") if "CREATE ROLE" in text]
        self.assertNotRegex(create, "(?i)CURRENT_(USER|ROLE)|SESSION_USER")  # can crash Supabase
        self.sql("CREATE ROLE postgres LOGIN CREATEROLE CREATEDB")
        subprocess.run([f"{BINARIES}/psql", "-Xq", "-v", "ON_ERROR_STOP=1",
                        self.postgres.address + "&user=postgres"], check=True, text=True,
                       input=create.replace("muster", self.database + "_page"))
        self.sql("CREATE TABLE orders (id int, address text);"
                 "CREATE ROLE application; CREATE ROLE analyst")
        for block in self.code_blocks("sql"):
            if not re.match("TRUNCATE|SELECT muster.take_over", block):  # These are for a copy.
                self.sql(block)
        places = PLACE.findall(PAGE)
        self.assertEqual(len(places), 3)
        for statement in places:
            self.sql(re.sub(r"\?|%s|\$\{.*\}", """'{"id": 8}'""", statement))
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox") == "0", "jobs are taken")
        jobs = self.json("list", "--kind", "order.ship")
        self.assertEqual(sorted(self.show(job["id"])["args"]["id"] for job in jobs),
                         [7, 8, 8, 8])


if __name__ == "__main__":
    main()
