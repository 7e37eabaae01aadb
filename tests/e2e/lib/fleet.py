"""A cluster over hosts, under load all the time, and the judge of what came of it."""
import collections
import contextlib
import itertools
import re

from lib.cluster import Case, Cluster
from lib.keys import Keys
from lib.load import HANDLER, Load
from lib.network import Network
from lib.oracle import Oracle
from lib.programs import json_lines, wait_for

PORTS = {"frontend": 7670, "backend": 7671, "feed": 7672}
KEY = "worker/"  # the broker puts the key before a worker's own name
UNFINISHED = ("ready", "running", "scheduled", "in_doubt")


class Fleet(Cluster):
    """A program runs on the host that its name begins with, up to a dot, and has a key for what it
    does there. Commands run on `console`."""

    def __init__(self, network):
        super().__init__()
        self.network = network
        self.settings.update({name: f"tcp://0.0.0.0:{port}" for name, port in PORTS.items()})
        keys = Keys(self)
        self.environment["MUSTER_SERVER_KEY"] = keys.broker.line
        self.keys = dict.fromkeys(network.hosts, keys.add("worker", "worker"))
        self.keys.update(broker=keys.broker, client=keys.add("client"), console=keys.admin)

    def placed(self, name, command):
        host = name.split(".")[0] if name != "muster" else "console"
        return self.network[host].command([*command, f"--key={self.keys[host].path}"])

    def start_broker(self, name="broker", **settings):
        broker = super().start_broker(name, **settings)
        self.endpoints = {name: f"tcp://broker:{port}" for name, port in PORTS.items()}
        return broker

    def look(self):
        return "".join(f"---- {command}\n{self.muster(command).out}"
                       for command in ("stats", "queues", "workers", "list"))


class FleetCase(Case):
    """Hosts `broker`, `client`, `console` for who only looks, and those of the workers."""

    # The lease is longer than a lost packet of a new connection costs (1 s) after silence was
    # noticed. Who holds jobs is back within the grace: a restart of the broker runs nothing twice.
    settings = {"lease": "3s", "restart-grace": "15s"}
    hosts = ("w1", "w2", "w3")

    def make_cluster(self):
        self.network = Network("broker", "client", "console", *self.hosts)
        self.addCleanup(self.network.close)
        return Fleet(self.network)

    def setUp(self):
        super().setUp()
        self.numbers = collections.defaultdict(itertools.count)
        self.monitor = self.cluster.start_muster("console", "monitor", "--json", "job.lost")
        self.monitor.wait_ready('^{"snapshot"')

    def start_worker(self, host):
        """Each start has a name of its own: w1.0, w1.1 ..."""
        name = f"{host}.{next(self.numbers[host])}"
        return self.cluster.start_worker(name=name, kinds={"line": HANDLER}, slots=8,
                                         wait=False)

    # ---- load, and the judgement ----

    @contextlib.contextmanager
    def load(self):
        """Jobs come in all the while. In the end each line is one job that has completed once, and
        what ran more often did so because of a lapsed lease."""
        load = Load(self.cluster)
        try:
            yield load
        finally:
            load.stop()
        load.finish()
        wait_for(lambda: not any(map(self.json("stats").get, UNFINISHED)),
                 lambda: f"the end of all jobs: {self.json('stats')}", timeout=120)
        self.judge(load)

    def judge(self, load):
        self.assertEqual(load.acknowledged, load.written)
        made = load.jobs()
        self.assertEqual({line: len(jobs) for line, jobs in made.items()},
                         dict.fromkeys(range(load.written), 1))
        oracle = Oracle(self.lapses())
        oracle.acknowledged.update(*made.values())
        jobs = self.json("list", "--limit", "1000000")
        wrong = oracle.judge(jobs, self.cluster.handled())
        self.assertFalse(wrong, f"{len(wrong)} findings:\n" + "\n".join(wrong[:30]))
        self.assertEqual({job["state"] for job in jobs}, {"completed"})

    def lapses(self):
        """(job, worker) of each run that was given up with its worker's lease."""
        events = json_lines(self.monitor.out())
        return [(event["id"], event["worker"].removeprefix(KEY)) for event in events
                if "topic" in event]

    # ---- what tests wait for ----

    def wait_work(self, *workers):
        """Until each of these programs has begun another job."""
        seen = len(self.cluster.handled())

        def idle():
            begun = {line[4] for line in self.cluster.handled()[seen:] if line[0] == "start"}
            return {worker.name for worker in workers} - begun
        wait_for(lambda: not idle(), lambda: f"jobs at {idle()}")

    @contextlib.contextmanager
    def busy(self, *workers):
        """Within it, each of these programs has a job that does not end."""
        holds = [self.cluster.folder / f"{worker.name}.hold" for worker in workers]
        for hold in holds:
            hold.with_suffix(".held").unlink(missing_ok=True)
            hold.touch()
        wait_for(lambda: all(hold.with_suffix(".held").exists() for hold in holds), "held jobs")
        yield
        for hold in holds:
            hold.unlink()

    def told(self, event):
        """How often the broker's log has told this of each worker."""
        log = (self.cluster.folder / "broker.log").read_text()
        return collections.Counter(re.findall(rf'"{event}","worker":"{KEY}([^"]+)"', log))

    def wait_told(self, event, *workers, before=collections.Counter()):
        """Until the log has told it of each of these programs once more than `before`."""
        wanted = before + collections.Counter(worker.name for worker in workers)
        wait_for(lambda: self.told(event) >= wanted,
                 lambda: f"{event} of {wanted - self.told(event)}")

    def last_until(self, event, fault, *workers):
        """The fault goes on until the log tells what it does to these programs."""
        before = self.told(event)
        with fault:
            self.wait_told(event, *workers, before=before)

    # ---- faults: each is a context, in which something is broken ----

    def ride_out(self, fault, *workers):
        """It is over as soon as the broker begins to wonder: nobody loses a job."""
        lost = self.told("worker.lost")
        self.wait_work(*workers)
        self.last_until("worker.suspect", fault, *workers)
        self.wait_work(*workers)
        self.assertEqual(self.told("worker.lost"), lost)

    def outlast(self, fault, *workers):
        """It is longer than the lease of these workers: their jobs run again."""
        before = len(self.lapses())
        with self.busy(*workers):
            self.last_until("worker.lost", fault, *workers)
        self.wait_work(*workers)
        again = {worker for _, worker in self.lapses()[before:]}
        self.assertLessEqual({worker.name for worker in workers}, again)
