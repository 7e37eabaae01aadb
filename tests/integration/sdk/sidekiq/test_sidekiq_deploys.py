"""Sidekiq's signals, timeout and hooks. worker/test_quiet.py covers who may receive TSTP."""
import os
import signal

from lib.main import main
from lib.programs import Program, let_time_pass, wait_for
from lib.sidekiq import APPLICATIONS, SidekiqCase

APPLICATION = APPLICATIONS / "deployed.rb"


class Deploys(SidekiqCase):
    def setUp(self) -> None:
        super().setUp()
        self.use_sidekiq()

    def push(self, arguments: str) -> None:
        self.run_to_end("ruby", "-r", APPLICATION, "-e", f"Waits.perform_async({arguments})")

    def start_with_a_job(self, arguments: str, *flags: str, **more: str) -> tuple[Program, int]:
        """Returns the worker, and the process ID of Ruby."""
        worker = self.start_on_muster("-r", APPLICATION, *flags, **more)
        self.push(arguments)
        return worker, self.await_notes("start")[0][0]

    def assert_hooks(self, *names: str) -> None:
        self.assertEqual(self.await_notes("hook", len(names)), [[name] for name in names])

    def deploy(self) -> None:
        worker, _ = self.start_with_a_job('"shutdown"')
        worker.signal(signal.SIGTSTP)
        self.assert_hooks("quiet")
        self.push('"too late"')
        worker.signal_tree(signal.SIGTERM)
        self.assertEqual(worker.wait(), 0)
        self.assert_hooks("quiet", "trap", "shutdown", "at_exit")
        self.assertEqual((len(self.notes("start")), self.notes("end")), (1, [["shutdown"]]))

    def test_a_deploy(self) -> None:
        self.deploy()

    def test_a_deploy_with_the_installed_sidekiq(self) -> None:
        self.use_sidekiq(newer=False)
        self.deploy()

    def test_backtraces_and_an_application_that_quiets_its_launcher(self) -> None:
        worker, ruby = self.start_with_a_job('"go"')
        for count in 1, 2:
            worker.signal(signal.SIGTTIN)
            worker.wait_ready(r"Thread TID-\w+ (sidekiq\.)?heartbeat", count)
        self.assertEqual(self.notes("hook"), [])
        os.kill(ruby, signal.SIGUSR1)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "the worker is quiet")
        self.assert_hooks("quiet")
        self.write_file("go", "")

    def test_tstp_during_the_boot(self) -> None:
        self.start_on_muster("-r", APPLICATION, EARLY_TSTP="1")
        self.assert_hooks("quiet")

    def test_a_memory_limiter_gets_a_new_process_after_the_timeout(self) -> None:
        _, ruby = self.start_with_a_job('"never"', "-t", "1")
        os.kill(ruby, signal.SIGTSTP)
        self.assert_hooks("quiet")
        os.kill(ruby, signal.SIGTERM)
        self.assert_hooks("quiet", "trap", "shutdown", "at_exit")
        self.assertNotEqual(self.await_notes("start", 2)[1], [ruby])

    def test_hooks_outlast_the_timeout(self) -> None:
        worker, _ = self.start_with_a_job('"never"', "-t", "1", SLOW_HOOK="1")
        worker.signal(signal.SIGTERM)
        self.await_notes("stopped")
        self.assertIn("waiting up to 1s", worker.log())
        let_time_pass(5.5, "longer than muster's default for stop-timeout")
        self.write_file("flushed", "")
        self.assertEqual(worker.wait(), 0)
        self.assert_hooks("trap", "quiet", "shutdown", "at_exit")

    def test_musters_drain_timeout_wins_and_a_stubborn_job_does_not_prevent_at_exit(self) -> None:
        worker, _ = self.start_with_a_job('"never", true', "-t", "600", MUSTER_DRAIN_TIMEOUT="0s")
        worker.stop()
        self.assert_hooks("trap", "quiet", "shutdown", "at_exit")

    def test_a_reload_fires_shutdown_after_the_jobs(self) -> None:
        worker, _ = self.start_with_a_job('"go"', "-t", "1")
        worker.signal(signal.SIGHUP)
        self.assert_hooks("quiet")
        let_time_pass(1.5, "longer than Sidekiq's timeout")
        self.assert_hooks("quiet")
        self.write_file("go", "")
        self.assert_hooks("quiet", "shutdown", "at_exit")
        self.assertEqual(self.notes("stopped"), [])

    def test_a_killed_worker_keeps_its_jobs_only_for_the_lease(self) -> None:
        self.cluster.restart_broker(heartbeat="1s", lease="6s")
        worker, _ = self.start_with_a_job('"never"')
        worker.kill()
        wait_for(lambda: not self.json("list", "--state=running"), "the job is free again")


if __name__ == "__main__":
    main()
