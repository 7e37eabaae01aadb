#!/usr/bin/env python3
"""user.import: stores a slice of users, and skips those whose address is known."""
import contextlib
import json
import os
import sqlite3
import sys

TABLE = "CREATE TABLE IF NOT EXISTS user (email TEXT PRIMARY KEY, name TEXT, origin TEXT)"


def main() -> None:
    args = json.load(sys.stdin)
    added, duplicates, rejected = 0, 0, []
    with contextlib.closing(sqlite3.connect("users.db", timeout=60)) as db, db:
        db.execute(TABLE)
        for line, row in enumerate(args["rows"], args["line"]):
            email, origin = row["email"].strip().lower(), f"{os.environ['MUSTER_BATCH']}:{line}"
            if "@" not in email:
                rejected.append({"line": line, "error": "not a mail address"})
                continue
            db.execute("INSERT OR IGNORE INTO user VALUES (?, ?, ?)", (email, row["name"], origin))
            # The origin shows who inserted the row, so a second attempt counts as the first did.
            [first] = db.execute("SELECT origin FROM user WHERE email = ?", (email,)).fetchone()
            added += first == origin
            duplicates += first != origin
    json.dump({"added": added, "duplicates": duplicates, "rejected": rejected}, sys.stdout)


main()
