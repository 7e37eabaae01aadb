"""Tests how long an application may take to exit after its channel has closed."""
import json
import shlex
import signal
import sys

from lib.cluster import HANDLERS, WORKER_READY
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.up import ANY_PORT, UpCase

COMMAND = (sys.executable, "-IS", str(HANDLERS / "app.py"))
KILLING = "killing a process that has not exited"


class StopHooks(UpCase):
    def setUp(self):
        super().setUp()
        self.save_file("hello.json",
                       json.dumps({"hello": 1, "kinds": ["a"], "stop_hook": "flushed"}))

    def start_worker(self, timeout="10m"):
        self.cluster.start_broker()
        worker = self.cluster.start("worker", [
            bin_folder() / "muster-worker", "--broker", self.cluster.endpoints["backend"],
            "--stop-timeout", timeout, "--app", shlex.join(("exec", *COMMAND))])
        worker.wait_ready(WORKER_READY)
        return worker

    def test_dev_waits_for_a_hook_until_it_is_killed(self):
        """The hook gets its full time, although `muster dev` hurries its worker after a second."""
        dev = self.start("dev", *ANY_PORT, "--", *COMMAND)
        self.run_for_result("a")
        dev.signal(signal.SIGINT)
        self.assertEqual(dev.wait(), 0)
        self.assertEqual((dev.out() + dev.log()).count(f"{KILLING} 5s after"), 1)
        self.assertNothingRuns()

    def test_the_time_is_a_setting(self):
        worker = self.start_worker("1ms")
        worker.signal(signal.SIGTERM)
        self.assertEqual(worker.wait(), 0)
        self.assertIn(f"{KILLING} 1ms after", worker.log())

    def test_the_setting_overrides_the_hello(self):
        hello = {"hello": 1, "kinds": ["a"], "stop_hook": "flushed", "stop_timeout": "1h"}
        self.save_file("hello.json", json.dumps(hello))
        self.test_the_time_is_a_setting()

    def test_other_signals_do_not_end_the_wait(self):
        worker = self.start_worker()
        worker.signal(signal.SIGTERM)
        self.wait_handled("stopping")
        wait_for(lambda: not self.json("workers"), "its goodbye")
        worker.signal(signal.SIGHUP)
        worker.signal(signal.SIGUSR1)
        self.cluster.open_gate("flushed")
        self.assertEqual(worker.wait(), 0)
        self.wait_handled("end")
        self.assertNotIn(KILLING, worker.log())

    def test_a_second_signal_ends_it(self):
        worker = self.start_worker()
        worker.signal(signal.SIGINT)
        self.wait_handled("stopping")
        worker.signal(signal.SIGINT)
        self.assertEqual(worker.wait(), 0)
        self.assertNotIn(KILLING, worker.log())


if __name__ == "__main__":
    main()
