"""Queues whose jobs are in PostgreSQL, each in a database of its own on a server for this run.

graphile-worker and pg-boss need node and npm, which installs them below the build folder.
"""
import contextlib
import os
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

import packages
import servers

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from lib import postgres  # noqa: E402

RUN_S = 300
# Durable, and without a checkpoint in the middle of a run.
SETTINGS = {"fsync": "on", "shared_buffers": "256MB", "max_wal_size": "4GB"}


@contextlib.contextmanager
def running_postgres(folder: pathlib.Path) -> Iterator[postgres.Postgres]:
    if not postgres.BINARIES:
        raise packages.Unavailable("PostgreSQL is not installed (Debian: postgresql)")
    folder.chmod(0o711)  # the server's user is another one when we are root
    with contextlib.closing(postgres.Postgres(folder, **SETTINGS)) as server:
        yield server


def migrate(programs: pathlib.Path, address: str, data: pathlib.Path) -> None:
    servers.call([str(programs / "musterd"), "--migrate", f"--data={data}"], RUN_S,
                 {**os.environ, "MUSTERD_STORE": address})


def measure_muster(bench: Any, run: Any, address: str, folder: pathlib.Path) -> float:
    migrate(bench.programs, address, folder)
    return float(bench.muster(run, folder, {**os.environ, "MUSTERD_STORE": address}))


def measure_skip_locked(bench: Any, run: Any, address: str, _folder: pathlib.Path) -> float:
    command = [str(bench.load_programs / "skip_locked"), address, str(bench.jobs(run)),
               *run.on_postgres[1:], "100"]
    return float(bench.rate(run, servers.call(command, RUN_S)))


def measure_npm_queue(bench: Any, run: Any, address: str, _folder: pathlib.Path) -> float:
    name = run.on_postgres[0]
    command = ["node", str(HERE / "pg_queues.mjs"), name, address, str(bench.jobs(run)),
               str(bench.packages.npm(name))]
    printed = servers.call(command, RUN_S)  # they log there, too
    return float(bench.rate(run, printed.strip().splitlines()[-1]))


QUEUES: dict[str, Callable[[Any, Any, str, pathlib.Path], float]] = {
    "muster": measure_muster, "skip-locked": measure_skip_locked,
    "graphile-worker": measure_npm_queue, "pg-boss": measure_npm_queue}


def measure_queue_jobs_per_s(bench: Any, run: Any, folder: pathlib.Path) -> float:
    """Jobs a second."""
    with running_postgres(folder) as server:
        return QUEUES[run.on_postgres[0]](bench, run, server.address, folder)
