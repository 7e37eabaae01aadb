#!/usr/bin/env python3
"""data.sync: keeps a table in sync with an HTTP API.

    args      {"url": "http://127.0.0.1:8080/items", "table": "items.db"}
    result    {"items": 5012, "new": 31, "changed": 120, "gone": 19, "attempts": 3, "errors": 1,
               "last_error": "HTTP Error 500", "started": "2026-11-23T01:30:00Z", "seconds": 71}

Fetch a page, write it to the table, then write a checkpoint: whatever ends this process, the next
attempt continues after the last page. There are no retry loops here: an error ends the attempt, and
muster starts the next one after a growing delay.
"""
from __future__ import annotations

import json
import os
import signal
import sqlite3
import sys
import time
import urllib.request
from typing import Any

stopping = False


def sync(db: sqlite3.Connection, job: str, url: str) -> dict[str, Any]:
    state = begin_or_resume_run(db, job)
    while state["next"] is not None:
        page = fetch_json(f"{url}?after={state['next']}&limit=100")
        state = {**state, "next": page["next"], "done": state["done"] + len(page["items"])}
        with db:  # a transaction; writing the same page again does no harm
            db.executemany(WRITE, [{**item, "job": job} for item in page["items"]])
        report_to_worker(f"checkpoint {json.dumps(state)}")
        report_to_worker(f"progress {state['done']}/{max(state['done'], page['total'])} items")
        if stopping:
            sys.exit(75)  # not done yet: continue later; this does not count as a failure
    with db:  # all pages were read, so items not seen since the first one no longer exist
        gone = db.execute("DELETE FROM item WHERE walk < ?", (state["walk"],)).rowcount
        db.execute("UPDATE run SET gone = gone + ? WHERE job = ?", (gone, job))
    return dict(db.execute(RECORD, (job,)).fetchone())


def begin_or_resume_run(db: sqlite3.Connection, job: str) -> dict[str, Any]:
    """The checkpoint, if it belongs to this table. Another machine may have another table."""
    state = json.loads(os.environ.get("MUSTER_CHECKPOINT", "null"))
    known = "SELECT 1 FROM run WHERE job = ? AND walk = ?"
    if not state or not db.execute(known, (job, state["walk"])).fetchone():
        state = {"walk": time.time_ns() // 1_000_000, "next": 0, "done": 0}
    with db:
        db.execute(BEGIN, (job, state["walk"]))
    return state


def fetch_json(url: str) -> dict[str, Any]:
    with urllib.request.urlopen(url, timeout=20) as answer:
        return json.load(answer)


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


def main() -> None:
    signal.signal(signal.SIGTERM, request_stop)
    args = json.load(sys.stdin)
    if not {"url", "table"} <= args.keys():
        print('args need "url" and "table"', file=sys.stderr)
        sys.exit(65)  # retrying cannot help
    db = sqlite3.connect(args["table"], timeout=30)
    db.row_factory = sqlite3.Row
    db.executescript(TABLES)
    job = os.environ.get("MUSTER_JOB_ID", f"by hand {time.time_ns()}")
    try:
        print(json.dumps(sync(db, job, args["url"])))
    except Exception as error:
        with db:
            db.execute("UPDATE run SET errors = errors + 1, last_error = ? WHERE job = ?",
                       (str(error), job))
        raise


TABLES = """
CREATE TABLE IF NOT EXISTS item (id INTEGER PRIMARY KEY, name TEXT NOT NULL, price INTEGER NOT NULL,
    added TEXT, changed TEXT, -- the jobs that did it
    walk INTEGER);            -- the pass through the API that saw it last
CREATE TABLE IF NOT EXISTS run (job TEXT PRIMARY KEY, walk INTEGER, started TEXT,
    attempts INTEGER DEFAULT 1, errors INTEGER DEFAULT 0, last_error TEXT, gone INTEGER DEFAULT 0);
"""
BEGIN = """
INSERT INTO run (job, walk, started) VALUES (?, ?, strftime('%Y-%m-%dT%H:%M:%SZ', 'now'))
ON CONFLICT (job) DO UPDATE SET walk = excluded.walk, attempts = attempts + 1
"""
WRITE = """
INSERT INTO item VALUES (:id, :name, :price, :job, :job, (SELECT max(walk) FROM run))
ON CONFLICT (id) DO UPDATE SET
    changed = iif((name, price) IS (excluded.name, excluded.price), changed, excluded.changed),
    name = excluded.name, price = excluded.price, walk = excluded.walk
"""
RECORD = """
SELECT (SELECT count(*) FROM item) AS items,
    (SELECT count(*) FROM item WHERE added = job) AS new,
    (SELECT count(*) FROM item WHERE changed = job AND added <> job) AS changed,
    gone, attempts, errors, last_error, started,
    strftime('%s', 'now') - strftime('%s', started) AS seconds
FROM run WHERE job = ?
"""

if __name__ == "__main__":
    main()
