"""Parallel steps return in the same order in every run: see conformance/README.md."""
import json
import threading
from datetime import datetime

from lib.conformance import peers
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.proxy import pass_on
from lib.conformance.scripts import (PARK, RETURNED, THROW, Action, catch, first_times, in_turn,
                                     nap, note, pause, run, together)
from lib.conformance.steps import FakeCase, RealCase, StepChecks
from lib.main import main
from lib.programs import let_time_pass

__all__ = ["setUpModule"]
ORDER = note("order", RETURNED)
RUN_AGAIN = first_times(1, THROW, label="again")
A, B, C = map(run, "abc")
SLOW = run("slow", pause(100), attempts=3)
MANY = [run(f"n{number}") for number in range(300)]
WAIT_S = 1  # for a stored step that the handler does not reach


def changed(old: Action, new: Action | None = None) -> Action:
    return first_times(1, old, new, label="code")


BRANCHES = {
    "the first to begin ends last": together(SLOW, run("quick", attempts=3)),
    "chains": together(in_turn(SLOW, C), in_turn(A, B)),
    "a branch pauses between its steps": together(SLOW, in_turn(A, pause(30), B)),
    "only the replay pauses": together(SLOW, in_turn(changed(pause(0), pause(300)), A)),
    "a new step ends during the replay": together(
        run("flaky", changed(in_turn(pause(150), THROW))), in_turn(pause(50), A)),
    "an error follows a step that began late": together(
        catch(run("bad", in_turn(pause(200), THROW), attempts=1), then=in_turn(ORDER, B)),
        in_turn(changed(pause(0), pause(150)), run("late", pause(300)))),
    "many at once": together(*(run(f"n{number}", attempts=2) for number in range(30))),
}

# The old code, the new code, and the steps that return in the new code.
CHANGES = {
    "removed": (in_turn(A, B, C), in_turn(A, C), "a c"),
    "renamed": (in_turn(A, B, C), in_turn(A, run("new"), C), "a new c"),
    "reordered": (in_turn(A, B, C), in_turn(C, B, A), "c b a"),
    "no longer parallel": (together(SLOW, A), in_turn(SLOW, A), "slow a"),
    "added before parallel steps": (
        in_turn(A, SLOW), in_turn(B, together(SLOW, A)), "b a slow"),
    "removed beside an error": (
        together(SLOW, catch(run("bad", THROW, attempts=1))), catch(run("bad"), then=A), "a"),
    # A whole wait for each of them would take longer than the test waits.
    "many removed": (in_turn(*MANY), in_turn(*MANY[1::2]),
                     " ".join(step["name"] for step in MANY[1::2])),
}


def seconds_taken(attempt: dict[str, str]) -> float:
    start, end = (datetime.fromisoformat(attempt[key]) for key in ("started_at", "ended_at"))
    return (end - start).total_seconds()


class OrderChecks(StepChecks):
    def check_order(self, client: peers.Client) -> None:
        replayed = {name: self.submit_script(client, branches, note("all", RETURNED), RUN_AGAIN)
                    for name, branches in BRANCHES.items()}
        for name, job in replayed.items():
            with self.subTest(name):
                self.assertFits(self.wait_ended(client, job), {"state": "completed"})
                self.assert_runs_agree(job)


class Fake(OrderChecks, FakeCase):
    def test_order(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language=language):
                self.check_order(peers.Client(self.cluster, [subject, "fake"]))


class Reorderer(peers.Web):
    """Stores the end of step `a` before that of `b`, but answers `b` first."""

    def __init__(self, target: tuple[str, int]) -> None:
        self.target = target
        super().__init__(["forward"], Reordered)

    def reset(self, seconds: dict[str, int]) -> None:
        """Prepares for a job whose steps seem to end at these seconds."""
        self.seconds = seconds
        self.stored = {name: threading.Event() for name in "ab"}


class Reordered(peers.Request):
    server: Reorderer

    def do_POST(self) -> None:
        proxy = self.server
        body = self.rfile.read(int(self.headers["Content-Length"]))
        name = json.loads(body).get("name")
        if name == "b":
            proxy.stored["a"].wait()
        status, text = pass_on(self, body, proxy.target)
        if name in proxy.stored:
            proxy.stored[name].set()
        if name == "a":
            proxy.stored["b"].wait()
            let_time_pass(0.1, "the library gets the answer for b")
        answer = json.loads(text)
        for row in answer.get("steps", [answer]):
            if row["name"] in proxy.seconds:
                time = f"2026-01-02T03:04:{proxy.seconds[row['name']]:02}.000Z"
                row.update(started_at=time, ended_at=time)
        self.write_response(status, json.dumps(answer).encode())


class Real(OrderChecks, RealCase):
    def assert_last_order(self, client: peers.Client, job: str, expected: str) -> None:
        ended = self.wait_ended(client, job)
        self.assertFits(ended, {"state": "completed"})
        self.assertEqual(ended["result"][-1], expected.split())
        self.assert_runs_agree(job)
        self.assert_no_step_repeated(job)

    def test_order_and_changed_code(self) -> None:
        for _, client in self.each_language():
            self.check_order(client)
            jobs = {name: self.submit_script(client, changed(old, new), RUN_AGAIN, RETURNED)
                    for name, (old, new, _) in CHANGES.items()}
            for name, job in jobs.items():
                with self.subTest(name):
                    self.assert_last_order(client, job, CHANGES[name][2])
            self.assertEqual(self.late_steps(jobs["reordered"]), ["step b"])
            for name in "removed", "removed beside an error":
                self.assertEqual(self.late_steps(jobs[name]), [], name)

    def late_steps(self, job: str) -> list[str]:
        log = self.fetch_job(job)["attempts"][-1]["log"] or ""
        return [line.partition(":")[0] for line in log.splitlines() if "different order" in line]

    def test_no_run_waits_for_the_row_of_new_keys(self) -> None:
        for subject, client in self.each_language():
            naps = [nap(f"nap{number}") for number in range(8)]
            job = self.submit_script(client, first_times(1, PARK), A, *naps)
            self.wait_state(job, "parked")
            self.muster("retry", "--from-start", "--new-keys", job)
            self.wait_state(job, "completed")
            runs = self.fetch_job(job)["attempts"][1:]
            with self.subTest(subject.parent.name):
                # A busy machine delays some runs, but that wait would delay every one.
                self.assertLess(min(map(seconds_taken, runs)), WAIT_S)

    def test_late_answers_ties_and_a_clock_that_steps_back(self) -> None:
        proxy = Reorderer((self.host, self.port))
        self.cluster.peers.append(proxy)
        for language, subject in SUBJECTS.items():
            self.start_worker(subject, url=proxy.url)
            client = self.start_client(subject)
            for seconds, expected in (({}, "a b c"), ({"a": 1, "b": 1, "c": 1}, "a b c"),
                                      ({"a": 3, "b": 2, "c": 1}, "b a c")):
                with self.subTest(language, seconds=seconds):
                    proxy.reset(seconds)
                    job = self.submit_script(client, together(B, A), C, ORDER, RUN_AGAIN, RETURNED)
                    self.assert_last_order(client, job, expected)
            self.assertEqual(self.worker.stop(), 0)


if __name__ == "__main__":
    main()
