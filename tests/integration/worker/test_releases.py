"""Tests how a worker exposes a broken release, an old directory, and settings that it ignores."""
import os
import signal

from lib.app import APP, App
from lib.main import main


class LoadTimeout(App):
    def test_the_worker_exits_if_its_application_fails_or_hangs(self):
        job = self.submit_with_args()
        for hello, timeout, reason in (({"text": "a syntax error"}, "1h", "exit status 1"),
                                       ({"slots": 0}, "1h", "invalid line"),
                                       ({"gate": "never"}, "200ms", "in time")):
            with self.subTest(reason):
                self.write_hello_file(**hello)
                worker = self.launch_worker(APP, "--processes=2", f"--load-timeout={timeout}")
                self.assertEqual(worker.wait(), 1)
                self.assertRegex(worker.log(), f"cannot be started: .*{reason}.*exiting")
                self.assertNotIn("retrying", worker.log())
        self.assertEqual(self.show(job)["attempts"], [])

    def test_later_failures_do_not_end_the_worker(self):
        worker = self.start_app_worker("--load-timeout=1h")
        self.write_hello_file("a syntax error")
        worker.signal(signal.SIGHUP)
        self.wait_for_log_text(worker, "the old code keeps running")
        self.run_for_result()
        self.assertEqual(worker.stop(), 0)

    def test_a_stop_during_the_boot_is_no_failure(self):
        self.write_hello_file(gate="never")
        worker = self.launch_worker(APP, "--load-timeout=1h")
        self.wait_handled("start")
        self.assertEqual(worker.stop(), 0)

    def test_it_has_no_effect_without_an_application(self):
        worker = self.cluster.start_worker("--load-timeout=1ms", kinds={"a": "echo 7"})
        self.assertEqual(self.run_for_result(), 7)
        self.assertEqual(worker.stop(), 0)


class WorkingDirectory(App):
    def test_a_reload_names_the_real_directory(self):
        release, link = self.cluster.folder.resolve() / "monday", self.cluster.folder / "current"
        link.symlink_to(release)
        self.write_hello_file()
        for flag in APP.replace("=", '=cd "$GATES"; ', 1), "--serve=a=cat", "--exec=a=cat":
            release.mkdir()
            worker = self.launch_worker(flag, cwd=link, environment={"PWD": str(link)})
            worker.wait_ready("worker: ready")
            worker.signal(signal.SIGHUP)
            self.wait_for_log_text(worker, f"the worker's own working directory is {release};")
            release.rmdir()
            worker.signal(signal.SIGHUP)
            self.wait_for_log_text(worker, "working directory is deleted")
            self.assertEqual(worker.stop(), 0)

    def log_of_a_start(self, **environment):
        worker = self.cluster.start_worker(kinds={"a": "cat"}, environment=environment)
        log = worker.log()
        self.assertEqual(worker.stop(), 0)
        return log

    def test_a_separate_worker_names_the_sections_that_it_does_not_apply(self):
        (self.cluster.folder / "muster.yaml").write_text(
            "{alerts: {a: {}}, defaults: {kinds: {}}, limits: {kinds: {}}, schedules: {a: {}}}")
        self.assertIn("muster.yaml: limits, schedules, defaults, alerts;", self.log_of_a_start())
        self.assertNotIn("muster.yaml", self.log_of_a_start(MUSTER_UNDER_UP="1"))

    def test_other_files_do_not_matter(self):
        file = self.cluster.folder / "muster.yaml"
        for content in b"", b"worker: {slots: 2}", b"limits: [", b"- limits", b"\xff\0\1":
            file.write_bytes(content)
            self.assertNotIn("muster.yaml", self.log_of_a_start())
        file.unlink()
        os.mkfifo(file)
        self.assertNotIn("muster.yaml", self.log_of_a_start())


if __name__ == "__main__":
    main()
