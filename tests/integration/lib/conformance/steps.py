"""The base classes for tests of durable steps in every library."""
import contextlib
import os
import pathlib
import shlex
import signal
import time
from collections.abc import Iterator
from typing import Any

from lib.cluster import Case
from lib.conformance import peers, scripts
from lib.conformance.cases import SOON
from lib.conformance.checks import SUBJECTS, Checks
from lib.conformance.scripts import PARK, Action, call, call_many, completed, nap, run, wait
from lib.kills import KILLS, Kills
from lib.programs import Program, free_ports, marked, wait_for
from lib.web import WebCase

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
