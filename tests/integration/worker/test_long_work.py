"""Handlers that count, and workers and the broker, are killed by kill -9 at random moments: every
step is done, no checkpoint runs backwards, and of what was done while worker and broker were
connected no more than a second is done again.

MUSTER_KILLS: how many kills; MUSTER_SEED: the moments of another run.
"""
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
from lib.main import main
from lib.programs import wait_for

KILLS = 10
JOBS, WORKERS = 3, 2
STEP = 0.5    # seconds that one may take, and the commit of a checkpoint
AGAIN = 1.0   # seconds of work that may be lost while all are connected
PARTS = ("handler", "worker", "broker")
KINDS = {"count": f"exec /usr/bin/python3 -B {shlex.quote(str(HANDLERS))}/count.py"}


@dataclasses.dataclass
class Run:
    token: str
    begun_at: int  # its checkpoint
    seconds: float
    quiet: float  # the same without the time in which processes waited for a processor
    worker: str
    pid: int
    steps: list = dataclasses.field(default_factory=list)  # (number, when it was done, quiet)

    def again(self, checkpoint, connected):
        """What a run from this checkpoint repeats: (steps, seconds of them while connected, and
        quiet ones of all)."""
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
    # A worker that holds jobs is back within 2 s.
    settings = {"restart-grace": "4s"}

    def setUp(self):
        super().setUp()
        seed = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
        print(f"MUSTER_SEED={seed}", flush=True)
        self.random = random.Random(seed)
        self.workers, self.started = [], 0
        self.outages = []  # when the broker was killed
        self.hit = set()   # tokens of runs whose handler alone was killed
        self.dead = set()  # names of workers and tokens of runs that were killed
        self.stored = collections.Counter()
        self.found, self.by_token = collections.defaultdict(list), {}
        self.notes = open(self.cluster.handler_log, encoding="ascii")
        self.addCleanup(self.notes.close)

    def start_worker(self):
        self.started += 1
        self.workers.append(self.cluster.start_worker(kinds=KINDS, name=f"w{self.started}",
                                                      slots=JOBS - 1, wait=False))

    def runs(self):
        """{job: its runs}, from what the handlers noted."""
        for line in self.notes:  # what is new
            what, token, number, seconds, quiet, *more = line.split()
            if what == "start":
                run = Run(token, int(number), float(seconds), float(quiet), more[0], int(more[1]))
                self.by_token[token] = run
                self.found[token.partition(".")[0]].append(run)
            else:
                self.by_token[token].steps.append((int(number), float(seconds), float(quiet)))
        return self.found

    def wait_moving(self, since):
        """Until each job has done a step since then."""
        def moving():
            runs = self.runs()
            late = [job for job in self.jobs
                    if not runs[job] or not runs[job][-1].steps
                    or runs[job][-1].steps[-1][1] <= since
                    or {runs[job][-1].worker, runs[job][-1].token} & self.dead]
            return None if late else runs
        return wait_for(moving, lambda: f"all go on: {[self.show(job) for job in self.jobs]}", 60)

    # ---- kills ----

    def kill_handler(self, runs):
        run = runs[self.random.choice(self.jobs)][-1]
        with contextlib.suppress(ProcessLookupError):  # its worker was killed just before
            os.kill(run.pid, signal.SIGKILL)
            self.hit.add(run.token)
            self.dead.add(run.token)

    def kill_worker(self, _):
        self.hit.clear()  # what it had not told yet is lost with it
        worker = self.workers.pop(self.random.randrange(WORKERS))
        self.dead.add(worker.name)
        worker.kill()
        self.start_worker()

    def kill_broker(self, _):
        self.outages.append(time.time())
        self.cluster.broker.kill()
        if self.random.random() < 0.3:
            self.pause(0.5)
        self.cluster.start_broker()

    def pause(self, most):
        until = time.monotonic() + self.random.uniform(0, most)
        wait_for(lambda: time.monotonic() > until, "time")

    def look(self):
        """What people see never runs backwards either."""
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
            runs = self.wait_moving(time.time())
            self.judge_hits(runs)
            self.look()
            self.pause(2)
            blow = self.random.sample(PARTS, min(left, self.random.choice((1, 1, 2))))
            for part in blow:
                getattr(self, f"kill_{part}")(runs)
                self.pause(0.2)
            counted.update(blow)
            left -= len(blow)
        self.judge_hits(self.wait_moving(time.time()))
        self.cluster.open_gate()
        ends = {job: self.wait_state(job, "completed")["result"] for job in self.jobs}
        self.judge(ends, counted)

    # ---- judging ----

    def judge_hits(self, runs):
        """A handler's end alone costs no step but the one that it was just doing."""
        for job in self.jobs:
            for run, following in zip(runs[job], runs[job][1:]):
                if run.token in self.hit:
                    self.assertLessEqual(run.again(following.begun_at, [])[0], 1, (run, following))
        self.hit.clear()

    def connected(self, run):
        """[from, to] of the times in which its worker was connected."""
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

    def judge(self, ends, counted):
        worst, steps = (0, 0), 0
        for job, runs in self.runs().items():
            done = [number for run in runs for number, *_ in run.steps]
            # Killed runs may have been further than the last one was when the gate opened.
            self.assertLessEqual(set(range(1, ends[job] + 1)), set(done))
            begins = [run.begun_at for run in runs]
            self.assertEqual(begins, sorted(begins))
            steps += len(done) - len(set(done))
            for run, following in zip(runs, runs[1:]):
                _, seconds, quiet = run.again(following.begun_at, self.connected(run))
                worst = max(worst, (seconds, quiet))
                self.assertLess(min(seconds, quiet), AGAIN + STEP, (run, following))
        print(f"{dict(counted)} kills; {sum(ends.values())} steps, {steps} of them again; at most "
              f"{worst[0]:.2f} s of connected work at once, {max(0, worst[1]):.2f} s of it without "
              "waiting for a processor", flush=True)


if __name__ == "__main__":
    unittest.TestCase.maxDiff = None
    main()
