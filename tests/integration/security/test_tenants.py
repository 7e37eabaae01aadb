"""Keys with queue patterns stand for tenants: what is beyond a key's queues is not there for it. It
can neither see, count, wait for nor change it, whichever way it asks."""
import msgpack

from lib import wire
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for

BEYOND = "theirs.mail"


class Tenants(KeyCase):
    """`mine` reaches mine and mine.*; the jobs, in all states, belong to `theirs`."""

    people = {"mine": ("client", "mine,mine.*"), "theirs": ("client", "theirs.*"),
              "worker": "worker"}
    settings = {"heartbeat": "5s", "lease": "60s"}

    def setUp(self):
        super().setUp()
        self.client = self.cluster.client(key=self.mine)
        other = self.cluster.client(key=self.theirs)
        worker = self.cluster.raw_worker(key=self.worker, queues=[BEYOND])
        self.jobs = {}
        for state, outcome in (("completed", wire.COMPLETED), ("parked", wire.PARKED),
                               ("cancelled", wire.DISCARDED), ("running", None)):
            [job] = self.jobs[state] = other.submit("work", queue=BEYOND)
            worker.credit(1)
            runs = worker.jobs(1)
            worker.credit(0)
            if outcome is not None:
                worker.results(len(self.jobs), runs, outcome=outcome)
                worker.expect("RESULTS_ACK")
        self.jobs["scheduled"] = other.submit("work", queue=BEYOND, delay_ms=3600000)
        self.jobs["ready"] = other.submit("work", [{}] * 3, queue=BEYOND)
        self.ids = [job for jobs in self.jobs.values() for job in jobs]
        self.other, self.runner = other, worker

    def answer(self, symbol, **fields):
        """A REPLY as it comes, but for its number."""
        body, reply = self.client.ask(symbol, **fields)
        return body, {name: value for name, value in reply.fields.items() if name != "body"}

    def test_imports_of_the_same_rows(self):
        def run(key, queue, status, *more):
            return self.muster("import", "-", "--kind=work", f"--queue={queue}", *more,
                               stdin="a\nb\n", environment=key.environment(), status=status).err
        self.assertNotIn("rerun", run(self.mine, BEYOND, 5))
        run(self.theirs, BEYOND, 0)
        self.assertIn("use --batch to give", run(self.mine, "mine", 5))
        run(self.mine, "mine", 0, "--batch=other")

    def test_by_id(self):
        """An id of theirs is answered as one below it that nobody has: what differs would tell that
        it is there."""
        for state, [job, *_] in self.jobs.items():
            absent = job - 256
            for symbol in ("GET", "WAIT", "CANCEL"):
                with self.subTest(state=state, symbol=symbol), \
                        self.no_effect(*[f"order mine cancel {wire.id_text(one)}"
                                         for one in (job, absent) if symbol == "CANCEL"]):
                    told, never = [
                        str(self.answer(symbol, ids=[one])).replace(wire.id_text(one), "")
                        for one in (job, absent)]
                    self.assertEqual(told, never)

    def test_logs(self):
        for state, [job, *_] in self.jobs.items():
            with self.subTest(state=state):
                told, never = [self.answer("LOG", id=one) for one in (job, job - 256)]
                self.assertEqual(told, never)

    def test_among_ones_own(self):
        [own] = self.client.submit("work", queue="mine.mail")
        body, _ = self.answer("GET", ids=[self.ids[0], own, *self.ids])
        self.assertEqual([job["id"] for job in body if job and "queue" in job],
                         [wire.id_text(own)])
        with self.no_effect():
            self.assertEqual(self.answer("WAIT", ids=[own, *self.ids], hold_ms=1)[0][0]["state"],
                             "ready")
        running = self.jobs["running"]
        body, _ = self.answer("CANCEL", ids=[own, *running])
        self.assertEqual(body[0]["state"], "cancelled")
        [job] = self.admin.jobs(running).values()
        self.assertEqual((job["state"], job["stopping"]), ("running", False))

    def test_lists(self):
        """Whatever it asks for, it is told of its own, and of no id of theirs."""
        [own] = self.client.submit("work", queue="mine")
        for filters in ({}, {"queue": BEYOND}, {"kind": "work"}, {"queue": BEYOND, "kind": "work"},
                        *({"state": state} for state in self.jobs)):
            for limit in (1, 2, 100):
                with self.subTest(filters, limit=limit), self.no_effect():
                    after, more, seen = 0, 1, []
                    while more:
                        body, reply = self.client.ask("LIST", after=after, limit=limit, **filters)
                        seen += [job["id"] for job in body]
                        more, after = reply.more, reply.after or 0
                        self.assertNotIn(after, self.ids)
                        self.assertNotIn(after + 1, self.ids)
                    wanted = "queue" not in filters and filters.get("state", "ready") == "ready"
                    self.assertEqual(seen, [wire.id_text(own)] if wanted else [])

    def test_cancel_by_filter(self):
        """Nothing is cancelled, and what comes back does not tell how much there is."""
        def tried(**filters):
            body, rest = self.answer("CANCEL", all=1, **filters)
            return body, rest.get("more"), rest["cursor"][:-8]  # at its end: the newest id
        before = {}
        cases = [{}, {"queue": BEYOND}, {"kind": "work"}, {"state": "running"}, {"state": "ready"},
                 {"state": "scheduled"}]
        lines = [f"order mine cancel all queue={one.get('queue', '')} kind={one.get('kind', '')}"
                 for one in cases]
        with self.no_effect(*lines):
            for filters in cases:
                before[str(filters)] = tried(**filters)
                self.assertEqual(before[str(filters)][0], {"cancelled": 0, "running": 0})
        for _ in range(10):
            self.other.submit("work", [{}] * 500, queue=BEYOND)
        for filters in cases:
            with self.subTest(filters):
                self.assertEqual(tried(**filters), before[str(filters)])

    def test_a_cursor_of_ones_own_making(self):
        cursor = bytes([1, 0, 0, *bytes(4), *bytes(8), *b"\xff" * 8])
        with self.no_effect("order mine cancel all queue= kind="):
            self.client.ask("CANCEL", all=1, cursor=cursor)

    def test_figures(self):
        """Of queues, and in sums over them, it is told its own; what is about all is not for it."""
        for count in range(2):
            self.assertEqual([one["queue"] for one in self.answer("QUEUES")[0]], ["mine"] * count)
            stats = self.client.stats()
            self.assertEqual([stats[name] for name in ("queues", "ready", "parked", "completed")],
                             [count, count, 0, 0])
            self.assertEqual(stats["oldest_ready_queue"], "mine" if count else None)
            self.client.submit("work", queue="mine")
        with self.no_effect(*["refused mine frontend denied"] * 2):
            for symbol in ("WORKERS", "SNAPSHOT"):
                self.assertDenied(self.client, symbol)

    def test_submits(self):
        """Neither into their queue nor by an idempotency key of theirs; names that only begin
        alike are other queues."""
        [job] = self.other.submit("work", queue=BEYOND, keys=["order-7"])
        with self.no_effect(*["refused mine frontend denied"] * 4):
            for queue in (BEYOND, "min", "mineral", "theirs.mine"):
                answer = self.client.submit("work", queue=queue, keys=["order-7"])
                self.assertEqual((answer.symbol, answer.reason, answer.retry_ms),
                                 ("BUSY", "denied", None))
        [own] = self.client.submit("work", queue="mine", keys=["order-7"])
        self.assertNotEqual(own, job)

    def test_queues_narrow_a_key(self):
        """`queues` keeps a client that acts for others out of batches, and never widens a key."""
        self.other.submit("work", queue=BEYOND, batch="theirs")
        self.client.submit("work", queue="mine.a", batch="a")
        for batch, queues, allowed in (("a", ["mine.b"], False), ("a", ["theirs.*"], False),
                                       ("theirs", ["*"], False), ("theirs", [BEYOND], False),
                                       ("a", ["mine.a"], True), ("a", ["x", "m*"], True)):
            with self.subTest(batch=batch, queues=queues):
                for use in {"batch": batch}, {"after": batch}:
                    self.client.send_raw(self.client.submit_message(
                        "work", [{}], queue="mine.b", queues=queues, **use))
                    outcomes = self.client.expect("SUBMIT_ACK").fields.get("outcomes")
                    self.assertEqual(list(outcomes or [0]), [0 if allowed else 7])
                seen = self.answer("BATCHES", queues=queues)[0]
                self.assertEqual(batch in [one["name"] for one in seen], allowed)

    def test_a_session_of_theirs(self):
        """Who knows its id is not let into it: not by HELLO, not by sending again."""
        stranger = self.cluster.client(key=self.mine, hello=False)
        stranger.session, stranger.number = self.other.session, 50
        with self.no_effect("refused mine frontend denied"):
            stranger.send("HELLO", magic="MUSTER", version_min=1, version_max=1,
                          role=wire.ROLE_CLIENT, session=stranger.session, number=51)
            self.assertEqual(stranger.expect("ERROR").code, "denied")
            stranger.send_raw(self.other.submit_message("work", [{}], queue="mine", number=1))
            stranger.expect("UNKNOWN")
            stranger.send("GET", ids=self.ids)
            stranger.expect("UNKNOWN")
            stranger.send("GOODBYE")
            self.other.send("HEARTBEAT")
            self.other.expect("HEARTBEAT")

    def test_right_after_the_connection_has_changed(self):
        """Requests behind a HELLO, and such as the old connection still had on its way."""
        with self.no_effect(*[f"order mine cancel {wire.id_text(self.ids[-1])}"] * 16):
            for _ in range(8):
                self.client.send("CANCEL", 1, ids=self.ids[-1:])
                old = self.client.socket
                self.client.socket = None
                self.client.connect()
                self.client.number += 1
                self.client.send("HELLO", magic="MUSTER", version_min=1, version_max=1,
                                 role=wire.ROLE_CLIENT, session=self.client.session,
                                 number=self.client.number)
                self.client.send("CANCEL", 2, ids=self.ids[-1:])
                self.client.send("GET", 3, ids=self.ids)
                for _ in range(2):
                    for job in msgpack.unpackb(self.client.expect("REPLY").body):
                        self.assertNotIn("queue", job or {})
                while old.poll(0):
                    self.assertNotIn(b"theirs", old.recv())
                old.close()

    def test_workers(self):
        """A worker's key with patterns gets no jobs of other queues, and ends none."""
        [running], [parked] = self.jobs["running"], self.jobs["parked"]
        limited = self.keys.add("limited", "worker", "mine")
        self.keys.reload()
        worker = self.cluster.raw_worker(hello=False, key=limited)
        with self.no_effect("refused limited backend denied"):
            worker.hello(queues=["mine", BEYOND], wait=False)
            self.assertEqual(worker.expect("ERROR").code, "denied")
        worker.hello(queues=["mine"], held=[(job, 1, 5) for job in self.ids], credit=5)
        self.feed.events()
        with self.no_effect():
            worker.results(1, dict.fromkeys(self.ids, 1))
            worker.expect("RESULTS_ACK")
            self.assertEqual(worker.nothing_but("ABANDON", "HEARTBEAT"), [])
        self.runner.results(4, {running: 1})
        wait_for(lambda: self.admin.jobs([running])[running]["state"] == "completed", "its end")
        self.assertEqual(self.admin.jobs([parked])[parked]["state"], "parked")


class Schedules(KeyCase):
    people = {"mine": ("client", "mine,mine.*"), "theirs": ("client", "theirs.*")}

    def setUp(self):
        super().setUp()
        self.client = self.cluster.client(key=self.mine)
        self.put(self.cluster.client(key=self.theirs), "nightly", BEYOND)

    @staticmethod
    def put(client, name, queue, source="team.yaml"):
        definition = wire.nested("SCHEDULE", name=name, every_s=86400, queue=queue, kind="work")
        _, reply = client.ask("SCHEDULE_PUT", source=source, count=1, lengths=[len(definition)],
                              schedules=definition)
        return reply.code

    def told(self, **fields):
        return [one["name"] for one in self.client.ask("SCHEDULES", **fields)[0]["schedules"]]

    def test_theirs(self):
        """Not told, not changed, not run, and no job of it in their queue."""
        [schedule] = self.admin.ask("SCHEDULES")[0]["schedules"]
        epoch = self.admin.welcome.epoch
        orders = ["put 1 schedules source=team.yaml", *(f"{verb} schedule nightly"
                                                        for verb in ("pause", "resume", "delete"))]
        with self.no_effect(*[f"order mine {order}" for order in orders]):
            self.assertEqual(self.told(), [])
            self.assertEqual(self.client.ask("SCHEDULES", name="nightly")[1].code, "not_found")
            self.assertEqual(self.client.ask("LEDGER", name="nightly")[1].code, "not_found")
            self.assertEqual(self.put(self.client, "nightly", "mine"), "owned")
            for action in (1, 2, 3):
                body, _ = self.client.ask("SCHEDULE_ACT", action=action, names=["nightly"])
                self.assertEqual(body, [{"name": "nightly", "code": "not_found"}])
            for mode, nominal in ((1, schedule["through"] // 1000 * 1000), (2, 0)):
                body, _ = self.client.ask("FIRE", epoch=epoch, count=1, mode=mode,
                                          revisions=[schedule["revision"]], nominals_ms=[nominal])
                self.assertEqual(body["verdicts"], b"\x08")  # stale
        with self.no_effect("refused mine frontend denied"):
            definition = wire.nested("SCHEDULE", name="new", every_s=1, queue=BEYOND, kind="work")
            self.assertDenied(self.client, "SCHEDULE_PUT", source="team.yaml", count=1,
                              lengths=[len(definition)], schedules=definition)

    def test_ones_own(self):
        self.assertIsNone(self.put(self.client, "hourly", "mine.mail"))
        self.assertEqual(self.told(), ["hourly"])
        self.assertEqual(self.told(name="hourly"), ["hourly"])
        self.assertEqual(len(self.state()[2]), 2)


if __name__ == "__main__":
    main()
