"""Workers with too few file descriptors: jobs wait while others run, and fail only if none can."""
import os
import pathlib
import re
import resource
import signal

from lib import wire
from lib.cluster import WORKER_READY
from lib.main import main
from lib.programs import wait_for
from lib.serve import SERVE, Served

EMFILE = "(Too many open files|No file descriptors available)"  # The wording of glibc, and of musl.


class FewDescriptors(Served):
    def limit_descriptors(self, worker, room):
        """Limits the worker to `room` more descriptors than it has open now. Returns the former
        limits."""
        used = {int(path.name) for path in pathlib.Path(f"/proc/{worker.pid}/fd").iterdir()}
        before = resource.prlimit(worker.pid, resource.RLIMIT_NOFILE)
        limit = sorted(set(range(1000)) - used)[room]
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, (limit, before[1]))
        return before

    def start_and_await_handlers(self, slots):
        worker = self.start_serve_worker(slots=slots)
        wait_for(lambda: worker.log().count("child is here") == slots, "all have started")
        return worker

    def check_jobs_released_then_complete(self, worker):
        ids = [wire.id_text(job) for job in self.cluster.client().submit("gate", [None] * 30)]
        wait_for(lambda: any(attempt["outcome"] == "released" and not attempt["code"]
                             for job in ids for attempt in self.json("show", job)["attempts"]),
                 "a job goes back, and the host is not blamed")
        self.cluster.open_gate()
        self.muster("wait", *ids)
        self.assertEqual(self.json("stats")["failed"], 0)
        self.assertRegex(worker.log(), f"cannot run any more concurrent jobs right now: {EMFILE}")

    def start_with_fd_limit(self, limit, commands, slots):
        flags = [f"--serve={SERVE}", *(f"--serve=k{n}{SERVE[1:]} {n}" for n in range(1, commands))]
        command = self.cluster.worker_command(*flags, name="w", slots=slots)
        worker = self.cluster.start("w", ["prlimit", f"--nofile={limit}", *command])
        worker.wait_ready(WORKER_READY)
        return worker

    def test_just_enough_for_many_commands(self):
        worker = self.start_with_fd_limit(64, commands=8, slots=1)
        wait_for(lambda: len(self.started_pids()) == 8, "all start before any job")
        self.assertEqual(self.run_job("echo", 1)["result"], 1)
        self.assertNotIn("warn", worker.log())

    def test_the_warning_counts_the_commands(self):
        worker = self.start_with_fd_limit(64, commands=8, slots=4)
        wait_for(lambda: "4 slots need about 156 file descriptors" in worker.log(), "it is told")

    def test_none_left(self):
        worker = self.start_serve_worker()
        child = self.ask_handler_pid()
        before = self.limit_descriptors(worker, 0)
        os.kill(child, signal.SIGKILL)
        wait_for(lambda: re.search(EMFILE, worker.log()), "it is told")
        self.assertRegex(" ".join(self.run_failing_job("echo")[:2]),
                         f"^cannot_start the command could not be started: {EMFILE}$")
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, before)
        self.assertEqual(self.run_job("echo", 1)["result"], 1)
        self.assertEqual(worker.log().count("cannot be started here"), 1)

    def test_too_few_from_the_start(self):
        """Idle children do not use up the descriptors that the worker needs to connect and to run
        jobs."""
        self.check_jobs_released_then_complete(self.start_with_fd_limit(50, commands=1, slots=16))

    def test_too_few_for_the_jobs(self):
        worker = self.start_and_await_handlers(6)
        self.limit_descriptors(worker, 3)
        self.check_jobs_released_then_complete(worker)

    def test_too_few_to_restart_the_children(self):
        worker = self.start_and_await_handlers(8)
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, (40, 40))
        for child in self.started_pids():
            os.kill(child, signal.SIGKILL)
        wait_for(lambda: len(self.started_pids()) > 8 and re.search(EMFILE, worker.log()),
                 "only some start again")
        self.check_jobs_released_then_complete(worker)

    def test_too_few_for_commands_of_exec(self):
        worker = self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'},
                                           slots=8)
        self.limit_descriptors(worker, 24)
        self.check_jobs_released_then_complete(worker)


if __name__ == "__main__":
    main()
