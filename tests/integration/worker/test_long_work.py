"""Counting handlers, workers and the broker get kill -9 at random moments. Every step must be done,
no checkpoint may go backwards, and at most a second of the work done while worker and broker were
connected may be repeated. MUSTER_KILLS sets the number of kills, and MUSTER_SEED repeats an earlier
run."""
import collections
import contextlib
import dataclasses
import datetime
import os
import random
import shlex
import signal
import time
import unittest

from lib.cluster import HANDLERS, Case
from lib.kills import choose_seed
from lib.main import main
from lib.programs import let_time_pass, wait_for

KILLS = 10
JOBS, WORKERS = 3, 2
STEP = 0.5    # seconds allowed for one step and the commit of its checkpoint
AGAIN = 1.0   # seconds of work that may be lost while all are connected
PARTS = ("handler", "worker", "broker")
KINDS = {"count": f"exec /usr/bin/python3 -B {shlex.quote(str(HANDLERS))}/count.py"}


@dataclasses.dataclass
class Run:
    token: str
    begun_at: int  # the checkpoint from which the run started
    seconds: float
    quiet: float  # like `seconds`, but without the time that processes waited for a processor
    worker: str
    pid: int
    steps: list = dataclasses.field(default_factory=list)  # (number, time when done, quiet time)

    def repeated_work(self, checkpoint, connected):
        """Returns what a run from this checkpoint repeats of this run: the number of steps, their
        seconds while connected, and their total quiet seconds."""
        count, seconds, quiet = 0, 0.0, 0.0
        before, quiet_before = self.seconds, self.quiet
        for number, after, quiet_after in self.steps:
            if number > checkpoint:
                count += 1
                quiet += quiet_after - quiet_before
                for begin, end in connected:
                    seconds += max(0, min(after, end) - max(before, begin))
            before, quiet_before = after, quiet_after
        return count, seconds, quiet


class LongWork(Case):
    # A worker that holds jobs reconnects within 2 s.
    settings = {"restart-grace": "4s"}

    def setUp(self):
        super().setUp()
        self.random = random.Random(choose_seed())
        self.workers, self.started = [], 0
        self.outages = []  # when the broker was killed
        self.hit = set()   # tokens of runs whose handler alone was killed
        self.dead = set()  # names of workers and tokens of runs that were killed
        self.stored = collections.Counter()
        self.found, self.by_token = collections.defaultdict(list), {}
        self.lines_read = 0

    def start_worker(self):
        self.started += 1
        self.workers.append(self.cluster.start_worker(kinds=KINDS, name=f"w{self.started}",
                                                      slots=JOBS - 1, wait=False))

    def read_runs(self):
        """Returns {job: its runs}, from the handlers' log."""
        for what, token, number, seconds, quiet, *more in self.cluster.handled()[self.lines_read:]:
            self.lines_read += 1
            if what == "start":
                run = Run(token, int(number), float(seconds), float(quiet), more[0], int(more[1]))
                self.by_token[token] = run
                self.found[token.partition(".")[0]].append(run)
            else:
                self.by_token[token].steps.append((int(number), float(seconds), float(quiet)))
        return self.found

    def wait_all_advance(self, since):
        """Waits until each job has done a step after the time `since`."""
        def runs_if_all_advanced():
            runs = self.read_runs()
            late = [job for job in self.jobs
                    if not runs[job] or not runs[job][-1].steps
                    or runs[job][-1].steps[-1][1] <= since
                    or {runs[job][-1].worker, runs[job][-1].token} & self.dead]
            return None if late else runs
        return wait_for(runs_if_all_advanced,
                        lambda: f"all go on: {[self.show(job) for job in self.jobs]}", 60)

    # ---- kills ----

    def kill_handler(self, runs):
        run = runs[self.random.choice(self.jobs)][-1]
        # The handler's worker may have been killed just before.
        with contextlib.suppress(ProcessLookupError):
            os.kill(run.pid, signal.SIGKILL)
            self.hit.add(run.token)
            self.dead.add(run.token)

    def kill_worker(self, _):
        self.hit.clear()  # Checkpoints that the worker has not sent yet are lost with it.
        worker = self.workers.pop(self.random.randrange(WORKERS))
        self.dead.add(worker.name)
        worker.kill()
        self.start_worker()

    def kill_broker(self, _):
        self.outages.append(time.time())
        self.cluster.broker.kill()
        if self.random.random() < 0.3:
            let_time_pass(self.random.uniform(0, 0.5), "a short outage of the broker")
        self.cluster.start_broker()

    def check_checkpoints_never_regress(self):
        """Checks that the checkpoints that `muster show` prints never go backwards."""
        for job in self.jobs:
            stored = self.show(job)["checkpoint"] or 0
            self.assertGreaterEqual(stored, self.stored[job])
            self.stored[job] = stored

    def test_kills(self):
        for _ in range(WORKERS):
            self.start_worker()
        self.jobs = [self.submit("count", "--backoff", "fixed:100ms") for _ in range(JOBS)]
        left = int(os.environ.get("MUSTER_KILLS") or KILLS)
        counted = collections.Counter()
        while left:
            runs = self.wait_all_advance(time.time())
            self.check_rework_after_handler_kills(runs)
            self.check_checkpoints_never_regress()
            let_time_pass(self.random.uniform(0, 2), "the kills come at a random moment")
            blow = self.random.sample(PARTS, min(left, self.random.choice((1, 1, 2))))
            for part in blow:
                getattr(self, f"kill_{part}")(runs)
                let_time_pass(self.random.uniform(0, 0.2), "a second kill may hit the recovery")
            counted.update(blow)
            left -= len(blow)
        self.check_rework_after_handler_kills(self.wait_all_advance(time.time()))
        self.cluster.open_gate()
        ends = {job: self.wait_state(job, "completed")["result"] for job in self.jobs}
        self.check_steps_done_and_rework(ends, counted)

    # ---- checks ----

    def check_rework_after_handler_kills(self, runs):
        """Checks that killing only a handler repeats at most the step that it was doing."""
        for job in self.jobs:
            for run, following in zip(runs[job], runs[job][1:]):
                if run.token in self.hit:
                    self.assertLessEqual(run.repeated_work(following.begun_at, [])[0], 1,
                                         (run, following))
        self.hit.clear()

    def connected_intervals(self, run):
        """Returns the intervals (from, to) in which this run's worker was connected."""
        log = (self.cluster.folder / f"{run.worker}.log").read_text()
        back = [datetime.datetime.fromisoformat(line.split()[0].replace("Z", "+00:00")).timestamp()
                for line in log.splitlines() if " connected to " in line]
        begin, found = run.seconds, []
        for outage in self.outages:
            if outage < run.seconds:
                continue
            if begin is not None and outage > begin:
                found.append((begin, outage))
            begin = next((when for when in back if when > outage), None)
        return found + [(begin, float("inf"))] if begin is not None else found

    def check_steps_done_and_rework(self, ends, counted):
        worst, steps = (0, 0), 0
        for job, runs in self.read_runs().items():
            done = [number for run in runs for number, *_ in run.steps]
            # A killed run may have got further than the last run had when the gate opened.
            self.assertLessEqual(set(range(1, ends[job] + 1)), set(done))
            begins = [run.begun_at for run in runs]
            self.assertEqual(begins, sorted(begins))
            steps += len(done) - len(set(done))
            for run, following in zip(runs, runs[1:]):
                _, seconds, quiet = run.repeated_work(following.begun_at,
                                                      self.connected_intervals(run))
                worst = max(worst, (seconds, quiet))
                self.assertLess(min(seconds, quiet), AGAIN + STEP, (run, following))
        print(f"{dict(counted)} kills; {sum(ends.values())} steps, {steps} of them again; at most "
              f"{worst[0]:.2f} s of connected work at once, {max(0, worst[1]):.2f} s of it without "
              "waiting for a processor", flush=True)


if __name__ == "__main__":
    unittest.TestCase.maxDiff = None
    main()
