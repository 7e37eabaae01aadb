"""Tests "rerun_alone" in the hello: a crash makes a job without retries start only once more."""
import os
import shlex

from lib.app import PYTHON, App
from lib.main import main
from lib.programs import CRASH_SIGNAL, let_time_pass

HELLO = {"rerun_alone": True}


class RerunAlone(App):
    def start_bystanders(self, count: int, attempts: int = 1) -> list[str]:
        return [self.submit_and_wait_for_start(f"--max-attempts={attempts}", gate="gate")[0]
                for _ in range(count)]

    def await_rerun_pids(self, jobs: list[str]) -> set[str]:
        return {self.wait_handled("job", job, count=2)[1][2] for job in jobs}

    def assert_complete_at_second_start(self, jobs: list[str]) -> None:
        self.cluster.open_gate()
        self.assert_completed_without_failures(*jobs)
        self.assertEqual([len(self.wait_handled("job", job)) for job in jobs], [2] * len(jobs))

    def test_many_jobs_take_turns_in_a_few_processes(self):
        self.start_app_worker("--slots=50", hello=HELLO)
        jobs = self.start_bystanders(12)
        culprit = self.submit_with_args("--max-attempts=1", crash=True)
        reruns = self.wait_handled("job", count=13 + 4)[13:]
        self.assertEqual(len({pid for *_, pid in reruns}), len(reruns))
        self.run_for_result()  # New jobs do not wait for the suspects.
        self.assert_complete_at_second_start(jobs)
        self.assertLessEqual(len(self.await_rerun_pids(jobs)), 5)  # The culprit kills one of four.
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.assertEqual(len(self.wait_handled("job", culprit)), 2)

    def test_another_worker_isolates_them_from_a_culprit_with_retries(self):
        self.start_app_worker("--name=first", hello=HELLO)
        jobs = self.start_bystanders(3)
        culprit, _ = self.submit_and_wait_for_start("--max-attempts=3", "--backoff=fixed:1ms",
                                                    gate="crash", crash=True)
        self.muster("workers", "drain", "first")
        self.start_app_worker(hello=HELLO)
        self.cluster.open_gate("crash")
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.assertEqual(len(self.await_rerun_pids(jobs)), 3)
        self.assert_complete_at_second_start(jobs)

    def crash_beside_another_worker(self, load_s: int, **next_hello: object) -> str:
        """Returns the interrupted job. Only the other worker can take it."""
        self.start_app_worker("--name=first", hello=HELLO)
        job, pid = self.submit_and_wait_for_start("--max-attempts=1", "--run-timeout=100s",
                                                  gate="gate")
        self.muster("workers", "drain", "first")
        self.start_app_worker(hello={**HELLO, "load_s": load_s})
        self.write_hello_file(**HELLO, **next_hello)
        os.kill(pid, CRASH_SIGNAL)
        self.wait_handled("start", count=3)
        return job

    def test_a_job_stays_with_its_worker_while_a_slow_application_loads(self):
        job = self.crash_beside_another_worker(load_s=5, gate="gate")
        let_time_pass(15.5, "other suspects are released after 15 s")
        self.assert_complete_at_second_start([job])
        line = self.show(job)["result"]["job"]
        self.assertEqual(line["token"], f"{job}.2")
        self.assertLess(line["run_timeout_ms"], 100_000)

    def test_a_job_still_runs_if_no_extra_process_can_start(self):
        job = self.crash_beside_another_worker(load_s=0, text="a syntax error")
        self.assert_complete_at_second_start([job])

    def test_they_take_turns_in_the_main_process_if_there_can_be_only_one(self):
        self.write_hello_file(**HELLO)
        worker = self.launch_worker(
            f'--app=[ -z "$MUSTER_EXTRA_PROCESS" ] && exec {shlex.join(map(str, PYTHON))}')
        jobs = self.start_bystanders(2)
        culprit = self.submit_with_args("--max-attempts=1", crash=True)
        self.wait_handled("job", count=3 + 1)
        self.assert_complete_at_second_start(jobs)
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.assertIn("one at a time in a main process", worker.log())

    def test_they_are_still_isolated_after_everything_has_restarted(self):
        first = self.start_app_worker("--name=first", hello=HELLO)
        jobs = self.start_bystanders(2)
        self.muster("workers", "drain", "first")
        os.kill(int(self.wait_handled("job")[0][2]), CRASH_SIGNAL)
        for job in jobs:
            self.wait_state(job, "ready")
        first.stop()
        self.cluster.restart_broker()
        self.start_app_worker(hello=HELLO)
        self.assertEqual(len(self.await_rerun_pids(jobs)), 2)
        self.assert_complete_at_second_start(jobs)

    def test_jobs_with_retries_still_run_in_halves(self):
        self.start_app_worker(hello=HELLO)
        jobs = self.start_bystanders(4, attempts=2)
        os.kill(int(self.wait_handled("job")[0][2]), CRASH_SIGNAL)
        self.assertEqual(len(self.await_rerun_pids(jobs)), 2)
        self.assert_complete_at_second_start(jobs)

    def test_a_job_that_was_only_released_is_no_suspect(self):
        first = self.start_app_worker("--drain-timeout=1ms", hello=HELLO)
        jobs = self.start_bystanders(2)
        first.stop()
        self.start_app_worker(hello=HELLO)
        self.assertEqual(len(self.await_rerun_pids(jobs)), 1)
        self.assert_complete_at_second_start(jobs)

    def test_over_tcp_they_take_turns_in_the_only_process(self):
        self.write_hello_file(**HELLO)
        environment = {"MUSTER_CHANNEL_TOKEN": "ab"}
        worker = self.launch_worker("--app-listen=127.0.0.1:0", environment=environment)
        environment["MUSTER_CHANNEL"] = worker.wait_ready(r"listening channel=(\S+)$").group(1)
        app = self.cluster.start("app", PYTHON, environment)
        culprit, _ = self.submit_and_wait_for_start("--max-attempts=1", gate="crash", crash=True)
        jobs = self.start_bystanders(3)
        self.cluster.open_gate("crash")
        app.wait()
        self.cluster.open_gate()
        self.cluster.start("app", PYTHON, environment).wait()
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.cluster.start("app", PYTHON, environment)
        self.assert_complete_at_second_start(jobs)


if __name__ == "__main__":
    main()
