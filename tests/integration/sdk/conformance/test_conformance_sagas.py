"""What every library does when a step or a call fails, and how it waits for named signals: see
conformance/README.md."""
import datetime
import signal
import time
from collections.abc import Callable

from lib.conformance import peers, sagas
from lib.conformance.cases import Has
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.sagas import FAILS_ONCE, REPLAY, sleep_until, wait_any
from lib.conformance.scripts import (DECLINED, HANG, PARK, THROW, await_file, call, call_many,
                                     catch, completed, first_times, give_up, in_turn, joined,
                                     misuse_outcome, note, pause, run, together, value, wait)
from lib.conformance.steps import FakeCase, RealCase, StepChecks
from lib.main import main
from lib.programs import wait_for
from lib.rails import ruby_environment_or_skip

__all__ = ["setUpModule"]
THREADED = "ruby", "python"


class SagaChecks(StepChecks):
    """Checks that run both with the real programs and with the library's fake."""

    def run_checks(self, client: peers.Client, *more: Callable[[peers.Client], None]) -> None:
        for check in (self.check_failure_beside_slower_steps, self.check_two_failures,
                      self.check_failed_child, self.check_earliest_signal_wins,
                      self.check_waiting_again_after_a_plain_wait,
                      self.check_error_waits_for_running_step, self.check_handle_cancelled, *more):
            with self.subTest(check=check.__name__):
                check(client)

    def check_failure_beside_slower_steps(self, client: peers.Client) -> None:
        steps = joined(run("charge", in_turn(pause(20), THROW), attempts=1),
                       in_turn(run("slow", pause(100)), run("next", pause(20))))
        job = self.submit_script(client, catch(steps, then=call("refund", "echo", 1)))
        self.assertFits(self.wait_ended(client, job), completed(DECLINED))
        notes = self.read_notes(job)
        self.assertLess(notes.index("begin next"), notes.index("caught"), notes)
        self.assertCountEqual(self.begun_steps(job), ["charge", "slow", "next"])

    def check_error_waits_for_running_step(self, client: peers.Client) -> None:
        """The library holds the error back even if the handler does not join its threads."""
        gate = self.cluster.folder / f"gate{self.started}"
        job = self.submit_script(client, catch(together(
            run("charge", in_turn(await_file(gate), THROW), attempts=1),
            run("slow", in_turn(await_file(gate), note("work", pause(300)))))))
        ended = client.send_command("wait", id=job)
        wait_for(lambda: len(self.begun_steps(job)) == 2, "both steps have begun")
        gate.touch()
        self.assertFits(client.await_answer(ended), completed(DECLINED))
        notes = self.read_notes(job)
        self.assertLess(notes.index("saw work null"), notes.index("caught"), notes)

    def check_compensation_waits_for_threads(self, client: peers.Client) -> None:
        """A thread that the handler has not joined may be before its step, or between two."""
        steps = together(run("charge", THROW, attempts=1),
                         in_turn(pause(200), run("pack"), pause(200), run("ship")))
        job = self.submit_script(client, catch(steps, then=in_turn(run("refund"), REPLAY)))
        self.assertFits(self.wait_ended(client, job), completed(DECLINED))
        self.assertEqual(self.begun_steps(job), ["charge", "pack", "ship", "refund"])

    def check_waiting_again_after_a_plain_wait(self, client: peers.Client) -> None:
        job = self.submit_script(client, wait("approved", timeout="1ms"),
                                 wait("again", signal="approved"))
        self.run_until_second_wait(client, job)
        self.assertEqual(client.ask("signal", id=job, name="approved"), {"duplicate": False})
        self.assertFits(self.wait_ended(client, job), completed(None, True))

    def check_two_failures(self, client: peers.Client) -> None:
        """The step that fails first in time is not the first that a replay reaches."""
        steps = joined(run("slow", in_turn(pause(50), THROW), attempts=1),
                       run("quick", THROW, attempts=1))
        job = self.submit_script(client, note("error", catch(steps)), REPLAY)
        self.assertFits(self.wait_ended(client, job), {"state": "completed"})
        self.assert_runs_agree(job)

    def check_failed_child(self, client: peers.Client) -> None:
        """The error names the child. That is not left parked, where a retry would run it."""
        job = self.submit_script(client, catch(call("ship", "park", {}, if_failed="throw")))
        child = self.wait_ended(client, job)["result"][0]["child"]
        found = client.ask("get", id=child["id"])
        self.assertFits(found, {"error": {"code": child["code"], "message": child["message"]}})
        self.assertNotEqual(found["state"], "parked")

    def check_earliest_signal_wins(self, client: peers.Client) -> None:
        job = self.submit_script(client, wait("go"), wait_any("first", "approved", "rejected"),
                                 wait_any("second", "approved", "rejected"), REPLAY)
        for number, name in enumerate(["rejected", "approved", "go"]):
            client.ask("signal", id=job, name=name, value=number)
        self.assertFits(self.wait_ended(client, job), completed(
            2, {"signal": "rejected", "value": 0}, {"signal": "approved", "value": 1}, None))

    def submit_guarded(self, client: peers.Client, **options: object) -> str:
        return client.submit("guarded", {"how": "sleep"}, on_failure="guarded:failed", **options)

    def handled_codes(self, client: peers.Client, job: str) -> list[str]:
        """Returns the code that each run of this job's failure handler got."""
        failures = [self.wait_ended(client, handler["id"])["result"]["failure"]
                    for handler in client.ask("list_jobs", options={"kind": "guarded:failed"})]
        return [failure["code"] for failure in failures if failure["id"] == job]

    def check_handle_cancelled(self, client: peers.Client) -> None:
        for options, codes in ({}, []), ({"handle_cancelled": True}, ["cancelled"]):
            job = self.submit_guarded(client, delay="1h", **options)
            for _ in range(2):
                client.ask("cancel", id=job)
            self.assertEqual(self.handled_codes(client, job), codes)


class Fake(SagaChecks, FakeCase):
    def run_until_second_wait(self, client: peers.Client, job: str) -> None:
        self.assertIn("thrown", self.wait_ended(client, job))

    def test_fake(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language=language):
                client = peers.Client(self.cluster, [subject, "fake"])
                self.check_cases(client, sagas.cases_for(language))
                self.run_checks(client)
                if language in THREADED:
                    self.check_compensation_waits_for_threads(client)


class Real(SagaChecks, RealCase):
    def run_until_second_wait(self, client: peers.Client, job: str) -> None:
        self.wait_until_job_matches(job, lambda found: len(found.get("steps") or []) == 2)

    def test_cases(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language=language):
                self.start_worker(subject)
                client = self.start_client(subject)
                if language in THREADED:
                    self.check_compensation_waits_for_threads(client)
                self.check_cases(client, sagas.cases_for(language))
                self.run_checks(
                    client, self.check_cancel_is_no_try, self.check_new_keys, self.check_reminder,
                    self.check_sleep_until, self.check_timeout_cancels_children,
                    self.check_collector, self.check_handle_running_and_expired,
                    self.check_crash_is_a_try)
            self.assertEqual(self.worker.stop(), 0)

    def check_cancel_is_no_try(self, client: peers.Client) -> None:
        job = self.submit_script(client, catch(run("charge", HANG, attempts=1), then=run("undo")))
        self.wait_until_job_matches(job, lambda found: found["progress"])
        client.ask("cancel", id=job)
        self.assertFits(self.wait_ended(client, job), {"state": "cancelled"})
        self.assertEqual(self.begun_steps(job), ["charge"])

    def check_crash_is_a_try(self, client: peers.Client) -> None:
        job = self.submit_script(client, catch(run("charge", {"do": "crash"}, attempts=1)))
        self.assertFits(self.wait_ended(client, job),
                        completed({"step": "charge", "code": "process_died"}))

    def check_new_keys(self, client: peers.Client) -> None:
        job = self.submit_script(client, run("charge"), PARK)
        self.wait_ended(client, job)
        for flags in [], ["--new-keys"], [], ["--new-keys"]:
            self.muster("retry", "--from-start", *flags, job)
            self.wait_ended(client, job)
        keys = self.begun_steps(job)
        self.assertEqual([keys.index(key) for key in keys], [0, 0, 2, 2, 4], keys)
        self.assertRegex(keys[2], rf"^{job}\.\d+/charge$")

    def check_reminder(self, client: peers.Client) -> None:
        job = self.submit_script(client, wait("first", signal="approved", timeout="1ms"),
                                 run("remind"), wait("second", signal="approved"))
        self.wait_until_job_matches(job, lambda found: len(found.get("steps", [])) == 3)
        self.assertFits(client.ask("signal", id=job, name="second"),
                        {"thrown": {"code": "key_conflict"}})
        for duplicate in False, True:
            self.assertEqual(client.ask("signal", id=job, name="approved", value=7),
                             {"duplicate": duplicate})
        self.assertFits(self.wait_ended(client, job), completed(None, "remind", 7))

    def check_sleep_until(self, client: peers.Client) -> None:
        tomorrow = int(time.time()) + 86400
        job = self.submit_script(client, sleep_until("tomorrow", tomorrow * 1000))
        self.wait_asleep(job, "sleep")
        wakes = datetime.datetime.fromisoformat(self.fetch_job(job)["run_at"])
        self.assertAlmostEqual(wakes.timestamp(), tomorrow, delta=30)

    def check_timeout_cancels_children(self, client: peers.Client) -> None:
        """No child may ship once the caller has begun to refund, whether it runs or still waits."""
        jobs = [self.submit_script(client, catch(call_many(
            "ship", "sleep", [{"ms": 60000}] * 2, timeout="300ms", delay=delay)))
            for delay in ("0s", "1h")]
        for job in jobs:
            self.assertFits(self.wait_ended(client, job), completed({"code": "timeout"}))
            self.assertFits(self.child_jobs(job), [{"state": "cancelled"}] * 2)

    def check_collector(self, client: peers.Client) -> None:
        """A parked child's collector outlasts a parked caller, but not a cancelled one."""
        for action, state, outcome in (("run-now", "parked", "snoozed"),
                                       ("cancel", "cancelled", "completed")):
            job = self.submit_script(client, first_times(1, call("ship", "park", {}), PARK),
                                     priority=1)
            self.wait_asleep(job, "call")
            collector = self.collector_jobs(job)[0]["id"]
            self.wait_until_job_matches(collector, lambda found: found["attempts"])
            self.muster(action, job)
            self.wait_state(job, state)
            before = self.fetch_job(collector)["attempts"]
            self.muster("run-now", collector)
            self.wait_until_job_matches(collector,
                                        lambda found, before=before: found["attempts"] != before)
            found = self.fetch_job(collector)
            self.assertEqual((found["priority"], found["attempts"][-1]["outcome"]), (1, outcome))

    def check_handle_running_and_expired(self, client: peers.Client) -> None:
        running = self.submit_guarded(client, handle_cancelled=True)
        self.wait_state(running, "running")
        client.ask("cancel", id=running)
        self.wait_ended(client, running)
        self.muster("pause", "default")
        expired = self.submit_guarded(client, handle_cancelled=True, expires_in="10ms")
        self.wait_ended(client, expired)
        self.muster("resume", "default")
        self.assertEqual([self.handled_codes(client, job) for job in (running, expired)],
                         [["cancelled"], ["expired"]])


class OwnQueues(RealCase):
    """All languages at once, each in the queue of its name, since these cases mostly wait."""

    def setUp(self) -> None:
        super().setUp()
        self.client = self.start_client(next(iter(SUBJECTS.values())))

    def test_time_limits(self) -> None:
        self.start_workers()
        self.check_cases(self.client, {
            f"{language}: {name}": case._replace(options={**case.options, "queue": language})
            for language in SUBJECTS for name, case in sagas.TIME_LIMITS.items()})

    def test_a_timeout_cancels_grandchildren(self) -> None:
        self.start_workers()
        pack = {"script": [call("pack", "echo", 1, delay="1h")], "file": str(self.gate)}
        parked_meanwhile = {"total_timeout": "500ms"}
        jobs = [self.submit_script(self.client,
                                   catch(call("ship", "steps", pack, queue=language,
                                              timeout="1s", **options)), queue=language)
                for language in SUBJECTS for options in ({}, parked_meanwhile)]
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job), completed({"code": "timeout"}))
            for grandchild in self.child_jobs(self.child_jobs(job)[0]["id"]):
                self.assertFits(grandchild, {"state": "cancelled"})

    def test_a_drain_costs_no_try(self) -> None:
        workers = self.start_workers("--drain-timeout=10ms")
        jobs = [self.submit_script(self.client, run("charge", first_times(1, HANG, value(7)),
                                                    attempts=1), queue=language)
                for language in SUBJECTS]
        for job, worker in zip(jobs, workers):
            self.wait_until_job_matches(job, lambda found: found["progress"])
            worker.signal(signal.SIGTERM)
        self.start_workers()
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job), completed(7, steps=[{"tries": 1}]))

    def test_callers_fill_their_own_queue(self) -> None:
        jobs = []
        for language in SUBJECTS:
            self.muster("limit", "set", f"--queue={language}", "--max-waiting=3")
            jobs += [self.submit_script(self.client,
                                        call_many("all", "echo", [1, 2, 3, 4], queue=language),
                                        queue=language, max_attempts=1) for _ in range(3)]
        self.start_workers()
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job), completed([1, 2, 3, 4]))

    def test_a_refused_call_uses_up_max_attempts(self) -> None:
        self.muster("limit", "set", "--queue=full", "--max-waiting=1")
        self.client.submit("echo", 1, queue="full")
        self.start_workers()
        jobs = [self.submit_script(self.client, call("ship", "echo", 1, queue="full"),
                                   queue=language, max_attempts=3) for language in SUBJECTS]
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job),
                            {"state": "parked", "failures": 3, "error": {"message": Has("full")}})


class GivenUp(RealCase):
    def test_no_language_runs_the_step_after_a_retry(self) -> None:
        """A library that cannot raise the class of another language parks the job."""
        if "ruby" not in SUBJECTS:
            self.skipTest("it needs Ruby")
        ruby_environment_or_skip("activejob")
        self.start_worker(SUBJECTS["ruby"])
        client = self.start_client(SUBJECTS["ruby"])
        gives_up = give_up("ship", FAILS_ONCE, in_turn(run("refund"), PARK))
        job = self.submit_script(client, first_times(2, value(None), run("ship")), gives_up)
        self.wait_ended(client, job)
        self.muster("retry", job)
        self.assertFits(self.wait_ended(client, job), {"error": {"message": "parked on purpose"}})
        for language in SUBJECTS.keys() - {"ruby"}:
            self.assertEqual(self.worker.stop(), 0)
            self.start_worker(SUBJECTS[language])
            self.muster("retry", job)
            self.assertFits(self.wait_ended(client, job), misuse_outcome("ship"))
        self.assertEqual(self.begun_steps(job), ["ship", "refund"])


if __name__ == "__main__":
    main()
