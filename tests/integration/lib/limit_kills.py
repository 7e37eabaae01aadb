"""The kill test of limits, which runs on each store."""
import collections
import dataclasses
import itertools
import json
import math

from lib.kills import KILLS, UNFINISHED, Kills
from lib.programs import wait_for

BACKLOG = 8  # how many unfinished jobs each queue has at a kill
BURST = 2
TICK_S = 0.01  # the resolution of the handlers' clock


@dataclasses.dataclass(frozen=True)
class Load:
    """The limits of one queue, which has one kind of the same name. With groups, the limits apply
    to each group."""
    concurrency: int
    rate: int = 0
    scope: tuple = ()  # flags for `muster limit set`; empty if the jobs' options set the limit
    groups: int = 0
    options: tuple = ()


LOADS = {
    "capped": Load(3, scope=("--queue=capped",)),
    "paced": Load(2, rate=5, scope=("--kind=paced",)),
    "tenants": Load(2, rate=4, scope=("--queue=tenants", "--each-group"), groups=2),
    "events": Load(1, groups=2, options=("--ordered",)),
    "index": Load(1, groups=2, options=("--debounce=100ms",)),
}


@dataclasses.dataclass
class Run:
    job: str
    queue: str
    group: str
    number: int
    seconds: float
    start: int  # the number of the log line at which the run started
    end: int | None = None  # None if the run was killed
    completed: bool = False
    lost: bool = False  # The run was killed or its result did not count, so the job ran again.


def parse_runs(lines):
    runs, last = {}, {}
    for at, (what, token, *words) in enumerate(lines):
        if what == "start":
            job, queue, group, number, seconds = words
            runs[token] = Run(job, queue, group, int(number), float(seconds), at)
            if job in last and (last[job].end is None or last[job].completed):
                last[job].lost = True
            last[job] = runs[token]
        else:
            runs[token].end, runs[token].completed = at, words == ["0"]
    return list(runs.values())


def peak_concurrency(runs):
    """Returns the peak number of concurrent runs. Lost runs are left out, because limits count only
    runs whose lease holds."""
    steps = [step for run in runs if not run.lost for step in ((run.start, 1), (run.end, -1))]
    return max(itertools.accumulate(change for _, change in sorted(steps)))


def peak_excess_over_rate(runs, rate):
    """Returns how far the starts exceeded the rate: the maximum, over all intervals t, of the
    number of starts minus rate * t."""
    behind, most = math.inf, 0
    for count, seconds in enumerate(sorted(run.seconds for run in runs)):
        behind = min(behind, count - rate * seconds)
        most = max(most, count + 1 - rate * (seconds + TICK_S) - behind)
    return most


class LimitKills(Kills):
    def start_worker(self):
        kinds = dict.fromkeys(LOADS, 'exec sh "$HANDLERS/timed.sh"')
        return self.cluster.start_worker(kinds=kinds, queues=LOADS, slots=8,
                                         name=f"w{self.cluster.started}")

    def refill_queues(self):
        """Submits jobs until each queue has its backlog, and records their numbers by queue and
        group."""
        done = {(run.queue, run.number) for run in parse_runs(self.cluster.handled())
                if run.completed}
        for queue, load in LOADS.items():
            left = sum((queue, number) not in done for (name, _), numbers in self.submitted.items()
                       if name == queue for number in numbers)
            key, lines = "unique_key" if queue == "index" else "group_key", []
            for _ in range(BACKLOG - (0 if queue == "index" else left)):
                number = next(self.numbers)
                group = f"g{self.chance.randrange(load.groups)}" if load.groups else "-"
                self.submitted[queue, group].append(number)
                lines.append(json.dumps({"args": number, **({key: group} if load.groups else {})}))
            if lines:
                self.muster("submit", queue, f"--queue={queue}", "--backoff=fixed:200ms",
                            *load.options, "--file=-", stdin="\n".join(lines))

    def retry_parked_and_poll_end(self):
        """Returns whether all jobs have completed. Retries those that their third loss has parked,
        because an ordered one would hold up its group."""
        queues = self.client.ask("QUEUES")[0]
        if any(queue["parked"] for queue in queues):
            self.muster("parked", "retry", "--all")
        return not any(queue[state] for queue in queues for state in UNFINISHED)

    def submit_while_killing_processes(self):
        workers = [self.start_worker() for _ in range(2)]
        for victim in itertools.islice(itertools.cycle([0, None, 1, None]), KILLS):
            self.refill_queues()
            lines = len(self.cluster.handled()) + self.chance.randrange(1, 20)
            wait_for(lambda lines=lines: len(self.cluster.handled()) >= lines
                     or self.retry_parked_and_poll_end(), "handlers go on", 60)
            if victim is None:
                self.kill_and_replace_broker()
            else:
                workers[victim].kill()
                workers[victim] = self.start_worker()

    def check_runs_obey_limit(self, load, runs, submitted):
        """Checks the runs that fall under one limit."""
        self.assertLessEqual(peak_concurrency(runs), load.concurrency)
        # Runs that were handed out may log their start late, so the bound allows for them.
        if load.rate:
            self.assertLessEqual(peak_excess_over_rate(runs, load.rate), BURST + load.concurrency)
        completed = [run.number for run in runs if run.completed and not run.lost]
        if runs[0].queue == "index":
            self.assertEqual(completed[-1], submitted[-1], "the last change was missed")
        else:
            self.assertEqual(sorted(completed), submitted)
        if load.concurrency == 1:
            started = [run.number for run in runs if not run.lost]
            self.assertEqual(started, sorted(started))

    def test_kills(self):
        self.numbers = itertools.count(1)
        self.submitted = collections.defaultdict(list)
        for load in LOADS.values():
            rate = [f"--rate={load.rate}/s", f"--burst={BURST}"] if load.rate else []
            if load.scope:
                self.muster("limit", "set", *load.scope, f"--concurrency={load.concurrency}", *rate)
        self.submit_while_killing_processes()
        self.verify_backup("blocked")
        wait_for(self.retry_parked_and_poll_end,
                 lambda: f"all jobs completed: {self.json('queues')}", 120)
        runs = parse_runs(self.cluster.handled())
        for (queue, group), submitted in sorted(self.submitted.items()):
            own = [run for run in runs if (run.queue, run.group) == (queue, group)]
            print(f"{queue} {group}: {len(submitted)} submits, {len(own)} runs,"
                  f" {sum(run.lost for run in own)} lost, at most {peak_concurrency(own)} at once")
            with self.subTest(queue=queue, group=group):
                self.check_runs_obey_limit(LOADS[queue], own, submitted)
        for queue in LOADS:
            self.assertEqual([group for group in self.json("groups", queue)
                              if group["active"] or group["blocked"]], [])
        self.verify_backup("ended")
