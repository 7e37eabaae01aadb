"""Builds a data directory with groups, batches, schedules and jobs in every state, and reads back
what a broker shows of such a directory."""
import dataclasses
import json
import pathlib
import shutil
import signal

from lib import wire
from lib.cluster import Cluster
from lib.programs import wait_for

LIVE = ("ready", "running", "scheduled", "parked")


@dataclasses.dataclass
class Contents:
    jobs: dict[str, dict]
    batches: dict[str, dict]
    schedules: set[str]
    limits: list[dict]

    def live_job_ids(self) -> set[str]:
        return {id for id, job in self.jobs.items() if job["state"] in LIVE}


def read_contents(cluster: Cluster) -> Contents:
    client, jobs, after = cluster.client(), {}, 0
    while after is not None:
        page, reply = client.ask("LIST", after=after, limit=1000, timeout=60)
        jobs.update((job["id"], job) for job in page)
        after = reply.after if reply.more else None
    batches = {batch["name"]: batch for batch in client.ask("BATCHES", limit=1000)[0]}
    schedules = {schedule["name"] for schedule in client.ask("SCHEDULES")[0]["schedules"]}
    limits = [{key: limit.get(key) for key in ("queue", "kind", "concurrency")}
              for limit in client.ask("LIMITS")[0]]
    cluster.peers.pop().close()
    return Contents(jobs, batches, schedules, limits)


class Builder:
    """Fills a broker with about `size` jobs, each with different args."""

    def __init__(self, cluster: Cluster, size: int) -> None:
        self.cluster, self.unit, self.number = cluster, size // 100, 0

    def muster(self, *words: str, stdin: str | None = None) -> str:
        answer = self.cluster.muster(*words, stdin=stdin)
        assert answer.status == 0, answer
        return answer.out

    def submit_numbered_jobs(self, count: int, kind: str, *flags: str,
                             options=lambda number: {}) -> list[str]:
        lines = []
        for self.number in range(self.number + 1, self.number + 1 + count):
            padding = 6000 if self.number % 500 == 0 else self.number % 90
            args = {"number": self.number, "text": "x" * padding}
            lines.append(json.dumps({"args": args, **options(self.number)}) + "\n")
        return self.muster("submit", kind, "--file", "-", "--ids", *flags,
                           stdin="".join(lines)).split()

    def fetch_jobs_and_report(self, queue: str, kind: str, count: int, outcome: int | None) -> None:
        """Has a raw worker fetch `count` jobs and report `outcome`. With None, the jobs keep
        running."""
        worker = self.cluster.raw_worker(queues=[queue], kinds=[kind], slots=count, credit=count)
        runs = list(worker.jobs(count, timeout=60).items())
        worker.credit(0)
        for number, start in enumerate(range(0, count if outcome is not None else 0, 200), 1):
            worker.results(number, dict(runs[start:start + 200]), outcome)
            worker.expect("RESULTS_ACK", timeout=60)

    def add_limits_defaults_schedules(self) -> None:
        self.muster("limit", "set", "--queue", "sync", "--each-group", "--concurrency", "2")
        self.muster("limit", "set", "--kind", "crm.call", "--concurrency", "3")
        self.muster("defaults", "set", "--kind", "crm.call", "--max-attempts", "7")
        for name in ("nightly", "hourly", "weekly"):
            self.muster("schedule", "put", name, "--cron", "0 3 * * *", "--kind", "report")
            self.muster("schedule", "trigger", name)

    def add_plain_jobs(self) -> None:
        unit = self.unit
        self.submit_numbered_jobs(45 * unit, "mail.send", "--queue", "mail", "--backoff",
                                  "fixed:10h")
        self.fetch_jobs_and_report("mail", "mail.send", 15 * unit, wire.COMPLETED)
        self.fetch_jobs_and_report("mail", "mail.send", 4 * unit, wire.PARKED)
        self.fetch_jobs_and_report("mail", "mail.send", 4 * unit, wire.FAILED)
        self.submit_numbered_jobs(10 * unit, "remind", "--delay", "30d")
        self.submit_numbered_jobs(5 * unit, "crm.call",
                                  options=lambda n: {"idempotency_key": f"call-{n}"})
        self.submit_numbered_jobs(2 * unit, "index", options=lambda n: {"unique_key": f"page-{n}"})
        self.muster("cancel", *self.submit_numbered_jobs(unit, "regret"))
        self.submit_numbered_jobs(unit, "late", "--expires-in", "1ms")
        # Otherwise they could expire between the copy and the reading of its contents.
        wait_for(lambda: json.loads(self.muster("--json", "stats"))["expired"] == unit, "expiry")

    def add_groups(self) -> None:
        self.submit_numbered_jobs(14 * self.unit, "sync.pull", "--queue", "sync",
                                  options=lambda n: {"group_key": f"tenant-{n % 40}"})
        self.submit_numbered_jobs(5 * self.unit, "ledger.post", "--queue", "sync", "--ordered",
                                  options=lambda n: {"group_key": f"account-{n % 20}"})
        self.fetch_jobs_and_report("sync", "ledger.post", 5, wire.PARKED)

    def add_batches(self) -> None:
        for number in range(8):
            name = f"import-{number}"
            self.submit_numbered_jobs(2 * self.unit - 1, "row", "--queue", "import", "--batch",
                                      name,
                                      "--keep-result")
            self.submit_numbered_jobs(1, "summary", "--after", name)
        self.fetch_jobs_and_report("import", "row", 3 * self.unit, wire.COMPLETED)

    def add_wal_only_jobs(self) -> None:
        """Adds jobs that are only in the write-ahead log. The first job is too large for the log,
        which empties the log; each of the next ten submits then becomes one record."""
        client = self.cluster.client()
        client.submit("large", ["x" * 70000])
        for record in range(10):
            client.submit("mail.send", [{"record": record, "job": job} for job in range(20)],
                          queue="mail")
        self.fetch_jobs_and_report("import", "row", 5, wire.COMPLETED)
        self.fetch_jobs_and_report("sync", "sync.pull", 10, None)
        self.fetch_jobs_and_report("mail", "mail.send", 10, None)


def build_data_directory(size: int, folder: pathlib.Path) -> Contents:
    """Fills a broker, and copies to `folder` what a crash would leave. Returns the contents."""
    cluster = Cluster()
    try:
        cluster.start_broker(lease="10m", retain_args="16KiB", disk_reserve="1MiB")
        builder = Builder(cluster, size)
        for step in (builder.add_limits_defaults_schedules, builder.add_plain_jobs,
                     builder.add_groups, builder.add_batches, builder.add_wal_only_jobs):
            step()
        # The copy comes first, since the broker soon writes its log back.
        cluster.broker.signal(signal.SIGSTOP)
        shutil.copytree(cluster.data, folder)
        cluster.broker.signal(signal.SIGCONT)
        contents = read_contents(cluster)
        cluster.broker.kill()
        return contents
    finally:
        wrong = cluster.close()
        cluster.remove()
        assert not wrong, wrong
