"""What is measured: each system with the batching that serves it best, and how a run is made."""
import collections
import dataclasses
import functools
import json

import commands
import flow
import imports
import on_library
import on_postgres
import packages
import servers
import spool
import steps

PAYLOAD = 100
LEAD = "--lead=65536"  # the other systems have LEAD_JOBS of tally.h
RUN_S = 300  # no run may take longer
MUSTER = "muster"
ENCRYPTED = "muster-curve"
LIMIT = "limit-500"  # the bare limit with frames as muster's: about 500 jobs
REDIS_ALWAYS = "redis-always"
OLDER = "-older"  # the end of the names of runs with the programs of --older
DEFAULT = "-default"  # the end of the names of runs on Redis at its defaults
PROCESSES = ("exec-", "xargs-", "files-")


@dataclasses.dataclass(frozen=True)
class Run:
    name: str
    jobs: int  # for some seconds on the machine that this was written on
    durable: str
    batching: str
    server: str = ""  # a row of servers.PROGRAMS
    options: tuple = ()
    load: tuple = ()  # peer_load's PEER, BATCH, TAKE, and the rest
    per_frame: int = 0  # of the bare limit
    bench: tuple = None  # options of `muster bench`
    command: str = ""  # of muster-worker --exec
    xargs: tuple = ()  # the words that xargs executes
    files: str = ""  # the system that compresses small files
    beside: str = ""  # the run that it is compared with, round by round
    on_postgres: tuple = ()  # a row of on_postgres.QUEUES, and the rest
    on_library: object = None  # an on_library.Load
    flow: object = None  # a workload of flow.py
    steps: object = None  # a steps.Figure
    spool: str = ""  # the language that delivers a spool
    unit: str = "jobs/s"  # a key of report.KEYS


def redis(name, jobs, appendfsync, batch, durable, *rest):
    how = f"MULTI, {batch} XADD, EXEC" if rest else f"{batch} XADD in a pipeline"
    return Run(name, jobs, durable,
               f"{how}, 2 on their way; XREADGROUP COUNT {batch}; XACK and XDEL of all that came",
               "redis-server", (appendfsync,), ("redis", batch, batch, *rest))


def beanstalkd(name, jobs, durable, *options):
    return Run(name, jobs, durable, "1000 puts in a pipeline; 100 reserves, each with a delete",
               "beanstalkd", options, ("beanstalkd", 500, 100))


def limit(per_frame, jobs):
    what = f"{per_frame} jobs" if per_frame > 1 else "1 job"
    return Run(f"limit-{per_frame}", jobs, "synced", f"frames of {what}, 65,536 jobs on their way",
               per_frame=per_frame)


def processes(suffix, jobs, command, words):
    """A process for each job, and the same by xargs."""
    return (Run(f"exec{suffix}", jobs, "synced", f"--exec 'x={command}'", command=command,
                beside=f"xargs{suffix}"),
            Run(f"xargs{suffix}", jobs, "none", "xargs -P " + " ".join(words), xargs=words))


RUNS = (
    Run(MUSTER, 2_000_000, "synced", "default settings: one call a job, the library batches",
        bench=(LEAD,)),
    Run(ENCRYPTED, 2_000_000, "synced", "the same, all connections encrypted",
        bench=(LEAD, "--curve")),
    limit(500, 3_000_000),
    limit(100, 3_000_000),
    limit(1, 1_000_000),
    Run("gearmand", 800_000, "none", "200 background jobs in a pipeline; 100 grabs in one",
        "gearmand", (), ("gearmand", 100, 100)),
    redis("redis-everysec-100", 400_000, "everysec", 100, "each second"),
    redis("redis-everysec-1000", 400_000, "everysec", 1000, "each second"),
    redis("redis-always-100", 200_000, "always", 100, "synced"),
    redis("redis-always-1000", 200_000, "always", 1000, "synced"),
    redis("redis-always-multi", 300_000, "always", 2000, "synced", "transaction"),
    beanstalkd("beanstalkd", 100_000, "none"),
    beanstalkd("beanstalkd-binlog", 60_000, "each 50 ms", "-b", "{folder}"),
    beanstalkd("beanstalkd-fsync", 6_000, "synced", "-b", "{folder}", "-f", "0"),
    *processes("-sh", 5_000, "true", ("sh", "-c", "true")),
    *processes("-direct", 7_000, "exec /bin/true", ("/bin/true",)),
    Run("files-muster", 2_000, "synced", "submit --null", files="muster", beside="files-parallel"),
    Run("files-parallel", 2_000, "none", "parallel -0", files="parallel"),
    Run("files-xargs", 2_000, "none", "xargs -0 -n1 -P", files="xargs", beside="files-parallel"),
)


POSTGRES_RUNS = (
    dataclasses.replace(RUNS[0], bench=()),  # the others have no limit on their lead
    Run("muster-postgres", 2_000_000, "synced", "musterd --store postgresql://...",
        on_postgres=("muster",)),
    Run("skip-locked", 300_000, "synced", "1000 rows an INSERT, and a DELETE with SKIP LOCKED",
        on_postgres=("skip-locked", "1000")),
    Run("graphile-worker", 60_000, "synced", "addJobs of 1000; localQueue of 500, 24 at once",
        on_postgres=("graphile-worker",)),
    Run("pg-boss", 60_000, "synced", "insert of 1000; 4 workers with batches of 1000",
        on_postgres=("pg-boss",)),
)


def pair(language, name, what, jobs, callers, batch, slots=200, sleep_ms=0, unit="jobs/s",
         **details):
    """muster, an older muster and the language's peer with the same load. `jobs` has a number for
    muster, and one for the peer if that can do this work. The peer runs on both Redis settings."""
    def run(system, count, suffix="", durable="synced", beside="", **own):
        load = on_library.Load(language, system, what, callers, batch, slots, sleep_ms, **details,
                               **own)
        return Run(f"{name}-{system}{suffix}", count, durable,
                   f"callers: {callers}; jobs in a call: {batch}; slots: {slots}", unit=unit,
                   on_library=load, beside=beside, server="redis-server" if system == peer else "")
    peer = on_library.LANGUAGES[language].peer
    found = [run("muster", jobs[0], beside=f"{name}-{peer}"), run("muster", jobs[0], OLDER)]
    if "pause_ms" in details:
        found.append(run("muster", jobs[0], "-spool", "each second", f"{name}-{peer}", spool=True))
    for count in jobs[1:]:
        found += [run(peer, count, DEFAULT, "snapshots"), run(peer, count, appendfsync="always")]
    return found


def pauses(language):
    return pair(language, "pauses", "a submit after a pause", (300, 300), 1, 1, 10, unit="µs",
                pause_ms=10)


def orders(language, small_jobs, large_jobs, callers, slots):
    """Structured args, in bulk. No peer has groups."""
    load = {"callers": callers, "batch": 1000, "slots": slots}
    return (*pair(language, "order-1kb", "orders of 1 KB, 1,000 in a call", small_jobs, **load,
                  order_bytes=1000),
            *pair(language, "order-10kb", "orders of 10 KB, 1,000 in a call", large_jobs, **load,
                  order_bytes=10_000),
            *pair(language, "order-groups", "orders of 1 KB, 100 groups, PostgreSQL",
                  small_jobs[:1], **load, order_bytes=1000, groups=100, postgres=True))


LIBRARY_RUNS = {
    "node": (
        *pair("node", "bulk", "empty jobs, 1,000 in a call", (150_000, 15_000), 2, 1000),
        *orders("node", (40_000, 8_000), (6_000, 3_000), 2, 200),
        *pair("node", "callers", "empty jobs, 50 callers", (50_000, 12_000), 50, 1),
        *pair("node", "lone", "empty jobs, one caller", (2_000, 2_000), 1, 1),
        *pauses("node"),
        *pair("node", "sleep", "200 slots that sleep 50 ms", (16_000, 16_000), 1, 1000, 200, 50),
        *pair("node", "memory", "the worker with 500 jobs at once", (2_000, 2_000), 1, 1000, 500,
              500, "MB"),
        *pair("node", "unchanged-bulk", "unchanged: 1,000 in a call", (20_000, 20_000), 2, 1000, 50,
              unchanged=True),
        *pair("node", "unchanged-orders", "unchanged: orders of 1 KB, 1,000 in a call",
              (12_000, 12_000), 2, 1000, 50, order_bytes=1000, unchanged=True),
        *pair("node", "unchanged-10kb", "unchanged: orders of 10 KB, 1,000 in a call",
              (4_000, 4_000), 2, 1000, 50, order_bytes=10_000, unchanged=True),
        *pair("node", "unchanged-one-slot", "unchanged: 1,000 in a call, one slot", (3_000, 3_000),
              1, 1000, 1, unchanged=True),
    ),
    "ruby": (
        *pair("ruby", "bulk", "empty jobs, 1,000 in a call", (60_000, 20_000), 1, 1000, 10),
        *orders("ruby", (25_000, 10_000), (4_000, 3_000), 1, 10),
        *pair("ruby", "lone", "empty jobs, one caller", (2_000, 2_000), 1, 1, 10),
        *pauses("ruby"),
        *pair("ruby", "one-slot", "a Rails worker with one slot", (200, 200), 1, 1000, 1, 20, "MB",
              rails=True),
        *pair("ruby", "ten-slots", "a Rails worker with ten slots", (200, 200), 1, 1000, 10, 200,
              "MB", rails=True),
        *pair("ruby", "unchanged-backlog", "unchanged: a backlog", (15_000, 15_000), 1, 1000, 10,
              unchanged=True, backlog=True),
        *pair("ruby", "unchanged-orders", "unchanged: a backlog of 1 KB orders", (10_000, 10_000),
              1, 1000, 10, order_bytes=1000, unchanged=True, backlog=True),
        *pair("ruby", "unchanged-10kb", "unchanged: orders of 10 KB, 1,000 in a call",
              (4_000, 4_000), 1, 1000, 10, order_bytes=10_000, unchanged=True),
        *pair("ruby", "unchanged-memory", "unchanged: a Rails worker, ten slots", (200, 200), 1,
              1000, 10, 200, "MB", rails=True, unchanged=True),
    ),
    "python": (
        *pair("python", "bulk", "empty jobs, 1,000 in a call", (60_000, 3_000), 1, 1000, 10),
        *orders("python", (25_000, 2_000), (4_000, 1_000), 1, 10),
        *pair("python", "lone", "empty jobs, one caller", (2_000, 2_000), 1, 1, 10),
        *pauses("python"),
        *pair("python", "unchanged-lone", "unchanged: orders of 1 KB, one caller", (2_000, 2_000),
              1, 1, 4, order_bytes=1000, unchanged=True),
        *pair("python", "unchanged-backlog", "unchanged: a backlog of 1 KB orders", (3_000, 3_000),
              1, 1000, 4, order_bytes=1000, unchanged=True, backlog=True),
    ),
}
# The workloads of --cloud, by the beginning of their names. Each has jobs for about two seconds on
# muster, on Redis at its defaults, and on Redis with appendfsync always.
CLOUD_JOBS = {
    "node": {"order-1kb": (20_000, 5_000, 4_000),
             "callers": (10_000, 6_000, 4_000),
             "lone": (400, 1_000, 300),
             "unchanged-bulk": (8_000, 8_000, 5_000),
             "unchanged-orders": (6_000, 5_000, 4_000),
             "unchanged-one-slot": (400, 1_000, 400)},
    "ruby": {"order-1kb": (12_000, 8_000, 3_000),
             "lone": (400, 1_500, 400),
             "unchanged-backlog": (10_000, 10_000, 4_000),
             "unchanged-orders": (8_000, 10_000, 4_000)},
    "python": {"order-1kb": (12_000, 400, 150),
               "lone": (400, 400, 150),
               "unchanged-lone": (400, 400, 150),
               "unchanged-backlog": (1_000, 400, 150)},
}


def cloud_runs(language):
    def in_cloud(run, jobs):
        load = dataclasses.replace(run.on_library, cloud=True)
        column = 0 if load.system == "muster" else 2 if load.appendfsync else 1
        return dataclasses.replace(run, jobs=jobs[column], on_library=load)
    return tuple(in_cloud(run, jobs) for name, jobs in CLOUD_JOBS[language].items()
                 for run in LIBRARY_RUNS[language] if run.name.startswith(name))


def flow_run(name, jobs, what, workload, beside="", unit="jobs/s", **more):
    return Run(name, jobs, "synced", what, beside=beside, unit=unit,
               flow=functools.partial(workload, **more))


FLOW_RUNS = (
    Run("plain", 2_000_000, "synced", "muster bench", bench=(), beside="plain" + OLDER),
    Run("plain" + OLDER, 2_000_000, "synced", "the same with the programs of --older", bench=()),
    flow_run("limit-none", 2_000_000, "no limit", flow.measure_throughput),
    flow_run("limit-loose", 2_000_000, "a concurrency that does not bind", flow.measure_throughput,
             "limit-none", limit=["--concurrency=1000000"]),
    flow_run("groups-100", 1_000_000, "100 groups with backlogs", flow.measure_throughput,
             key="group_key", keys=100, backlog=True),
    flow_run("each-group", 1_000_000, "a group for each job", flow.measure_throughput, "each-key",
             key="group_key", backlog=True),
    flow_run("each-key", 1_000_000, "an idempotency key for each job", flow.measure_throughput,
             key="idempotency_key", backlog=True),
    flow_run("ordered", 5_000, "one ordered group", flow.measure_throughput, key="group_key",
             keys=1, option="ordered=true", backlog=True),
    flow_run("waiting-blocked", 10_000_000, "blocked jobs, ten in a group",
             flow.measure_waiting_memory, unit="MB", groups=True),
    flow_run("waiting-paused", 10_000_000, "plain jobs in a paused queue",
             flow.measure_waiting_memory, unit="MB", groups=False),
    flow_run("newcomer", 1_000_000, "one job beside a tenant's backlog",
             flow.count_starts_until_newcomer,
             unit="slot"),
    flow_run("rate-10/s", 100, "a queue's rate", flow.measure_rate_limit_use, unit="%", per_s=10),
    flow_run("rate-1000/s", 10_000, "a queue's rate", flow.measure_rate_limit_use, unit="%",
             per_s=1000),
    flow_run("batch-none", 1_000_000, "jobs in no batch", flow.measure_throughput),
    flow_run("batch-members", 1_000_000, "members of one batch", flow.measure_throughput,
             "batch-none", key="batch", keys=1),
    flow_run("batch-results", 1_000_000, "members that keep their results", flow.measure_throughput,
             "batch-none", key="batch", keys=1, option="keep_result=true"),
    flow_run("batch-callback", 20, "from the last result to the callback",
             flow.measure_callback_commits, unit="commits"),
    flow_run("batch-waiters", 1_000_000, "waiters of one batch become ready",
             flow.measure_waiter_release_rate),
    flow_run("disk", 1_000_000, "plain jobs that wait", flow.measure_disk_use, "disk" + OLDER,
             unit="MB"),
    flow_run("disk" + OLDER, 1_000_000, "the same with the broker of --older",
             flow.measure_disk_use, unit="MB"),
)
IMPORT_RUNS = (
    flow_run("import", 10_000_000, "muster import, until all is on disk",
             imports.measure_import_rows_per_s, "mlr", "rows/s",
             words=("--kind=x", "--timeout=1m")),
    flow_run("import-dry", 10_000_000, "the same with --dry-run, to JSON",
             imports.measure_import_rows_per_s, "mlr", "rows/s",
             words=("--kind=x", "--dry-run")),
    flow_run("mlr", 10_000_000, "Miller, to JSON", imports.measure_import_rows_per_s,
             unit="rows/s"),
)


def library_step_runs(language):
    def run(name, what, beside=""):
        return Run(f"{language}-{name}", steps.STEPS_MAX, "synced", what, unit="µs",
                   beside=beside and f"{language}-{beside}",
                   steps=steps.Figure(steps.measure_library_latencies, language, name))
    return (run("submit", "a single submit from a handler"), run("step", "a step", "submit"),
            run("first", "one of a job's first 5 % of steps"),
            run("last", "one of its last 5 %", "first"),
            run("replay", "a run that replays all these steps"),
            run("signal", "from an acknowledged signal to the handler"))


def waiting_runs(how, beside=""):
    def run(name, what, unit, **more):
        return Run(f"{how}-{name}", 1_000_000, "synced", what, unit=unit,
                   steps=steps.Figure(steps.measure_beside_waiting, how, name), **more)
    return (run("memory", f"the broker with {how} jobs", "MB"),
            run("restarted", "the same after a restart", "MB"),
            run("speed", "as many plain jobs beside them", "jobs/s", beside=beside))


STEP_RUNS = (*(run for language in steps.SCRIPTS for run in library_step_runs(language)),
             *waiting_runs("delayed"), *waiting_runs("sleeping", "delayed-speed"))
SPOOL_RUNS = tuple(Run(language, 100_000, "synced", "delivering a file for each job",
                       spool=language) for language in LIBRARY_RUNS)
# by --store, --language, --flow, --import, --steps or --spool
GROUPS = {None: RUNS, "postgres": POSTGRES_RUNS, **LIBRARY_RUNS, "flow": FLOW_RUNS,
          "import": IMPORT_RUNS, "steps": STEP_RUNS, "spool": SPOOL_RUNS}


def chosen(words, group=None, cloud=False):
    """The runs that --only names: a name, or the beginning of some."""
    runs = cloud_runs(group) if cloud else GROUPS[group]
    if not words:
        return runs
    for word in words:
        if not any(run.name.startswith(word) for run in runs):
            raise ValueError(f"--only: nothing is called {word}; there are: "
                             + ", ".join(run.name for run in runs))
    return tuple(run for run in runs if any(run.name.startswith(word) for word in words))


class Bench:
    """Makes runs; all that they write lies below `data`."""

    def __init__(self, programs, load_programs, packages, data, scale, older=None):
        self.programs = programs
        self.load_programs = load_programs
        self.packages = packages
        self.data = data
        self.scale = scale
        self.older = older  # the programs of another build
        self.remarks = {}  # by the name of a run, from its last round
        self.processor_us = collections.defaultdict(list)  # by run, round and process; for a job
        # further figures, by run, key and round
        self.details = collections.defaultdict(lambda: collections.defaultdict(list))
        self.unused_figures = collections.defaultdict(dict)  # of steps.py, by subject and name

    def jobs(self, run):
        return max(1, round(run.jobs * self.scale))

    def measure(self, run):
        """The figure, in the run's unit. Raises servers.Failed or packages.Unavailable."""
        with servers.data_folder(self.data) as folder:
            if run.on_library:
                return on_library.measure_figure(self, self.programs_of(run), run, folder, PAYLOAD)
            if run.spool:
                return spool.measure_delivery(self, run, folder, PAYLOAD)
            if run.steps:
                return steps.get_or_measure_figure(self, run, folder, PAYLOAD)
            if run.flow:
                return flow.measure_on_new_broker(self, self.programs_of(run), run, folder, PAYLOAD)
            if run.on_postgres:
                return on_postgres.measure_queue_jobs_per_s(self, run, folder)
            if run.bench is not None:
                return self.muster(run, folder)
            if run.command:
                return commands.measure_muster(self.programs, folder, run.command, self.jobs(run),
                                               RUN_S)
            if run.files:
                return commands.measure_files(self, run, folder, RUN_S)
            if run.xargs:
                return commands.measure_xargs(run.xargs, self.jobs(run), RUN_S)
            if run.per_frame:
                command = [str(self.load_programs / "bare_limit"), str(folder),
                           str(self.jobs(run)), str(run.per_frame), str(PAYLOAD)]
                return self.rate(run, servers.call(command, RUN_S))
            with servers.serving(self.packages, run.server, folder, *run.options) as (port, _):
                return self._load(run, port)

    def _load(self, run, port):
        peer, batch, take, *rest = run.load
        command = [str(self.load_programs / "peer_load"), peer, str(port), str(self.jobs(run)),
                   str(batch), str(take), str(PAYLOAD), *rest]
        return self.rate(run, servers.call(command, RUN_S))

    def rate(self, run, text):
        result = json.loads(text)
        if result["jobs"] != self.jobs(run) or result["seconds"] <= 0:
            raise servers.Failed(f"the load program answered {text.strip()}")
        return result["jobs"] / result["seconds"]

    def programs_of(self, run):
        programs = self.older if run.name.endswith(OLDER) else self.programs
        if not programs:
            raise packages.Unavailable("--older names no programs")
        return programs

    def muster(self, run, folder, env=None):
        programs = self.programs_of(run)
        command = [str(programs / "muster"), "bench", "--json", "--jobs", str(self.jobs(run)),
                   "--payload", str(PAYLOAD), "--data", str(folder), *(run.bench or ())]
        return float(json.loads(servers.call(command, RUN_S, env))["jobs_per_s"])
