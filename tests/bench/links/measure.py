"""Measures one cell for links.py, which starts it in namespaces of its own.

usage: MUSTER_BIN=DIR measure.py CELL LINK_WORKER FOLDER CONGESTION_CONTROL

Prints a line when the part that needs the most CPU time is over, and then the result as JSON."""
import dataclasses
import itertools
import json
import os
import pathlib
import sys
import time

import router
from cells import CELLS, SLOW_MBIT, Cell, Result
from lib import network, wire
from lib.cluster import READY
from lib.programs import Program, bin_folder, let_time_pass, wait_for
from lib.relay import Link

FRONTEND = "ipc:///run/frontend"
JOBS_PER_SUBMIT = 50
SUBMIT_BYTES = 250_000
SAMPLE_SECONDS = 0.1
SECONDS_BEFORE_DROP = 3
SECONDS_AFTER_DROP = 60
TIMEOUT_SECONDS = 150


class Measurement:
    """A broker with a backlog, and workers behind the router."""

    def __init__(self, cell: Cell, link_worker: str, folder: pathlib.Path) -> None:
        self.cell = cell
        self.folder = folder
        backend = self.start_broker()
        if cell.round_trip:  # Not every kernel has netem.
            backend = Link(round_trip=cell.round_trip).to(backend)
        self.client = wire.Client(FRONTEND).hello()
        self.submit_backlog()
        self.muster("pause", "default")
        self.workers = self.start_workers(link_worker, backend)

    def muster(self, *words: str) -> None:
        network.run(str(bin_folder() / "muster"), f"--broker={FRONTEND}", *words)

    def start_broker(self) -> str:
        """Returns the endpoint for workers."""
        command = [bin_folder() / "musterd", "--data=data", "--insecure", f"--frontend={FRONTEND}",
                   f"--backend=tcp://{router.BROKER_ADDRESS}:*", "--feed=ipc:///run/feed"]
        return Program("musterd", command, self.folder).wait_ready(READY)[2]

    def submit_backlog(self) -> None:
        args = "x" * self.cell.args_bytes
        step = min(JOBS_PER_SUBMIT, SUBMIT_BYTES // max(len(args), 1))
        for submitted in range(0, self.cell.jobs, step):
            answer = self.client.submit("work", [args] * min(step, self.cell.jobs - submitted))
            assert isinstance(answer, list), f"the broker refused jobs: {answer}"

    def start_workers(self, link_worker: str, backend: str) -> list[Program]:
        command = [*router.ON_WORKERS, link_worker, backend, self.cell.result_bytes,
                   self.cell.job_ms]
        library = {"LD_LIBRARY_PATH": str(bin_folder().parent)}
        workers = [Program(f"worker{number}", command, self.folder, library)
                   for number in range(self.cell.workers)]
        wait_for(lambda: len(self.client.ask("WORKERS")[0]) == len(workers), "all workers")
        return workers

    def count_jobs(self, state: str) -> int:
        [queue], _ = self.client.ask("QUEUES")
        return queue[state]

    def count_repeats(self) -> int:
        starts = [job for worker in self.workers for job in worker.out().split()]
        return len(starts) - len(set(starts))

    def watch(self, began: float, completed_before: int, seconds: float, mbit: int) -> Result:
        """Follows the completions until the backlog is done, or for at most this long."""
        completed = completed_before
        progress_times = [began]
        while completed < self.cell.jobs and time.monotonic() < began + seconds:
            let_time_pass(SAMPLE_SECONDS, "the interval between samples")
            if (count := self.count_jobs("completed")) > completed:
                completed = count
                progress_times.append(time.monotonic())
        ended = time.monotonic()
        pauses = [end - start for start, end in itertools.pairwise([*progress_times, ended])]
        jobs_per_s = (completed - completed_before) / (ended - began)
        job_bytes = self.cell.args_bytes + self.cell.result_bytes
        return Result(share=jobs_per_s * job_bytes / router.bytes_per_second(mbit),
                      jobs_per_s=jobs_per_s, longest_pause_s=max(pauses),
                      repeated=self.count_repeats(), parked=self.count_jobs("parked"),
                      reconnects=router.count_connections() - self.cell.workers)

    def run(self) -> Result:
        router.set_rate(self.cell.mbit)
        began = time.monotonic()
        self.muster("resume", "default")
        if self.cell.scenario != "drop":
            print("started", flush=True)
            return self.watch(began, 0, TIMEOUT_SECONDS, self.cell.mbit)
        let_time_pass(SECONDS_BEFORE_DROP, "TCP and muster adapt to the fast link")
        router.set_rate(SLOW_MBIT)
        print("dropped", flush=True)
        return self.watch(time.monotonic(), self.count_jobs("completed"), SECONDS_AFTER_DROP,
                          SLOW_MBIT)


def main() -> None:
    name, link_worker, folder, congestion_control = sys.argv[1:]
    [cell] = [cell for cell in CELLS if cell.name == name]
    if os.getpid() != 1:
        sys.exit("measure.py needs namespaces of its own; start it with ./run bench --links")
    router.create(congestion_control)
    result = Measurement(cell, link_worker, pathlib.Path(folder)).run()
    print(json.dumps(dataclasses.asdict(result)))


if __name__ == "__main__":
    main()
