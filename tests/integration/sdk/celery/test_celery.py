"""Tests what muster adds to an unchanged Celery application, and what it refuses."""
import json
import os
import signal
import textwrap

from lib.celery import INSTALLED, CeleryCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import alive, wait_for

REFUSALS = r"""
import kombu, kombu.common
def refused(words, call):
    try:
        call()
    except Exception as error:
        assert type(error).__name__ == "ImproperlyConfigured" and words in str(error), repr(error)
    else:
        raise AssertionError(f"{words} was not refused")
connection = app.connection()
refused("Broadcast", lambda: mark.apply_async(queue=kombu.common.Broadcast("all"),
                                              declare=[kombu.common.Broadcast("all")]))
refused("has no queue bound", lambda: mark.apply_async(exchange="orders", routing_key="eu"))
refused("only Celery tasks", lambda: connection.Producer().publish({}, routing_key="own"))
refused("only a Celery worker", lambda: connection.SimpleQueue("own").get(timeout=1))
refused("Flower", lambda: app.events.Receiver(connection).capture(timeout=1))
refused("pool_grow", lambda: app.control.pool_grow())
refused("task_protocol 2", lambda: Celery(task_protocol=1).send_task("a", ignore_result=True))
refused("MUSTER_URL", lambda: kombu.Connection("muster.broker://host:7680").connect())
del os.environ["CELERY_RESULT_BACKEND"]
refused("cannot be used as a result backend",
        lambda: Celery(backend="muster.broker://").backend)
refused("rpc://", lambda: Celery(backend="rpc://").send_task("a").get(1))
def start(count, backend=None, **options):
    other = Celery(backend=backend)
    for n in range(count):
        other.task(name=f"t{n}", shared=False, **options)(until)
    other.WorkController(pool="solo")
refused("rpc://", lambda: start(1, backend="rpc://"))
refused("Strategy", lambda: start(1, Strategy="celery_batches:Strategy"))
refused("at most 1022", lambda: start(1023))
"""


class Shop(CeleryCase):
    settings = SMALL_PAYLOAD
    flags = ("--hide=password",)

    def kill_with_children(self, worker):
        worker.signal_tree(signal.SIGKILL)


class Workers(Shop):
    def test_without_acks_late_a_task_never_starts_twice(self):
        """Celery's main process, muster-worker or both are killed, as its child or its parent."""
        def kill_celery(worker):
            os.kill(int(os.popen(f"ps -o ppid= -p {self.notes('start')[-1][2]}").read()), 9)
            wait_for(lambda: "running job" in worker.log(), "muster-worker has noticed")
        for start, kill in ((self.start_worker, self.kill_with_children),
                            (self.start_under_muster, kill_celery)):
            gate, count = start.__name__, len(self.notes("start"))
            self.run_python(f"wait.delay('{gate}'); wait_late.delay('{gate} late')")
            worker = start()
            self.await_notes("start", count + 2)
            kill(worker)
            if start == self.start_worker:
                worker = start()
            self.assertEqual(self.await_notes("start", count + 3)[-1][:2], [f"{gate} late", True])
            self.open_gate(f"{gate} late")
            self.assertEqual(self.wait_job("wait", "parked", -1)["error"]["code"], "worker_lost")
            self.assertEqual(len(self.notes("start")), count + 3)
            self.open_gate(gate)
            self.muster("retry", self.jobs("wait")[-1]["id"])
            self.wait_job("wait", "completed", -1)
            self.assertEqual(worker.stop(), 0)

    def test_rerun_lost_and_a_repeated_task_does_not_send_its_next_twice(self):
        settings = json.dumps({"broker_transport_options": {"rerun_lost": True}})
        self.run_python("(send_then_wait.s('gate') | mark.si('next')).delay(); wait.delay('gate')")
        worker = self.start_worker("-c", "3")
        self.await_notes("start", 2)
        self.wait_job("mark", "completed", 1)
        self.kill_with_children(worker)
        self.start_worker(SETTINGS=settings)
        self.await_notes("start", 4)
        self.assertEqual([job["args"]["args"][0] for job in self.jobs("mark")],
                         ["its own", "next", "its own"])
        self.open_gate("gate")

    def test_a_killed_muster_worker_is_replaced_and_none_stays(self):
        worker = self.start_worker("-P", "threads")
        child = wait_for(lambda: [one["pid"] for one in self.json("workers")
                                  if "shop.mark" in one["kinds"]], "it has joined")[0]
        os.kill(child, signal.SIGKILL)
        wait_for(lambda: worker.out().count("muster-worker: ready") == 2, "another has started")
        wait_for(lambda: child not in [one["pid"] for one in self.json("workers")], "it is lost")
        self.run_python("mark.delay(); leave.delay()")
        self.await_notes("mark")
        self.assertEqual(self.wait_job("leave", "parked")["error"]["code"], "WorkerLostError")
        pids = worker.tree()
        worker.kill()
        wait_for(lambda: not any(map(alive, pids)), "its children have ended")
        broken = self.start_worker("-P", "solo", MUSTER_BACKEND="nowhere")
        broken.wait()
        self.assertIn("muster-worker has exited", broken.log())

    def test_a_deploy_waits_and_only_running_tasks_are_taken(self):
        for start in self.start_worker, self.start_under_muster:
            gate, count = start.__name__, len(self.notes("start"))
            self.run_python(f"for _ in range(2): wait.delay('{gate}')")
            worker = start()
            self.await_notes("start", count + 2)
            self.run_python("mark.delay()")
            self.assertEqual(self.jobs("mark")[-1]["state"], "ready")
            worker.signal(signal.SIGTERM)
            wait_for(lambda: "draining" in [one["state"] for one in self.json("workers")], "drain")
            self.open_gate(gate)
            self.assertEqual(worker.wait(), 0)
            self.assertEqual({job["state"] for job in self.jobs("wait")}, {"completed"})
            self.assertEqual(self.show(self.jobs("mark")[-1]["id"])["attempts"], [])
            self.muster("cancel", "--kind=shop.mark")
        self.assertIn("waiting up to 49d", worker.log())

    def test_many_revokes_and_a_remote_shutdown(self):
        """A new worker says hello to learn what is revoked, which may be more than fits a reply."""
        old = self.start_worker("-n", "old@test")
        wait_for(lambda: "old:test" in [one["name"] for one in self.json("workers")], "joined", 90)
        self.run_python(textwrap.dedent("""
            import time
            def hello(ids):
                revoked = {one: time.monotonic() for one in ids}
                return app.control.inspect(timeout=60).hello("new@test", revoked)
            hello(f"{n:036}" for n in range(4000))
            assert "newest" in hello(["newest"])["old@test"]["revoked"]
            assert hello(f"{n:0200}" for n in range(1000)) is None"""))
        old.signal(signal.SIGSTOP)
        self.run_python("app.control.shutdown(['old@test']); mark.delay()")
        job_id = self.wait_job("mark", "running")["id"]
        old.signal(signal.SIGCONT)
        old.wait()
        job = self.show(job_id)
        self.assertIn(job["state"], ("ready", "completed"))
        self.assertNotIn("lost", [attempt["outcome"] for attempt in job["attempts"]])


class Tasks(Shop):
    def await_live_log(self):
        """Returns the ID of the job that waits for the gate "never"."""
        self.await_notes("start")
        job_id = self.jobs("wait")[0]["id"]
        wait_for(lambda: "waiting for never" in self.muster("logs", job_id).out, "the live log")
        return job_id

    def test_retries_are_attempts_and_a_parked_chain_continues(self):
        self.start_worker()
        self.run_python("(flaky.s('mended') | mark.s()).delay()")
        job = self.wait_job("flaky", "parked")
        self.assertEqual((job["failures"], job["error"]["code"]), (3, "ConnectionError"))
        self.assertIn("Traceback", job["attempts"][-1]["log"])
        self.open_gate("mended")
        self.post(f"/v1/jobs/{job['id']}/retry")
        self.assertEqual(self.await_notes("mark"), [[2]])
        self.assertEqual(self.json("list", "--kind=celery.cancelled"), [])

        self.run_python("mark.apply_async(['now'], countdown=900)")
        self.muster("run-now", self.jobs("mark")[-1]["id"])
        self.await_notes("mark", 2)
        self.post("/v1/jobs", {"kind": "shop.mark", "queue": "celery", "args": {"args": [5]}}, 201)
        self.assertEqual(self.await_notes("mark", 3)[-1], [5])

    def test_a_chord_body_starts_once_whichever_member_sends_it(self):
        """Members that are retried after they were counted can each find the chord full."""
        self.run_python(textwrap.dedent("""
            body = mark.s().set(task_id="body")
            for n in range(2):
                send_body.apply_async([n], group_id="both", chord=body, ignore_result=True)"""))
        self.start_worker()
        for index in 0, 1:
            self.wait_job("send_body", "completed", index)
        self.assertEqual(len(self.jobs("mark")), 1)

    def test_a_cancel_reaches_the_result_and_the_chord(self):
        self.start_worker()
        client = self.start(self.python, "-c", textwrap.dedent("""
            from shop import *
            running = wait.apply_async(["never"], task_id="running")
            body = chord([mark.s().set(countdown=900, task_id="waiting"), mark.s()])(mark.s())
            note("sent")
            print(type(body.get(90, propagate=False)).__name__)
            print(type(running.get(90, propagate=False)).__name__)"""))
        self.await_notes("sent")
        self.muster("cancel", self.await_live_log(), self.jobs("mark")[0]["id"])
        self.assertEqual((client.wait(), client.out()), (0, "ChordError\nTaskRevokedError\n"))
        handlers = "list", "--kind=celery.cancelled", "--state=completed"
        wait_for(lambda: len(self.json(*handlers)) == 2, "both handlers have run")
        self.assertEqual(sorted(self.notes("revoked")), [["running"], ["waiting"]])

    def test_a_rate_limit_holds_no_slot_and_kills_keep_the_log(self):
        self.start_worker("-c", "1")
        self.run_python("for _ in range(3): limited.delay()\n"
                        "wait.apply_async(['never'], time_limit=1); die.delay()\n"
                        "mark.apply_async(serializer='pickle')")
        job = self.wait_job("wait", "parked")
        self.assertEqual(job["error"]["code"], "TimeLimitExceeded")
        self.assertIn("waiting for never", job["attempts"][0]["log"])
        self.assertEqual(len(self.notes("limited")), 1)
        self.run_python("app.control.rate_limit('shop.limited', None)")
        self.assertEqual(self.wait_job("mark", "parked")["error"]["code"], "refused")
        self.assertEqual(self.wait_job("die", "parked")["failures"], 5)
        self.await_notes("limited", 3)

    def test_no_odd_failure_keeps_a_slot(self):
        for pool in "prefork", "threads":
            first = len(self.jobs("odd"))
            self.run_python("misdeclared.delay()\n"
                            "for way in 'unpicklable', 'expected', 'unprintable', 'retry':\n"
                            "    odd.delay(way)")
            worker = self.start_worker("-c", "1", "-P", pool)
            self.wait_job("odd", "completed", -1)
            self.assertEqual([job["state"] for job in self.jobs("odd")[first + 1:-1]],
                             ["cancelled", "parked"])
            self.assertEqual(self.jobs("misdeclared")[-1]["state"], "parked")
            self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.jobs("odd")[0]["error"]["code"], "TypeError")

    def test_a_cancel_without_the_result_backend(self):
        settings = {"result_backend_transport_options": {"retry_policy": {"max_retries": 0}}}
        self.run_python("wait.delay('never')")
        worker = self.start_worker("-c", "1", SETTINGS=json.dumps(settings))
        job_id = self.await_live_log()
        self.redis_server.kill()
        self.muster("cancel", job_id)
        self.run_python("mark.apply_async(ignore_result=True)", CELERY_RESULT_BACKEND="")
        self.await_notes("mark")
        self.assertIn("was not revoked cleanly", worker.log())

    def test_outages(self):
        self.start_worker()
        self.run_python("(wait.s('gate') | mark.s()).delay(); mark.apply_async(task_id='reused')")
        self.await_notes("start")
        self.await_notes("mark")
        port = self.port
        self.web.stop()
        self.open_gate("gate")
        waited = self.run_python(textwrap.dedent("""
            import time, kombu.exceptions
            pauses, time.sleep = [], None
            kombu.utils.functional.sleep = pauses.append
            try:
                mark.delay()
            except kombu.exceptions.OperationalError:
                print(sum(pauses))"""))
        self.assertLess(float(waited), 1)
        spool = {"MUSTER_SPOOL": str(self.folder / "spool")}
        self.run_python("mark.apply_async(['spooled'], task_id='reused', countdown=0.1)", **spool)
        self.start_web(f"--listen=127.0.0.1:{port}")
        self.run_python("import muster; until(lambda: not muster.spool_status().files)", **spool)
        self.assertCountEqual(self.await_notes("mark", 3), [[], ["gate"], ["spooled"]])

    def test_envelopes(self):
        self.run_python(textwrap.dedent("""
            mark.delay(1, password="hunter2")
            mark.delay(float("nan"), password="hunter2")
            chain(mark.s(), chord([mark.s(n) for n in range(1000)], mark.s())).delay()
            import base64, kombu.exceptions
            try:
                mark.delay(base64.b64encode(os.urandom(300_000)).decode())
            except kombu.exceptions.OperationalError as error:
                assert "max-payload" in str(error)
            else:
                raise AssertionError("it was sent")"""))
        self.run_python("mark.apply_async(priority=7)", SETTINGS=json.dumps(
            {"broker_transport_options": {"highest_priority_first": True}}))
        plain, not_plain, large, urgent = (self.get(f"/v1/jobs/{job['id']}")
                                           for job in self.jobs("mark"))
        self.assertEqual((plain["args"]["args"], plain["args"]["kwargs"]),
                         ([1], {"password": "[hidden]"}))
        self.assertNotIn("hunter2", json.dumps([plain, not_plain]))
        self.assertEqual((set(large["args"]), plain["priority"], urgent["priority"]),
                         ({"body", "celery"}, 0, 2))
        self.assertEqual(self.run_python(textwrap.dedent("""
            print(app.connection().default_channel.queue_declare("celery", True).message_count,
                  app.control.purge())"""), MUSTER_API_TOKEN=self.tokens["operate"]), "4 4\n")
        self.assertEqual(self.json("list", "--state=ready"), [])

    def test_refusals(self):
        self.run_python(REFUSALS)
        self.assertIn("Celery 5.2 or later", self.run_python(
            "import celery; celery.VERSION = (5, 1, 2); mark.delay()", status=1))

    def test_the_fixture_celery_worker_and_the_library_alone(self):
        (self.folder / "test_app.py").write_text(textwrap.dedent("""
            import pytest
            @pytest.fixture(scope="session")
            def celery_config():
                return {"broker_url": "muster.broker://"}
            workers = []  # none is collected before the next one starts
            @pytest.mark.parametrize("n", [1, 2])
            def test_task(celery_app, celery_worker, n):
                workers.append(celery_worker)
                @celery_app.task(bind=True, name=f"shop.new{n}", shared=False)
                def new(self):
                    return self.request.retries or self.retry(countdown=0)
                celery_worker.reload()
                assert new.delay().get(60, interval=0.02) == 1
            """))
        tests = self.start(self.python, "-m", "pytest", "-pcelery.contrib.pytest", "test_app.py")
        self.assertEqual(tests.wait(90), 0, tests.out())
        self.assertEqual([job["state"] for job in self.jobs("new2")], ["completed"])
        alone = self.start(self.python, "-c", "import sys, muster, muster.cli; "
                           "assert not {'celery', 'kombu'} & sys.modules.keys()")
        self.assertEqual(alone.wait(), 0)


class OlderWorkers(Workers):
    python = INSTALLED


class OlderTasks(Tasks):
    python = INSTALLED


if __name__ == "__main__":
    main()
