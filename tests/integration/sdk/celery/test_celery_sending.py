"""Tests how Celery's tasks reach muster: from beat, threads and groups, and through the spool."""
import json

from lib.celery import INSTALLED, CeleryCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import wait_for

GROUPS = """
import kombu.exceptions, muster
def stored(queue):
    return [job.args for job in reversed(muster.list_jobs(queue=queue))]
def send(queue, tasks):
    try:
        group(tasks).apply_async(queue=queue)
    except kombu.exceptions.KombuError as error:
        return str(error)

# A member that needs another key or compression is stored, and a refused one raises.
assert not send("same", [mark.s(n).set(task_id="same") for n in range(4)] + [mark.s("x" * 400_000)])
assert len(stored("same")) == 5
assert "max-payload" in send("refused", [mark.s(), mark.s(), mark.s(os.urandom(300_000).hex())])
assert len(stored("refused")) == 2
assert "serializable" in send("broken", [mark.s(), mark.s(), mark.s(object()), mark.s()])
assert len(stored("broken")) == 2

# A generator may wait for its earlier tasks, and its own calls of delay() are not held back.
def generate():
    yield from map(mark.s, range(6))
    until(lambda: len(stored("lazy")) >= 3)
    mark.apply_async(queue="own")
    assert stored("own")
    yield mark.s(6)
assert not send("lazy", generate())
assert [job["args"] for job in stored("lazy")] == [[n] for n in range(7)]

seen = []
signals.after_task_publish.connect(lambda **_: seen.append(len(stored("told"))), weak=False)
send("told", [mark.s() for _ in range(3)])
assert seen == [1, 2, 3], seen
"""

ROUTES = """
from concurrent.futures import ThreadPoolExecutor
from kombu import Exchange, Queue
topic = Exchange("tasks", type="topic")
apps = {name: Celery(name, task_default_queue=name, task_queues=[
            Queue(name, topic, "task.#"), Queue(f"{name}.feeds", topic, "feed.#")])
        for name in ("one", "two")}
for name, key in ("one", "feed.a"), ("two", "feed.a"), ("one", "task.a"):
    ThreadPoolExecutor().submit(apps[name].send_task, "shop.mark", routing_key=key).result()
"""

LENGTHS = """
import kombu
mark.delay(), mark.delay(), mark.apply_async(queue="other")
channel = app.connection().default_channel
print(channel.queue_declare(queue="celery", durable=True, auto_delete=False).message_count,
      kombu.Queue("celery")(channel).queue_declare()[1], channel._size("celery"),
      channel.queue_declare("unused").message_count)
channel.client
"""


class Newest(CeleryCase):
    settings = SMALL_PAYLOAD

    def restart_web(self):
        self.start_web(f"--listen=127.0.0.1:{self.port}")

    def test_a_task_that_would_expire_before_it_is_due_is_sent(self):
        self.muster("defaults", "set", "--queue=short", "--expires-in=1m")
        self.run_python("mark.apply_async(countdown=600, expires=5, queue='own')\n"
                        "mark.apply_async(countdown=600, queue='short')\n"
                        "mark.apply_async(countdown=30, queue='short')")
        expires = [(job["queue"], bool(job["expires_at"])) for job in self.json("list")]
        self.assertCountEqual(expires, [("own", False), ("short", False), ("short", True)])

    def test_groups(self):
        self.run_python(GROUPS)

    def test_a_group_retries_with_one_task_when_muster_goes_down(self):
        sizes = self.run_python(f"""
            import kombu.exceptions, muster._transport.outbox as outbox
            send_lines = outbox.send_lines
            def send_then_kill(call, lines, **options):
                print(len(lines))
                answers = send_lines(call, lines, **options)
                os.kill({self.web.pid}, signal.SIGKILL)
                return answers
            outbox.send_lines = send_then_kill
            try:
                group(mark.s() for _ in range(9))()
            except kombu.exceptions.OperationalError:
                print("raised")""").split()
        self.assertEqual(sizes[-4:], ["1", "1", "1", "raised"])

    def test_each_application_has_its_own_routes_in_any_thread(self):
        self.run_python(ROUTES)
        self.assertEqual([job["queue"] for job in self.jobs("mark")],
                         ["one.feeds", "two.feeds", "one"])

    def test_queue_lengths(self):
        self.assertRegex(self.run_python(LENGTHS, status=1), r"(?s)^2 2 2 0\n.*no Redis client")

    def test_beat_waits_for_muster(self):
        """With --quiet, beat loads the transport only when it sends its first task."""
        schedule = {"beat_schedule": {"often": {"task": "shop.mark", "schedule": 1}}}
        self.web.stop()
        beat = self.start(self.python, "-m", "celery", "-A", "shop", "--quiet", "beat",
                          SETTINGS=json.dumps(schedule))
        wait_for(lambda: "will keep trying" in beat.log(), "beat warns", 90)
        self.restart_web()
        wait_for(lambda: self.jobs("mark"), "the task is stored")
        self.assertNotIn("Message Error", beat.log())

    def test_large_tasks_and_groups_in_the_spool(self):
        spool = {"MUSTER_SPOOL": str(self.folder / "spool")}
        self.web.stop()
        self.run_python("group(mark.s('x' * size) for size in (400_000, 1, 400_000))()\n"
                        "os._exit(0)  # without waiting for muster", **spool)
        self.restart_web()
        self.run_python("import muster; until(lambda: not muster.spool_status().files)\n"
                        "until(muster._transport.precheck.learn_max_payload)\n"
                        "mark.delay('x' * 200_000)\n"
                        "until(lambda: not muster.spool_status().files)", **spool)
        self.assertEqual(["body" in self.show(job["id"])["args"] for job in self.jobs("mark")],
                         [True, False, True, False])


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()
