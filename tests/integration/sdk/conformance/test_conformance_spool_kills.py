"""Processes that share a spool folder submit while they, muster web and the broker are killed.
Every submit that returned has exactly one job, and a thread's ordered jobs keep their order."""
import collections
import contextlib
import itertools
import signal
import threading

from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.outage import App, Json, OutageCase
from lib.kills import KILLS, Kills
from lib.main import main
from lib.programs import free_ports, let_time_pass, wait_for

MODES = (True, "always", True)  # the option `spool` of each process


class Submitter(threading.Thread):
    """Has a new process submit one call after another, until it is killed. A job's args are
    [submitter, whether it is ordered, number]."""

    def __init__(self, app: App, mode: object) -> None:
        super().__init__(daemon=True)
        self.app, self.process, self.mode = app, app.start(), mode
        self.number = app.started
        self.answers: dict[tuple[int, bool, int], Json] = {}
        self.start()

    def run(self) -> None:
        numbers = itertools.count()
        with contextlib.suppress(AssertionError, OSError, ValueError):  # The process was killed.
            for ordered, size in itertools.cycle([(True, 1), (False, 1), (True, 1), (False, 3)]):
                sent = [(self.number, ordered, next(numbers)) for _ in range(size)]
                options: Json = {"group_key": f"g{self.number}", "ordered": True} if ordered else {}
                answers = (self.process.try_submit(sent, "submit_many", spool=self.mode, **options)
                           if size > 1 else
                           [self.process.try_submit(sent[0], spool=self.mode, **options)])
                self.answers.update(zip(sent, answers))
                let_time_pass(0.04, "delivery must be able to catch up")

    def await_progress(self) -> None:
        before = len(self.answers)
        wait_for(lambda: len(self.answers) > before,
                 lambda: f"a submit returns\n{self.process.program.tail()}")

    def kill(self) -> "Submitter":
        status = self.process.program.kill()
        assert status == -signal.SIGKILL, f"it ended by itself\n{self.process.program.tail()}"
        self.join()
        return self


class SpoolKills(Kills, OutageCase):
    def setUp(self) -> None:
        # A fixed port keeps the address the same after a kill.
        self.flags = (f"--listen=127.0.0.1:{free_ports(1)[0]}",)
        super().setUp()

    def kill_and_restart_muster(self, victim: str, witnesses: list[Submitter]) -> None:
        (self.web if victim == "web" else self.cluster.broker).kill()
        for submitter in witnesses:
            submitter.await_progress()
        if victim == "web":
            self.start_web(*self.flags)
        else:
            self.cluster.start_broker()

    def submit_through_kills(self, apps: list[App]) -> list[Submitter]:
        """Each kill of a process takes one in every language."""
        rows, killed = [[Submitter(app, mode) for app in apps] for mode in MODES], []
        victims = (["process", "web", "process", "broker"] * KILLS)[:KILLS]
        self.chance.shuffle(victims)
        for victim in victims:
            row = self.chance.choice(rows)
            for submitter in row:
                submitter.await_progress()
            let_time_pass(self.chance.choice((0.1, 2)) * self.chance.random(),
                          "kills hit an outage, a delivery, and an empty spool")
            if victim == "process":
                killed += map(Submitter.kill, row)
                row[:] = [Submitter(old.app, old.mode) for old in row]
            else:
                self.kill_and_restart_muster(victim, row)
        return killed + [submitter.kill() for row in rows for submitter in row]

    def check_jobs(self, app: App, submitters: list[Submitter]) -> None:
        answers = {args: answer for one in submitters for args, answer in one.answers.items()}
        self.assertEqual([one for one in answers.values() if "thrown" in one], [])
        stored = collections.Counter(map(tuple, app.stored()))
        self.assertEqual(answers.keys() - stored.keys(), set(), "lost")
        self.assertEqual([args for args, count in stored.items() if count > 1], [], "doubled")
        for submitter in submitters:
            ordered = [args for args in stored if args[:2] == (submitter.number, True)]
            self.assertEqual(ordered, sorted(ordered))
        self.assertEqual(list(app.folder.glob("refused/*")), [])
        spooled = sum("spooled" in one for one in answers.values())
        self.assertGreater(spooled, 0)
        print(f"{app.name}: {KILLS} kills, {len(answers)} jobs, {spooled} spooled", flush=True)

    def test_kills(self) -> None:
        apps = [App(self, language) for language in SUBJECTS]
        for app in apps:
            app.environment["MUSTER_URL"] = self.url
        submitters = self.submit_through_kills(apps)
        for app in apps:
            app.start()
        self.await_all_shards()
        for app in apps:
            with self.subTest(app.name):
                while files := app.files():
                    wait_for(lambda: not files[0].exists(), f"{files[0]} is delivered")
                self.check_jobs(app, [one for one in submitters if one.app is app])


if __name__ == "__main__":
    main()
