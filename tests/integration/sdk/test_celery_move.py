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


class Newest(CeleryCase):
    settings = SMALL_PAYLOAD

    def move(self, direction, status=0, **more):
        mover = self.start(self.python, "-c", MOVE, "celery", "move", direction, self.redis,
                           "-A", "shop", **more)
        self.assertEqual(mover.wait(90), status, mover.log())
        return mover.out() + mover.log()

    def query_redis(self, *words):
        return subprocess.check_output(
            ["redis-cli", "-s", self.cluster.folder / "redis.sock", *words], text=True).strip()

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
        self.assertIn("is still on muster", self.move("--to", 1))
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
        self.assertIn("it may have been running", self.move("--to", 1))
        self.cluster.restart_broker(restart_grace="1s")
        wait_for(lambda: self.show(self.jobs("wait")[0]["id"])["attempts"], "it counts as lost")
        self.assertIn("may have started", self.move("--to", 1))
        self.assertEqual(self.query_redis("llen", "celery"), "1")


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()
