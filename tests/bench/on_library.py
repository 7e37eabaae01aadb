"""muster's libraries beside BullMQ and its kin: one process submits, and another one works.

The time runs from the first submit until the server has stored the end of the last job. A tenth as
many jobs go first and do not count, so that code is loaded and compiled. The caller prints a line
before and after that time, and waits for a byte, so that each process's processor time can be read.

A caller that pauses between its jobs times each submit instead. It warms up with twice as many
jobs, and prints its second line before it asks whether all have run, since questions cause commits.
"""
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import statistics
import string
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Callable
from typing import Any

import on_postgres
import packages
import servers
from cloud import Cloud

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from lib.programs import Program, marked  # noqa: E402
from lib.rails import NEWER as NEWER_GEMS  # noqa: E402

SDK = HERE.parents[1] / "client/sdk"
PYTHON = "/usr/bin/python3"  # the one that has Debian's Celery
RUN_S = 300
PROCESSES = ("caller", "web", "broker", "worker", "handler", "postgres", "redis")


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
    order_bytes: int = 0  # the args have an order of about this size, instead of one string
    groups: int = 0
    postgres: bool = False
    appendfsync: str = ""  # of the peer's Redis; empty for its defaults
    pause_ms: int = 0  # the mean of the caller's random pauses before its submits
    spool: bool = False  # each job has `spool: "always"`
    unchanged: bool = False  # muster runs the peer's own jobs and worker
    backlog: bool = False  # the time starts when all jobs wait
    cloud: bool = False  # with a slow disk and a distant server

    def settings(self, jobs: int, payload: int) -> dict[str, Any]:
        """What the language's script is told."""
        return {"system": self.system, "jobs": jobs, "payload": payload,
                "warmUp": 2 * jobs if self.pause_ms else max(1, jobs // 10),
                "callers": self.callers, "batch": self.batch, "slots": self.slots,
                "sleepMs": self.sleep_ms, "rails": self.rails,
                "order": make_shop_order(self.order_bytes) if self.order_bytes else None,
                "groups": self.groups, "postgres": self.postgres, "appendfsync": self.appendfsync,
                "pauseMs": self.pause_ms, "spool": self.spool, "unchanged": self.unchanged,
                "backlog": self.backlog}


def make_shop_order(size: int) -> dict[str, Any]:
    """Returns realistic args: a shop's order of about `size` bytes, the same in each run."""
    seeded = random.Random(1)

    def random_word(letters: int) -> str:
        return "".join(seeded.choices(string.ascii_lowercase, k=letters))

    order: dict[str, Any] = {"user_id": 4_711_815, "email": f"{random_word(8)}@example.org",
                             "locale": "en-GB", "urgent": False, "items": []}
    while len(json.dumps(order, separators=(",", ":"))) < size - 80:  # half an item
        order["items"].append({
            "sku": random_word(10),
            "title": " ".join(random_word(seeded.randint(3, 9)) for _ in range(5)),
            "quantity": seeded.randint(1, 9), "price": seeded.randint(100, 99_999) / 100,
            "tags": [random_word(4), random_word(6)]})
    return order


def find_sdk_folder(programs: pathlib.Path) -> pathlib.Path | None:
    """The libraries of the checkout in which these programs were built."""
    folders = (parent / "client/sdk" for parent in programs.resolve().parents)
    return next(filter(pathlib.Path.is_dir, folders), None)


@functools.cache
def build_typescript(sdk: pathlib.Path, folder: pathlib.Path) -> str:
    """Builds the TypeScript library, and returns the folder of its ES modules. An older checkout is
    built with this checkout's compiler, too."""
    modules = SDK / "typescript/node_modules"
    if not (modules / "typescript").exists():
        raise packages.Unavailable("npm ci --prefix client/sdk/typescript has not been done")
    servers.call(["node", str(sdk / "typescript/scripts/build.js"), str(folder)], RUN_S,
                 {**os.environ, "NODE_PATH": str(modules)})
    (folder / "package.json").write_text('{"type": "module"}\n')
    return str(folder / "esm")


def read_schedstat_cpu_ns(schedstat: pathlib.Path) -> int:
    with contextlib.suppress(OSError):  # the thread has ended
        return int(schedstat.read_text().split()[0])
    return 0


def read_peak_mb(pid: int) -> float:
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return sum(map(int, re.findall(r"^VmHWM:\s*(\d+)", status, re.M))) * 1024 / 1e6


class Stage(contextlib.ExitStack):
    """The processes of one run, which end in reverse order."""

    def __init__(self, bench: Any, folder: pathlib.Path, settings: dict[str, Any],
                 programs: pathlib.Path, sdk: pathlib.Path) -> None:
        super().__init__()
        self.bench, self.folder, self.settings = bench, folder, settings
        self.programs, self.sdk = programs, sdk
        self.environment: dict[str, str] = {}
        self.pids: dict[str, list[int]] = {}  # by a name in PROCESSES, or "relay"
        self.cloud: Cloud | None = None

    def server_environment(self, environment: dict[str, str]) -> dict[str, str]:
        return self.cloud.slow_disk(environment) if self.cloud else environment

    def expose(self, *ports: int) -> list[int]:
        """Returns the ports at which the application reaches these ports of the server."""
        if not self.cloud:
            return list(ports)
        relayed = self.cloud.connect(*ports)
        self.pids["relay"] = [self.cloud.relay_pid]
        return relayed

    def start(self, name: str, *command: Any, **environment: str) -> Program:
        program = Program(name, command, self.folder, {**self.environment, **environment})
        self.callback(servers.stop, program.process)
        self.pids[name] = [program.pid]
        return program

    def start_worker(self, *command: Any) -> None:
        worker = self.start("worker", *command, WORKS_IN=str(self.folder))
        worker.wait_ready("^working$")
        self.pids["handler"] = worker.tree()[1:]

    def processor_ns(self) -> dict[str, int]:
        """How long the threads of each process have run."""
        return {name: sum(read_schedstat_cpu_ns(path) for pid in pids
                          for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))
                for name, pids in self.pids.items()}

    def worker_peak_mb(self) -> float:
        """Returns the sum of the peak memory of the worker's processes. Memory that they share
        counts once for each."""
        return sum(read_peak_mb(pid) for pid, _ in marked(f"WORKS_IN={self.folder}"))

    def ask_muster(self, path: str) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(self.environment["MUSTER_URL"] + path, timeout=RUN_S) as answer:
            return json.load(answer)

    def count_commits(self) -> int:
        return self.ask_muster("/v1/stats")["commits"] if "broker" in self.pids else 0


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
        name = "muster-jobs" if stage.sdk == SDK else "muster-jobs-older"
        stage.settings["library"] = build_typescript(stage.sdk, found.folder / name)
    if stage.settings["system"] != "muster" or stage.settings.get("unchanged"):
        stage.settings["modules"] = str(found.npm("bullmq", "ioredis"))


def node_versions(bench: Any) -> dict[str, str]:
    found = {"Node": packages.run("node", "--version")[1].strip().lstrip("v")}
    manifest = bench.packages.folder / "node_modules/bullmq/package.json"
    if manifest.exists():
        found["BullMQ"] = json.loads(manifest.read_text())["version"]
    return found


def prepare_python(stage: Stage) -> None:
    stage.environment["PYTHONPATH"] = str(stage.sdk / "python")
    stage.settings["gate"] = str(stage.folder / "gate")
    if (stage.settings["system"] == "celery" or stage.settings.get("unchanged")) and \
            packages.run(PYTHON, "-c", "import celery, redis")[0]:
        raise packages.Unavailable("apt-get install python3-celery python3-redis has not been done")


def python_versions(_bench: Any) -> dict[str, str]:
    celery = packages.run(PYTHON, "-c", "import celery; print(celery.__version__)")[1]
    return {"Python": packages.run(PYTHON, "--version")[1].split()[-1], "Celery": celery.strip()}


def ruby_load_path(sdk: pathlib.Path = SDK) -> str:
    """Returns Ruby's load path: with Sidekiq 7 and Rails 7.2 if frameworks.sh has fetched them, and
    otherwise with the installed gems."""
    return ":".join(map(str, [sdk / "ruby/lib", *NEWER_GEMS.glob("*/lib")]))


def read_ruby_constant(library: str, constant: str) -> str:
    code = f'require "logger"; require "{library}"; print {constant}'
    return str(packages.run("ruby", "-I", ruby_load_path(), "-e", code)[1])


def prepare_ruby(stage: Stage) -> None:
    stage.environment["RUBYLIB"] = ruby_load_path(stage.sdk)
    stage.settings["gate"] = str(stage.folder / "gate")
    if (stage.settings["system"] == "sidekiq" or stage.settings.get("unchanged")) and \
            not read_ruby_constant("sidekiq", "Sidekiq::VERSION"):
        raise packages.Unavailable("apt-get install ruby-sidekiq has not been done")
    if stage.settings["rails"] and not read_ruby_constant("rails", "Rails.version"):
        raise packages.Unavailable("apt-get install ruby-railties ruby-activejob has not been done")


def ruby_versions(_bench: Any) -> dict[str, str]:
    return {"Ruby": read_ruby_constant("json", "RUBY_VERSION"),
            "Rails": read_ruby_constant("rails", "Rails.version"),
            "Sidekiq": read_ruby_constant("sidekiq", "Sidekiq::VERSION")}


LANGUAGES = {
    "ruby": Language(("ruby", str(HERE / "ruby_jobs.rb")), "sidekiq", prepare_ruby, ruby_versions),
    "node": Language(("node", str(HERE / "node_jobs.mjs")), "bullmq", prepare_node, node_versions),
    "python": Language((PYTHON, "-B", str(HERE / "python_jobs.py")), "celery", prepare_python,
                       python_versions),
}


def start_broker_web_and_worker(stage: Stage, language: Language) -> None:
    programs, server = stage.programs, None
    if stage.settings["postgres"]:
        server = stage.enter_context(on_postgres.running_postgres(stage.folder))
        stage.environment["MUSTERD_STORE"] = server.address
        on_postgres.migrate(programs, server.address, stage.folder / "data")
    broker = stage.start("broker", programs / "musterd", "--data=data", *(
        f"--{socket}=tcp://127.0.0.1:*" for socket in ("frontend", "backend", "feed")),
        **stage.server_environment({}))
    frontend, backend = broker.wait_ready(r"ready frontend=(\S+) backend=\S+:(\d+)").groups()
    web = stage.start("web", programs / "muster-web", "--listen=127.0.0.1:*",
                      f"--broker={frontend}")
    web_port, backend_port = stage.expose(int(web.wait_ready(r"ready url=\S+:(\d+)")[1]),
                                          int(backend))
    stage.environment["MUSTER_URL"] = f"http://127.0.0.1:{web_port}"
    backend = f"tcp://127.0.0.1:{backend_port}"
    work = language.command("work", stage)
    if language.peer == "bullmq" and stage.settings.get("unchanged"):  # it starts its own worker
        stage.environment |= {"MUSTER_BIN": str(programs), "MUSTER_BACKEND": backend}
        stage.start_worker(*work)
        stage.pids |= {"worker": stage.pids["handler"], "handler": stage.pids["worker"]}
    else:
        stage.start_worker(programs / "muster-worker", f"--broker={backend}",
                           "--app=exec " + shlex.join(work))
    if server:
        stage.pids["postgres"] = server.process_ids()


def start_redis_and_worker(stage: Stage, language: Language) -> None:
    port, pid = stage.enter_context(
        servers.serving(stage.bench.packages, "redis-server", stage.folder,
                        stage.settings["appendfsync"], adapt_environment=stage.server_environment))
    stage.pids["redis"] = [pid]
    [stage.settings["redis"]] = stage.expose(port)
    stage.start_worker(*language.command("work", stage))
    stage.pids["handler"] += stage.pids.pop("worker")


def run_submitter_and_measure_cpu(stage: Stage, language: Language) -> tuple[str, dict[str, int]]:
    """Returns the caller's result, and what was spent after the warm-up: the processor time of each
    process, and the broker's `commits`."""
    log = stage.folder / "caller.log"
    caller = stage.enter_context(subprocess.Popen(
        language.command("submit", stage), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        stderr=stage.enter_context(log.open("w")), env={**os.environ, **stage.environment},
        start_new_session=True, preexec_fn=servers.die_with_parent))
    stage.callback(servers.stop, caller)
    stage.pids["caller"] = [caller.pid]
    limit = threading.Timer(RUN_S, caller.kill)
    stage.callback(limit.cancel)
    limit.start()

    def read_line_and_cpu_times() -> tuple[str, dict[str, int]]:
        if not (line := caller.stdout.readline().decode()):
            raise servers.Failed(f"the caller ended with {caller.wait()}: {log.read_text()[-500:]}")
        spent = {**stage.processor_ns(), "commits": stage.count_commits()}
        os.write(caller.stdin.fileno(), b"\n")
        return line, spent

    _, before = read_line_and_cpu_times()
    with stage.cloud.measuring() if stage.cloud else contextlib.nullcontext():
        result, after = read_line_and_cpu_times()
    if caller.wait():
        raise servers.Failed(f"the caller ended with {caller.wait()}: {log.read_text()[-500:]}")
    return result, {name: after[name] - before[name] for name in after}


def measure_figure(bench: Any, programs: pathlib.Path, run: Any, folder: pathlib.Path,
                   payload: int) -> float:
    """By the run's unit: jobs a second, megabytes, or the median time that a submit blocks."""
    load, jobs = run.on_library, bench.jobs(run)
    language = LANGUAGES[load.language]
    if not shutil.which(language.script[0]):
        raise packages.Unavailable(f"{language.script[0]} is not installed")
    sdk = find_sdk_folder(programs) if programs == bench.older else SDK
    try:
        with Stage(bench, folder, load.settings(jobs, payload), programs, sdk) as stage:
            if load.cloud:
                stage.cloud = stage.enter_context(Cloud(bench.programs.parent))
            language.prepare(stage)
            (start_broker_web_and_worker if load.system == "muster"
             else start_redis_and_worker)(stage, language)
            if load.spool:  # only for the caller: workers usually run on other hosts
                stage.environment["MUSTER_SPOOL"] = str(folder / "spool")
            printed, spent = run_submitter_and_measure_cpu(stage, language)
            megabytes = stage.worker_peak_mb()
        tally = json.loads((folder / "tally.json").read_text())
    except (AssertionError, OSError) as why:
        raise servers.Failed(str(why))
    if tally["wrong"]:
        raise servers.Failed(f"{tally['wrong']} jobs ran twice or never")
    if run.unit == "MB" and tally["at_once"] < min(load.slots, jobs):
        raise servers.Failed(f"only {tally['at_once']} jobs ran at once")
    if run.unit != "MB":
        bench.processor_us[run.name].append(
            {name: spent[name] / 1000 / jobs for name in PROCESSES if name in spent})
    if stage.cloud:
        achieved = {**stage.cloud.achieved(jobs), "relay_us": spent["relay"] / 1000 / jobs}
        for key, value in achieved.items():
            bench.details[run.name][key].append(value)
    if load.pause_ms:
        blocked = sorted(json.loads(printed)["blocked_us"])
        bench.details[run.name]["p90_us"].append(blocked[len(blocked) * 9 // 10])
        if load.system == "muster":
            bench.details[run.name]["commits_per_job"].append(spent["commits"] / jobs)
        return float(statistics.median(blocked))
    return megabytes if run.unit == "MB" else float(bench.rate(run, printed))
