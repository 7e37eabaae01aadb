"""The base class for tests that run a real Celery, on Redis or on muster with a `submit` token."""
import contextlib
import os
import shlex
import shutil
import signal
import subprocess
import textwrap
from typing import Any

from lib.notes import Notes
from lib.programs import Program, bin_folder, wait_for
from lib.redis_server import start_redis_server
from lib.sdk import TOP
from lib.web import WebCase

APPLICATIONS = TOP / "tests/integration/sdk/celery/apps"
INSTALLED = "/usr/bin/python3"
NEWEST = str(TOP / "build/frameworks/celery/bin/python")
MUSTER = "muster.broker://"


def kill_group(program: Program) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(program.pid, signal.SIGKILL)


class CeleryCase(Notes, WebCase):
    python = NEWEST
    kinds = {"other": "true"}

    def setUp(self) -> None:
        if not shutil.which(self.python) or not shutil.which("redis-server") or subprocess.run(
                [self.python, "-c", "import importlib.util as u; exit(not u.find_spec('celery'))"],
                check=False).returncode:
            self.skipTest("needs Redis and Celery: run tests/integration/sdk/frameworks.sh")
        super().setUp()
        self.folder = self.cluster.folder
        (self.folder / "notes").touch()
        socket = self.folder / "redis.sock"
        self.redis = f"redis+socket://{socket}"
        self.redis_server = start_redis_server(self.cluster, socket, "--save", "")
        self.environment = {
            "PYTHONPATH": f"{APPLICATIONS}:{TOP}/client/sdk/python", "C_FORCE_ROOT": "1",
            "CELERY_BROKER_URL": MUSTER, "MUSTER_URL": self.url,
            "CELERY_RESULT_BACKEND": f"{self.redis}?virtual_host=1",
            "MUSTER_BIN": str(bin_folder()), "MUSTER_BACKEND": self.cluster.endpoints["backend"]}

    def start_web(self, *flags: str, **more: Any) -> None:
        """The test itself may do everything, and the application only submit."""
        tokens = f"--tokens={self.cluster.folder}/tokens"
        if not hasattr(self, "tokens"):
            self.tokens = {role: self.muster("web", "token", role, f"--role={role}", tokens)
                           .out.strip() for role in ("submit", "operate")}
        super().start_web(tokens, *flags, **more)

    def ask(self, method: str, path: str, body: Any = None, **headers: str) -> Any:
        headers.setdefault("Authorization", f"Bearer {self.tokens['operate']}")
        return super().ask(method, path, body, **headers)

    def start(self, *command: Any, cwd: Any = None, stdin: Any = None, **more: str) -> Program:
        environment = {**self.environment, "MUSTER_API_TOKEN": self.tokens["submit"], **more}
        program = self.cluster.start(f"step{self.cluster.started}", command, environment,
                                     cwd=cwd or self.folder, stdin=stdin)
        self.addCleanup(kill_group, program)  # the children of an older Celery outlive it
        return program

    def celery_command(self, *flags: str, app: str = "shop") -> list[str]:
        return [self.python, "-m", "celery", "-A", app, "worker", "-l", "info", "-c", "2", *flags]

    def start_worker(self, *flags: str, app: str = "shop", **more: str) -> Program:
        return self.start(*self.celery_command(*flags, app=app), **more)

    def start_under_muster(self, *flags: str, app: str = "shop", **more: str) -> Program:
        return self.start(bin_folder() / "muster-worker", "--app",
                          f"exec {shlex.join(self.celery_command(*flags, app=app))}", **more)

    def run_python(self, code: str, status: int = 0, **more: str) -> str:
        """Runs code with the names of shop.py, and returns what it has printed."""
        program = self.start(self.python, "-c", f"from shop import *\n{textwrap.dedent(code)}",
                             **more)
        self.assertEqual(program.wait(90), status, program.out() + program.log())
        return program.out() + (program.log() if status else "")

    def jobs(self, kind: str) -> list[dict[str, Any]]:
        """Returns the jobs of a task of shop.py, oldest first."""
        jobs = self.json("list", f"--kind=shop.{kind}", "--limit=10000")
        return sorted(jobs, key=lambda job: job["id"])

    def wait_job(self, kind: str, state: str, index: int = 0) -> Any:
        return self.wait_state(self.jobs(kind)[index]["id"], state, timeout=90)

    def await_joined(self) -> None:
        """Waits until the broker knows a Celery worker, so that commands reach it."""
        wait_for(lambda: any("shop.mark" in one["kinds"] for one in self.json("workers")),
                 "the worker has joined", 90)

    def open_gate(self, name: str) -> None:
        (self.folder / name).touch()
