"""The base class for tests that run a real Sidekiq, on Redis or on muster. To try another version,
put its Ruby on PATH, and the load path of its libraries into MUSTER_SIDEKIQ_LIBS."""
import os
import shlex
import shutil
import subprocess
from typing import Any

from lib import rails
from lib.notes import Notes
from lib.programs import PATIENCE, Program, bin_folder
from lib.redis_server import start_redis_server
from lib.web import WebCase

APPLICATIONS = rails.TOP / "tests/integration/sdk/sidekiq/apps"
NEWER_SENTRY = rails.TOP / "build/frameworks/rails/sentry"
FROM_SIDEKIQ = rails.LIBRARY / "exe/muster-from-sidekiq"
SIDEKIQ = ["ruby", "-rlogger", "-rsidekiq/cli", "-e", "Sidekiq::CLI.instance.tap(&:parse).run",
           "--"]


class SidekiqCase(Notes, WebCase):
    notes_timeout = PATIENCE

    def use_sidekiq(self, *gems: str, newer: bool = True) -> None:
        """Chooses Sidekiq 7, or the installed one. Redis does not run until `start_redis`."""
        self.folder = self.cluster.folder
        self.socket = self.folder / "redis.sock"
        if libraries := os.environ.get("MUSTER_SIDEKIQ_LIBS"):
            ruby = rails.ruby_environment_or_skip()
        else:
            ruby = rails.ruby_environment_or_skip("sidekiq", *gems, newer=newer)
            libraries = ":".join(map(str, NEWER_SENTRY.glob("*/lib") if newer else ()))
        self.environment = {**ruby, "RUBYLIB": f"{ruby['RUBYLIB']}:{libraries}",
                            "MUSTER_URL": self.url, "REDIS_URL": f"unix://{self.socket}"}
        (self.folder / "notes").touch()

    def start_redis(self) -> Program:
        if not shutil.which("redis-server"):
            self.skipTest("redis-server is not installed")
        return start_redis_server(self.cluster, self.socket, "--save", "")

    def query_redis(self, *words: str) -> int:
        return int(subprocess.check_output(["redis-cli", "-s", self.socket, *words]))

    def start(self, *command: Any, **more: str) -> Program:
        return self.cluster.start(f"step{self.cluster.started}", command,
                                  {**self.environment, **more}, cwd=self.folder)

    def start_on_muster(self, *flags: Any, **more: str) -> Program:
        """Starts a worker that runs the command `sidekiq` with these flags."""
        return self.start(bin_folder() / "muster-worker", "--broker",
                          self.cluster.endpoints["backend"], "--app",
                          "exec " + shlex.join(map(str, [*SIDEKIQ, *flags])), **more)

    def run_to_end(self, *command: Any, status: int = 0, **more: str) -> str:
        program = self.start(*command, **more)
        self.assertEqual(program.wait(), status, program.out() + program.log())
        return program.out() + program.log()

    def write_file(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text + "\n")
