"""Tests the ways in which Celery's pools can end a task, or fail to start one."""
import json
import signal
import time

from lib.celery import INSTALLED, CeleryCase
from lib.main import main
from lib.programs import let_time_pass, wait_for


class Pools(CeleryCase):
    settings = {"lease": "10s"}

    def check_shutdown_before_the_start(self, number, app="shop"):
        """The second task is in the pool, but the child that would run it is still loading."""
        self.run_python("wait.delay('slow children'); mark.apply_async(task_id='second')")
        worker = self.start_worker("-c", "1", "--max-tasks-per-child=1", app=app,
                                   SETTINGS=json.dumps({"worker_proc_alive_timeout": 120}))
        self.await_notes("start")
        self.open_gate("slow children")
        wait_for(lambda: "[second] received" in worker.log(), "it has arrived")
        self.await_notes("loading", 2)
        worker.signal(number)
        self.wait_job("mark", "ready")
        (self.folder / "slow children").unlink()
        worker.wait()
        self.start_worker("-P", "solo")
        self.wait_job("mark", "completed")
        self.assertEqual(self.notes("mark"), [[]])

    def check_retries_survive(self):
        self.run_python("retry_then.delay('kill'); retry_then.delay('exit')")
        self.assertCountEqual(self.await_notes("retried", 2), [["kill"], ["exit"]])


class Newest(Pools):
    def test_a_warm_shutdown_returns_a_task_that_no_child_has_started(self):
        self.check_shutdown_before_the_start(signal.SIGTERM)

    def test_a_cold_shutdown_returns_a_task_that_no_child_has_started(self):
        self.check_shutdown_before_the_start(signal.SIGQUIT)

    def test_a_soft_shutdown_takes_no_more_tasks(self):
        settings = json.dumps({"worker_soft_shutdown_timeout": 900})
        for count, pool in enumerate(("prefork", "gevent"), 1):
            self.run_python("wait.delay('never')")
            worker = self.start_worker("-P", pool, SETTINGS=settings)
            self.await_notes("start", count)
            self.run_python("inspect = app.control.inspect(timeout=60, limit=1)\n"
                            "until(lambda: any(inspect.active().values()))")
            worker.signal(signal.SIGQUIT)
            wait_for(lambda: [one["state"] for one in self.json("workers")].count("draining")
                     == count, "the broker sends it no more jobs")
            self.assertTrue(worker.alive())

    def test_a_retry_survives_the_end_of_its_process(self):
        self.start_worker()
        self.check_retries_survive()

    def check_green_pool(self, pool):
        worker = self.start_worker("-P", pool, "-c", "3")
        self.run_python("for _ in range(3): killed.delay()\n"
                        "for name in 'abc': wait.apply_async([name], task_id=name)")
        self.await_notes("start", 3)
        self.assertEqual({job["error"]["code"] for job in self.jobs("killed")}, {"WorkerLostError"})
        for name, job in zip("abc", self.jobs("wait")):
            wait_for(lambda: f"waiting for {name}" in self.muster("logs", job["id"]).out, "its log")
        self.run_python("app.control.revoke(['a', 'b'], terminate=True)")
        self.muster("cancel", self.jobs("wait")[2]["id"])
        for index in range(3):
            self.wait_job("wait", "cancelled", index)
        self.check_retries_survive()
        self.assertEqual(worker.stop(), 0)

    def test_a_child_that_is_forked_after_the_gate_was_shut_starts_nothing(self):
        self.run_python("""
            from muster.celery._start_gate import StartGate, pass_gate
            gate = StartGate()
            assert pass_gate(gate.key, "early")
            gate.shut()
            if not os.fork():
                os._exit(pass_gate(gate.key, "late"))
            assert (os.wait()[1], list(gate.take_tokens())) == (0, ["early"])""")

    def test_gevent(self):
        self.check_green_pool("gevent")

    def test_eventlet(self):
        self.check_green_pool("eventlet")

    def test_autoscale_shrinks_only_after_the_backlog(self):
        """Each round outlasts the keepalive, and its tasks end together."""
        self.run_python("for gate in 'aaabbb': wait.delay(gate)")
        worker = self.start_worker("--autoscale=3,1", AUTOSCALE_KEEPALIVE="5")
        self.await_notes("start", 3)
        let_time_pass(5, "the keepalive")
        began = time.monotonic()
        self.open_gate("a")
        self.await_notes("start", 6)
        has_shrunk = "Scaling down" in worker.log()
        was_idle = time.monotonic() - began >= 5  # on a stalled machine, it is right to shrink
        self.assertTrue(was_idle or not has_shrunk)
        self.open_gate("b")
        wait_for(lambda: "Scaling down" in worker.log(), "the idle pool shrinks")


class Descriptors(Pools):
    """Logs, retries and the gate's tokens must not end up in the application's own files."""

    def check_files_stay_empty(self, task, *flags, **more):
        worker = self.start_worker("-c", "1", "--without-mingle", *flags, app="unforked", **more)
        self.run_python(f"app.send_task('shop.{task}')")
        self.wait_job(task, "completed")
        self.assertEqual((self.folder / "export").read_text(), "")
        return worker

    def check_export(self, *flags, **more):
        worker = self.check_files_stay_empty("export", *flags, **more)
        [job] = self.jobs("export")
        self.assertIn("export 1", self.muster("logs", job["id"]).out)
        return worker

    def test_spawn(self):
        self.check_export()
        self.check_retries_survive()

    def test_a_shutdown_returns_a_task_that_no_spawned_child_has_started(self):
        self.check_shutdown_before_the_start(signal.SIGQUIT, app="unforked")

    def test_forkserver(self):
        self.check_export(START_METHOD="forkserver")

    def test_a_process_that_has_closed_its_descriptors(self):
        self.check_files_stay_empty("export_in_daemon", START_METHOD="fork")

    def test_a_custom_pool(self):
        """Its children cannot reach the gate, so a shutdown must not return their tasks."""
        worker = self.check_export("-P", "custom", CELERY_CUSTOM_WORKER_POOL="unforked:CustomPool")
        self.run_python("wait.delay('gate')")
        self.await_notes("start")
        worker.signal(signal.SIGTERM)
        wait_for(lambda: "draining" in [one["state"] for one in self.json("workers")], "it stops")
        self.open_gate("gate")
        worker.wait()
        self.wait_job("wait", "completed")


class Installed(Pools):
    python = INSTALLED

    def test_a_cold_shutdown_returns_a_task_that_no_child_has_started(self):
        self.check_shutdown_before_the_start(signal.SIGQUIT)

    def test_a_warm_shutdown_under_load_hears_from_every_child(self):
        self.run_python("group(mark.s() for _ in range(300))()", CELERY_RESULT_BACKEND="")
        worker = self.start_worker("-c", "4")
        self.await_notes("mark", 10)
        self.assertEqual(worker.stop(), 0)
        self.assertLessEqual({job["state"] for job in self.jobs("mark")}, {"completed", "ready"})

    def test_a_warm_shutdown_can_become_a_cold_one(self):
        self.run_python("wait.delay('never')")
        worker = self.start_worker()
        self.await_notes("start")
        worker.signal(signal.SIGTERM)
        wait_for(lambda: "draining" in [one["state"] for one in self.json("workers")], "it stops")
        worker.signal(signal.SIGQUIT)
        worker.wait()

    def test_threads_that_outlive_a_cold_shutdown_report_their_outcome(self):
        self.run_python("wait.delay('gate')")
        worker = self.start_worker("-P", "threads")
        self.await_notes("start")
        worker.signal(signal.SIGQUIT)
        wait_for(lambda: "draining" in [one["state"] for one in self.json("workers")], "it stops")
        let_time_pass(1, "Celery would close the channel")
        self.open_gate("gate")
        worker.wait()
        self.wait_job("wait", "completed")

    def test_a_solo_worker_does_not_park_the_acks_late_task_that_it_stops(self):
        """Celery 5.2 interrupts the task. Later versions wait for it."""
        self.run_python("wait_late.delay('gate')")
        worker = self.start_worker("-P", "solo")
        self.await_notes("start")
        worker.signal(signal.SIGTERM)
        self.open_gate("gate")
        worker.wait()
        self.assertIn(self.jobs("wait_late")[0]["state"], ("scheduled", "ready", "completed"))


if __name__ == "__main__":
    main()
