"""Durable steps in every library, whatever its language: see conformance/README.md."""
import pathlib
import signal
from typing import Any

from lib.cluster import SMALL_PAYLOAD
from lib.conformance import peers, scripts
from lib.conformance.cases import Has
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.proxy import Proxy
from lib.conformance.scripts import (PARK, THROW, await_file, call, call_many, completed,
                                     expected_attempts, first_times, misuse_outcome, nap, run,
                                     together, value, wait)
from lib.conformance.steps import FakeCase, Job, RealCase, StepKills
from lib.main import main
from lib.programs import wait_for

__all__ = ["setUpModule"]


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


class Killed(StepKills, RealCase):
    pass


if __name__ == "__main__":
    main()
