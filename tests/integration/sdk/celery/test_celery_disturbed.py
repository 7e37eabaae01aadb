"""Takes one Celery application through the same disturbances on Redis and on muster. The fates of
its tasks may differ only as the table in docs/reference/celery.md says.

Set TEST_CELERY_POOL to use a pool other than prefork."""
import abc
import contextlib
import json
import os
import re
import signal
import subprocess
import unittest
from collections.abc import Iterator

from lib.celery import APPLICATIONS, CeleryCase
from lib.main import main
from lib.programs import Program, let_time_pass, wait_for
from lib.redis_server import start_redis_server
from lib.relay import Link
from lib.sdk import TOP

POOL = os.environ.get("TEST_CELERY_POOL", "prefork")
RUNNING = "plain", "late", "retrying"
ONCE = "starts once and finishes"
TWICE = "starts twice and finishes"
UNDISTURBED = {"plain": ONCE, "late": ONCE, "retrying": TWICE, "new": ONCE}
GUIDE_NAMES = {"without `acks_late`": ["plain", "retrying"], "with `acks_late`": ["late"],
               "calls `retry()` meanwhile": ["retrying"], "returns meanwhile": ["plain"]}
GUIDE_FATES = {"The task is lost.": "starts once and is lost",
               "The task is parked.": "starts once and is parked",
               "The retry is lost.": "starts once and is lost", "The retry runs.": TWICE,
               "The result is lost.": ONCE,
               "The result is lost, and the job is parked.": f"{ONCE} but is parked"}


def documented_fates(event: str, column: str) -> dict[str, str]:
    guide = (TOP / "docs/reference/celery.md").read_text(encoding="utf-8")
    section = guide.partition("### Deploys and failures\n")[2].partition("\n#")[0]
    header, *cells = (row.split(" | ") for row in re.findall(r"(?m)^\| (.+) \|$", section))
    rows = [dict(zip(header, row, strict=True)) for row in cells]
    return {task: GUIDE_FATES[row[column]] for row in rows if row["event"] == event
            for task in GUIDE_NAMES[row["running task"]]}


class RedisServer:
    def __init__(self, case: CeleryCase, name: str) -> None:
        self.case, self.name = case, name
        self.socket = case.folder / f"{name}.sock"
        self.url = f"redis+socket://{self.socket}"
        self.start()

    def start(self) -> None:
        self.program = start_redis_server(self.case.cluster, self.socket,
                                          "--dbfilename", f"{self.name}.rdb")

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.program.stop()  # it saves its data
        yield
        self.start()


class Side(abc.ABC):
    """The application on one of the two brokers, in a folder of its own."""

    column: str
    fails: str  # the fate of a task that has failed

    def __init__(self, case: CeleryCase, **environment: str) -> None:
        self.case = case
        self.folder = case.folder / type(self).__name__
        self.folder.mkdir()
        (self.folder / "notes").touch()
        self.results = RedisServer(case, self.folder.name)
        self.environment = {**environment, "CELERY_RESULT_BACKEND": self.results.url}
        self.link = Link()
        case.addCleanup(self.link.close)
        self.workers: dict[str, Program] = {}  # those that are disturbed
        self.sender = case.start(case.python, APPLICATIONS / "disturbed.py", cwd=self.folder,
                                 stdin=subprocess.PIPE, **self.environment)
        case.addCleanup(self.sender.process.stdin.close)

    @abc.abstractmethod
    def over_link(self) -> dict[str, str]:
        """Returns the variables that make a worker reach its broker over the link."""

    @abc.abstractmethod
    def outage(self) -> contextlib.AbstractContextManager[None]:
        """Stops the broker, and starts it again with its data."""

    @abc.abstractmethod
    def unfinished_jobs(self) -> list[tuple[str, str]]:
        """Returns the name and state of each task that the broker still has."""

    def start_worker(self, name: str, queues: tuple[str, ...], slots: int, **more: str) -> Program:
        command = self.case.celery_command(
            "-P", POOL, "-c", str(slots), "-n", name, "-Q", ",".join(queues), "--without-mingle",
            "--without-gossip", "--without-heartbeat", app="disturbed")
        return self.case.start(*command, cwd=self.folder, **self.environment | more)

    def start_busy_workers(self, free_slots: int) -> None:
        """This is one worker, unless the pool runs only one task at a time."""
        shares = [(*RUNNING, "new")]
        if POOL == "solo":
            shares = [(task,) for task in RUNNING] + [("new",)] * free_slots
        for queues in shares:
            name = f"{queues[0]}@test"
            self.workers[name] = self.start_worker(name, queues, len(RUNNING) + free_slots,
                                                   **self.over_link())
        self.send(*RUNNING)
        self.await_notes("ready", *self.workers)
        self.await_notes("start", *RUNNING)
        self.await_notes("accepted", *RUNNING)

    def start_other_worker(self, *queues: str) -> None:
        self.start_worker("other@test", queues, 2)
        self.await_notes("ready", "other@test")

    def send(self, *tasks: str) -> None:
        os.write(self.sender.process.stdin.fileno(), "\n".join([*tasks, ""]).encode())
        self.await_notes("sent", *tasks)

    def let_end(self, *tasks: str) -> None:
        for task in tasks:
            (self.folder / task).touch()

    def count(self, topic: str, name: str) -> int:
        return (self.folder / "notes").read_text().count(json.dumps([topic, name]))

    def await_notes(self, topic: str, *names: str) -> None:
        wait_for(lambda: all(self.count(topic, name) for name in names),
                 f"{self.column}: {topic} {names}", 90)

    def fates(self) -> dict[str, str]:
        unfinished = self.unfinished_jobs()
        fates = {}
        for task in UNDISTURBED:
            starts = self.count("start", task)
            times = {1: "once", 2: "twice"}.get(starts, f"{starts} times")
            ends = ["finishes"] * bool(self.count("finish", task))
            ends += [f"is {state}" for name, state in unfinished if name == task]
            fates[task] = f"starts {times} and {' but '.join(ends) or 'is lost'}"
        return fates


class OnRedis(Side):
    column, fails = "on Redis", "is lost"

    def __init__(self, case: CeleryCase) -> None:
        self.broker = RedisServer(case, "broker")
        super().__init__(case, CELERY_BROKER_URL=self.broker.url)

    def ask(self, *command: str) -> list[str]:
        return subprocess.check_output(["redis-cli", "-s", self.broker.socket, *command],
                                       text=True).split()

    def start_busy_workers(self, free_slots: int) -> None:
        super().start_busy_workers(free_slots)
        if POOL != "solo":  # it acknowledges a task only afterwards
            wait_for(lambda: self.ask("hlen", "unacked") == ["1"], "only `late` is unacknowledged")

    def over_link(self) -> dict[str, str]:
        port = self.link.to_unix_socket(str(self.broker.socket), "127.0.0.1")
        return {"CELERY_BROKER_URL": f"redis://127.0.0.1:{port}"}

    def outage(self) -> contextlib.AbstractContextManager[None]:
        return self.broker.outage()

    def unfinished_jobs(self) -> list[tuple[str, str]]:
        return [(key, "ready") for key in self.ask("keys", "*")]


class OnMuster(Side):
    column, fails = "on muster", "is parked"

    def over_link(self) -> dict[str, str]:
        return {"MUSTER_BACKEND": self.link.to(self.case.cluster.endpoints["backend"])}

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.case.cluster.broker.kill()
        yield
        self.case.cluster.start_broker()
        wait_for(lambda: self.case.ask("GET", "/readyz").status == 200, "web has reconnected")

    def unfinished_jobs(self) -> list[tuple[str, str]]:
        jobs = self.case.get("/v1/jobs")["jobs"]
        return [(job["kind"], job["state"]) for job in jobs if job["state"] != "completed"]


class Disturbed(CeleryCase):
    settings = {"heartbeat": None, "lease": None, "restart-grace": None}  # as in production

    def setUp(self) -> None:
        super().setUp()
        self.sides = [OnRedis(self), OnMuster(self)]

    def tearDown(self) -> None:
        self.assertEqual(self.cluster.end_child_workers(), [])  # while their link is still open

    def compare(self, event: str, **on_both: str) -> None:
        for side in self.sides:
            side.let_end(*UNDISTURBED, "retrying again")
        for side in self.sides:
            same = {task: fate.format(fails=side.fails) for task, fate in on_both.items()}
            expected = UNDISTURBED | same | documented_fates(event, side.column)
            with self.subTest(side.column):
                wait_for(lambda: side.fates() == expected,
                         lambda: f"{expected}, but {side.column}: {side.fates()}", 90)

    def go_through_silence(self, begin, end) -> None:
        """One task is sent to the silent worker, and another worker could take the running ones."""
        for side in self.sides:
            side.start_busy_workers(free_slots=1)
            side.start_other_worker(*RUNNING)
        for side in self.sides:
            begin(side)
            side.send("new")
            side.let_end("plain", "retrying")
        let_time_pass(15, "the silence")
        for side in self.sides:
            end(side)

    def test_stall(self):
        self.go_through_silence(lambda side: side.link.stall(), lambda side: side.link.resume())
        self.compare("stall")

    def test_paused_worker(self):
        def send_signal(side, number):
            for worker in side.workers.values():
                worker.signal_tree(number)

        self.go_through_silence(lambda side: send_signal(side, signal.SIGSTOP),
                                lambda side: send_signal(side, signal.SIGCONT))
        self.compare("paused worker")

    def begin_shutdown(self, side: Side, number: int) -> None:
        side.start_busy_workers(free_slots=0)
        for worker in side.workers.values():
            worker.signal(number)

    def replace_workers(self, side: Side) -> None:
        for worker in side.workers.values():
            worker.wait()
        side.send("new")
        side.start_other_worker(*UNDISTURBED)

    def test_warm_shutdown(self):
        for side in self.sides:
            self.begin_shutdown(side, signal.SIGTERM)
            side.await_notes("stopping", *side.workers)
            side.let_end(*RUNNING, "retrying again")
            self.replace_workers(side)
        self.compare("warm shutdown")

    @unittest.skipIf(POOL != "prefork", "Celery's own signal handler fails on the other pools")
    def test_cold_shutdown(self):
        for side in self.sides:
            self.begin_shutdown(side, signal.SIGQUIT)
            self.replace_workers(side)
        self.compare("cold shutdown", late=TWICE)

    def go_through_outage(self, side: Side, outage) -> None:
        side.start_busy_workers(free_slots=1)
        with outage:
            side.let_end("plain", "retrying")
            side.await_notes("left", "plain", "retrying")
        side.send("new")

    def test_outage(self):
        for side in self.sides:
            self.go_through_outage(side, side.outage())
        self.compare("broker outage")

    def test_result_backend_outage(self):
        for side in self.sides:
            self.go_through_outage(side, side.results.outage())
        if POOL in ("gevent", "eventlet"):  # here, retry() needs the backend before it sends
            self.compare("result backend outage", retrying="starts once and {fails}")
        else:
            self.compare("result backend outage")


if __name__ == "__main__":
    main()
