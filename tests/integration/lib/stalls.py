"""A pair of brokers with a PostgreSQL server of its own, whose disks and links can stall."""
import collections
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from lib import wire
from lib.cluster import ADDRESS, ANYWHERE, READY, Case
from lib.main import SKIPPED, main
from lib.postgres import Postgres, Session, make_socket_folder
from lib.postgres_case import STANDBY, WORK, make_replication_synchronous
from lib.programs import (Program, bin_folder, free_ports, let_time_pass, preload_library,
                          preloaded, wait_for)
from lib.relay import Link, start_thread

LEASE_S = 2  # for which a beat lets a broker serve
SILENCE_S = 3  # without a beat, after which a standby takes over
HANG_S = 20  # without progress, after which a broker hands over
TAKEOVER_S = 30  # from the start of a hang until the standby serves, at most
RESTART_S = 1  # between two starts of a broker, at least
SUBMIT_EVERY_S = 0.25
RECOVERY_S = 60  # covers the workers' backoff on a busy machine
CASES_AT_ONCE = 7


class DiskCalls:
    """One kind of calls to a disk. See tests/lib/hold_sync.c."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file = file

    def stall(self) -> None:
        self.file.write_bytes(b"")

    def slow_down(self, seconds_each: float) -> None:
        self.file.write_bytes(bytes(round(seconds_each * 1000)))

    def resume(self) -> None:
        self.file.unlink()


class Disk:
    """The disk of the programs that are started with `environment`."""

    def __init__(self, case: unittest.TestCase) -> None:
        # PostgreSQL's user may have no access to the test's folder or to the build.
        folder = pathlib.Path(make_socket_folder("muster-disk-"))
        case.addCleanup(shutil.rmtree, folder)
        folder.chmod(0o755)
        library = shutil.copy(preload_library("hold_sync"), folder)
        os.chmod(library, 0o755)
        self.syncs = DiskCalls(folder / "syncs")
        self.writes = DiskCalls(folder / "writes")
        self.log = DiskCalls(folder / "log")
        self.environment = preloaded(library, HOLD_SYNC_FILE=str(self.syncs.file),
                                     HOLD_WRITE_FILE=str(self.writes.file),
                                     HOLD_LOG_FILE=str(self.log.file))


@contextlib.contextmanager
def stalled(*parts: DiskCalls | Link) -> Iterator[None]:
    for part in parts:
        part.stall()
    try:
        yield
    finally:
        for part in parts:
            part.resume()


class Host:
    """A broker's machine, with its own disk, endpoints and link to the primary server."""

    def __init__(self, case: "StallCase", name: str, ports: list[int]) -> None:
        self.cluster = case.cluster
        self.name = name
        self.data = case.cluster.folder / name
        self.endpoints = {side: f"tcp://{ADDRESS}:{port}" for side, port in zip(ANYWHERE, ports)}
        self.disk = Disk(case)
        self.link = Link()
        case.addCleanup(self.link.close)
        self.servers = {ADDRESS: self.link.to_unix_socket(case.postgres.socket, ADDRESS)}
        self.runs: list[Program] = []
        self.started_at = 0.0

    @property
    def broker(self) -> Program:
        return self.runs[-1]

    def command(self) -> list[str]:
        store = (f"postgresql://muster@/postgres?host={','.join(self.servers)}"
                 f"&port={','.join(map(str, self.servers.values()))}"
                 "&sslmode=disable&gssencmode=disable")
        return self.cluster.broker_command(store=store, data=self.data, **self.endpoints)

    def start(self) -> Program:
        self.runs.append(self.cluster.start(self.name, self.command(), self.disk.environment))
        self.started_at = time.monotonic()
        return self.broker

    def count_terms(self) -> int:
        """Returns how often a broker on this host has begun to serve."""
        return len(re.findall(READY, self.runs[0].out(), re.M)) if self.runs else 0

    def last_announced(self, pattern: str) -> bool:
        lines = self.broker.out().splitlines()
        return bool(self.broker.alive() and lines and re.match(pattern, lines[-1]))

    def connect(self) -> wire.Client:
        client = wire.Client(self.endpoints["frontend"])
        self.cluster.peers.append(client)
        return client.hello()

    def probe(self) -> int:
        return self.cluster.start("probe", [bin_folder() / "musterd", "--probe",
                                            f"--data={self.data}"]).wait()


class Load:
    """Keeps offering jobs to each broker, whether or not it should be serving."""

    def __init__(self, hosts: list[Host]) -> None:
        self.acknowledged: list[int] = []
        self._stopped = threading.Event()
        self._threads = [start_thread(self._run, host.endpoints["frontend"]) for host in hosts]

    def stop(self) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def _run(self, endpoint: str) -> None:
        while not self._stopped.wait(SUBMIT_EVERY_S):
            with contextlib.closing(wire.Client(endpoint)) as client:
                client.send("HELLO", magic="MUSTER", version_min=1, version_max=1, number=1,
                            role=wire.ROLE_CLIENT, session=client.session, name="load")
                self._submit_until_refused(client)

    def _submit_until_refused(self, client: wire.Client) -> None:
        while (answer := self._await_answer(client)) and answer.symbol in ("WELCOME", "SUBMIT_ACK"):
            if answer.symbol == "SUBMIT_ACK":
                self.acknowledged.extend(answer.job_ids())
                client.confirmed = answer.number
            if not self._stopped.wait(SUBMIT_EVERY_S):
                client.send_raw(client.submit_message("work", [{}]))

    def _await_answer(self, client: wire.Client) -> wire.Message | None:
        while not self._stopped.is_set():
            answer = client.receive(0.5)
            if not answer:
                with contextlib.suppress(wire.zmq.Again):  # A standby does not listen.
                    client.socket.send(wire.encode("HEARTBEAT"), wire.zmq.DONTWAIT)
            elif answer.symbol != "HEARTBEAT":
                return answer
        return None


class StallCase(Case):
    """`first` and `second` are the hosts, and `first` serves at the start."""

    settings = dict.fromkeys(("heartbeat", "lease", "restart-grace", "commit-limit"))  # defaults
    broker_first = False

    def setUp(self) -> None:
        super().setUp()
        self.database_disk = Disk(self)
        self.postgres = Postgres(environment=self.database_disk.environment, fsync="on")
        self.addCleanup(self.postgres.close)
        ports = free_ports(6, ADDRESS)
        self.first = Host(self, "first", ports[:3])
        self.second = Host(self, "second", ports[3:])
        self.hosts = [self.first, self.second]
        self.cluster.endpoints = {
            side: f"{endpoint},{self.second.endpoints[side].removeprefix('tcp://')}"
            for side, endpoint in self.first.endpoints.items()}
        migrate = self.cluster.start("migrate", [*self.first.command(), "--migrate"])
        self.assertEqual(migrate.wait(), 0, migrate.log())

    # ---- setting up ----

    def add_synchronous_replica(self) -> None:
        self.replica_disk = Disk(self)
        self.replica = Postgres(primary=self.postgres, environment=self.replica_disk.environment,
                                fsync="on")
        self.addCleanup(self.replica.close)
        self.second.servers[self.replica.folder] = 5432
        make_replication_synchronous(self.postgres)

    def start_first(self) -> None:
        self.first.start().wait_ready(READY)

    def start_pair(self) -> None:
        self.start_first()
        self.second.start().wait_ready(STANDBY)
        wait_for(self.has_ready_standby, "a ready standby")

    def start_load(self) -> None:
        for name in ("worker1", "worker2"):
            self.cluster.start_worker(name=name, kinds={"work": f"{WORK} 0.3"})
        self.load = Load(self.hosts)
        self.addCleanup(self.load.stop)
        wait_for(self.new_job_has_run(), "a first job", RECOVERY_S)

    # ---- faults ----

    @contextlib.contextmanager
    def locked(self, table: str) -> Iterator[None]:
        """Lets nobody write to a table."""
        with contextlib.closing(Session(self.postgres.address)) as session:
            session.sql(f"BEGIN; LOCK {table} IN EXCLUSIVE MODE")
            yield

    def promote_replica(self) -> None:
        """Afterwards, `second` reaches only the replica, and `first` only the old primary."""
        self.second.link.close()
        self.assertEqual(self.replica.sql("SELECT pg_promote()"), "t")

    def crash_database_unnoticed_by_first(self) -> None:
        """As when the server's machine loses power, `first` does not see its connections close."""
        self.first.link.stall()
        self.postgres.stop()
        self.postgres.start(fsync="off")  # or recovery would sync every file

    # ---- observing ----

    def count_takeovers(self) -> int:
        return sum(host.count_terms() for host in self.hosts) - 1

    def active_host(self) -> Host:
        """Returns the host whose broker began to serve last. The other may not know of it."""
        return max((host for host in self.hosts if host.runs and host.last_announced(READY)),
                   key=lambda host: host.broker.out_path.stat().st_mtime)

    def has_ready_standby(self) -> bool:
        if not any(host.last_announced(STANDBY) for host in self.hosts):
            return False
        answer = self.cluster.muster("--json", "--timeout=3s", "brokers")
        return answer.status == 0 and bool(answer.json()[0].get("standbys"))

    def wait_for_commit_in_server(self) -> None:
        wait_for(lambda: self.postgres.sql(
            "SELECT pid FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()"
            " AND query ~ 'muster.append'"), "a commit that waits in the server")

    def count_starts(self) -> collections.Counter[int]:
        return collections.Counter(wire.id_number(line[1]) for line in self.cluster.handled()
                                   if line[0] == "start")

    def new_job_has_run(self) -> Callable[[], bool]:
        """Returns a condition: a job that is submitted from now on has started."""
        known = len(self.load.acknowledged) + 1  # One may be on its way.
        return lambda: not self.count_starts().keys().isdisjoint(self.load.acknowledged[known:])

    # ---- supervising ----

    def supervise_until(self, condition: Callable[[], bool], what: str) -> None:
        """Waits, and meanwhile restarts the brokers that exit, as a supervisor would."""
        def restart_and_check() -> bool:
            for host in self.hosts:
                if not host.broker.alive() and time.monotonic() > host.started_at + RESTART_S:
                    self.assertGreaterEqual(host.broker.wait(), 0, f"{host.name} has crashed")
                    host.start()
            return condition()
        wait_for(restart_and_check, what, RECOVERY_S)

    def supervise_for(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.supervise_until(lambda: time.monotonic() >= end, f"the end of {seconds} s")

    def supervise_until_recovered(self) -> None:
        job_has_run = self.new_job_has_run()
        self.supervise_for(SILENCE_S + 1)  # A standby may still act on what it has seen.
        self.supervise_until(job_has_run, "a new job has run")
        self.supervise_until(self.has_ready_standby, "a ready standby")

    # ---- judging ----

    def assert_each_job_ran_once(self) -> None:
        """Checks that work continues, and then ends the load and checks all of its jobs."""
        wait_for(self.new_job_has_run(), "a new job has run", RECOVERY_S)
        self.load.stop()
        jobs = self.load.acknowledged
        self.assertEqual(len(jobs), len(set(jobs)), "an ID was acknowledged twice")
        client = self.active_host().connect()

        def unfinished() -> dict[str, str]:
            return {wire.id_text(number): job["state"] if job else "lost"
                    for number, job in client.jobs(jobs).items()
                    if not job or job["state"] != "completed"}
        wait_for(lambda: not unfinished(), lambda: f"completed: {unfinished()}", RECOVERY_S)
        starts = self.count_starts()
        self.assertEqual({wire.id_text(job): starts[job] for job in {*jobs, *starts}
                          if starts[job] != 1}, {}, "jobs that did not start exactly once")

    def assert_same_leader(self) -> None:
        let_time_pass(SILENCE_S + 1, "a standby may still act on what it has seen")
        self.assertEqual(self.count_takeovers(), 0, "the standby has taken over")
        self.assertEqual([host.name for host in self.hosts if not host.broker.alive()], [])


def main_side_by_side() -> None:
    """Like main(), for cases that mostly wait: unless some are named, they run at the same time,
    each in a process of its own."""
    if len(sys.argv) != 2 or not os.path.isdir(sys.argv[1]):
        main()
    suites = unittest.defaultTestLoader.loadTestsFromModule(sys.modules["__main__"])

    def run(case: unittest.TestCase) -> int:
        command = [sys.executable, "-B", *sys.argv, case.id().removeprefix("__main__.")]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        print(done.stdout, flush=True)
        return done.returncode
    with ThreadPoolExecutor(CASES_AT_ONCE) as pool:
        statuses = set(pool.map(run, [case for suite in suites for case in suite]))
    if statuses == {SKIPPED}:
        sys.exit(SKIPPED)
    sys.exit(0 if statuses - {SKIPPED} == {0} else 1)
