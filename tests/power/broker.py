"""Runs musterd on a folder, and asks it what it holds."""
import contextlib
import pathlib
import select
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import disk
from lib import wire
from lib.programs import PATIENCE, bin_folder
from lib.wall_clock import Clock
from promises import Broken, State

DATA = "var/lib/muster"  # a first start has to create all three folders
DIE_WITH_US = ("setpriv", "--pdeathsig=KILL")  # much cheaper than a fork of Python
SETTINGS = ("--disk-reserve=1MiB", "--lease=1h", "--log-level=warn")
SIGNALLED = "signalled"  # the queue of the jobs whose signals are checked


class Refused(Broken):
    """musterd has ended with a message about its files."""


class Killed(Broken):
    """musterd has ended by SIGKILL."""


BY_STATUS = {2: Refused, 3: Refused, -signal.SIGKILL: Killed}


class Job(NamedTuple):
    """What a broker shows of a job. A job's args are its number in the test, and `payload`."""
    state: str  # "open" until it has ended or is parked
    payload: bytes
    checkpoint: Any = None  # None once the job has ended
    result: Any = None


class Host:
    """A folder with the sockets and the log of a broker, and the disk that loses power."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder, self.disk = folder, folder / "disk"
        self.frontend, self.backend, self.feed = (
            f"ipc://{folder}/{name}" for name in ("frontend", "backend", "feed"))
        self.process: subprocess.Popen[bytes] | None = None  # the broker that serves
        self.peers: list[wire.Peer] = []
        self.clock = Clock(folder / "clock", time.time())
        self.environment = self.clock.environment()
        self.environment["ASAN_OPTIONS"] += ":detect_leaks=0"

    def replace_disk_with_image(self, image: disk.Image) -> None:
        """Replaces all files of the disk."""
        if self.disk.exists():
            shutil.rmtree(self.disk)
        disk.write_image(image, self.disk)

    def start_process(self, *command: str | pathlib.Path) -> "subprocess.Popen[bytes]":
        with open(self.folder / "log", "wb") as log:
            return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log,
                                    env=self.environment)

    def make_exit_error(self, what: str, status: int, output: bytes = b"") -> Broken:
        text = (output + (self.folder / "log").read_bytes()).decode(errors="replace").strip()
        return BY_STATUS.get(status, Broken)(f"{what} ends with status {status}: {text[:2000]}")

    def run_musterd(self, flag: str, data: str = DATA) -> None:
        """Runs musterd with a flag that only works on files, such as --verify."""
        with self.start_process(bin_folder() / "musterd", flag,
                                f"--data={self.disk / data}") as process:
            try:
                output, _ = process.communicate(timeout=PATIENCE)
            finally:
                process.kill()
        if process.returncode:
            raise self.make_exit_error(f"musterd {flag}", process.returncode, output)

    @contextlib.contextmanager
    def serving(self, *flags: str, data: str = DATA) -> Iterator["subprocess.Popen[bytes]"]:
        """Starts a broker, yields it when it is ready, and kills it afterwards if it still runs."""
        settings = dict(flag.split("=") for flag in (*SETTINGS, *flags))
        words = [f"--data={self.disk / data}", f"--frontend={self.frontend}",
                 f"--backend={self.backend}", f"--feed={self.feed}",
                 *map("=".join, settings.items())]
        with self.start_process(*DIE_WITH_US, bin_folder() / "musterd", *words) as process:
            try:
                if not select.select([process.stdout], [], [], PATIENCE)[0]:
                    raise Broken(f"the broker is not ready after {PATIENCE} s")
                if not process.stdout.readline():
                    raise self.make_exit_error("the broker's start", process.wait())
                self.process = process
                yield process
            finally:
                process.kill()
                while self.peers:
                    self.peers.pop().close()

    def connect(self, role: type, **hello: Any) -> Any:
        """A wire.Client or wire.Worker, which does not wait for a broker that has ended."""
        host = self

        class Peer(role):
            def _read(self, timeout: float) -> wire.Message | None:
                message = super()._read(timeout)
                if message is None and host.process.poll() is not None:
                    raise host.make_exit_error("the broker", host.process.returncode)
                return message
        self.peers.append(Peer(self.frontend if role is wire.Client else self.backend))
        return self.peers[-1].hello(**hello)


def ask(client: wire.Client, symbol: str, **fields: Any) -> Any:
    body, reply = client.ask(symbol, timeout=PATIENCE, **fields)
    if reply.code:
        raise Broken(f"{symbol} is answered with {reply.code}: {reply.text}")
    return body


def number_and_payload(job: dict[str, Any]) -> tuple[Any, Any]:
    match job["args"]:
        case [int(number), bytes(payload)]:
            return number, payload
    return job["id"], job["args"]  # a job of a release's sample


def read_state(client: wire.Client) -> State:
    state: State = {}
    for job in client.all_jobs():
        number, payload = number_and_payload(job)
        if ("job", number) in state:
            raise Broken(f"job {number} is there twice")
        waits = job["state"] in ("scheduled", "ready", "running")
        state["ID of job", number] = job["id"]
        state["job", number] = Job("open" if waits else job["state"], payload,
                                   job.get("checkpoint") if waits else None, job.get("result"))
        if job["queue"] == SIGNALLED:
            [shown] = ask(client, "GET", ids=[wire.id_number(job["id"])])
            state.update({("signal", step["name"]): True for step in shown.get("steps", [])})
    state.update({("pause of", queue["queue"]): True
                  for queue in ask(client, "QUEUES") if queue["paused"]})
    state.update({("schedule", schedule["name"]): True
                  for schedule in ask(client, "SCHEDULES")["schedules"]})
    state.update({("defaults of", row["kind"]): True for row in ask(client, "DEFAULTS")})
    state.update({("limit of", row["queue"]): row["concurrency"] for row in ask(client, "LIMITS")})
    return state
