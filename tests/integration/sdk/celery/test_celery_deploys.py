"""Tests that a Celery worker hears of a deploy when muster is its parent."""
import os
import signal

from lib.celery import INSTALLED, CeleryCase
from lib.main import main
from lib.programs import alive, wait_for


class Newest(CeleryCase):
    def start_busy_worker(self, *flags, **environment):
        self.worker = self.start_under_muster("-B", "--scheduler=celery.beat:Scheduler", *flags,
                                              app="deployed", **environment)
        self.run_python("wait.delay('gate')")
        self.await_notes("start")
        [[self.celery]], [[self.beat]] = self.await_notes("ready"), self.await_notes("beat")

    def assert_one_warm_shutdown(self):
        self.await_notes("stopping")
        wait_for(lambda: not alive(self.beat), "the old beat has stopped")
        self.open_gate("gate")
        self.wait_job("wait", "completed")
        wait_for(lambda: not alive(self.celery), "the old worker has exited")
        self.assertEqual(self.notes("stopping"), [["Warm", self.celery]])
        self.assertEqual(len(self.notes("start")), 1)
        self.assertNotIn("Traceback", self.worker.log())

    def test_a_reload(self):
        self.start_busy_worker(REMAP_SIGTERM="SIGQUIT")
        self.worker.signal(signal.SIGHUP)
        self.assert_one_warm_shutdown()
        self.assertTrue(alive(self.await_notes("beat", 2)[1][0]))

    def test_a_shutdown_with_threads(self):
        self.start_busy_worker("-P", "threads")
        self.worker.signal(signal.SIGTERM)
        self.assert_one_warm_shutdown()
        self.assertEqual(self.worker.wait(), 0)

    def test_a_real_sigterm_afterwards(self):
        self.start_busy_worker()
        self.worker.signal(signal.SIGTERM)
        self.await_notes("stopping")
        os.kill(self.celery, signal.SIGTERM)
        self.assert_one_warm_shutdown()

    def test_a_real_sigterm_before(self):
        self.start_busy_worker()
        os.kill(self.celery, signal.SIGTERM)
        self.worker.signal(signal.SIGTERM)
        self.assert_one_warm_shutdown()


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()
