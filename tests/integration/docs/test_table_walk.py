"""Tests the example table-walk. However often it is killed, each slice of the table gets exactly
one job, and no row is left out."""
import contextlib
import json
import os
import pathlib
import random
import shlex
import signal
import sqlite3
import unittest

from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, let_time_pass, wait_for

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/table-walk"
KILLS = 20
BATCHES = 10
# Kills each attempt between its second submit and the checkpoint, however fast the walk is.
KILLING_MUSTER = """#!/bin/sh
{muster} "$@" || exit
mkdir "$0.$PPID" 2>/dev/null || kill -9 $PPID
"""
ROWS = """
WITH RECURSIVE number (n) AS (SELECT 1 UNION ALL SELECT n + :step FROM number
    WHERE n + :step <= :last)
INSERT INTO customer SELECT n, ' User' || n || '@Example.org' FROM number
WHERE n NOT BETWEEN 40001 AND 90000
"""


class Walk(Case):
    def make_table(self, last, step=1):
        """Creates a table with a row for every `step` keys, and a gap of 50 slices."""
        self.table = self.cluster.folder / "shop.db"
        with contextlib.closing(sqlite3.connect(self.table)) as db, db:
            db.execute("CREATE TABLE customer (id INTEGER PRIMARY KEY, email TEXT)")
            db.execute(ROWS, {"last": last, "step": step})

    def execute_sql(self, statement):
        with contextlib.closing(sqlite3.connect(self.table, timeout=30)) as db, db:
            db.execute(statement)

    def slice_ranges(self):
        """Returns the key ranges of all table.slice jobs, sorted."""
        found, after = [], ()
        while page := self.json("list", "--kind", "table.slice", "--limit", "1000", *after):
            found += [(job["args"]["from"], job["args"]["to"]) for job in page]
            after = ("--after", page[-1]["id"])
        return sorted(found)

    def start_worker(self, *programs):
        """Starts a worker for these programs, which logs the process ID of each start."""
        folder = shlex.quote(str(EXAMPLE))
        self.cluster.start_worker(
            kinds={f"table.{name}": f'echo start $$ >>"$HANDLER_LOG"; '
                                    f"exec /usr/bin/python3 -B {folder}/{name}.py"
                   for name in programs},
            environment={"MUSTER_BROKER": self.cluster.endpoints["frontend"],
                         "PATH": f"{self.cluster.folder}:{bin_folder()}:/usr/bin:/bin"})

    def submit_walk(self):
        return self.submit("table.walk", json.dumps({"table": str(self.table)}),
                           "--backoff", "fixed:20ms", f"--max-attempts={KILLS + BATCHES}")

    def is_completed(self, job):
        return self.show(job)["state"] == "completed"

    def test_through_kills(self):
        """The walk is killed at random moments, while rows are deleted."""
        self.make_table(1_000_000, step=99)
        wrapper = self.cluster.folder / "muster"
        wrapper.write_text(KILLING_MUSTER.format(muster=shlex.quote(f"{bin_folder()}/muster")))
        wrapper.chmod(0o755)
        self.start_worker("walk")
        job, chance, before = self.submit_walk(), random.Random(15), 0
        for kill in range(KILLS):
            started = wait_for(lambda kill=kill: self.cluster.handled()[kill:]
                               or self.is_completed(job),
                               "the next attempt, or the end")
            if started is True:
                break
            let_time_pass(chance.uniform(0, 0.15), "the kill comes at a random moment")
            with contextlib.suppress(ProcessLookupError):  # The handler may have ended already.
                os.killpg(int(started[0][1]), signal.SIGKILL)
            told = self.show(job)
            if told["state"] == "completed":
                break
            after = (told["checkpoint"] or {"after": 0})["after"]
            self.assertGreaterEqual(after, before)
            if after > before:
                self.execute_sql(f"DELETE FROM customer WHERE id = "
                                 f"(SELECT min(id) FROM customer WHERE id > {after})")
            before = after
        self.assertEqual(self.wait_state(job, "completed", timeout=60)["result"], {"slices": 950})
        self.assertGreaterEqual(len(self.cluster.handled()), BATCHES)
        self.assertEqual(self.slice_ranges(),
                         [(first, first + 999) for first in range(1, 10**6, 1000)
                          if not 40000 < first <= 90000])

    def test_every_row(self):
        self.make_table(3500)
        self.start_worker("walk", "slice")
        self.assertEqual(self.wait_state(self.submit_walk(), "completed")["result"], {"slices": 4})
        slices = [one["id"] for one in self.json("list", "--kind", "table.slice")]
        self.assertEqual(len(slices), 4)
        self.json("wait", *slices)
        with contextlib.closing(sqlite3.connect(self.table)) as db:
            wrong = db.execute("SELECT count(*) FROM customer WHERE email <> lower(trim(email))")
            self.assertEqual(wrong.fetchone(), (0,))


if __name__ == "__main__":
    unittest.TestCase.maxDiff = 2000
    main()
