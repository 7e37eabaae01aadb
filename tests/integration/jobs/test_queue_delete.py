#!/usr/bin/env python3
"""Deleting queues, by command and over HTTP."""
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.web_access import TokenCase


class OneBroker(TokenCase):
    def make_empty_queue(self, name):
        self.muster("cancel", self.submit("k", f"--queue={name}"))

    def queue_names(self):
        return sorted(row["queue"] for row in self.json("queues"))

    def assert_refused(self, code, words):
        self.assertIn(words, self.muster("queues", "delete", "q", status=5).err)
        answer = self.ask("DELETE", "/v1/queues/q", **self.auth_header("operate"))
        self.assert_problem(answer, 409, code, words)

    def test_gone_until_the_next_job(self):
        worker = self.cluster.start_worker(name="w", kinds=self.kinds, queues=["q"])
        job = self.submit("good", "--queue=q", "--idempotency-key=key", "--group=g")
        other = self.submit("k", "--queue=q-2", "--idempotency-key=key", "--unique=u")
        self.wait_state(job, "completed")
        self.assert_refused("in_use", "the queue is in use by worker w; stop")
        worker.stop()
        wait_for(lambda: len(self.json("workers")) == 1, "the worker has left")
        self.assertEqual(self.json("queues", "delete", "q"), {"queue": "q", "deleted": True})
        metrics = self.ask("GET", "/metrics", **self.auth_header("read")).body
        self.assertIn('queue="q-2"', metrics)
        self.assertNotIn('queue="q"', metrics)
        keyed = self.get("/v1/jobs?idempotency_key=key", **self.auth_header("read"))["jobs"]
        self.assertCountEqual([each["id"] for each in keyed], [job, other])

        self.cluster.restart_broker()
        self.assertEqual(self.queue_names(), ["q-2"])
        self.assertIn("queue q not found", self.muster("queues", "delete", "q", status=3).err)
        self.make_empty_queue("new")
        self.assertEqual(self.show(job)["queue"], "q")
        self.assertEqual(self.submit("good", "--queue=q", "--idempotency-key=key"), job)
        self.cluster.start_worker(name="w", kinds=self.kinds, queues=["q"])
        self.wait_state(self.submit("good", "--queue=q", "--group=g"), "completed")
        self.assertIn(("q", 1), [(row["queue"], row["completed"]) for row in self.json("queues")])
        self.muster("queues", "delete", "new")
        self.cluster.broker.stop()
        self.run_musterd("--verify")

    def test_refusals(self):
        self.submit("k", "--batch=b")
        for flag in "--priority=1", "--delay=1h", "--group=g", "--after=b":
            job = self.submit("k", "--queue=q", flag)
            self.assert_refused("wrong_state", "not empty")
            self.muster("cancel", job)
        self.muster("schedule", "put", "s", "--every=1h", "--kind=k", "--queue=q")
        self.assert_refused("in_use", "the queue is in use by schedule s; delete")
        self.muster("schedule", "delete", "s")
        self.muster("pause", "q")
        self.assert_refused("wrong_state", "resume it first")
        self.muster("resume", "q")
        self.assertEqual(self.muster("queues", "delete", "q").out, "q deleted\n")
        self.muster("queues", "delete", "no name", status=2)

    def test_tokens(self):
        self.make_token("shop", "--role=operate", "--queue=shop/*")
        self.web.stop()
        self.start_web()
        for name in "shop/a", "other":
            self.make_empty_queue(name)
        for token, name, status in (("read", "other", 403), ("submit", "other", 403),
                                    ("shop", "other", 403), ("shop", "shop%2Fa", 200),
                                    ("shop", "shop%2Fa", 404), ("operate", "%22", 400)):
            answer = self.ask("DELETE", f"/v1/queues/{name}", **self.auth_header(token))
            self.assertEqual(answer.status, status, answer)
        self.assertEqual(self.queue_names(), ["other"])


class Shards(ShardsCase):
    def test_all_or_none(self):
        self.start_web_for_all_shards()
        jobs = [self.submit("k", *self.broker_flag(shard)) for shard in (1, 2)]
        self.muster(*self.broker_flag(1), "cancel", jobs[0])
        self.muster(*self.broker_flag(), "queues", "delete", "default", status=5)
        self.assert_problem(self.ask("DELETE", "/v1/queues/default"), 409, "wrong_state")
        self.muster(*self.broker_flag(2), "cancel", jobs[1])
        self.kill_shard(2)
        self.assertEqual(self.ask("DELETE", "/v1/queues/default").status, 503)
        self.start_shard(2)
        self.await_all_shards()
        self.assertEqual(len(self.get("/v1/queues")), 2)
        self.assertEqual(self.ask("DELETE", "/v1/queues/default").status, 200)
        self.assertEqual(self.get("/v1/queues"), [])
        self.muster(*self.broker_flag(), "queues", "delete", "default", status=3)


if __name__ == "__main__":
    main()
