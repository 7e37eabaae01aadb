"""./run bench --flow: what limits, groups and batches cost, and how exact they are. Each workload
gives its figure and a remark."""
import contextlib
import json
import os
import pathlib
import re
import struct
import time

import commands
import servers

RUN_S = 1800
KIND = "bench.noop"
SLOTS = 4
BATCH = "0" * 16  # the first value that flow_load gives an option
LOG_BLOCK = 4096
LOG_FILLER = b"\xa5"
LOG_HEAD = struct.Struct("<4xI8xQ")


class Broker:
    """A private broker, with its clients and workers."""

    def __init__(self, bench, programs, folder, payload):
        self.programs = programs  # the folder of the broker's programs
        self.bench, self.folder, self.payload = bench, folder, payload
        self.stack = contextlib.ExitStack()
        self.round = self.block = self.records = 0  # where count_log_records() has stopped

    def restart(self):
        """Stops all programs, starts the broker, and returns the seconds until it is ready."""
        self.stack.close()
        begun = time.monotonic()
        self.env = self.stack.enter_context(commands.running_broker(self.programs, self.folder))
        return time.monotonic() - begun

    def muster(self, *words):
        command = [str(self.bench.programs / "muster"), "--json", *words]
        return json.loads(servers.call(command, 60, self.env))

    def set_limit(self, *words):
        self.muster("limit", "set", "--queue=default", *words)

    def load_command(self, *words):
        return [str(self.bench.load_programs / "flow_load"), self.env["MUSTER_BROKER"],
                *map(str, words)]

    def run_load(self, *words):
        servers.call(self.load_command(*words), RUN_S)

    def submit(self, jobs, *options):
        self.run_load("submit", jobs, self.payload, *options)

    def start_noop_workers(self, count=1):
        """Starts workers of muster bench, whose handler does nothing. Each has a slot for each
        core."""
        for _ in range(count):
            worker = servers.start([str(self.bench.programs / "muster"), "bench-worker",
                                    self.env["MUSTER_BACKEND"], f"1:1:1:1:1:0:0:0:0:{KIND}"], None)
            self.stack.callback(servers.stop, worker)
        wait_until(lambda: len(self.muster("workers")) == count, "a worker does not join")

    def start_gated_worker(self, kind):
        """Starts a worker whose runs each wait for a file named after the job's ID. Returns a
        function that waits for a number of starts, and returns the ID and the group of each."""
        log = self.folder / "started"
        log.touch()
        handler = ('echo "$MUSTER_JOB_ID $MUSTER_GROUP" >>"$FOLDER/started"; until '
                   '[ -e "$FOLDER/$MUSTER_JOB_ID" ] || [ -e "$FOLDER/all" ]; do sleep 0.01; done')
        self.stack.enter_context(commands.running_program(
            [self.bench.programs / "muster-worker", f"--slots={SLOTS}", f"--exec={kind}={handler}"],
            self.folder, {**self.env, "FOLDER": str(self.folder)}))
        self.stack.callback((self.folder / "all").touch)

        def wait_for_starts(count):
            wait_until(lambda: log.read_text().count("\n") >= count, "a free slot is not used")
            return [line.split() for line in log.read_text().splitlines()]
        return wait_for_starts

    def count_commits(self):
        """Returns a count that each commit raises. It is read from the files, since a request would
        add commits. It is exact unless the log starts over between two calls."""
        return self.last_lmdb_transaction() + self.count_log_records()

    def count_log_records(self):
        """Counts the records written to the log so far, reading on from where the last call
        stopped; see broker/store/wal/wal_file.c."""
        with open(self.folder / "data" / "data.wal", "rb", buffering=0) as file:
            def read_record_head(block):
                """Returns the length and the round of the record in this block."""
                found = os.pread(file.fileno(), LOG_HEAD.size, block * LOG_BLOCK)
                written = found.strip(LOG_FILLER)
                return LOG_HEAD.unpack(found) if written else (0, None)
            if read_record_head(1)[1] != self.round:
                self.round, self.block = read_record_head(1)[1], 1
            while self.round and (found := read_record_head(self.block))[1] == self.round:
                self.block += -(-(LOG_HEAD.size + found[0]) // LOG_BLOCK)
                self.records += 1
        return self.records

    def last_lmdb_transaction(self):
        """LMDB's number of the last transaction, which is in one of the first two pages."""
        page = os.sysconf("SC_PAGESIZE")
        with open(self.folder / "data" / "data.mdb", "rb") as file:
            head = file.read(2 * page)
        return max(struct.unpack_from("Q", head, at + 144)[0] for at in (0, page))

    def memory_mb(self):
        status = pathlib.Path(f"/proc/{self.env['BROKER_PID']}/status").read_text()
        return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024


def wait_until(reached, trouble, pause_s=0.01):
    until = time.monotonic() + commands.START_S
    while not reached():
        if time.monotonic() > until:
            raise servers.Failed(trouble)
        time.sleep(pause_s)


def measure_throughput(broker, jobs, limit=(), key="", keys=0, option="", backlog=False):
    """Returns jobs a second, from the first submit to the last end. With `keys` 0, each job has a
    key of its own. With `backlog`, the worker starts after the last submit."""
    if limit:
        broker.set_limit(*limit)
    if not backlog:
        broker.start_noop_workers()
    commits, begun = broker.muster("stats")["commits"], time.monotonic()
    broker.submit(jobs, *filter(None, [key and f"{key}={keys or jobs}", option]))
    if backlog:
        broker.start_noop_workers()
    broker.run_load("completed", jobs)
    took = time.monotonic() - begun
    commits = broker.muster("stats")["commits"] - commits
    return jobs / took, f"{commits / jobs:.3g} commits a job"


def measure_waiting_memory(broker, jobs, groups):
    """The broker's memory with jobs that may not start: ten in each group, or in a paused queue."""
    if groups:
        broker.set_limit("--each-group", "--concurrency=0")
    else:
        broker.submit(1)
        broker.muster("pause", "default")
    broker.start_noop_workers()
    broker.submit(jobs, *([f"group_key={max(1, jobs // 10)}"] if groups else []))
    filled = broker.memory_mb()
    start_s = broker.restart()
    broker.start_noop_workers()
    time.sleep(1)  # lets the commits of the start finish
    commits = broker.count_commits()
    time.sleep(3)
    return filled, (f"starts in {start_s * 1000:.0f} ms, with {broker.memory_mb():.0f} MB; "
                    f"{broker.count_commits() - commits} commits in 3 s")


def count_starts_until_newcomer(broker, jobs):
    """Returns how many slots must become free before a single job starts beside the backlog of
    another group."""
    broker.submit(max(jobs, 100), "group_key=1")
    started = broker.start_gated_worker(KIND)
    started(SLOTS)
    broker.muster("submit", KIND, "--group=newcomer")
    for slot in range(1, 50):
        (broker.folder / started(SLOTS)[slot - 1][0]).touch()
        if started(SLOTS + slot)[-1][1] == "newcomer":
            return slot, f"of a worker with {SLOTS} slots"
    raise servers.Failed("the single job gets none of the next 49 free slots")


def measure_rate_limit_use(broker, jobs, per_s):
    """Returns the percentage of a rate limit that is used, and fails if it is above 100."""
    burst = max(1, per_s // 10)
    jobs += burst
    broker.set_limit(f"--rate={per_s}/s", "--concurrency=0")
    broker.submit(jobs)
    broker.start_noop_workers(8)  # nothing is prefetched, so each start needs a free slot
    begun = time.monotonic()
    broker.set_limit(f"--concurrency={min(jobs, 1_000_000)}")
    broker.run_load("completed", jobs)
    used = 100 * (jobs - burst) / per_s / (time.monotonic() - begun)
    if used > 100:
        raise servers.Failed(f"{used:.1f} % of the rate were used")
    return used, f"{used:.1f} %, besides a burst of {burst}"


def measure_disk_use(broker, jobs):
    """The size of the store with plain jobs that wait."""
    broker.submit(jobs)
    used = broker.muster("stats")["disk_used_bytes"]
    return used / 2**20, f"{used / jobs:.1f} bytes a job"


def measure_callback_commits(broker, jobs):
    """The most commits between the end of a last member's handler and the start of its callback."""
    started, counts = broker.start_gated_worker(KIND), []
    for number in range(jobs):
        member = broker.muster("submit", KIND, f"--batch=b{number}")["id"]
        waiter = broker.muster("submit", KIND, f"--after=b{number}")["id"]
        started(2 * number + 1)
        commits = broker.count_commits()
        (broker.folder / member).touch()
        started(2 * number + 2)
        counts.append(broker.count_commits() - commits)
        (broker.folder / waiter).touch()
    return max(counts), f"{min(counts)} to {max(counts)} commits"


def measure_waiter_release_rate(broker, jobs):
    """How fast the waiters of one batch become ready. No commit is longer than the longest gap."""
    started = broker.start_gated_worker("member")
    member = broker.muster("submit", "member", f"--batch={BATCH}")["id"]
    broker.submit(jobs, "after=1")
    started(1)
    before = most = broker.memory_mb()
    counter = servers.start(broker.load_command("ready", jobs), None)
    broker.stack.callback(servers.stop, counter)
    commits = broker.count_commits()
    (broker.folder / member).touch()
    wait_until(lambda: broker.count_commits() > commits, "the member does not end")
    begun = changed = time.monotonic()
    gap = 0
    while counter.poll() is None and time.monotonic() < begun + RUN_S:
        time.sleep(0.001)
        now, seen = time.monotonic(), broker.count_commits()
        if seen > commits:
            gap, changed, commits = max(gap, now - changed), now, seen
            most = max(most, broker.memory_mb())
    took = time.monotonic() - begun
    if counter.poll() != 0:
        raise servers.Failed("the waiters do not all become ready")
    return jobs / took, (f"all ready after {took:.1f} s; at most {gap * 1000:.0f} ms between "
                         f"commits; {before:.0f} MB before, at most {most:.0f} MB meanwhile")


def measure_on_new_broker(bench, programs, run, folder, payload):
    broker = Broker(bench, programs, folder, payload)
    with broker.stack:
        broker.restart()
        figure, bench.remarks[run.name] = run.flow(broker, bench.jobs(run))
    return figure
