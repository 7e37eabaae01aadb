"""Tests which tasks a Celery worker takes and keeps: after commands, and through a silence."""
import json
import shlex
import signal

from lib.celery import CeleryCase
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.redis_server import start_redis_server

CHANGE_QUEUES = """
import muster
options = {"reply": True, "timeout": 60, "limit": 1}
def state(result):
    app.control.ping(timeout=60, limit=1)  # the worker would have received the task before this
    return muster.list_jobs(idempotency_key=result.id)[0].state
gate = str(os.getpid())
running = [wait.delay(gate) for _ in range(2)]
until(lambda: all(state(one) == "running" for one in running))

assert "no longer" in str(app.control.cancel_consumer("celery", **options))
inspect = app.control.inspect(timeout=60, limit=1)
assert list(inspect.active_queues().values()) == [[]]
held = [mark.delay(), mark.apply_async(queue="default")]
open(gate, "w").close()
assert [one.get(60) for one in running] == [gate] * 2

assert "add consumer" in str(app.control.add_consumer("später", **options))
mark.apply_async(queue="später").get(60)
assert [state(one) for one in held] == ["ready"] * 2
app.control.add_consumer("celery")
held[0].get(60)
"""

HELLO_WITH_A_LIST = """
from celery.worker.control import Panel, hello

def hello_with_a_list(*arguments, **options):
    reply = hello(*arguments, **options)
    return reply and {**reply, "revoked": list(reply["revoked"])}

Panel.data["hello"] = hello_with_a_list
"""

JOINS_LATE = """
import threading
import muster
from celery import signals
from muster._worker.channel import Channel
from muster.celery import _control
from notes import note

send_hello = Channel.send_hello
Channel.send_hello = lambda *arguments: threading.Timer(0.3, send_hello, arguments).start()
_control._WORKERS_TIMEOUT = 60

@signals.worker_ready.connect
def note_joined(**_):
    note("joined", any("shop.mark" in one["kinds"] for one in muster.api("GET", "workers")))
"""


class Workers(CeleryCase):
    def test_a_worker_is_ready_only_when_commands_reach_it(self):
        (self.folder / "joins_late.py").write_text(JOINS_LATE)
        self.start_worker("--include=joins_late")
        self.assertEqual(self.await_notes("joined"), [[True]])

    def test_changing_queues(self):
        for start in self.start_worker, self.start_under_muster:
            worker = start()
            self.run_python(CHANGE_QUEUES)
            self.assertEqual(worker.stop(), 0)

    def test_queues_that_muster_has_fixed_cannot_change(self):
        self.start(bin_folder() / "muster-worker", "--queue=celery", "--queue=celery.control",
                   "--app", shlex.join(self.celery_command("-P", "solo", "-n", "fixed@test")))
        self.await_joined()
        self.assertRegex(self.run_python("app.control.cancel_consumer('celery')", status=1),
                         "ImproperlyConfigured: .*fixed:test.*--queue")

    def test_a_busy_solo_worker_skips_revoked_tasks(self):
        self.start_worker("-P", "solo")
        self.run_python("wait.delay('gate')")
        self.await_notes("start")
        self.run_python("for one in reversed([mark.delay(n) for n in range(5)]): one.revoke()\n"
                        "mark.delay('last')")
        self.open_gate("gate")
        self.await_notes("revoked", 5)
        self.assertEqual(self.await_notes("mark"), [["last"]])

    def test_revoked_ids_travel_in_both_forms(self):
        """Celery 5.7 sends a list. Older versions add the times, by which the IDs expire."""
        (self.folder / "newer.py").write_text(HELLO_WITH_A_LIST)
        self.start_worker("-P", "solo", "--without-mingle", "-n", "dict@test")
        self.start_worker("-P", "solo", "--without-mingle", "-n", "list@test", "--include=newer")
        wait_for(lambda: {"dict:test", "list:test"} <= {w["name"] for w in self.json("workers")},
                 "both have joined", 90)
        self.run_python("""
            revoked = ids = [f"{n:036}" for n in range(2001)]
            for form in list, dict, list:
                name = f"{form.__name__}@test"
                replies = app.control.inspect([name], timeout=60).hello("new@test", revoked)
                revoked = replies[name]["revoked"]
                assert type(revoked) is form and sorted(revoked) == ids[1:], revoked""")

    def test_a_revoke_spares_a_task_that_starts_after_it_was_listed(self):
        self.start_worker()
        self.run_python("wait.apply_async(['gate'], task_id='started')")
        self.await_notes("start")
        self.run_python("""
            import muster.celery._control as control
            find_tasks = control.find_tasks
            control.find_tasks = lambda **by: [job | {"state": "ready"} for job in find_tasks(**by)]
            app.control.revoke("started", destination=["nobody@test"])""")
        self.open_gate("gate")
        self.wait_job("wait", "completed")

    def test_a_cancel_is_announced_once_the_result_backend_is_back(self):
        settings = {"result_backend_transport_options": {"retry_policy": {"max_retries": 0}}}
        self.run_python("mark.apply_async(task_id='cancelled')")
        self.muster("cancel", "--kind=shop.mark")
        self.redis_server.kill()
        self.start_worker("-P", "solo", SETTINGS=json.dumps(settings))
        handler = self.json("list", "--kind=celery.cancelled")[0]["id"]
        self.wait_state(handler, "scheduled", timeout=90)
        start_redis_server(self.cluster, self.folder / "redis.sock", "--save", "")
        self.cluster.muster("run-now", handler)  # unless it is already due
        self.assertEqual(self.await_notes("revoked"), [["cancelled"]])

    def test_a_short_visibility_timeout_ends_the_wait_for_a_silent_worker(self):
        settings = json.dumps({"broker_transport_options": {"visibility_timeout": 4}})
        self.run_python("wait_late.delay('gate')")
        worker = self.start_worker("-P", "threads", SETTINGS=settings)
        self.await_notes("start")
        worker.signal_tree(signal.SIGSTOP)
        self.wait_job("wait_late", "ready")
        worker.signal_tree(signal.SIGCONT)
        self.open_gate("gate")
        self.wait_job("wait_late", "completed")
        self.assertEqual(len(self.notes("start")), 1)

    def test_a_frozen_canvas_runs_whole_each_time_that_it_is_sent(self):
        self.start_worker()
        self.run_python("""
            import muster
            for canvas in chord([mark.si(), mark.si()], mark.si("end")), mark.si() | mark.si("end"):
                canvas.freeze()
                for _ in range(3):
                    canvas.apply_async()
                    until(lambda: not any(one.ready + one.running for one in muster.list_queues()))
            """)
        wait_for(lambda: self.notes("mark").count(["end"]) == 6, "each has ended three times")


if __name__ == "__main__":
    main()
