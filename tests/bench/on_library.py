"""muster's libraries beside BullMQ and its kin: one process submits, and another one works.

The time runs from the first submit until the server has stored the end of the last job. A tenth as
many jobs go first and do not count, so that code is loaded and compiled.
"""
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
from collections.abc import Callable
from typing import Any

import packages
import servers

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from lib.programs import Program, marked  # noqa: E402
from lib.rails import NEWER as NEWER_GEMS  # noqa: E402

SDK = HERE.parents[1] / "client/sdk"
PYTHON = "/usr/bin/python3"  # the one that has Debian's Celery
RUN_S = 300


@dataclasses.dataclass(frozen=True)
class Load:
    language: str  # a row of LANGUAGES
    system: str  # muster, or the language's peer
    what: str
    callers: int
    batch: int  # jobs in a call
    slots: int
    sleep_ms: int = 0
    rails: bool = False  # Active Job, within an application


@functools.cache
def build_typescript(folder: pathlib.Path) -> str:
    """Returns the folder of its ES modules."""
    if not (SDK / "typescript/node_modules/typescript").exists():
        raise packages.Unavailable("npm ci --prefix client/sdk/typescript has not been done")
    servers.call(["node", str(SDK / "typescript/scripts/build.js"), str(folder)], RUN_S)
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
        worker = self.start("worker", *command, WORKS_IN=str(self.folder))
        worker.wait_ready("^working$")

    def worker_megabytes(self) -> float:
        """The sum of the peaks of all the worker's processes. What they share counts for each."""
        status = "".join(pathlib.Path(f"/proc/{pid}/status").read_text()
                         for pid, _ in marked(f"WORKS_IN={self.folder}"))
        return sum(map(int, re.findall(r"^VmHWM:\s*(\d+)", status, re.M))) * 1024 / 1e6


@dataclasses.dataclass(frozen=True)
class Language:
    script: tuple[str, ...]  # the command of both sides, before `submit|work SETTINGS`
    peer: str
    prepare: Callable[[Stage], None]  # adds to the stage what its system needs
    versions: Callable[[Any], dict[str, str]]

    def command(self, role: str, stage: Stage) -> list[str]:
        return [*self.script, role, json.dumps(stage.settings)]


def prepare_node(stage: Stage) -> None:
    found = stage.bench.packages
    if stage.settings["system"] == "muster":
        stage.settings["library"] = build_typescript(found.folder / "muster-jobs")
    else:
        stage.settings["modules"] = str(found.npm("bullmq", "ioredis"))


def node_versions(bench: Any) -> dict[str, str]:
    found = {"Node": packages.run("node", "--version")[1].strip().lstrip("v")}
    manifest = bench.packages.folder / "node_modules/bullmq/package.json"
    if manifest.exists():
        found["BullMQ"] = json.loads(manifest.read_text())["version"]
    return found


def prepare_python(stage: Stage) -> None:
    stage.environment["PYTHONPATH"] = str(SDK / "python")
    if stage.settings["system"] == "celery" and \
            packages.run(PYTHON, "-c", "import celery, redis")[0]:
        raise packages.Unavailable("apt-get install python3-celery python3-redis has not been done")


def python_versions(_bench: Any) -> dict[str, str]:
    celery = packages.run(PYTHON, "-c", "import celery; print(celery.__version__)")[1]
    return {"Python": packages.run(PYTHON, "--version")[1].split()[-1], "Celery": celery.strip()}


def ruby_path() -> str:
    """Sidekiq 7 and Rails 7.2 if frameworks.sh has got them; otherwise those that are installed."""
    return ":".join(map(str, [SDK / "ruby/lib", *NEWER_GEMS.glob("*/lib")]))


def ruby_version(library: str, constant: str) -> str:
    code = f'require "logger"; require "{library}"; print {constant}'
    return str(packages.run("ruby", "-I", ruby_path(), "-e", code)[1])


def prepare_ruby(stage: Stage) -> None:
    stage.environment["RUBYLIB"] = ruby_path()
    if stage.settings["system"] == "sidekiq" and not ruby_version("sidekiq", "Sidekiq::VERSION"):
        raise packages.Unavailable("apt-get install ruby-sidekiq has not been done")
    if stage.settings["rails"] and not ruby_version("rails", "Rails.version"):
        raise packages.Unavailable("apt-get install ruby-railties ruby-activejob has not been done")


def ruby_versions(_bench: Any) -> dict[str, str]:
    return {"Ruby": ruby_version("json", "RUBY_VERSION"),
            "Rails": ruby_version("rails", "Rails.version"),
            "Sidekiq": ruby_version("sidekiq", "Sidekiq::VERSION")}


LANGUAGES = {
    "ruby": Language(("ruby", str(HERE / "ruby_jobs.rb")), "sidekiq", prepare_ruby, ruby_versions),
    "node": Language(("node", str(HERE / "node_jobs.mjs")), "bullmq", prepare_node, node_versions),
    "python": Language((PYTHON, "-B", str(HERE / "python_jobs.py")), "celery", prepare_python,
                       python_versions),
}


def start_muster(stage: Stage, language: Language) -> None:
    programs = stage.bench.programs
    broker = stage.start("musterd", programs / "musterd", "--data=data", *(
        f"--{socket}=tcp://127.0.0.1:*" for socket in ("frontend", "backend", "feed")))
    frontend, backend = broker.wait_ready(r"ready frontend=(\S+) backend=(\S+)").groups()
    web = stage.start("web", programs / "muster-web", "--listen=127.0.0.1:*",
                      f"--broker={frontend}")
    stage.environment["MUSTER_URL"] = web.wait_ready(r"ready url=(\S+)")[1]
    stage.start_worker(programs / "muster-worker", f"--broker={backend}",
                       "--app=exec " + shlex.join(language.command("work", stage)))


def start_peer(stage: Stage, language: Language) -> None:
    stage.settings["redis"] = stage.enter_context(
        servers.serving(stage.bench.packages, "redis-server", stage.folder, "always"))
    stage.start_worker(*language.command("work", stage))


def measure(bench: Any, run: Any, folder: pathlib.Path, payload: int) -> float:
    """Jobs a second, or megabytes if that is the run's unit."""
    load, jobs = run.on_library, bench.jobs(run)
    language = LANGUAGES[load.language]
    settings = {"system": load.system, "jobs": jobs, "warmUp": max(1, jobs // 10),
                "payload": payload, "callers": load.callers, "batch": load.batch,
                "slots": load.slots, "sleepMs": load.sleep_ms, "rails": load.rails}
    if not shutil.which(language.script[0]):
        raise packages.Unavailable(f"{language.script[0]} is not installed")
    try:
        with Stage(bench, folder, settings) as stage:
            language.prepare(stage)
            (start_muster if load.system == "muster" else start_peer)(stage, language)
            printed = servers.call(language.command("submit", stage), RUN_S,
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
