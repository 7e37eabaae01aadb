"""A worker starts no job after its lease has expired, with any type of handler."""
import json
import os
import signal

from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import Program, bin_folder, preload, wait_for
from lib.relay import Link

# Each handler runs the kind that is its key here, and logs the ID of every job that it starts.
HANDLERS = {"exec": '--exec=exec=exec sh "$HANDLERS/work.sh"',
            "echo": '--serve=echo=exec /usr/bin/python3 "$HANDLERS/serve.py"',
            "app": '--app=exec /usr/bin/python3 -IS "$HANDLERS/app.py"'}


class Workers(Case):
    def start_workers(self, environment: dict[str, str]) -> list[Program]:
        hello = {"hello": 1, "slots": 4, "kinds": ["app"]}
        (self.cluster.folder / "hello.json").write_text(json.dumps(hello))
        command = [bin_folder() / "muster-worker", "--broker", self.cluster.endpoints["backend"]]
        workers = [self.cluster.start(kind, [*command, flag], environment)
                   for kind, flag in HANDLERS.items()]
        for worker in workers:
            worker.wait_ready(WORKER_READY)
            self.json("submit", worker.name, "--wait")
        return workers

    def count_starts(self, job: str) -> int:
        return sum(line[0] in ("start", "job") and line[1] == job
                   for line in self.cluster.handled())


class Suspended(Workers):
    def send_job_to_frozen_worker(self, worker: Program) -> str | None:
        """Freezes the worker, and returns a job that waits in its socket. Returns None if the
        broker suspected the worker before it sent the job."""
        self.json("submit", worker.name, "--wait")
        worker.signal(signal.SIGSTOP)
        job = self.submit(worker.name)
        wait_for(lambda: self.show(job)["state"] == "running"
                 or self.show(job)["waits"]["reason"] == "no_worker", "a decision")
        if self.show(job)["state"] == "running" or self.show(job)["attempts"]:
            return job
        worker.signal(signal.SIGCONT)
        return None

    def test_cancelled_meanwhile(self) -> None:
        workers = self.start_workers({})
        jobs = [wait_for(lambda worker=worker: self.send_job_to_frozen_worker(worker),
                         "a job at the worker")
                for worker in workers]
        wait_for(lambda: not self.json("workers"), "the end of the leases")
        self.json("cancel", *jobs)
        for worker in workers:
            worker.signal(signal.SIGCONT)
            self.json("submit", worker.name, "--wait")
        self.assertEqual([self.count_starts(job) for job in jobs], [0, 0, 0])


class MachineSleeps(Workers):
    # With such long times, waiting for a heartbeat cannot make the test pass.
    settings = {"heartbeat": "10m", "lease": "30m"}

    def test_jobs_are_returned_until_the_broker_answers(self) -> None:
        slept = self.cluster.folder / "slept"
        slept.touch()
        link = Link()
        self.addCleanup(link.close)
        self.cluster.endpoints["backend"] = link.to(self.cluster.endpoints["backend"])
        workers = self.start_workers(preload("sleep_clock", SLEEP_CLOCK=str(slept)))
        os.truncate(slept, 3600)
        link.up.stall()
        ids = [self.submit(worker.name) for worker in workers]
        wait_for(lambda: all("returning unstarted jobs" in worker.log()
                             for worker in workers), "the returns")
        self.assertEqual([self.count_starts(job) for job in ids], [0, 0, 0])
        link.up.resume()
        wait_for(lambda: all(self.show(job)["state"] == "completed" for job in ids), "the jobs")
        for job in map(self.show, ids):
            self.assertEqual((self.count_starts(job["id"]), job["failures"], job["losses"]),
                             (1, 0, 0))


if __name__ == "__main__":
    main()
