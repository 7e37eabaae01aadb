"""Takes BullMQ applications through the same disturbances on Redis and on muster."""
import collections
import json
import os

from lib.bullmq import ON_MUSTER, STALLED, BullmqCase
from lib.main import main
from lib.programs import let_time_pass, wait_for
from lib.relay import Link

LONG_LOCK = {"lockDuration": 300_000}


class Side:
    """The application on one of the two stores, in a folder of its own."""

    flags = ()

    def __init__(self, case):
        self.case = case
        self.folder = case.make_project(type(self).__name__)
        self.link = Link()
        case.addCleanup(self.link.close)

    def start(self, *args, **more):
        return self.case.start_node(*self.flags, *args, folder=self.folder, **more)

    def work(self, options, **more):
        return self.start("shop.cjs", "work", json.dumps(options), **more)

    def evaluate(self, code):
        closing = f"try {{ {code} }} finally {{ await queue.close() }}"
        program = self.start("shop.cjs", "eval", closing)
        self.case.assertEqual(program.wait(90), 0, program.log())
        return json.loads(program.out())

    def notes(self, topic):
        return self.case.notes(topic, self.folder)

    def await_notes(self, topic, count=1):
        wait_for(lambda: len(self.notes(topic)) >= count, f"{self.folder.name}: {topic}", 90)
        return self.notes(topic)

    def starts(self):
        return collections.Counter(job for job, _ in self.notes("started"))


class OnRedis(Side):
    def __init__(self, case):
        super().__init__(case)
        self.start_store()

    def start_store(self):
        self.server = self.case.start_redis(self.folder, save="3600 1")

    def stop_store(self):
        self.server.stop()  # it saves its data

    def over_link(self):
        port = self.link.to_unix_socket(f"{self.folder}/redis.sock", "127.0.0.1")
        return {"REDIS_PORT": str(port)}


class OnMuster(Side):
    flags = ON_MUSTER

    def start_store(self):
        self.case.start_web(f"--listen=127.0.0.1:{self.case.port}")
        self.case.cluster.restart_broker()

    def stop_store(self):
        self.case.web.kill()
        self.case.cluster.broker.kill()

    def over_link(self):
        return {"MUSTER_BACKEND": self.link.to(self.case.cluster.endpoints["backend"])}


class Disturbed(BullmqCase):
    settings = {"lease": "2s", "heartbeat": "200ms"}

    def setUp(self):
        super().setUp()
        self.sides = OnRedis(self), OnMuster(self)

    def assert_on_both(self, observe, expected):
        self.assertEqual([observe(side) for side in self.sides], [expected, expected])

    def test_stall(self):
        for side in self.sides:
            (side.folder / "gate").touch()
            side.work(LONG_LOCK, **side.over_link())
            side.evaluate('await queue.add("gated", 0, { jobId: "running" })')
            side.await_notes("started")
            side.work(LONG_LOCK)
        for side in self.sides:
            side.link.stall()
            os.truncate(side.folder / "gate", 1)
            side.evaluate('await queue.add("quick", {}, { jobId: "new" })')
        self.assert_on_both(lambda side: side.await_notes("completed"), [["new"]])
        let_time_pass(4, "twice the lease")
        for side in self.sides:
            side.link.resume()
        self.assert_on_both(lambda side: side.await_notes("completed", 2), [["new"], ["running"]])
        self.assert_on_both(Side.starts, {"running": 1, "new": 1})

    def test_blocked_event_loop(self):
        for side in self.sides:
            side.work({**LONG_LOCK, "concurrency": 10})
            side.evaluate('await queue.add("blocking", {}, { jobId: "z" })')
            side.await_notes("started")
            side.evaluate('for (const jobId of "abcde") await queue.add("quick", {}, { jobId })')
            side.work(LONG_LOCK)
        for side in self.sides:
            side.await_notes("completed", 5)
            (side.folder / "gate").touch()
        self.assert_on_both(lambda side: side.await_notes("completed", 6)[-1], ["z"])
        self.assert_on_both(Side.starts, dict.fromkeys("abcdez", 1))

    def test_crashing_job(self):
        options = {"lockDuration": 2000, "stalledInterval": 200, "removeOnFail": {"count": 0}}
        for side in self.sides:
            side.evaluate('await queue.add("fatal", {}, { jobId: "f", attempts: 9 })')
        for _ in range(2):
            for worker in [side.work(options) for side in self.sides]:
                worker.wait(90)
        for side in self.sides:
            side.work({**options, **LONG_LOCK})
        self.assert_on_both(lambda side: side.await_notes("failed"), [["f", STALLED]])
        self.assert_on_both(Side.starts, {"f": 2})
        self.assert_on_both(lambda side: side.evaluate('return await queue.getJobState("f")'),
                            "unknown")

    def test_outage(self):
        programs = [side.start("outage.cjs") for side in self.sides]
        for side in self.sides:
            side.await_notes("ready")
            side.stop_store()
            (side.folder / "down").touch()
        self.assert_on_both(lambda side: side.await_notes("early"), [[["throws"] * 6]])
        let_time_pass(5.5, "with the 5 s of commandTimeout, more than the library's own timeout")
        for side in self.sides:
            side.start_store()
        for program in programs:
            self.assertEqual(program.wait(90), 0, program.log())
        self.assert_on_both(lambda side: side.notes("ordered"),
                            [[3, ["first", "second", "third"], False]])
        self.assert_on_both(lambda side: side.notes("order"),
                            [["shipped", {"step": 2}, ["receipt"]]])
        self.assert_on_both(lambda side: len(side.notes("ready")), 1)


if __name__ == "__main__":
    main()
