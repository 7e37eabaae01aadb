"""What reports of running jobs cost the broker: progress each second, and checkpoints as fast as
they are stored.

    python3 tests/bench/reports.py build/bin [--jobs 10000] [--workers 100] [--seconds 10]
"""
import argparse
import os
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from lib.cluster import Cluster  # noqa: E402

CHECKPOINTS = 100  # in a message
ON_THE_WAY = 5     # messages of a worker that are not answered yet


def start_workers_with_jobs(cluster, jobs, workers):
    """Starts workers that each run their share of the jobs. Returns [(worker, {id: run})]."""
    part = jobs // workers
    client = cluster.client()
    for _ in range(workers):
        client.submit("long", [{}] * part)
    crowd = []
    for _ in range(workers):
        worker = cluster.raw_worker(slots=part, credit=part)
        crowd.append((worker, worker.jobs(part)))
    return crowd


def drain_messages(crowd):
    """Reads and discards the broker's messages, which keeps the sessions alive."""
    for worker, _ in crowd:
        while worker.receive(0):
            pass


def measure_progress_cpu_share(cluster, crowd, seconds):
    """The broker's share of a core while each job reports its progress once a second."""
    used = cluster.broker.processor_time()
    begun = time.monotonic()
    for second in range(seconds):
        for at, (worker, runs) in enumerate(crowd):
            due = begun + second + at / len(crowd)
            while (left := due - time.monotonic()) > 0:
                worker.receive(left)
            worker.send("PROGRESS", ids=list(runs), runs=list(runs.values()),
                        done=[second + 1] * len(runs), totals=[seconds] * len(runs))
        drain_messages(crowd)
    return (cluster.broker.processor_time() - used) / (time.monotonic() - begun)


def send_checkpoints(worker, runs, number):
    ids = list(runs)[:CHECKPOINTS]
    value = b"\xcf" + number.to_bytes(8, "big")
    worker.send("CHECKPOINT", ids=ids, runs=[runs[job] for job in ids], numbers=[number] * len(ids),
                lengths=[len(value)] * len(ids), values=value * len(ids))


def measure_checkpoints(crowd, seconds):
    """Checkpoints a second that the broker has acknowledged."""
    stored = 0
    number = dict.fromkeys(range(len(crowd)), 0)
    begun = time.monotonic()
    for at, (worker, runs) in enumerate(crowd):
        for _ in range(ON_THE_WAY):
            number[at] += 1
            send_checkpoints(worker, runs, number[at])
    while time.monotonic() < begun + seconds:
        for at, (worker, runs) in enumerate(crowd):
            while message := worker.receive(0):
                if message.symbol == "CHECKPOINT_ACK":
                    stored += len(message.ids)
                    number[at] += 1
                    send_checkpoints(worker, runs, number[at])
    return stored / (time.monotonic() - begun)


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n\n")[0])
    parser.add_argument("programs", help="the folder of musterd")
    parser.add_argument("--jobs", type=int, default=10000)
    parser.add_argument("--workers", type=int, default=100)
    parser.add_argument("--seconds", type=int, default=10)
    args = parser.parse_args()
    os.environ["MUSTER_BIN"] = args.programs
    cluster = Cluster()
    cluster.settings = {"lease": "60s"}
    cluster.data = pathlib.Path(tempfile.mkdtemp(prefix="reports-", dir=args.programs)) / "data"
    try:
        cluster.start_broker()
        crowd = start_workers_with_jobs(cluster, args.jobs, args.workers)
        share = measure_progress_cpu_share(cluster, crowd, args.seconds)
        print(f"{args.jobs} jobs on {args.workers} workers, progress each second: "
              f"{share:.1%} of a core in the broker", flush=True)
        print(f"checkpoints: {measure_checkpoints(crowd, args.seconds):,.0f}/s stored")
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
