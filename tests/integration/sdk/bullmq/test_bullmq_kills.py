"""Takes BullMQ's jobs through kills of the application, its child and the broker."""
import collections
import contextlib
import os
import signal

from lib.bullmq import STALLED, BullmqCase
from lib.kills import KILLS, Kills
from lib.main import main
from lib.programs import alive, wait_for

ROUND = 20
# A lost job may return just in time for the next kill. By default, BullMQ would then fail it.
OPTIONS = {"concurrency": 8, "maxStalledCount": KILLS}
TARGETS = ["broker", "child", "application", "process tree", "broker and application"]
ADD = """await queue.addBulk([...Array(%d).keys()].map((n) => n + %d).map((data) =>
    ({ name: "gated", data, opts: { jobId: `job-${data}` } })))"""


class Killed(Kills, BullmqCase):
    def setUp(self):
        super().setUp()
        self.limit_silence_to_the_lease()

    def kill(self, number, application):
        """Returns the application that runs afterwards."""
        child = wait_for(lambda: self.children(application), "the child has joined")
        self.processes |= set(application.tree())
        target = TARGETS[number % len(TARGETS)]
        victims = {
            "broker": [],
            "child": child,
            "application": [application.pid],
            "process tree": application.tree(),
            "broker and application": [application.pid],
        }

        if target == "broker and application":
            self.cluster.broker.kill()
        for pid in victims[target]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if target in ("broker", "broker and application"):
            self.kill_and_replace_broker()

        if target in ("broker", "child"):
            return application
        return self.start_worker(OPTIONS)

    def await_job_at_gate(self, gate, application):
        """Any of the jobs that wait will do. A given one may have gone to a killed process, and
        find every slot taken by the later ones when it returns."""
        def is_waiting(job, pid):
            return pid == application.pid and int(job.removeprefix("job-")) >= gate.stat().st_size

        wait_for(lambda: any(is_waiting(*note) for note in self.notes("started")),
                 "a job waits at the gate", 90)

    def test_no_job_is_lost_and_no_process_stays(self):
        gate = self.folder / "gate"  # job n waits while the file has at most n bytes
        gate.touch()
        self.processes = set()
        application = self.start_worker(OPTIONS)
        for number in range(KILLS):
            first = ROUND * number
            os.truncate(gate, first + self.chance.randrange(ROUND))
            self.evaluate(ADD % (ROUND, first))
            self.await_job_at_gate(gate, application)
            application = self.kill(number, application)
        os.truncate(gate, ROUND * KILLS)
        wait_for(lambda: self.get("/v1/queues")[-1]["completed"] == ROUND * KILLS,
                 lambda: self.get("/v1/queues"), 120)
        self.processes |= set(application.tree())
        self.assertEqual(application.stop(), 0)
        wait_for(lambda: not any(map(alive, self.processes)), "no process stays", 60)
        self.evaluate(ADD % (ROUND * KILLS, 0))  # each ID still belongs to its job
        jobs = self.evaluate("return (await queue.getJobs()).map((j) => [j.id, j.returnvalue])")
        self.assertEqual(sorted(jobs), sorted([f"job-{n}", n] for n in range(ROUND * KILLS)))
        completions = collections.Counter(job for job, in self.notes("completed"))
        self.assertEqual(max(completions.values()), 1)
        print(f"{len(self.notes('started'))} runs of {len(jobs)} jobs")
        self.verify_backup("backup")

    def test_by_default_a_job_outlives_one_kill_of_its_application_but_not_two(self):
        (self.folder / "gate").touch()
        self.evaluate('await queue.add("gated", 0, { jobId: "g", attempts: 9 })')
        application = self.start_worker()
        for runs in 1, 2:
            self.await_notes("started", runs)
            application.signal_tree(signal.SIGKILL)
            application = self.start_worker()
        self.assertEqual(self.await_notes("failed"), [["g", STALLED]])
        self.assertEqual(len(self.notes("started")), 2)

    def test_a_job_that_kills_its_process_is_parked_despite_a_high_max_stalled_count(self):
        self.evaluate('await queue.add("fatal", {}, { jobId: "f", attempts: 9 })')
        application = self.start_worker({"maxStalledCount": 9})

        def is_parked():
            nonlocal application
            if not application.alive():
                application = self.start_worker({"maxStalledCount": 9})
            return self.get("/v1/jobs?state=parked")["jobs"]

        self.assertEqual(wait_for(is_parked, "it is parked", 120)[0]["error"]["code"], "lost")
        self.assertEqual(len(self.notes("started")), 3)
        failed = self.evaluate('const job = await queue.getJob("f");'
                               "return [await job.getState(),"
                               "        job.stalledCounter, job.failedReason]")
        self.assertEqual(failed, ["failed", 3, STALLED])


if __name__ == "__main__":
    main()
