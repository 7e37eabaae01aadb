"""The base class for tests that run a real BullMQ, on Redis or on muster."""
import json
import pathlib
import shutil
from typing import Any

from lib.notes import Notes
from lib.programs import Program, bin_folder
from lib.redis_server import start_redis_server
from lib.sdk import TOP, pack_tarballs, run_for_stdout
from lib.web import WebCase

APPLICATIONS = TOP / "tests/integration/sdk/bullmq/apps"
MODULES = APPLICATIONS / "node_modules"
ON_MUSTER = ("--import", "muster-jobs/bullmq")
STALLED = "job stalled more than allowable limit"
TOKENS = {"operate": ["--role=operate"], "submit": ["--role=submit"],
          "manage": ["--role=submit", "--manage-queues", "--manage-schedules"]}


class BullmqCase(Notes, WebCase):
    kinds = {"other": "true"}

    def setUp(self) -> None:
        if not (MODULES / "bullmq").exists() or not shutil.which("redis-server"):
            self.skipTest("needs Redis, and npm ci --prefix tests/integration/sdk/bullmq/apps")
        super().setUp()
        self.folder = self.make_project("shop")

    def make_project(self, name: str, bullmq: str = "bullmq") -> pathlib.Path:
        """Returns a folder with the applications, the packed library, and that BullMQ."""
        folder = self.cluster.folder / name
        library = folder / "node_modules/muster-jobs"
        library.mkdir(parents=True)
        tarball = next(path for path in pack_tarballs() if "linux" not in path.name)
        run_for_stdout("tar", "-xzf", tarball, "--strip-components=1", "-C", library)
        for module in MODULES.iterdir():
            target = MODULES / bullmq if module.name == "bullmq" else module
            (library.parent / module.name).symlink_to(target)
        for source in APPLICATIONS.glob("*.[cm]js"):
            shutil.copy(source, folder)
        (folder / "notes").touch()
        return folder

    def start_redis(self, folder: pathlib.Path, save: str = "") -> Program:
        return start_redis_server(self.cluster, folder / "redis.sock", "--save", save)

    def start_web(self, *flags: str, **more: Any) -> None:
        file = f"--tokens={self.cluster.folder}/tokens"
        if not hasattr(self, "tokens"):
            self.tokens = {name: self.muster("web", "token", name, *rights, file).out.strip()
                           for name, rights in TOKENS.items()}
        super().start_web(file, *flags, **more)

    def ask(self, method: str, path: str, body: Any = None, **headers: str) -> Any:
        headers.setdefault("Authorization", f"Bearer {self.tokens['operate']}")
        return super().ask(method, path, body, **headers)

    def start_node(self, *args: str, folder: pathlib.Path | None = None, **more: str) -> Program:
        folder = folder or self.folder
        environment = {"MUSTER_URL": self.url, "MUSTER_API_TOKEN": self.tokens["manage"],
                       "MUSTER_BIN": str(bin_folder()), "REDIS_SOCKET": f"{folder}/redis.sock",
                       "MUSTER_BACKEND": self.cluster.endpoints["backend"], **more}
        return self.cluster.start(f"node{self.cluster.started}", ["node", *args], environment,
                                  cwd=folder)

    def start_on_both(self, *args: str,
                      bullmq: str = "bullmq") -> list[tuple[pathlib.Path, Program]]:
        """Returns a folder and a process for Redis, and the same for muster."""
        redis, muster = (self.make_project(name, bullmq) for name in ("redis", "muster"))
        self.start_redis(redis)
        return [(redis, self.start_node(*args, folder=redis)),
                (muster, self.start_node(*ON_MUSTER, *args, folder=muster))]

    def start_worker(self, options: dict[str, Any] | None = None, **more: str) -> Program:
        return self.start_node(*ON_MUSTER, "shop.cjs", "work", json.dumps(options or {}), **more)

    def evaluate(self, code: str, **more: str) -> Any:
        """Runs the body of an async function with BullMQ's exports and `queue`."""
        program = self.start_node(*ON_MUSTER, "shop.cjs", "eval", code, **more)
        self.assertEqual(program.wait(90), 0, program.log())
        return json.loads(program.out())

    def children(self, application: Program) -> list[int]:
        """Returns the IDs of the application's processes of muster-worker that the broker knows."""
        return [one["pid"] for one in self.json("workers") if one["pid"] in application.tree()]
