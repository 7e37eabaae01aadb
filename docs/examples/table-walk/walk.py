#!/usr/bin/env python3
"""table.walk: submits a table.slice for every 1,000 IDs of a table, each exactly once.

    args      {"table": "shop.db"}
    result    {"slices": 1000}

Submit a batch, wait until it is acknowledged, then write a checkpoint. If an attempt is killed
between the two, the next one submits the same jobs again; the broker recognizes their idempotency
keys and creates no duplicates.

Slices have fixed ranges of IDs, 1 to 1000, 1001 to 2000 and so on, instead of ending after 1,000
counted rows. Otherwise rows added or deleted between two attempts would move the ends, and the same
key would stand for another slice.
"""
from __future__ import annotations

import json
import os
import signal
import sqlite3
import subprocess
import sys

STEP, BATCH = 1000, 100
stopping = False


def submit_all_slices(db: sqlite3.Connection, job: str, table: str) -> dict[str, int]:
    state = json.loads(os.environ.get("MUSTER_CHECKPOINT", '{"after": 0, "slices": 0}'))
    while slices := next_slice_starts(db, state["after"]):
        submit_slice_jobs([{"args": {"table": table, "from": first, "to": first + STEP - 1},
                            "idempotency_key": f"{job}/{first}"} for first in slices])
        state = {"after": slices[-1] + STEP - 1, "slices": state["slices"] + len(slices)}
        report_to_worker(f"checkpoint {json.dumps(state)}")
        last = db.execute("SELECT max(id) FROM customer").fetchone()[0] or 0
        report_to_worker(f"progress {state['after']}/{max(state['after'], last)} keys")
        if stopping:
            sys.exit(75)  # not done yet: continue later; this does not count as a failure
    return {"slices": state["slices"]}


def next_slice_starts(db: sqlite3.Connection, after: int) -> list[int]:
    """The first IDs of the next slices that have rows. Gaps between IDs cost nothing."""
    found: list[int] = []
    while len(found) < BATCH:
        key = db.execute("SELECT min(id) FROM customer WHERE id > ?", (after,)).fetchone()[0]
        if key is None:
            break
        found.append((key - 1) // STEP * STEP + 1)
        after = found[-1] + STEP - 1
    return found


def submit_slice_jobs(jobs: list[dict[str, object]]) -> None:
    """Returns when all jobs are on the broker's disk. The worker sends SIGTERM to the whole process
    group; in a session of its own, this command can still finish."""
    subprocess.run(["muster", "submit", "table.slice", "--file", "-"], check=True, text=True,
                   input="".join(f"{json.dumps(job)}\n" for job in jobs), stdout=sys.stderr,
                   start_new_session=True)


def report_to_worker(line: str) -> None:
    """Reports to the worker, or to the terminal if this was started by hand."""
    if "MUSTER_CONTROL" not in os.environ:
        print(line, file=sys.stderr)
        return
    with open(os.environ["MUSTER_CONTROL"], "w", encoding="utf-8") as control:
        control.write(f"{line}\n")


def request_stop(*_: object) -> None:
    global stopping
    stopping = True


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, request_stop)
    path = json.load(sys.stdin)["table"]
    with sqlite3.connect(path, timeout=30) as connection:
        print(json.dumps(submit_all_slices(connection, os.environ["MUSTER_JOB_ID"], path)))
