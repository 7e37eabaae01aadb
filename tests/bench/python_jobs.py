"""Both sides of `./run bench --language python`, for muster's library and for Celery:
python_jobs.py submit|work|deliver SETTINGS, the JSON that on_library.py writes."""
import json
import mmap
import os
import pathlib
import random
import signal
import sys
import time
import urllib.request
from typing import Any

SETTINGS = json.loads(sys.argv[2])
JOBS, WARM_UP, BATCH = SETTINGS["jobs"], SETTINGS["warmUp"], SETTINGS["batch"]
DATA = SETTINGS["order"] or "x" * (SETTINGS["payload"] - len('{"n":100000,"data":""}'))
RUNS = mmap.mmap(-1, WARM_UP + JOBS)  # shared, since Celery's pool is forked


def count_run(n: int, data: Any) -> None:
    RUNS[n] += 1


def count_run_after_gate(n: int, data: Any) -> None:
    while n >= WARM_UP and not os.path.exists(SETTINGS["gate"]):
        time.sleep(0.01)
    count_run(n, data)


def has_muster_completed(count: int) -> bool:
    with urllib.request.urlopen(os.environ["MUSTER_URL"] + "/v1/queues") as answer:
        return any(queue["completed"] >= count for queue in json.load(answer))


class Muster:
    def __init__(self) -> None:
        import muster
        groups = SETTINGS["groups"]
        options: dict[str, Any] = {"spool": "always"} if SETTINGS["spool"] else {}
        if groups:
            options["group_key"] = lambda args: f"tenant-{args['n'] % groups}"
        self.muster, self.job = muster, muster.job("empty", **options)(count_run)

    def submit(self, numbers: range) -> None:
        if BATCH == 1:
            self.job.submit(numbers[0], DATA)
        else:
            self.muster.submit_many(self.job.prepare(n, DATA) for n in numbers)

    def is_done(self, count: int) -> bool:
        return has_muster_completed(count)

    def work(self) -> None:
        print("working", flush=True)
        self.muster.work([self.job], slots=SETTINGS["slots"])


class Celery:
    """It stores no results, which is faster. Beside muster's library, it acknowledges a job after
    the run, as that does. Unchanged, it has its default settings on both brokers."""

    def __init__(self) -> None:
        import celery
        import redis
        port = SETTINGS.get("redis")
        self.redis = redis.Redis("127.0.0.1", port) if port else None
        self.app = celery.Celery(broker=f"redis://127.0.0.1:{port}" if port else "muster.broker://")
        self.app.conf.task_ignore_result = True
        if not SETTINGS["unchanged"]:
            self.app.conf.update(task_acks_late=True, worker_prefetch_multiplier=100)
        self.task = self.app.task(name="empty")(
            count_run_after_gate if SETTINGS["backlog"] else count_run)

    def submit(self, numbers: range) -> None:
        """Celery has no call for many jobs: a group, too, sends them one by one."""
        if BATCH == 1:
            self.task.delay(numbers[0], DATA)
            return
        with self.app.producer_or_acquire() as producer:
            for n in numbers:
                self.task.apply_async((n, DATA), producer=producer)

    def is_done(self, count: int) -> bool:
        if not self.redis:
            return has_muster_completed(count)
        return not self.redis.exists("celery", "unacked")

    def work(self) -> None:
        from celery.signals import worker_ready
        worker_ready.connect(lambda **_: os.write(1, b"working\n"), weak=False)
        self.app.worker_main(["--quiet", "worker", f"--concurrency={SETTINGS['slots']}",
                              "--without-gossip", "--without-mingle", "--without-heartbeat"])


def submit_and_wait(system: Any, numbers: range) -> None:
    """Submits these jobs, and returns when the server has stored all their ends."""
    for first in range(0, len(numbers), BATCH):
        system.submit(numbers[first:first + BATCH])
    wait_until_done(system, numbers.stop)


def wait_until_done(system: Any, count: int) -> None:
    while not system.is_done(count):
        time.sleep(0.01)


def print_and_await_reply(line: str) -> None:
    """Waits until on_library.py has read the processor times."""
    print(line, flush=True)
    sys.stdin.readline()


def time_jobs_to_completion(system: Any, numbers: range) -> dict[str, Any]:
    began = time.perf_counter()
    submit_and_wait(system, numbers)
    return {"jobs": JOBS, "seconds": time.perf_counter() - began}


def time_backlog(system: Any, numbers: range) -> dict[str, Any]:
    began = time.perf_counter()
    pathlib.Path(SETTINGS["gate"]).touch()
    wait_until_done(system, numbers.stop)
    return {"jobs": JOBS, "seconds": time.perf_counter() - began}


def time_submits_after_pauses(system: Any, numbers: range) -> dict[str, Any]:
    blocked_us = []
    for n in numbers:
        time.sleep(random.expovariate(1000 / SETTINGS["pauseMs"]))
        began = time.perf_counter()
        system.submit(range(n, n + 1))
        blocked_us.append((time.perf_counter() - began) * 1e6)
    return {"blocked_us": blocked_us}


def warm_up_and_measure(system: Any) -> None:
    submit_and_wait(system, range(WARM_UP))
    numbers = range(WARM_UP, WARM_UP + JOBS)
    if SETTINGS["backlog"]:
        system.submit(numbers)
    print_and_await_reply("warm")
    measure = time_backlog if SETTINGS["backlog"] else time_jobs_to_completion
    if SETTINGS["pauseMs"]:
        measure = time_submits_after_pauses
    print_and_await_reply(json.dumps(measure(system, numbers)))
    wait_until_done(system, WARM_UP + JOBS)


def deliver_spool(system: Any) -> None:
    system.muster.configure(spool_max_files=JOBS)
    signal.pause()


def work_and_save_tally(system: Any) -> None:
    try:
        system.work()
    finally:
        wrong = len(RUNS) - RUNS[:].count(1)
        pathlib.Path("tally.json").write_text(json.dumps({"wrong": wrong}))


if __name__ == "__main__":
    role = {"submit": warm_up_and_measure, "work": work_and_save_tally,
            "deliver": deliver_spool}[sys.argv[1]]
    role(Celery() if SETTINGS["system"] == "celery" or SETTINGS.get("unchanged") else Muster())
