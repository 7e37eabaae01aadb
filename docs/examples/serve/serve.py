#!/usr/bin/env python3
"""Persistent handlers, in Python. Copy everything above "your handlers", then write your own.

    muster-worker --serve 'file.digest=exec ./serve.py' --serve 'csv.totals=exec ./serve.py'
"""
import csv
import hashlib
import json
import os
import sys
import traceback

answers = os.fdopen(os.dup(1), "w")


class Park(Exception):
    """Retrying cannot help: park the job until somebody looks at it."""


class Snooze(Exception):
    """Snooze("10s") runs the job again after ten seconds. This does not count as a failure."""


def tell(job, **what):
    """Reports progress: tell(job, progress={"done": 3, "total": 9}); or a checkpoint:
    tell(job, checkpoint=VALUE), which the next attempt finds in job["checkpoint"]."""
    write(json.dumps({"id": job["id"], **what}))


def write(line):
    answers.write(line + "\n")
    answers.flush()


def answer_to(job, handlers):
    try:
        answer = {"ok": handlers[job["kind"]](job["args"], job)}
        return json.dumps({"id": job["id"], **answer}, allow_nan=False)
    except Snooze as later:
        answer = {"snooze": str(later)}
    except Park as reason:
        answer = {"park": {"code": "Park", "message": str(reason)}}
    except Exception as error:  # anything else: the attempt has failed
        traceback.print_exc()
        answer = {"error": {"code": type(error).__name__, "message": str(error)}}
    return json.dumps({"id": job["id"], **answer})


def serve(handlers):
    """Reads jobs and writes answers, one per line, until there are no more jobs."""
    os.dup2(2, 1)  # print() writes to the job's log, not into the answers
    sys.stdout.reconfigure(line_buffering=True)  # so that it appears at once
    for line in sys.stdin.buffer:
        write(answer_to(json.loads(line), handlers))


# ---- your handlers: they return the job's result ----

def file_digest(args, job):
    """Returns the SHA-256 and the size of a file. Args: {"path"}"""
    digest, size = hashlib.sha256(), 0
    total = os.path.getsize(args["path"])
    with open(args["path"], "rb") as file:
        while chunk := file.read(1 << 24):
            digest.update(chunk)
            size += len(chunk)
            tell(job, progress={"done": size, "total": max(size, total)})
    return {"sha256": digest.hexdigest(), "bytes": size}


def csv_totals(args, job):
    """Returns the number of rows, and the sum of each numeric column. Args: {"path"}"""
    totals, rows = {}, 0
    with open(args["path"], newline="", encoding="utf-8") as file:
        reader = csv.DictReader(file)
        if not reader.fieldnames:
            raise Park(f"{args['path']} has no header")
        for rows, row in enumerate(reader, 1):
            for name, text in row.items():
                try:
                    totals[name] = totals.get(name, 0) + float(text)
                except (TypeError, ValueError):
                    print(f"row {rows}: {name} is not a number: {text!r}")
    return {"rows": rows, "totals": totals}


if __name__ == "__main__":
    serve({"file.digest": file_digest, "csv.totals": csv_totals})
