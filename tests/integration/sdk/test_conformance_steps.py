"""Durable steps in every library, whatever its language: see conformance/README.md."""
import contextlib
import os
import pathlib
import shlex
import signal
import time
from collections.abc import Iterator
from typing import Any

from lib.cluster import SMALL_PAYLOAD, Case
from lib.conformance import peers, scripts
from lib.conformance.cases import SOON, Has
from lib.conformance.proxy import Proxy
from lib.conformance.scripts import (PARK, THROW, Action, await_file, call, call_many, completed,
                                     expected_attempts, first_times, misuse_outcome, nap, run,
                                     together, value, wait)
from lib.kills import KILLS, Kills
from lib.main import main
from lib.programs import Program, free_ports, marked, wait_for
from lib.web import WebCase
from test_conformance import SUBJECTS, Checks, setUpModule

__all__ = ["setUpModule"]
Job = dict[str, Any]


class StepChecks(Checks):
    """Checks that run both with the real programs and with the library's fake."""

    def setUp(self) -> None:
        super().setUp()
        self.files: dict[str, pathlib.Path] = {}
        self.started = 0

    def submit_script(self, client: peers.Client, *script: Action, kind: str = "steps",
                      **options: Any) -> str:
        self.started += 1
        file = self.cluster.folder / f"notes{self.started}"
        file.touch()
        job = client.submit(kind, {"script": script, "file": str(file)}, **SOON, **options)
        self.files[job] = file
        return job

    def read_notes(self, job: str) -> list[str]:
        """Returns the lines that the job's script has logged, without the job's ID in the step
        keys."""
        return self.files[job].read_text().replace(f" {job}/", " ").splitlines()

    def begun_steps(self, job: str) -> list[str]:
        return [line[6:] for line in self.read_notes(job) if line.startswith("begin ")]

    def assert_runs_agree(self, job: str) -> None:
        """Asserts that all runs have noted the same outcome for each label."""
        notes = self.read_notes(job)
        seen: dict[str, str] = {}
        for line in notes:
            if line.startswith(("saw ", "gave_up ")):
                self.assertEqual(seen.setdefault(line.split()[1], line), line, notes)

    def check_cases(self, client: peers.Client, table: dict[str, scripts.Case]) -> None:
        jobs = [self.submit_script(client, *case.script, **case.options) for case in table.values()]
        for job, case in zip(jobs, table.values()):
            if case.signal:
                self.wait_asleep(job)
                self.assertEqual(client.ask("signal", id=job, **case.signal), {"duplicate": False})
        for job, (name, case) in zip(jobs, table.items()):
            with self.subTest(name):
                self.assertFits(self.wait_ended(client, job), case.job)
                self.assertEqual(self.begun_steps(job), case.begun)
                self.assert_runs_agree(job)
                if case.caught is not None:
                    self.assertEqual("caught" in self.read_notes(job), case.caught)

    def check_signals(self, client: peers.Client) -> None:
        """Checks that a signal's sender and the job always agree about whether the signal
        arrived."""
        def send(name: str, **more: Any) -> Any:
            answer = client.ask("signal", id=job, name=name, **more)
            return answer.get("thrown", {}).get("code") or answer
        job = self.submit_script(client, run("work"), wait("late", timeout="1ms"), PARK)
        self.assertFits(self.wait_ended(client, job), {"state": "parked"})
        self.assertEqual(
            [send("late"), send("work"), send("early", value=[1]), send("early", value=[1]),
             send("early", value=[2]), send("")],
            ["too_late", "key_conflict", {"duplicate": False}, {"duplicate": True},
             "key_conflict", "invalid"])

        job = self.submit_script(client, wait("go"), nap("skipped", "7d"))
        send("skipped")
        send("go", value=1)
        self.assertFits(self.wait_ended(client, job), completed(1, None))
        self.assertEqual([send("go", value=1), send("other")], [{"duplicate": True}, "wrong_state"])
        job = "7zzzzzzzzzzzz"
        self.assertEqual(send("go"), "not_found")


class FakeCase(StepChecks, Case):
    broker_first = False

    def wait_asleep(self, job: str) -> None:
        """Does nothing: the fake runs a job only when somebody waits for it, so a signal always
        comes first."""

    def wait_ended(self, client: peers.Client, job: str) -> Job:
        return client.ask("wait", id=job)


class Fake(FakeCase):
    def test_fake(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                client = peers.Client(self.cluster, [subject, "fake"])
                self.check_cases(client, scripts.CASES)
                self.check_signals(client)
                job = self.submit_script(client, nap("week", "7d"), wait("approved", timeout="7d"))
                self.assertFits(self.wait_ended(client, job), completed(None, None))
                job = self.submit_script(client, wait("never"))
                self.assertIn("thrown", self.wait_ended(client, job))


class RealCase(StepChecks, WebCase):
    """A broker, muster web, and the worker of one language at a time."""

    broker_first = False

    def setUp(self) -> None:
        # The address stays the same after a kill.
        self.flags = (f"--listen=127.0.0.1:{free_ports(1)[0]}", "--hide=secret")
        super().setUp()
        self.gate = self.cluster.folder / "gate"

    def start_web(self, *flags: str) -> None:
        if not self.cluster.broker:
            self.cluster.start_broker()
        super().start_web(*flags)

    def start_worker(self, subject: pathlib.Path, *flags: str, url: str = "",
                     slots: int = 20) -> Program:
        app = f"--app=exec {shlex.quote(str(subject))} work 20"
        self.worker = self.cluster.start_worker(app, *flags, slots=slots,
                                                environment={"MUSTER_URL": url or self.url})
        return self.worker

    def start_workers(self, *flags: str) -> list[Program]:
        """Starts a worker for each language, which serves the queue of that name."""
        return [self.start_worker(subject, f"--queue={language}", *flags)
                for language, subject in SUBJECTS.items()]

    def start_client(self, subject: pathlib.Path) -> peers.Client:
        return peers.Client(self.cluster, [subject, "client", "60s"], MUSTER_URL=self.url)

    def each_language(self) -> Iterator[tuple[pathlib.Path, peers.Client]]:
        """Yields each subject and its client, while its worker runs."""
        for language, subject in SUBJECTS.items():
            print(language, end=" ", flush=True)
            self.start_worker(subject)
            yield subject, self.start_client(subject)
            self.assertEqual(self.worker.stop(), 0)

    def kill_handlers(self) -> None:
        for pid, command in marked(self.cluster.marker):
            if command.rstrip().endswith(" work 20") and "--app=" not in command:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

    def fetch_job(self, job: str) -> Job:
        return self.get(f"/v1/jobs/{job}")

    def wait_until_job_matches(self, job: str, condition: Any) -> None:
        wait_for(lambda: condition(self.fetch_job(job)),
                 lambda: f"{self.fetch_job(job)} {self.read_notes(job)}")

    def wait_asleep(self, job: str, reason: str = "signal") -> None:
        self.wait_until_job_matches(job,
                                    lambda found: (found["waits"] or {}).get("reason") == reason)

    def wait_ended(self, client: peers.Client, job: str) -> Job:
        # Wait over HTTP, because the library's wait has no timeout.
        self.get(f"/v1/jobs/{job}?wait=30s")
        return client.ask("get", id=job)

    def child_jobs(self, job: str) -> list[Job]:
        return self.get(f"/v1/jobs?batch={job}/*")["jobs"]

    def collector_jobs(self, job: str) -> list[Job]:
        found = self.get("/v1/jobs?kind=muster.collect&limit=1000")["jobs"]
        return [one for one in found if one["after"][0].startswith(f"{job}/")]

    def assert_no_step_repeated(self, job: str) -> None:
        """Asserts that no step's work began again after the step had returned."""
        returned = set()
        for what, _, name in (line.partition(" ") for line in self.read_notes(job)):
            self.assertFalse(what == "begin" and name in returned, f"{job}: {self.read_notes(job)}")
            if what == "end":
                returned.add(name)


class Real(RealCase):
    settings = SMALL_PAYLOAD

    def test_cases(self) -> None:
        for _, client in self.each_language():
            self.check_cases(client, scripts.CASES | scripts.REAL_CASES)
            self.check_signals(client)

    def test_edges(self) -> None:
        for subject, client in self.each_language():
            for check in (self.check_parallel_steps, self.check_parallel_wait_is_misuse,
                          self.check_spurious_wakeups, self.check_cancel,
                          self.check_hide_spares_handlers,
                          self.check_parked_child, self.check_retry_from_start,
                          self.check_outdated_collector, self.check_drain):
                self.gate.unlink(missing_ok=True)
                with self.subTest(check.__name__):
                    check(client)
            self.start_worker(subject)
            self.assertFits(self.wait_ended(client, self.drained), completed(None, "next"))
            self.assertEqual(self.begun_steps(self.drained), ["slow", "next"])

    def check_parallel_steps(self, client: peers.Client) -> None:
        """Checks that when one parallel step fails, the other still finishes and is stored."""
        job = self.submit_script(client, together(run("slow", await_file(self.gate)),
                                                  run("flaky", first_times(1, THROW, value(2)))))
        self.wait_until_job_matches(job, lambda found: found.get("steps")
                                    and "slow" in self.begun_steps(job))
        self.gate.touch()
        self.assertFits(self.wait_ended(client, job),
                        completed([None, 2], attempts=expected_attempts("failed", "completed")))
        self.assertCountEqual(self.begun_steps(job), ["slow", "flaky", "flaky"])

    def check_parallel_wait_is_misuse(self, client: peers.Client) -> None:
        job = self.submit_script(client, together(run("step-a", await_file(self.gate)),
                                                  first_times(1, wait("step-b"))))
        self.wait_until_job_matches(job, lambda _: "first" in self.read_notes(job))
        self.gate.touch()
        self.assertFits(self.wait_ended(client, job), misuse_outcome("step-"))

    def check_spurious_wakeups(self, client: peers.Client) -> None:
        """A run that finds its step still open waits again, and a signal still wakes the job."""
        job = self.submit_script(client, nap("week", "7d"), wait("go"),
                                 call("child", "echo", 1, delay="1h"))
        for reason, name in ("sleep", "week"), ("signal", "go"), ("call", None):
            self.wait_asleep(job, reason)
            before = self.fetch_job(job)["attempts"]
            self.muster("run-now", job)
            self.wait_until_job_matches(job, lambda found,
                                        before=before: found["attempts"] != before)
            self.wait_asleep(job, reason)
            if name:
                self.assertEqual(client.ask("signal", id=job, name=name), {"duplicate": False})
        self.assertFits(client.ask("signal", id=job, name="child"),
                        {"thrown": {"code": "key_conflict", "message": Has("step child")}})
        child, = self.child_jobs(job)
        self.muster("run-now", child["id"])
        self.assertFits(self.wait_ended(client, job), completed(None, True, 1, failures=0))

    def check_cancel(self, client: peers.Client) -> None:
        asleep = self.submit_script(client, first_times(1, wait("go")), run("never"))
        busy = self.submit_script(client, run("slow", await_file(self.gate)), run("never"))
        self.wait_asleep(asleep)
        self.wait_until_job_matches(busy, lambda found: found["progress"])
        for job, notes in (asleep, ["first"]), (busy, ["begin slow"]):
            client.ask("cancel", id=job)
            self.assertFits(self.wait_ended(client, job), {"state": "cancelled", "failures": 0})
            self.assertEqual(self.read_notes(job), notes)

    def check_hide_spares_handlers(self, client: peers.Client) -> None:
        """Checks that --hide does not change the values that a handler gets. `muster show` hides
        nothing, so it shows them."""
        secret = {"secret": 4711}
        job = self.submit_script(client, run("read", value(secret)), wait("go"))
        self.wait_asleep(job)
        self.assertFits(client.ask("signal", id=job, name="go", value="x" * 300_000),
                        {"thrown": {"code": "too_big", "message": Has("go")}})
        client.ask("signal", id=job, name="go", value=secret)
        self.wait_ended(client, job)
        self.assertEqual(self.show(job)["result"], [secret, secret])

    def check_parked_child(self, client: peers.Client) -> None:
        """Checks that the caller of a parked child keeps waiting, and gets the result after a
        retry."""
        args = {"script": [first_times(1, PARK, value(7))], "file": str(self.gate)}
        job = self.submit_script(client, call("child", "steps", args))
        collector, = wait_for(lambda: self.collector_jobs(job), "a collector")
        wait_for(lambda: self.fetch_job(collector["id"])["attempts"], "the collector has looked")
        self.assertFits(self.fetch_job(collector["id"]), {"attempts": expected_attempts("snoozed")})
        self.wait_asleep(job, "call")
        child, = self.child_jobs(job)
        self.muster("retry", child["id"])
        self.wait_state(child["id"], "completed")
        self.muster("run-now", collector["id"])
        self.assertFits(self.wait_ended(client, job), completed([7]))

    def check_retry_from_start(self, client: peers.Client) -> None:
        """A retry keeps the steps, unless it is from the start."""
        job = self.submit_script(client, run("work"), call("child", "echo", 1),
                                 first_times(2, PARK))
        for flags, count in ((), 1), (("--from-start",), 2):
            self.assertFits(self.wait_ended(client, job), {"state": "parked"})
            self.muster("retry", *flags, job)
            self.wait_ended(client, job)
            self.assertEqual((len(self.begun_steps(job)), len(self.child_jobs(job))),
                             (count, count))
        self.assertFits(self.fetch_job(job), completed("work", 1, None))

    def check_outdated_collector(self, client: peers.Client) -> None:
        """The children of a call from before a retry from the start do not close the new call."""
        slow = call("child", "echo", 1, delay="1h")
        # The second run parks.
        job = self.submit_script(client, first_times(1, slow, first_times(3, PARK, slow)))
        self.wait_asleep(job, "call")
        self.muster("run-now", job)
        self.assertFits(self.wait_ended(client, job), {"state": "parked"})
        old, = self.child_jobs(job)
        outdated, = self.collector_jobs(job)
        self.muster("retry", "--from-start", job)
        wait_for(lambda: len(self.collector_jobs(job)) == 2, "the new call")
        self.muster("run-now", old["id"])
        self.assertFits(self.wait_ended(client, outdated["id"]), {"state": "completed"})
        self.assertFits(self.fetch_job(job), {"steps": [{"name": "child", "state": "open"}]})

    def check_drain(self, client: peers.Client) -> None:
        """The running step is finished and stored, and the next one is left to another worker."""
        job = self.drained = self.submit_script(client, run("slow", await_file(self.gate)),
                                                run("next"))
        self.wait_until_job_matches(job, lambda found: found["progress"])
        self.worker.signal(signal.SIGTERM)
        wait_for(lambda: "waiting up to" in self.worker.log(), "the drain")
        self.gate.touch()
        self.assertEqual(self.worker.wait(), 0)
        self.assertFits(self.fetch_job(job), {"state": "ready",
                                              "attempts": expected_attempts("released"),
                                              "steps": [{"name": "slow", "state": "done"}]})

    def test_each_language_goes_on_for_another(self) -> None:
        """The next language runs the children, collects their results, and replays the caller."""
        subjects = list(SUBJECTS.values())
        client, previous = self.start_client(subjects[0]), None
        for turn, subject in enumerate([*subjects, subjects[0]]):
            self.start_worker(subject, "--queue=default", f"--queue=turn{turn}")
            if previous:
                self.assertFits(self.wait_ended(client, previous),
                                completed("work", scripts.VALUES))
                self.assertEqual(self.begun_steps(previous), ["work"])
            previous = self.submit_script(client, run("work"),
                                          call_many("all", "echo", scripts.VALUES,
                                                    queue=f"turn{turn + 1}"))
            self.wait_asleep(previous, "call")
            self.assertEqual(self.worker.stop(), 0)

    def test_a_collector_outlasts_the_limits_of_its_queue(self) -> None:
        self.muster("defaults", "set", "--queue=default", "--expires-in=1h", "--total-timeout=1h",
                    "--max-attempts=1")
        for _, client in self.each_language():
            job = self.submit_script(client, call("child", "echo", 1, queue="unserved"))
            self.wait_asleep(job, "call")
            collector, = self.collector_jobs(job)
            self.assertGreater(collector["expires_at"][:4], collector["created_at"][:4])
            self.assertFits(collector, {"total_timeout": "3650d", "max_attempts": 1000})

    # ---- trouble at each write ----

    def check_interrupted_writes(self, subject: pathlib.Path, trouble: Any,
                                 begun: list[str]) -> Job:
        """Interrupts each write twice: once before muster has it, and once after."""
        proxy = Proxy(self.host, self.port, trouble)
        self.cluster.peers.append(proxy)
        self.start_worker(subject, url=proxy.url)
        client = self.start_client(subject)
        job = self.submit_script(client, run("a"), nap("nap"), wait("go"),
                                 call_many("all", "echo", [1, 2]), run("b"), max_attempts=100)
        before_signal = ["steps a", "steps nap", "steps go"]
        after_signal = ["steps all", "submit echo", "submit muster.collect", "signals all",
                        "steps b"]
        proxy.await_repeats(len(before_signal))
        self.wait_asleep(job)
        client.ask("signal", id=job, name="go")
        proxy.await_repeats(len(before_signal + after_signal))
        ended = self.wait_ended(client, job)
        self.assertFits(ended, completed("a", None, True, [1, 2], "b"))
        self.assertEqual(self.begun_steps(job), begun)
        self.assert_no_step_repeated(job)
        self.assertEqual((len(self.child_jobs(job)), len(self.collector_jobs(job))), (2, 1))
        self.assertCountEqual(proxy.repeated_writes(), before_signal + after_signal)
        # The proxy enlarges the value, because args cannot carry one that is too large.
        proxy.replaced[b"small value"] = b"x" * 300_000
        proxy.trouble = None
        large = self.submit_script(client, run("large", value("small value")), nap("replay"))
        self.assertFits(self.wait_ended(client, large), {"state": "completed", "steps": [
            {"error": {"code": "muster.unstored"}}, {}]})
        self.assertEqual(self.begun_steps(large), ["large"])
        self.assertEqual(self.worker.stop(), 0)
        return ended

    def test_a_write_is_retried(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                job = self.check_interrupted_writes(subject, lambda: None, ["a", "b"])
                self.assertNotIn("failed", [attempt["outcome"] for attempt in job["attempts"]])

    def test_a_crash_before_and_after_each_write(self) -> None:
        # This shortens the backoff of the collector jobs.
        self.muster("defaults", "set", "--queue=default", "--backoff=fixed:1ms")
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                self.check_interrupted_writes(subject, self.kill_handlers, ["a", "a", "b", "b"])


class StepKills(Kills):
    """A mixin for a RealCase. Each kill hits two new jobs, and the jobs that were just
    signalled."""

    def kill_and_restart(self, victim: str, subject: pathlib.Path) -> None:
        if victim == "handler":
            self.kill_handlers()
        elif victim == "worker":
            self.worker.kill()
            self.start_worker(subject)
        elif victim == "web":
            self.web.kill()
            self.connection.close()
            self.start_web(*self.flags)
        else:
            self.kill_and_replace_broker()

    def submit_random_script(self, client: peers.Client) -> tuple[str, list[Any]]:
        """Returns a new job, and the result that it must have."""
        before, after = ([f"{word}{n}" for n in range(self.chance.randrange(1, 40))]
                         for word in ("before", "after"))
        job = self.submit_script(client, *map(run, before), call_many("all", "echo", [1, 2]),
                                 nap("nap"), wait("go"), *map(run, after), call("one", "echo", 3),
                                 max_attempts=1000)
        return job, [*before, [1, 2], None, job, *after, 3]

    def test_kills(self) -> None:
        self.muster("defaults", "set", "--queue=default", "--backoff=fixed:1ms")
        for subject, client in self.each_language():
            results, unsignalled = {}, []
            victims = (["handler", "worker", "web", "broker"] * KILLS)[:KILLS]
            self.chance.shuffle(victims)
            for victim in victims:
                new = dict(self.submit_random_script(client) for _ in range(2))
                results |= new
                wait_for(lambda new=new: any(map(self.read_notes, new)), "a new job has begun")
                unsignalled += new
                self.chance.shuffle(unsignalled)
                sent = [client.send_command("signal", id=job, name="go", value=job)
                        for job in unsignalled[2:]]
                del unsignalled[2:]
                for _ in range(self.chance.randrange(10)):
                    time.sleep(0.002)  # The delays make the kill hit jobs at every stage.
                self.kill_and_restart(victim, subject)
                for number in sent:
                    self.assertIn("duplicate", client.await_answer(number))
            for job in unsignalled:
                client.ask("signal", id=job, name="go", value=job)
            cut = 0
            for job, result in results.items():
                ended = self.wait_ended(client, job)
                cut += sum(one["outcome"] in ("lost", "failed") for one in ended["attempts"])
                self.assertFits(ended, completed(*result))
                self.assert_no_step_repeated(job)
                self.assertEqual((len(self.child_jobs(job)), len(self.collector_jobs(job))), (3, 2))
            print(f"{KILLS} kills, {len(results)} jobs, {cut} runs were cut off")
        self.verify_backup("backup")


class Killed(StepKills, RealCase):
    pass


if __name__ == "__main__":
    main()
