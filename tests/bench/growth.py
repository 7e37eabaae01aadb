"""Costs that must not grow faster than the work: jobs from SQL that wait for each other, and lists
and alerts of a few failures beside very many other jobs.

    python3 tests/bench/growth.py build/bin [--jobs 1000000] [--steps 125 250 500 1000]
"""
import argparse
import contextlib
import datetime
import json
import os
import pathlib
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from lib import web, wire  # noqa: E402
from lib.alerts import Alerts  # noqa: E402
from lib.cluster import Cluster  # noqa: E402
from lib.postgres import Postgres  # noqa: E402
from lib.programs import bin_folder  # noqa: E402

CHAIN = ("SELECT count(muster.submit('k', batch => i::text, after => ARRAY[(i - 1)::text],"
         " expect => sign(i - 1)::int, queue => 'q' || i % 2)) FROM generate_series(1, {}) i")
BULK = "SELECT FROM muster.submit_many('k', (SELECT jsonb_agg(i) FROM generate_series(1, {}) i))"
BULK_ROWS = 50000
MESSAGE_JOBS = 500
HOUR_MS = 3600000


def processor_s(pids: Iterable[int]) -> float:
    """Returns the processor time that all threads of these processes have used so far."""
    return sum(int(path.read_text().split()[0]) for pid in pids
               for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


@contextlib.contextmanager
def new_cluster() -> Iterator[Cluster]:
    cluster = Cluster()
    cluster.settings = {"lease": "60s"}
    try:
        yield cluster
    finally:
        cluster.close()
        cluster.remove()


def measure_postgres_intake_cpu_s(statement: str) -> float:
    """PostgreSQL's processor time for a broker that starts and takes these jobs."""
    with contextlib.closing(Postgres(autovacuum="off")) as server, new_cluster() as cluster:
        cluster.settings["store"] = server.address
        subprocess.run([*cluster.broker_command(), "--migrate"], check=True, capture_output=True)
        server.sql(statement)
        rows = int(server.sql("SELECT count(*) FROM muster.inbox"))
        begun = processor_s(server.process_ids())
        cluster.start_broker()
        client = cluster.client()
        while sum(queue["ready"] + queue["blocked"] for queue in client.ask("QUEUES")[0]) < rows:
            time.sleep(0.05)
        return processor_s(server.process_ids()) - begun


def submit_and_fail_jobs(cluster: Cluster, count: int, outcome: int) -> None:
    """Submits jobs and ends their first attempts. A retry would follow in an hour."""
    client = cluster.client()
    worker = cluster.raw_worker(kinds=["fails"], slots=MESSAGE_JOBS)
    detail = wire.nested("DETAIL", code="broken", message="it broke", delay_ms=HOUR_MS)
    for number, done in enumerate(range(0, count, MESSAGE_JOBS), 1):
        part = min(MESSAGE_JOBS, count - done)
        client.submit("fails", [b"\x80"] * part)
        worker.credit(done + part)
        worker.results(number, worker.jobs(part), outcome, detail_lengths=[len(detail)] * part,
                       details=detail * part)
    while worker.expect("RESULTS_ACK").number < number:
        pass
    for peer in (client, worker):
        peer.send("GOODBYE")


@contextlib.contextmanager
def running_broker_and_web() -> Iterator[tuple[Cluster, str]]:
    with new_cluster() as cluster:
        cluster.start_broker()
        program = cluster.start("web", [bin_folder() / "muster-web", "--listen=127.0.0.1:*",
                                        f"--broker={cluster.endpoints['frontend']}"])
        yield cluster, program.wait_ready(web.READY)[1]


def print_request_cpu_time(cluster: Cluster, url: str, path: str) -> None:
    opener, times = urllib.request.build_opener(urllib.request.ProxyHandler({})), []
    for _ in range(3):
        begun = processor_s([cluster.broker.pid])
        with opener.open(url + path) as response:
            answer = json.load(response)
        times.append(processor_s([cluster.broker.pid]) - begun)
    found = answer["looked"] if "groups" in answer else len(answer["jobs"])
    print(f"  {path}: {statistics.median(times) * 1000:.1f} ms of the broker, {found} of 3 jobs")


def print_alert_delay(cluster: Cluster, trigger: str, outcome: int, **rule: int) -> None:
    alerts = Alerts(cluster, rule={"on": trigger, **rule})
    alerts.start()
    begun = time.time()
    submit_and_fail_jobs(cluster, 1, outcome)
    delay_s = alerts.wait_message("rule")["arrived"] - begun
    print(f"  {trigger}: the first failure is alerted after {delay_s:.1f} s")


def time_searches_beside_scheduled(jobs: int) -> None:
    print(f"beside {jobs:,} scheduled jobs:")
    with running_broker_and_web() as (cluster, url):
        submit_and_fail_jobs(cluster, 3, wire.FAILED)
        client = cluster.client()
        for _ in range(jobs // MESSAGE_JOBS):
            client.submit("waits", [b"\x80"] * MESSAGE_JOBS, delay_ms=HOUR_MS)
        for path in ("/v1/jobs?failing=1", "/v1/jobs?state=failed", "/v1/errors?failing=1"):
            print_request_cpu_time(cluster, url, path)
        print_alert_delay(cluster, "job.failing", wire.FAILED, failures=1)


def time_searches_beside_parked(jobs: int) -> None:
    print(f"beside {jobs:,} parked jobs:")
    with running_broker_and_web() as (cluster, url):
        submit_and_fail_jobs(cluster, jobs, wire.PARKED)
        after = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(milliseconds=1)
        since = after.strftime("%FT%T.%f")[:-3]
        submit_and_fail_jobs(cluster, 3, wire.PARKED)
        print_request_cpu_time(cluster, url, f"/v1/errors?since={since}Z")
        print_alert_delay(cluster, "job.parked", wire.PARKED)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n\n")[0])
    parser.add_argument("programs", help="the folder of musterd")
    parser.add_argument("--jobs", type=int, default=1000000, help="0: no lists")
    parser.add_argument("--steps", type=int, nargs="*", default=[125, 250, 500, 1000],
                        help="none: no SQL")
    args = parser.parse_args()
    os.environ["MUSTER_BIN"] = os.path.abspath(args.programs)
    for steps in args.steps:
        print(f"an SQL chain of {steps:,} steps over two queues: "
              f"{measure_postgres_intake_cpu_s(CHAIN.format(steps)):.2f} s of PostgreSQL")
    if args.steps:
        print(f"{BULK_ROWS:,} plain jobs from SQL: "
              f"{measure_postgres_intake_cpu_s(BULK.format(BULK_ROWS)):.2f} s of PostgreSQL")
    if args.jobs:
        time_searches_beside_scheduled(args.jobs)
        time_searches_beside_parked(args.jobs)


if __name__ == "__main__":
    main()
