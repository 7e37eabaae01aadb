"""./run bench --spool: a process starts beside the spool that a long outage has left.

The time runs from its start until it has deleted the last file. No worker serves the jobs' queue.
"""
import json
import os
import pathlib
import shutil
import time
import uuid
from typing import Any

import on_library
import packages
import servers

QUEUE = "spooled"
SLOWEST_JOBS_PER_S = 200


def write_spool(folder: pathlib.Path, jobs: int, payload: int) -> pathlib.Path:
    """Writes a file for each job, as the libraries do, and returns the newest."""
    folder.mkdir(0o700)
    first_us, writer = time.time_ns() // 1000 - jobs, uuid.uuid4().hex
    for n in range(jobs):
        line = json.dumps({"kind": "empty", "queue": QUEUE, "idempotency_key": f"{writer}{n:09}",
                           "args": "x" * payload}) + "\n"
        path = folder / f"{first_us + n:016}-0123abcd-{len(line)}.jsonl"
        path.write_bytes(line.encode())
    os.sync()
    return path


def wait_until_empty(newest: pathlib.Path, jobs: int, deliverer: Any) -> None:
    """Polls the newest file first, since listing the folder would slow the delivery."""
    until = time.monotonic() + on_library.RUN_S + jobs / SLOWEST_JOBS_PER_S
    while newest.exists() or any(newest.parent.glob("*.jsonl")):
        if deliverer.poll() is not None or time.monotonic() > until:
            raise servers.Failed("the delivering process has ended, or takes too long")
        time.sleep(0.05)


def measure_delivery(bench: Any, run: Any, folder: pathlib.Path, payload: int) -> float:
    """Returns jobs a second. The run's remark has the time and the peak memory."""
    language, jobs = on_library.LANGUAGES[run.spool], bench.jobs(run)
    if not shutil.which(language.script[0]):
        raise packages.Unavailable(f"{language.script[0]} is not installed")
    load = on_library.Load(run.spool, "muster", run.batching, callers=1, batch=1, slots=1)
    try:
        with on_library.Stage(bench, folder, load.settings(jobs, payload), bench.programs,
                              on_library.SDK) as stage:
            language.prepare(stage)
            newest = write_spool(folder / "spool", jobs, payload)
            on_library.start_broker_web_and_worker(stage, language)
            began = time.monotonic()
            deliverer = stage.start("caller", *language.command("deliver", stage),
                                    MUSTER_SPOOL=str(folder / "spool"))
            wait_until_empty(newest, jobs, deliverer.process)
            seconds, megabytes = time.monotonic() - began, on_library.read_peak_mb(deliverer.pid)
            arrived = sum(queue["ready"] for queue in stage.ask_muster("/v1/queues"))
    except (AssertionError, OSError) as why:
        raise servers.Failed(str(why))
    if arrived != jobs:
        raise servers.Failed(f"{jobs} files became {arrived} jobs")
    bench.remarks[run.name] = f"{jobs:,} files in {seconds:.1f} s, with at most {megabytes:.0f} MB"
    return float(jobs / seconds)
