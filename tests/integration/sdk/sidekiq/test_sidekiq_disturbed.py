"""Takes one Sidekiq application through the same disturbances on Redis and on muster. The fates of
its jobs may differ only as the table in docs/reference/sidekiq.md says."""
import abc
import contextlib
import json
import re
import shlex
import signal
import time
from collections.abc import Iterator

from lib import rails
from lib.main import main
from lib.programs import Program, bin_folder, let_time_pass, wait_for
from lib.relay import Link
from lib.sidekiq import APPLICATIONS, SIDEKIQ, SidekiqCase

FLAGS = ["-r", str(APPLICATIONS / "disturbed.rb")]
FATES = {"finish": "finishes", "queued": "is queued", "retry": "waits for its retry",
         "dead": "is parked"}

ONCE = "starts once and finishes"
TWICE = "starts twice and finishes"

# These jobs are named as in the reference.
CULPRIT = "a job without retries that kills its process"
NEIGHBOUR = "another job without retries in that process"
FAILING = "a job that raises an error during the outage"


def documented_differences() -> list[dict[str, str]]:
    guide = (rails.TOP / "docs/reference/sidekiq.md").read_text(encoding="utf-8")
    section = guide.partition("### Deploys and failures\n")[2].partition("\n#")[0]
    header, *rows = (row.split(" | ") for row in re.findall(r"(?m)^\| (.+) \|$", section))
    assert {row[0] for row in rows} <= {"deploy", "stall", "crash", "outage"}, rows
    return [dict(zip(header, row, strict=True)) for row in rows]


class Side(abc.ABC):
    """The application on one of the two backends, in a folder of its own."""

    def __init__(self, case: SidekiqCase, **environment: str) -> None:
        self.case = case
        self.environment = {**case.environment, **environment}
        self.folder = case.folder / type(self).__name__
        self.folder.mkdir()
        (self.folder / "notes").touch()

    @abc.abstractmethod
    def launch(self, link: Link, command: list[str], name: str) -> Program:
        """Starts `sidekiq`, which reaches the backend over the link."""

    @abc.abstractmethod
    def outage(self) -> contextlib.AbstractContextManager[None]:
        """Stops the backend, and starts it again with its data."""

    @abc.abstractmethod
    def await_recovery(self) -> None:
        """Waits until the backend has no more jobs to run again."""

    def start(self, *command: object, **more: str) -> Program:
        cluster = self.case.cluster
        return cluster.start(f"{self.folder.name}{cluster.started}", command,
                             {**self.environment, **more}, cwd=self.folder)

    def start_worker(self, name: str, *flags: str, link: Link | None = None) -> Program:
        link = link or Link()
        self.case.addCleanup(link.close)
        worker = self.launch(link, [*SIDEKIQ, *FLAGS, *flags], name)
        self.await_note("event", name, "startup")
        return worker

    def start_busy_worker(self, jobs: list[str], *flags: str, link: Link | None = None) -> Program:
        (self.folder / "first.jobs").write_text("\n".join(jobs))
        worker = self.start_worker("first", *flags, link=link)
        for job in jobs:
            self.await_note("start", job)
        return worker

    def run_ruby(self, code: str) -> None:
        self.case.assertEqual(self.start("ruby", *FLAGS, "-e", code).wait(), 0)

    def notes(self, *words: str) -> list[list[str]]:
        """Returns the rest of each note that begins with these words."""
        notes = map(json.loads, (self.folder / "notes").read_text().split("\n")[:-1])
        return [note[len(words):] for note in notes if note[:len(words)] == list(words)]

    def await_note(self, *words: str) -> None:
        wait_for(lambda: self.notes(*words), lambda: f"{self.folder.name}: {words}: {self.notes()}")

    def end_job(self, job: str, how: str) -> None:
        (self.folder / job).write_text(how)

    def finish(self, *jobs: str) -> None:
        for job in jobs:
            self.end_job(job, "finish")
            self.await_note("finish", job)

    def fates(self) -> dict[str, str]:
        self.await_recovery()
        self.run_ruby("note_sets")
        return {job: self.fate_of(job) for job, _worker in self.notes("start")}

    def fate_of(self, job: str) -> str:
        starts = len(self.notes("start", job))
        times = {1: "once", 2: "twice"}.get(starts, f"{starts} times")
        ends = [text for topic, text in FATES.items() for _ in self.notes(topic, job)]
        return f"starts {times} and {' and '.join(ends) or 'is lost'}"


class OnRedis(Side):
    def __init__(self, case: SidekiqCase) -> None:
        super().__init__(case, WITHOUT_MUSTER="1")
        case.start_redis()

    def launch(self, link: Link, command: list[str], name: str) -> Program:
        port = link.to_unix_socket(str(self.case.socket), "127.0.0.1")
        return self.start(*command, WORKER=name, REDIS_URL=f"redis://127.0.0.1:{port}")

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.case.run_to_end("redis-cli", "-s", self.case.socket, "shutdown", "save")
        wait_for(lambda: not self.case.socket.exists(), "Redis has stopped")
        yield
        self.case.start_redis()

    def await_recovery(self) -> None:
        """Redis keeps no record of a job that a worker has fetched."""


class OnMuster(Side):
    def __init__(self, case: SidekiqCase) -> None:
        super().__init__(case, REDIS_URL=f"unix://{case.socket}.missing")

    def launch(self, link: Link, command: list[str], name: str) -> Program:
        return self.start(bin_folder() / "muster-worker", "--app", "exec " + shlex.join(command),
                          "--broker", link.to(self.case.cluster.endpoints["backend"]), WORKER=name)

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.case.cluster.broker.kill()
        yield
        self.case.cluster.start_broker()

    def await_recovery(self) -> None:
        wait_for(lambda: not any(one["ready"] + one["running"] for one in self.case.json("queues")),
                 "no job is ready or running")


class Disturbed(SidekiqCase):
    settings = {"heartbeat": None, "lease": None, "restart-grace": None}  # as in production

    def setUp(self) -> None:
        super().setUp()
        self.use_sidekiq()
        self.sides = [OnRedis(self), OnMuster(self)]

    def compare(self, disturbance: str, **same: str) -> None:
        """`same` has the fates of the jobs that do not differ, and the guide has all others."""
        rows = [row for row in documented_differences() if row["event"] == disturbance]
        for side, column in zip(self.sides, ("on Redis", "on muster")):
            self.assertEqual(side.fates(), same | {row["job"]: row[column] for row in rows}, column)

    def test_deploy(self):
        for side in self.sides:
            first = side.start_busy_worker(["short", "long"], "--timeout=1", "--concurrency=2")
            first.signal(signal.SIGTSTP)
            side.await_note("event", "first", "quiet")
            side.run_ruby("push 'new'")
            side.finish("short")
            side.start_worker("second")
            side.finish("new")
            let_time_pass(2, "TSTP must not start the timeout")
            self.assertEqual(side.notes("start", "long"), [["first"]])
            self.assertEqual(first.stop(), 0)
            side.finish("long")
            self.assertEqual(side.notes("start", "new"), [["second"]])
            self.assertEqual(side.notes("event", "first"), [["startup"], ["quiet"], ["shutdown"]])
        self.compare("deploy", short=ONCE, long=TWICE, new=ONCE)

    def test_stall(self):
        link = Link()
        for side in self.sides:
            side.start_busy_worker(["short", "long"], "--concurrency=2", link=link)
            side.start_worker("second")
        link.stall()
        end = time.monotonic() + 15
        for side in self.sides:
            side.run_ruby("push 'new'")
            side.finish("new", "short")
        let_time_pass(end - time.monotonic(), "the stall")
        link.resume()
        for side in self.sides:
            side.finish("long")
        self.compare("stall", short=ONCE, long=ONCE, new=ONCE)

    def test_crash(self):
        for side in self.sides:
            first = side.start_busy_worker([CULPRIT, NEIGHBOUR], "--concurrency=2")
            side.start_worker("second")
            side.end_job(CULPRIT, "crash")
            wait_for(lambda: not first.alive() or "SIGKILL" in first.log(), "the crash")
            side.end_job(NEIGHBOUR, "finish")
            side.run_ruby("push 'new'")
            side.finish("new")
        self.compare("crash", new=ONCE)

    def test_outage(self):
        for side in self.sides:
            side.run_ruby(f"push {FAILING!r}, retries: 1")
            side.start_busy_worker(["short", "long"])
            side.start_worker("second")
            with side.outage():
                side.finish("short")
                side.end_job(FAILING, "raise")
                side.await_note("error")
                let_time_pass(3, "the outage")
            side.run_ruby("push 'new'")
            side.finish("new", "long")
        self.compare("outage", short=ONCE, long=ONCE, new=ONCE)


if __name__ == "__main__":
    main()
