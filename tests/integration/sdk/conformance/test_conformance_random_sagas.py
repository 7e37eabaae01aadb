"""A property test of sagas. Their steps fail, hang, are cancelled and run side by side, while
processes are killed. No step may run after its compensation has begun, and each run must see the
outcomes that earlier runs saw, in the same order. MUSTER_SEED is the first seed, and MUSTER_SEEDS
is their number."""
import itertools
import json
import os
import random
import signal
from typing import Any

from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.sagas import can_give_up, truthy
from lib.conformance.scripts import (HANG, NOT_JSON, PARK, RETURNED, THROW, Action, call, catch,
                                     first_times, give_up, in_turn, nap, note, pause, run, together,
                                     value, wait)
from lib.conformance.steps import RealCase
from lib.kills import Kills
from lib.main import main
from lib.programs import Program, wait_for

__all__ = ["setUpModule"]
SAGAS = 12  # for each seed and language
RUN_TIMEOUT_MS = 700


class Saga:
    """A random script. It has stages such as `a`, whose steps are `a.1`, `a.2` and so on. If one of
    them fails for good, the step `undo-a` compensates for the stage."""

    def __init__(self, chance: random.Random, language: str) -> None:
        self.chance, self.numbers = chance, itertools.count(1)
        self.options: dict[str, Any] = {"queue": language, "max_attempts": 15}
        gives_up = can_give_up(language) and chance.random() < 0.4
        # A short run_timeout would race with the handler that gives up.
        self.may_hang = not gives_up
        self.script = [self.make_stage(stage) for stage in "abc"[:chance.randint(1, 3)]]
        self.script.insert(chance.randint(0, len(self.script)), self.make_bookings())
        if gives_up:
            work = self.at_first(THROW, note("z.1.works"))
            self.script.append(give_up("z.1", work, in_turn(run("undo-z"), self.make_wait())))

    def new_name(self, prefix: str) -> str:
        return f"{prefix}.{next(self.numbers)}"

    def at_first(self, action: Action, later: Action | None = None) -> Action:
        return first_times(self.chance.randint(1, 2), action, later, label=self.new_name("count"))

    def make_stage(self, stage: str) -> Action:
        branches = [in_turn(*(self.make_step(stage) for _ in range(self.chance.randint(1, 2))))
                    for _ in range(self.chance.randint(1, 3))]
        body = together(*branches) if len(branches) > 1 else branches[0]
        undo = run(f"undo-{stage}", self.chance.choice([None, self.at_first(THROW)]))
        compensation = in_turn(self.make_interruption(), undo, self.make_interruption())
        return in_turn(note(stage, catch(body, then=compensation)),
                       note(f"order-{stage}", RETURNED), self.make_interruption())

    def make_bookings(self) -> Action:
        """Branches that pause between their steps, which a StepError would not wait for. So none
        of these steps fails for good."""
        branches = [in_turn(*(self.make_booking() for _ in range(self.chance.randint(1, 2))))
                    for _ in range(self.chance.randint(2, 4))]
        return in_turn(together(*branches), note("order-bookings", RETURNED), self.make_wait())

    def make_booking(self) -> Action:
        early, late, work = (self.chance.choice([value(None), pause(1), pause(20)])
                             for _ in range(3))
        if self.chance.random() < 0.15:
            work = self.at_first(THROW, work)
        options = self.chance.choice([{}, {"attempts": 10}])
        return in_turn(self.at_first(early, late), run(self.new_name("book"), work, **options))

    def make_step(self, stage: str) -> Action:
        name, attempts = self.new_name(stage), self.chance.choice([None, 1, 1, 2])
        outcome = self.choose_outcome(attempts)
        sign_of_life = note(f"{name}.works")
        work = in_turn(pause(self.chance.choice([0, 5, 60])), sign_of_life, outcome, sign_of_life)
        step = run(name, work, attempts=attempts) if attempts else run(name, work)
        return note(name, truthy(step) if outcome == NOT_JSON else step)

    def choose_outcome(self, attempts: int | None) -> Action:
        """Most outcomes change when the work is repeated, so that a repetition shows."""
        if self.may_hang and self.chance.random() < 0.15:
            self.may_hang = False  # One is enough, since each takes time.
            # While the process is busy, this also stops runs that do not hang.
            self.options |= {"run_timeout": f"{RUN_TIMEOUT_MS}ms", "max_attempts": 1000}
            hang = self.chance.choice([HANG, pause(RUN_TIMEOUT_MS + 100)])
            return hang if attempts else self.at_first(hang)
        outcomes = [self.at_first(value("early"), value("late")), self.at_first(THROW)] * 3
        return self.chance.choice([*outcomes, NOT_JSON, *([THROW, PARK] if attempts else [])])

    def make_wait(self) -> Action:
        name = self.new_name("wait")
        return self.chance.choice([nap(name), wait(name, timeout="5ms"),
                                   call(name, "echo", 1, queue=self.options["queue"])])

    def make_interruption(self) -> Action:
        return self.chance.choice([value(None), self.make_wait(), self.at_first(THROW)])


def find_contradiction(notes: list[str]) -> str | None:
    compensated: set[str] = set()
    for line in notes:
        what, name, rest, *_ = *line.split(" ", 2), "", ""
        stage = name.partition(".")[0]
        if what == "begin" or name.endswith(".works"):
            if stage in compensated:
                return f"step {name.removesuffix('.works')} ran after its compensation had begun"
            if name.startswith("undo-"):
                compensated.add(name.removeprefix("undo-"))
        elif what == "saw" and name in compensated and not isinstance(json.loads(rest), dict):
            return f"stage {name} was compensated, but a run saw no StepError"
        elif line == "end z.1" and stage in compensated:
            return f"step {name} returned after the handler had given up on it"
    return None


class RandomSagas(RealCase):
    settings = Kills.settings

    def start_workers(self, *flags: str) -> list[Program]:
        """Python runs one job per process. Before a compensation, it waits a second for threads
        that other jobs have started, so sagas that shared a process would time each other out."""
        return [self.start_worker(subject, f"--queue={language}", *flags, "--processes=3", slots=1)
                if language == "python" else
                self.start_worker(subject, f"--queue={language}", *flags)
                for language, subject in SUBJECTS.items()]

    def interrupt(self, how: str) -> None:
        if how == "handlers":
            self.kill_handlers()
        elif how == "reload":
            for worker in self.workers:
                worker.signal(signal.SIGHUP)
        elif how == "workers":
            for worker in self.workers:
                worker.kill()
            self.workers = self.start_workers()
        elif how == "web":
            self.web.kill()
            self.connection.close()
            self.start_web(*self.flags)
        else:
            self.cluster.restart_broker()

    def run_sagas(self, chance: random.Random) -> dict[str, Saga]:
        """Submits the sagas in waves, so that each interruption hits both young and old ones."""
        jobs: dict[str, Saga] = {}
        waves = ["handlers", *chance.sample(["handlers", "reload", "workers", "web", "broker"], 2)]
        chance.shuffle(waves)
        for how in waves:
            sagas = [Saga(chance, language) for language in [*SUBJECTS] * (SAGAS // len(waves))]
            new = [self.submit_script(self.client, *saga.script, **saga.options) for saga in sagas]
            jobs.update(zip(new, sagas))
            self.wait_for_notes(new, chance.randrange(1, 30 * len(new)))
            self.interrupt(how)
        return jobs

    def wait_for_notes(self, jobs: list[str], count: int) -> None:
        wait_for(lambda: sum(len(self.read_notes(job)) for job in jobs) >= count
                 or all(self.show(job)["state"] in ("completed", "parked") for job in jobs),
                 f"the jobs {jobs} have noted {count} lines, or have ended")

    def wait_until_ended(self, job: str, jobs: list[str]) -> None:
        """Sagas compete for slots and processors, so this job may have to wait for all the others.
        The wait therefore times out only if no saga writes a note that it has not written yet."""
        def has_ended() -> bool:
            return self.show(job)["state"] in ("completed", "parked")

        def progress() -> int:
            return sum(len({*self.read_notes(one)}) for one in jobs)
        while not has_ended():
            before = progress()
            wait_for(lambda: progress() > before or has_ended(),
                     lambda: f"a saga gets further, or this one ends: {self.show(job)}")

    def check_saga(self, job: str, saga: Saga) -> None:
        ended, notes = self.show(job), self.read_notes(job)
        story = f"{ended['error']}\nscript: {json.dumps(saga.script)}\nnotes: {notes}"
        self.assertIsNone(find_contradiction(notes), story)
        self.assert_runs_agree(job)
        self.assert_no_step_repeated(job)
        self.assertEqual(ended["state"], "completed", story)

    def test_no_run_contradicts_an_earlier_one(self) -> None:
        for language in SUBJECTS:  # This is for the children and the collectors.
            self.muster("defaults", "set", f"--queue={language}", "--backoff=fixed:1ms")
        self.workers = self.start_workers()
        self.client = self.start_client(next(iter(SUBJECTS.values())))
        first = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
        for seed in range(first, first + int(os.environ.get("MUSTER_SEEDS") or 1)):
            print(f"MUSTER_SEED={seed}", flush=True)
            sagas = self.run_sagas(random.Random(seed))
            for job, saga in sagas.items():
                with self.subTest(saga.options["queue"], seed=seed, job=job):
                    self.wait_until_ended(job, [*sagas])
                    self.check_saga(job, saga)


if __name__ == "__main__":
    main()
