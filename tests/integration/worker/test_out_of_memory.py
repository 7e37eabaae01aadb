"""Tests how --app recovers from a SIGKILL, which is how the kernel enforces a memory limit."""
import os
import re
import shlex
import signal

from lib.app import PYTHON, App
from lib.main import main
from lib.programs import CRASH_SIGNAL, alive


class OutOfMemory(App):
    def start_jobs(self, count, *flags):
        return [self.submit_and_wait_for_start(*flags, gate="gate")[0] for _ in range(count)]

    def process(self, number):
        """Waits until this many processes have started, and returns the ID of the last."""
        return int(self.wait_handled("start", count=number)[number - 1][1])

    def processes_of_run(self, jobs, run):
        return {int(self.wait_handled("job", job, count=run)[run - 1][2]) for job in jobs}

    def kill_main_process(self, number, jobs):
        self.assertEqual(self.processes_of_run(jobs, number), {self.process(number)})
        os.kill(self.process(number), signal.SIGKILL)

    def make_suspects(self):
        """Afterwards, process 3 is the main one, and process 4 runs half of the returned jobs."""
        self.worker = self.start_app_worker()
        jobs = self.start_jobs(4)
        self.kill_main_process(1, jobs)
        self.kill_main_process(2, jobs)
        self.wait_handled("job", count=4 + 4 + 2)
        return jobs

    def assert_finished_with(self, jobs, processes):
        self.cluster.open_gate()
        self.assert_completed_without_failures(*jobs)
        self.assertEqual(len(self.wait_handled("start")), processes)

    def test_one_kill_only_restarts_the_process(self):
        """Unlike in the other tests, no shell turns the signal into exit status 137."""
        self.write_hello_file()
        self.launch_worker(f"--app=exec {shlex.join(PYTHON)}")
        jobs = self.start_jobs(6, "--max-attempts=1")
        self.kill_main_process(1, jobs)
        self.assertEqual(self.processes_of_run(jobs, 2), {self.process(2)})
        self.assert_finished_with(jobs, processes=2)

    def test_suspects_share_one_extra_process_while_other_jobs_run(self):
        jobs = self.make_suspects()
        self.assertEqual(self.run_for_result()["pid"], self.process(3))
        self.assert_finished_with(jobs, processes=4)
        self.assertEqual(self.processes_of_run(jobs, 3), {self.process(4)})

    def test_without_room_the_replacement_waits_for_the_extra_process(self):
        jobs = self.make_suspects()
        os.kill(self.process(3), signal.SIGKILL)
        self.wait_handled("draining", str(self.process(4)))
        self.assert_finished_with(jobs, processes=5)
        events = self.cluster.handled()
        self.assertLess(events.index(["end", str(self.process(4))]),
                        events.index(["start", str(self.process(5))]))
        self.assertEqual(self.run_for_result()["pid"], self.process(5))

    def test_an_oversized_job_fails_alone_within_six_kills(self):
        """All slots are busy, and an extra process does not fit."""
        self.write_hello_file()
        worker = self.launch_worker(
            f'--app=[ -z "$MUSTER_EXTRA_PROCESS" ] || kill -9 $$; exec {shlex.join(PYTHON)}')
        culprit, _ = self.submit_and_wait_for_start("--max-attempts=1", gate="grow", oversized=True)
        jobs = self.start_jobs(9)
        self.cluster.open_gate("grow")
        self.wait_handled("job", culprit, count=2)
        self.wait_for_log_text(worker, "not be enough memory for an extra process")
        self.cluster.open_gate()
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.assert_completed_without_failures(*jobs)
        kills = re.findall(r"--app .* ended .*SIGKILL", worker.log())
        self.assertIn(len(kills), range(4, 7), worker.log())
        self.assertNotIn("cannot be started", worker.log())

    def test_with_rerun_alone_a_job_without_retries_starts_at_most_twice(self):
        self.start_app_worker(hello={"rerun_alone": True})
        jobs = self.start_jobs(4, "--max-attempts=1")
        culprit = self.submit_with_args("--max-attempts=1", oversized=True)
        self.process(2)
        self.cluster.open_gate()
        self.assertEqual(self.wait_parked_error(culprit)[0], "process_died")
        self.assert_completed_without_failures(*jobs)
        self.assertEqual({len(self.wait_handled("job", job)) for job in [*jobs, culprit]}, {2})

    def count_failures_if_no_job_fits_into_an_extra_process(self, attempts, kills):
        self.start_app_worker(hello={"rerun_alone": True, "tight": True})
        jobs = self.start_jobs(6, f"--max-attempts={attempts}", "--backoff=fixed:1ms")
        for number in range(1, kills + 1):
            self.kill_main_process(number, jobs)
        self.process(kills + 1)
        self.cluster.open_gate()
        return sum(self.wait_state(job, "completed", "parked")["failures"] > 0 for job in jobs)

    def test_an_extra_process_that_barely_fits_fails_one_job_without_retries(self):
        self.assertEqual(self.count_failures_if_no_job_fits_into_an_extra_process(1, kills=1), 1)

    def test_an_extra_process_that_barely_fits_fails_two_jobs_with_retries(self):
        self.assertEqual(self.count_failures_if_no_job_fits_into_an_extra_process(25, kills=2), 2)

    def test_a_reload_ends_the_wait_for_an_extra_process(self):
        self.make_suspects()
        os.kill(self.process(3), signal.SIGKILL)
        self.wait_handled("draining", str(self.process(4)))
        self.worker.signal(signal.SIGHUP)
        self.assertNotEqual(self.run_for_result()["pid"], self.process(4))

    def test_a_kill_by_the_worker_does_not_restore_the_extra_processes(self):
        self.start_app_worker("--drain-timeout=100ms")
        os.kill(self.process(1), signal.SIGKILL)
        self.process(2)
        jobs = self.start_jobs(4)
        stuck, _ = self.submit_and_wait_for_start(block="never")
        self.muster("cancel", stuck)
        self.wait_handled("job", jobs[0], count=2)
        self.assertEqual(self.run_for_result()["pid"], self.process(3))
        self.assert_finished_with(jobs, processes=4)

    def test_another_kind_of_crash_restores_the_extra_processes(self):
        self.start_app_worker()
        jobs = self.start_jobs(4)
        self.kill_main_process(1, jobs)
        [pid] = self.processes_of_run(jobs, 2)
        os.kill(pid, CRASH_SIGNAL)
        self.assertEqual([alive(one) for one in self.processes_of_run(jobs, 3)], [True, True])
        self.assert_finished_with(jobs, processes=5)


if __name__ == "__main__":
    main()
