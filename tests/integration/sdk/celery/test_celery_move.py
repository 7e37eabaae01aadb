"""Moves waiting tasks from Redis to muster and back, with a kill in each direction."""
import json
import signal
import subprocess

from lib.celery import INSTALLED, CeleryCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import wait_for

TASKS = 24
SETTINGS = json.dumps({"broker_transport_options": {"global_keyprefix": "shop:"},
                       "accept_content": ["json", "pickle"]})
SEND = f"""
for n in range({TASKS}):
    retry_later.apply_async([n], link=mark.s(), priority=n % 9, countdown=n % 2 * 900,
                            serializer="json" if n % 3 else "pickle")
for n in range(2):
    mark.apply_async([-1], task_id="reused", queue="other")
mark.delay(os.urandom(300_000).hex())
"""
# The mover dies when a task is in both places.
MOVE = """
import os, sys, redis, muster.cli, muster.celery._move as move
def dying(function, is_removal):
    left = [int(os.environ.get("KILL_AT", -1))]
    def call(*args):
        left[0] -= is_removal(args)
        return function(*args) if left[0] else os.kill(os.getpid(), 9)
    return call
move._PAGE = 10  # so that it reads several
redis.Redis.lrem = dying(redis.Redis.lrem, bool)
move.ask = dying(move.ask, lambda args: args[0] == "POST")
muster.cli.main()
"""
# hold() takes a task without acknowledging it, and the exit is like that of a killed worker.
FILL = """
from kombu import Exchange, Queue
feeds = Queue("feeds", Exchange("news", "topic"), "feed.#")
by_topic = dict(queue=feeds, routing_key="feed.sport")
channel = app.connection_for_write().channel()
send, hold = mark.apply_async, channel.basic_get
{}
os._exit(0)
"""
COLONS = {"priority_steps": list(range(10)), "sep": ":"}
PREFIX = {"global_keyprefix": "shop:"}
WITH_APP = "-A", "shop"


class MoveCase(CeleryCase):
    def move(self, direction, status=0, flags=WITH_APP, **more):
        mover = self.start(self.python, "-c", MOVE, "celery", "move", direction, self.redis,
                           *flags, **more)
        self.assertEqual(mover.wait(90), status, mover.log())
        return mover.out() + mover.log()

    def query_redis(self, *words):
        return subprocess.check_output(
            ["redis-cli", "-s", self.cluster.folder / "redis.sock", *words], text=True).strip()


class Newest(MoveCase):
    settings = SMALL_PAYLOAD

    def test_tasks_keep_their_chains_and_counts_and_none_is_doubled(self):
        self.environment["SETTINGS"] = SETTINGS
        on_redis = {"CELERY_BROKER_URL": self.redis}
        self.run_python(SEND, **on_redis)
        self.query_redis("lpush", "shop:own", "the application's own list")
        self.move("--from", -signal.SIGKILL, KILL_AT="15")
        self.assertIn("max-payload", self.move("--from", 1))
        self.assertEqual([self.query_redis("llen", f"shop:{key}") for key in ("own", "celery")],
                         ["1", "1"])
        self.query_redis("del", "shop:celery")
        jobs = self.jobs("retry_later")
        self.assertEqual((len(jobs), len(self.jobs("mark"))), (TASKS, 2))
        self.assertEqual({job["priority"] for job in jobs}, set(range(9)))
        delayed = [job["id"] for job in jobs if job["state"] == "scheduled"]
        self.assertEqual(len(delayed), TASKS // 2)

        self.muster("run-now", *delayed)
        worker = self.start_worker()
        self.await_notes("try", TASKS)
        self.assertIn("is still connected to muster", self.move("--to", 1))
        self.assertEqual(worker.stop(), 0)
        self.move("--to", -signal.SIGKILL, KILL_AT="15")
        self.move("--to")
        for state in "ready", "scheduled":
            self.assertEqual(self.json("list", f"--state={state}"), [])

        # Redis's worker holds the delayed tasks, and a kill leaves them unacknowledged.
        worker = self.start_worker("-Q", "celery,other", **on_redis)
        wait_for(lambda: self.query_redis("hlen", "shop:unacked") == str(TASKS) and
                 len(self.notes("mark")) == 2, "it has all tasks", 90)
        self.assertIn("still connected to Redis", self.move("--from", 1))
        worker.kill()
        wait_for(lambda: self.query_redis("pubsub", "numpat") == "0", "Redis has noticed")
        self.move("--from")
        self.muster("run-now", *(job["id"] for job in self.jobs("retry_later")
                                 if job["state"] == "scheduled"))
        self.start_worker()
        self.assertCountEqual(self.await_notes("mark", TASKS + 2),
                              [[n] for n in (-1, -1, *range(TASKS))])
        self.assertCountEqual(self.notes("try"), [[n, r] for n in range(TASKS) for r in (0, 1)])

    def test_what_cannot_be_moved_is_named_and_holds_up_nothing(self):
        self.run_python("Celery(task_protocol=1).send_task('old'); wait.delay('gate')",
                        CELERY_BROKER_URL=self.redis)
        self.assertIn("moved 1 tasks, and left 1", self.move("--from", 1))
        worker = self.start_worker()
        self.await_notes("start")
        self.cluster.broker.kill()
        worker.signal_tree(signal.SIGKILL)
        self.cluster.start_broker(restart_grace="1h")
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "web has reconnected")
        self.assertIn("job may have been running", self.move("--to", 1))
        self.cluster.restart_broker(restart_grace="1s")
        wait_for(lambda: self.show(self.jobs("wait")[0]["id"])["attempts"], "it counts as lost")
        self.assertIn("may have started", self.move("--to", 1))
        self.assertEqual(self.query_redis("llen", "celery"), "1")


class Installed(Newest):
    python = INSTALLED


class Keys(MoveCase):
    """The names of the keys in Redis depend on the application's broker_transport_options."""

    def fill_redis(self, options: dict[str, object], code: str) -> None:
        self.environment["SETTINGS"] = json.dumps({"broker_transport_options": options})
        self.run_python(FILL.format(code), CELERY_BROKER_URL=self.redis)

    def waiting(self) -> list[tuple[str, int]]:
        return sorted((job["queue"], job["priority"]) for job in self.json("list", "--state=ready"))

    def assert_asks_for_app(self, direction: str, *flags: str) -> None:
        def contents() -> object:
            return self.waiting(), set(self.query_redis("keys", "*").split())

        before = contents()
        self.assertRegex(self.move(direction, 1, flags), "^muster: nothing was moved.* -A ")
        self.assertEqual(contents(), before)

    def test_another_separator_needs_the_application(self):
        self.fill_redis(COLONS, "send(); send(priority=5); send(queue='shard:5')\n"
                                "send(queue='mail'); send(priority=3, **by_topic)")
        self.assert_asks_for_app("--from")
        for queue in "celery", "celery:5", "feeds":
            self.assert_asks_for_app("--from", "-Q", queue)
        self.assertIn("moved 1 ", self.move("--from", flags=["-Q", "mail"]))
        self.move("--from")
        self.assertEqual(self.waiting(),
                         [("celery", 0), ("celery", 5), ("feeds", 3), ("mail", 0), ("shard:5", 0)])

        self.assert_asks_for_app("--to")
        self.assertIn("moved 1 ", self.move("--to", flags=["-Q", "mail"]))
        self.move("--to")
        self.assertEqual(self.query_redis("llen", "celery:5"), "1")

    def test_other_steps_are_noticed_without_bindings(self):
        self.fill_redis({"priority_steps": [0, 5]}, "send(); send(priority=7)")
        self.query_redis("del", "_kombu.binding.celery")
        self.assert_asks_for_app("--from")

    def test_a_prefix_needs_the_application(self):
        self.fill_redis(PREFIX, "send(**by_topic); send(); hold('celery')")
        for queue in "feeds", "celery":
            self.assert_asks_for_app("--from", "-Q", queue)
        self.move("--from")
        self.assertEqual(self.waiting(), [("celery", 0), ("feeds", 0)])
        self.assert_asks_for_app("--to")

    def test_another_application_keeps_its_tasks(self):
        self.fill_redis(PREFIX, "send(); send(); hold('celery')")
        self.fill_redis({}, "send()")
        self.assert_asks_for_app("--from")
        self.assertIn("moved 1 ", self.move("--from", flags=["-Q", "celery"]))
        self.assertEqual(self.query_redis("exists", "shop:celery", "shop:unacked"), "2")

    def test_queues_may_look_like_priorities_and_prefixes(self):
        names = ["shard", "shard:5", "mail", "mail2", "eu:mail"]
        self.fill_redis({}, f"for name in {names}: send(queue=name); send(queue=name, priority=5)\n"
                            "send(queue=Queue('feeds:5', feeds.exchange, 'feeds')); send()")
        self.query_redis("rename", "celery", "backlog")
        self.query_redis("rpoplpush", "shard", "shard:5")
        self.move("--from", flags=[])
        unprioritized = ["shard:5", *names[1:], "feeds:5", "backlog"]
        self.assertCountEqual(self.waiting(), [(name, 5) for name in names] +
                              [(name, 0) for name in unprioritized])

    def test_no_unacknowledged_task_is_lost(self):
        self.fill_redis(COLONS, "send(priority=5, **by_topic); send(priority=4)\n"
                                "send(queue=Queue('old', Exchange('gone', 'topic'), 'old'))\n"
                                "hold('feeds'); hold('celery'); hold('old')")
        self.query_redis("del", "_kombu.binding.gone")
        self.move("--from", flags=["-Q", "feeds"])
        self.assertEqual(self.waiting(), [("feeds", 5)])
        self.assertIn("'gone' has no queue bound", self.move("--from", 1))
        self.assertEqual(self.waiting(), [("celery", 4), ("feeds", 5)])
        self.assertEqual(self.query_redis("hlen", "unacked"), "1")
        self.assertEqual(self.query_redis("zcard", "unacked_index"), "1")


if __name__ == "__main__":
    main()
