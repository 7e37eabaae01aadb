"""Tests LIMIT_SET, LIMITS and holds as raw messages: answers, refusals, rights and the audit
log."""
from lib import wire
from lib.keys import KeyCase
from lib.main import main

NOTHING = {"queue": None, "kind": None, "group_key": None, "each_group": False, "concurrency": None,
           "rate": None, "burst": None, "used": 0, "held_until": None, "held_by": None,
           "max_waiting": None}
RATE = {"rate_count": 600, "rate_period_ms": 60000}
HOLD_GROUP, HOLD_KIND, HOLD_QUEUE = 1, 2, 3


class Limits(KeyCase):
    settings = {"heartbeat": "5s", "lease": "60s"}
    people = {"one": ("client", "mine"), "some": ("admin", "mine"), "anywhere": "worker",
              "tenant": ("worker", "mine")}

    def set_limit(self, **fields):
        body, reply = self.admin.ask("LIMIT_SET", **fields)
        self.assertIsNone(reply.code, reply)
        return {key: value for key, value in body.items() if value != NOTHING[key]}

    def test_setting_and_listing(self):
        self.assertEqual(self.set_limit(queue="mine", concurrency=0),
                         {"queue": "mine", "concurrency": 0})
        self.assertEqual(self.set_limit(queue="mine", burst=5, unset=1 << 5, **RATE),
                         {"queue": "mine", "rate": "600/1m", "burst": 5})
        self.assertEqual(self.keys.audit()[-1], "order admin set limit queue=mine")
        self.set_limit(queue="mine", each_group=1, concurrency=2)
        self.set_limit(queue="other", hold_ms=3600000)
        self.set_limit(kind="z", **RATE)
        limits = self.admin.ask("LIMITS")[0]
        self.assertEqual([(one["kind"] or one["queue"], one["each_group"]) for one in limits],
                         [("z", False), ("mine", False), ("mine", True), ("other", False)])
        self.assertEqual(self.cluster.client(key=self.one).ask("LIMITS")[0], limits[:3])
        self.cluster.restart_broker()
        self.admin = self.cluster.client()
        self.assertEqual(self.admin.ask("LIMITS")[0][:3], limits[:3])
        self.assertEqual(self.set_limit(queue="mine", unset=1 << 6), {"queue": "mine"})

    def test_refusals(self):
        for fields, text in (
                ({"concurrency": 1}, "either a queue or a kind"),
                ({"kind": "k", "queue": "q", "concurrency": 1}, "either a queue or a kind"),
                ({"queue": "a b", "concurrency": 1}, "queue: a name"),
                ({"kind": "k", "each_group": 1, "concurrency": 1}, "groups belong to a queue"),
                ({"queue": "q", "each_group": 1, "group_key": "g", **RATE}, "not both"),
                ({"queue": "q", "group_key": "", **RATE}, "group_key: must be 1 to 256 bytes"),
                ({"queue": "q", "max_waiting": 0}, "max_waiting: must be at least 1"),
                ({"kind": "k", "max_waiting": 5}, "not to kinds or groups"),
                ({"queue": "q", "group_key": "g", "max_waiting": 5}, "not to kinds or groups"),
                ({"queue": "q"}, "nothing to set"),
                ({"queue": "q", "rate_count": 5}, "a count and a period"),
                ({"queue": "q", "rate_count": 0, "rate_period_ms": 1}, "concurrency to 0"),
                ({"queue": "q", "burst": 0, **RATE}, "at least 1"),
                ({"queue": "q", "burst": 5, "concurrency": 1}, "a burst requires a rate"),
                ({"queue": "q", "group_key": "g", "burst": 5}, "a burst requires a rate"),
                ({"queue": "q", "each_group": 1, "hold_ms": 5}, "hold the queue instead")):
            with self.subTest(fields=fields):
                self.admin.send("LIMIT_SET", 9, **fields)
                answer = self.admin.expect("ERROR", "REPLY")
                self.assertEqual(answer.code, "invalid")
                self.assertIn(text, answer.text)
        some = self.cluster.client(key=self.some)
        self.assertIn("to all queues", self.assertDenied(some, "LIMIT_SET", kind="k", **RATE))
        self.assertDenied(some, "LIMIT_SET", queue="other", **RATE)
        self.assertEqual(self.admin.ask("LIMITS")[0], [])
        self.assertIsNone(some.ask("LIMIT_SET", queue="mine", **RATE)[1].code)

        for number in range(999):
            self.admin.send("LIMIT_SET", kind=f"k{number}", concurrency=1)
        reply = self.admin.ask("LIMIT_SET", queue="q", concurrency=1)[1]
        self.assertEqual(reply.code, "full")
        self.assertIn("muster limit unset", reply.text)
        self.set_limit(kind="k7", concurrency=2)
        self.assertEqual(self.admin.ask("LIMIT_SET", queue="q", hold_ms=60000)[1].code, "full")

    def test_what_a_worker_holds(self):
        for kind, key, scope, held in (("a", self.anywhere, HOLD_GROUP, {"kind": "a"}),
                                       ("b", self.anywhere, HOLD_KIND, {"kind": "b"}),
                                       ("c", self.anywhere, HOLD_QUEUE, {"queue": "mine"}),
                                       ("d", self.tenant, HOLD_KIND, {"queue": "mine"})):
            with self.subTest(kind=kind):
                [job] = self.admin.submit(kind, queue="mine")
                worker = self.cluster.raw_worker(key=key, queues=["mine"], kinds=[kind], credit=1)
                detail = wire.nested("DETAIL", delay_ms=600000, hold=scope)
                worker.results(1, worker.jobs(1), wire.SNOOZED, detail_lengths=[len(detail)],
                               details=detail)
                worker.expect("RESULTS_ACK")
                [limit] = self.admin.ask("LIMITS")[0]
                self.assertEqual(limit, {**NOTHING, **held, "held_by": wire.id_text(job),
                                         "held_until": limit["held_until"]})
                self.assertEqual(self.set_limit(hold_ms=0, **held), held)

    def test_one_group(self):
        group = {"queue": "mine", "group_key": "Zoë\n"}
        name = group["group_key"].encode()
        self.assertEqual(self.set_limit(concurrency=0, **group), {**group, "concurrency": 0})
        self.set_limit(queue="mine", each_group=1, concurrency=1)
        jobs = self.admin.submit("a", [{}] * 4, queue="mine", group_lengths=[len(name)] * 4,
                                 group_keys=name * 4)
        worker = self.cluster.raw_worker(key=self.tenant, queues=["mine"], credit=1)
        self.assertEqual(self.admin.ask("QUEUES")[0][0]["oldest_waiting_s"], 0)
        self.set_limit(unset=1 << 5, **group)
        first = worker.jobs(1)
        self.assertEqual(list(first), jobs[:1])
        self.assertEqual(self.admin.ask("QUEUES")[0][0]["oldest_waiting_s"], 0)

        detail = wire.nested("DETAIL", delay_ms=600000, hold=HOLD_GROUP)
        worker.results(1, first, wire.SNOOZED, detail_lengths=[len(detail)], details=detail)
        worker.expect("RESULTS_ACK")
        self.assertEqual(self.set_limit(concurrency=2, **group)["held_by"], wire.id_text(jobs[0]))
        [queue] = self.admin.ask("QUEUES")[0]
        self.assertEqual((queue["ready"], queue["running"], queue["holds"]), (0, 0, 1))
        self.assertEqual(len(self.admin.ask("LIMITS")[0]), 1)
        self.set_limit(hold_ms=0, **group)
        self.assertEqual(list(worker.jobs(1)), jobs[1:2])


if __name__ == "__main__":
    main()
