"""The kill test of batches, which runs on each store."""
import collections
import itertools
import json
import math
import os
import subprocess
from collections.abc import Iterator

from lib import wire
from lib.kills import KILLS, UNFINISHED, Kills
from lib.programs import bin_folder, wait_for

ORDERS = int(os.environ.get("MUSTER_BATCHES") or 2 * KILLS) // 2  # Each order has two batches.
DELETE = 2  # the action of a PARKED message that deletes jobs
MEMBERS = (["one"], ["one", "doomed"], ["one", "grow"], ["one", "two", "flaky"], ["grow", "flaky"])


def pay_job_names(order: int) -> list[str]:
    return [f"{order}/pay/{name}" for name in MEMBERS[order % len(MEMBERS)]]


def job_lines_for_purchase(order: int) -> Iterator[str]:
    """Yields the job lines of one order: a batch that pays, then one that ships, and a callback of
    each kind."""
    pay, ship = f"{order}/pay", f"{order}/ship"
    jobs = {name: {"batch": pay, "max_attempts": 1 if name.endswith("doomed") else 25}
            for name in pay_job_names(order)}
    jobs[ship] = {"batch": ship, "after": [pay], "expect": len(jobs)}
    jobs[f"{order}/report"] = {"after": [ship]}
    jobs[f"{order}/clean"] = {"after": [pay], "run_if": "ended"}
    jobs[f"{order}/alarm"] = {"after": [pay, ship], "run_if": "failed"}
    for name, options in jobs.items():
        yield json.dumps({"args": name, "idempotency_key": name, **options}) + "\n"


class Log:
    """The handlers' log by job name: the job ID of each run, and the line numbers of the first
    start and the first end."""

    def __init__(self, lines: list[list[str]]) -> None:
        self.ids: dict[str, list[str]] = collections.defaultdict(list)
        self.start: dict[str, int] = {}
        self.end: dict[str, int] = {}
        for at, (what, name, word) in enumerate(lines):
            if what == "start":
                self.ids[name].append(word)
                self.start.setdefault(name, at)
            elif word == "0" or name.endswith("doomed"):
                self.end.setdefault(name, at)


class BatchKills(Kills):
    SUBMIT = ("submit", "step", "--backoff=fixed:100ms", "--file=-")

    def start_worker(self):
        environment = {"MUSTER": str(bin_folder() / "muster"),
                       "FRONTEND": self.cluster.endpoints["frontend"]}
        return self.cluster.start_worker(kinds={"step": 'exec sh "$HANDLERS/step.sh"'},
                                         name=f"w{self.cluster.started}", environment=environment)

    def count_submitted(self) -> int:
        return sum(queue[state] for queue in self.client.ask("QUEUES")[0]
                   for state in (*UNFINISHED, "completed", "cancelled"))

    def submit_while_killing_processes(self) -> None:
        """Kills a process in the middle of each file of jobs. A killed submitter starts again at
        line 1."""
        workers = [self.start_worker() for _ in range(2)]
        victims = itertools.cycle(["submitter", 0, "broker", "submitter", 1, "broker"])
        for turn, victim in zip(range(KILLS), victims):
            orders = range(ORDERS * turn // KILLS, ORDERS * (turn + 1) // KILLS)
            lines = [line for order in orders for line in job_lines_for_purchase(order)]
            cut = self.chance.randint(1, len(lines))
            enough = self.count_submitted() + self.chance.randint(1, cut)
            submitter = self.cluster.start_muster("submitter", *self.SUBMIT, stdin=subprocess.PIPE)
            with submitter.process.stdin as pipe:
                pipe.write("".join(lines[:cut]).encode())
                pipe.flush()
                wait_for(lambda enough=enough: self.count_submitted() >= enough, "the first lines",
                         60)
                if victim == "submitter":
                    submitter.kill()
                    self.muster(*self.SUBMIT, stdin="".join(lines))
                    continue
                if victim == "broker":
                    self.kill_and_replace_broker()
                else:
                    workers[victim].kill()
                    workers[victim] = self.start_worker()
                pipe.write("".join(lines[cut:]).encode())
            self.assertEqual(submitter.wait(60), 0, submitter.tail())

    def resolve_parked_and_poll_end(self) -> bool:
        """Returns whether all jobs have ended. Parked jobs that were meant to fail are deleted; the
        others were parked by their third loss, and are retried."""
        for job in self.client.all_jobs(state="parked"):
            if job["args"].endswith("doomed"):
                self.client.ask("PARKED", action=DELETE, ids=[wire.id_number(job["id"])])
            else:
                self.unlucky.add(int(job["args"].split("/")[0]))
                self.muster("parked", "retry", job["id"])
        return not any(queue[state] for queue in self.client.ask("QUEUES")[0]
                       for state in UNFINISHED)

    def check_callbacks_follow_members(self, order: int, log: Log) -> None:
        members = pay_job_names(order)
        members += [name + "n" for name in members if name.endswith("grow")]
        doomed = [name for name in members if name.endswith("doomed")]
        # The jobs that each callback waits for. None means that the callback must not run.
        waits = {"ship": None if doomed else members, "clean": members, "alarm": doomed or None,
                 "report": None if doomed else [f"{order}/ship"]}
        if order in self.unlucky:
            del waits["clean"], waits["alarm"]
        for step, before in waits.items():
            name = f"{order}/{step}"
            self.assertEqual(name in log.end, before is not None, f"whether {name} has run")
            self.assertEqual(name in log.start, before is not None, f"whether {name} has started")
            for other in before or []:
                # A doomed job has no end if its run was killed.
                if other not in doomed or other in log.end:
                    self.assertLess(log.end.get(other, math.inf), log.start[name],
                                    f"{name} went before the end of {other}")

    def check_no_needless_reruns(self, log: Log) -> None:
        """Checks that each name belongs to one job, which ran again only after a failure or a
        loss."""
        for name, ids in log.ids.items():
            self.assertEqual(len(set(ids)), 1, f"{name} was several jobs")
            if len(ids) > 1 and not name.endswith("doomed"):
                outcomes = [attempt["outcome"] for attempt in self.show(ids[0])["attempts"]]
                self.assertLessEqual(len(ids), len(outcomes), f"{name}: {outcomes}")
                self.assertEqual(outcomes.count("completed"), 1, f"{name}: {outcomes}")

    def test_kills(self) -> None:
        self.unlucky: set[int] = set()
        self.submit_while_killing_processes()
        self.verify_backup("blocked")
        wait_for(self.resolve_parked_and_poll_end,
                 lambda: f"all jobs ended: {self.json('queues')}", 120 + ORDERS)
        log = Log(self.cluster.handled())
        print(f"{2 * ORDERS} batches, {len(log.ids)} jobs in {sum(map(len, log.ids.values()))}"
              f" runs, {len(self.unlucky)} orders with a job parked by losses")
        for order in range(ORDERS):
            self.check_callbacks_follow_members(order, log)
        self.check_no_needless_reruns(log)
        failed = 2 * sum("doomed" in MEMBERS[order % len(MEMBERS)] for order in range(ORDERS))
        totals = self.client.ask("BATCHES", totals=1)[0]
        self.assertEqual((totals["completed"], totals["failed"]), (2 * ORDERS - failed, failed))
        self.verify_backup("ended")
