"""muster's TypeScript library beside BullMQ: one Node process submits, and another one works.

The time runs from the first submit until the server has stored the end of the last job. A tenth as
many jobs go first and do not count, so that Node has compiled its code.
"""
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import sys
from typing import Any

import packages
import servers

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from lib.programs import Program, marked  # noqa: E402

LIBRARY = HERE.parents[1] / "client/sdk/typescript"
SCRIPT = str(HERE / "node_jobs.mjs")
WORK = 'exec node "$SCRIPT" work "$SETTINGS"'
RUN_S = 300


@dataclasses.dataclass(frozen=True)
class Load:
    system: str  # a row of SYSTEMS
    what: str
    callers: int
    batch: int  # jobs in a call
    slots: int
    sleep_ms: int = 0


@functools.cache
def build_library(folder: pathlib.Path) -> str:
    """Returns the folder of its ES modules."""
    if not (LIBRARY / "node_modules/typescript").exists():
        raise packages.Unavailable("npm ci --prefix client/sdk/typescript has not been done")
    servers.call(["node", str(LIBRARY / "scripts/build.js"), str(folder)], RUN_S)
    (folder / "package.json").write_text('{"type": "module"}\n')
    return str(folder / "esm")


class Stage(contextlib.ExitStack):
    """The processes of one run, which end in reverse order."""

    def __init__(self, bench: Any, folder: pathlib.Path, settings: dict[str, Any]) -> None:
        super().__init__()
        self.bench, self.folder, self.settings = bench, folder, settings
        self.environment: dict[str, str] = {}

    def start(self, name: str, *command: Any, **environment: str) -> Program:
        program = Program(name, command, self.folder, {**self.environment, **environment})
        self.callback(servers.stop, program.process)
        return program

    def start_worker(self, *command: Any) -> None:
        worker = self.start("worker", *command, SCRIPT=SCRIPT, SETTINGS=json.dumps(self.settings),
                            WORKS_IN=str(self.folder))
        worker.wait_ready("^working$")

    def worker_megabytes(self) -> float:
        """The sum of the peaks of all the worker's processes. What they share counts for each."""
        status = "".join(pathlib.Path(f"/proc/{pid}/status").read_text()
                         for pid, _ in marked(f"WORKS_IN={self.folder}"))
        return sum(map(int, re.findall(r"^VmHWM:\s*(\d+)", status, re.M))) * 1024 / 1e6


def muster(stage: Stage) -> None:
    programs = stage.bench.programs
    stage.settings["library"] = build_library(stage.bench.packages.folder / "muster-jobs")
    broker = stage.start("musterd", programs / "musterd", "--data=data", *(
        f"--{socket}=tcp://127.0.0.1:*" for socket in ("frontend", "backend", "feed")))
    frontend, backend = broker.wait_ready(r"ready frontend=(\S+) backend=(\S+)").groups()
    web = stage.start("web", programs / "muster-web", "--listen=127.0.0.1:*",
                      f"--broker={frontend}")
    stage.environment["MUSTER_URL"] = web.wait_ready(r"ready url=(\S+)")[1]
    stage.start_worker(programs / "muster-worker", f"--broker={backend}", f"--app={WORK}")


def bullmq(stage: Stage) -> None:
    stage.settings["modules"] = str(stage.bench.packages.npm("bullmq", "ioredis"))
    stage.settings["redis"] = stage.enter_context(
        servers.serving(stage.bench.packages, "redis-server", stage.folder, "always"))
    stage.start_worker("sh", "-c", WORK)


SYSTEMS = {"muster": muster, "bullmq": bullmq}


def measure(bench: Any, run: Any, folder: pathlib.Path, payload: int) -> float:
    """Jobs a second, or megabytes if that is the run's unit."""
    load, jobs = run.on_node, bench.jobs(run)
    settings = {"system": load.system, "jobs": jobs, "warmUp": max(1, jobs // 10),
                "payload": payload, "callers": load.callers, "batch": load.batch,
                "slots": load.slots, "sleepMs": load.sleep_ms}
    if not shutil.which("node"):
        raise packages.Unavailable("node is not installed")
    try:
        with Stage(bench, folder, settings) as stage:
            SYSTEMS[load.system](stage)
            printed = servers.call(["node", SCRIPT, "submit", json.dumps(settings)], RUN_S,
                                   {**os.environ, **stage.environment})
            megabytes = stage.worker_megabytes()
        tally = json.loads((folder / "tally.json").read_text())
    except (AssertionError, OSError) as why:
        raise servers.Failed(str(why))
    if tally["wrong"]:
        raise servers.Failed(f"{tally['wrong']} jobs ran twice or never")
    if run.unit == "MB" and tally["at_once"] < min(load.slots, jobs):
        raise servers.Failed(f"only {tally['at_once']} jobs ran at once")
    return megabytes if run.unit == "MB" else float(bench.rate(run, printed))


def versions(bench: Any) -> dict[str, str]:
    found = {"Node": packages.run("node", "--version")[1].strip().lstrip("v")}
    manifest = bench.packages.folder / "node_modules/bullmq/package.json"
    if manifest.exists():
        found["BullMQ"] = json.loads(manifest.read_text())["version"]
    return found
