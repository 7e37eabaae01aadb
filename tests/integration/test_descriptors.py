"""Workers with too few file descriptors: jobs wait while others run, and fail only if none can."""
import os
import pathlib
import resource
import signal

from lib import wire
from lib.cluster import WORKER_READY
from lib.main import main
from lib.programs import wait_for
from lib.serve import SERVE, Served


class FewDescriptors(Served):
    def leave_room(self, worker, room):
        """Allows it `room` more descriptors than it has open now. Returns the former limits."""
        used = {int(path.name) for path in pathlib.Path(f"/proc/{worker.pid}/fd").iterdir()}
        before = resource.prlimit(worker.pid, resource.RLIMIT_NOFILE)
        limit = sorted(set(range(1000)) - used)[room]
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, (limit, before[1]))
        return before

    def start_all(self, slots):
        worker = self.start(slots=slots)
        wait_for(lambda: worker.log().count("child is here") == slots, "all have started")
        return worker

    def check_that_jobs_wait(self, worker):
        ids = [wire.id_text(job) for job in self.cluster.client().submit("gate", [None] * 30)]
        wait_for(lambda: any(self.json("show", job)["attempts"] for job in ids),
                 "a job finds no room")
        self.cluster.open_gate()
        self.muster("wait", *ids)
        self.assertEqual(self.json("stats")["failed"], 0)
        self.assertIn("cannot run more jobs at once now: Too many open files", worker.log())

    def test_none_left(self):
        worker = self.start()
        child = self.pid()
        before = self.leave_room(worker, 0)
        os.kill(child, signal.SIGKILL)
        wait_for(lambda: "Too many open files" in worker.log(), "it is told")
        self.assertEqual(self.failed("echo")[:2],
                         ("cannot_start", "the command could not be started: Too many open files"))
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, before)
        self.assertEqual(self.done("echo", 1)["result"], 1)
        self.assertEqual(worker.log().count("cannot be started here"), 1)

    def test_too_few_from_the_start(self):
        """Idle children do not take those that the worker needs to connect and to run jobs."""
        command = self.cluster.worker_command(f"--serve={SERVE}", name="w", slots=16)
        worker = self.cluster.start("w", ["prlimit", "--nofile=50", *command])
        worker.wait_ready(WORKER_READY)
        self.check_that_jobs_wait(worker)

    def test_too_few_for_the_jobs(self):
        worker = self.start_all(6)
        self.leave_room(worker, 3)
        self.check_that_jobs_wait(worker)

    def test_too_few_to_restart_the_children(self):
        worker = self.start_all(8)
        resource.prlimit(worker.pid, resource.RLIMIT_NOFILE, (40, 40))
        for child in self.starts():
            os.kill(child, signal.SIGKILL)
        wait_for(lambda: len(self.starts()) > 8 and "Too many open files" in worker.log(),
                 "only some start again")
        self.check_that_jobs_wait(worker)

    def test_too_few_for_commands_of_exec(self):
        worker = self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'},
                                           slots=8)
        self.leave_room(worker, 24)
        self.check_that_jobs_wait(worker)


if __name__ == "__main__":
    main()
