#!/usr/bin/env python3
"""Tests limits, groups, unique jobs and batches together with the releases that know none of
them."""
from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.released import FIRST, SECOND, THIRD, WithMixed

OPTIONS = (["--group=g"], ["--group=g", "--ordered"], ["--unique=u"],
           ["--unique=u", "--unique-until=ended"], ["--unique=u", "--debounce=1h"],
           ["--batch=b"], ["--after=b", "--expect=0"])
LIMITS = (["--queue=q", "--concurrency=1"], ["--kind=k", "--rate=5/s"], ["--kind=k", "--hold=1h"],
          ["--queue=q", "--each-group", "--concurrency=1"],
          ["--queue=q", "--group=g", "--rate=5/s"])
QUESTIONS = (["limit", "list"], ["groups", "default"], ["list", "--group=g"],
             ["cancel", "--all", "--group=g"], ["batch", "list"], ["cancel", "--batch=b*"])


class First(WithMixed, Case):
    commit = FIRST
    broker_first = False

    def test_clients_and_workers(self):
        cluster = self.cluster
        cluster.start_broker()
        jobs = [self.submit("work", str(n), "--group=g", "--ordered") for n in range(4)]
        cluster.old = ("muster", "waiter", "worker")
        shown = self.show(jobs[1])
        self.assertEqual((shown["state"], shown["run_at"]), ("scheduled", None))
        self.assertIn(jobs[0], self.muster("show", jobs[1]).out)
        self.assertEqual([job["id"] for job in self.json("list", "--state=scheduled")], jobs[1:])
        self.muster("cancel", jobs.pop(2))
        waiter = cluster.start_muster("waiter", "wait", jobs[-1])
        cluster.start_worker(kinds={"work": 'exec sh "$HANDLERS/gate.sh" gate'})
        self.wait_handled("start", jobs[0])
        self.assertTrue(waiter.alive())
        cluster.open_gate()
        self.assertEqual(waiter.wait(), 0)
        self.assertEqual([line[:2] for line in cluster.handled()],
                         [[what, job] for job in jobs for what in ("start", "end")])

    def test_a_waiter_is_scheduled(self):
        self.cluster.start_broker()
        member, waiter = self.submit("work", "--batch=b"), self.submit("work", "--after=b")
        self.cluster.old = ("muster", "worker")
        self.assertEqual([job["id"] for job in self.json("list", "--state=scheduled")], [waiter])
        self.assertIn("it is waiting for batch b: 0 of 1 completed",
                      self.muster("show", waiter).out)
        self.cluster.start_worker(kinds={"work": 'exec sh "$HANDLERS/work.sh"'})
        self.muster("wait", waiter)
        self.assertEqual([line[:2] for line in self.cluster.handled()],
                         [[what, job] for job in (member, waiter) for what in ("start", "end")])

    def test_its_broker_ignores_nothing(self):
        cluster = self.cluster
        cluster.old = ("musterd",)
        cluster.start_broker()
        plain = self.submit("k")
        for words in (*(["submit", "k", *flags] for flags in OPTIONS),
                      *(["limit", "set", *flags] for flags in LIMITS), *QUESTIONS):
            with self.subTest(words=words):
                answer = cluster.muster(*words)
                self.assertNotEqual(answer.status, 0, answer)
                self.assertRegex(answer.err, "too old|newer")
        # Without the library's check, the broker itself refuses each field.
        client = cluster.client()
        samples = {"COL32": [0], "BIN": b"x", "NUM": 1, "STR": "b"}
        frames = [client.submit_message("k", [{}], **{name: samples[kind]})
                  for name, (key, kind) in wire.TABLE["SUBMIT"][1].items() if 23 <= key <= 40]
        frames += [wire.encode("LIST", 1, group_key="g"),
                   wire.encode("CANCEL", 2, all=1, group_key="g")]
        self.assertEqual(len(frames), 20)
        for frame in frames:
            client.send_raw(frame)
            answer = client.expect("ERROR", "BUSY", "SUBMIT_ACK", "REPLY")
            self.assertIn(answer.symbol, ("ERROR", "BUSY"))
        self.assertEqual([(job["id"], job["state"]) for job in self.json("list")],
                         [(plain, "ready")])

    def test_its_broker_takes_a_hold_for_a_snooze(self):
        self.cluster.old = ("musterd",)
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"k": "echo hold 1h >&3; exit 75"})
        job = self.submit("k")
        attempts = wait_for(lambda: self.show(job)["attempts"], "an attempt")
        self.assertEqual((attempts[0]["outcome"], self.show(job)["state"]),
                         ("snoozed", "scheduled"))

    def test_its_data_keeps_its_format_until_the_first_use(self):
        cluster = self.cluster
        cluster.old = ("musterd",)
        cluster.start_broker()
        jobs = [self.submit("k", "--queue=q", "--delay=1h"), self.submit("k")]
        cluster.broker.stop()
        cluster.old = ()
        self.assertIn("no problems", self.run_musterd("--verify").out)
        cluster.start_broker()
        for words in (*QUESTIONS, ["limit", "unset", "--queue=q"]):
            cluster.muster(*words)
        jobs.append(self.submit("k"))
        cluster.broker.stop()
        cluster.old = ("musterd",)
        self.assertIn("no problems", self.run_musterd("--verify").out)
        cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], jobs)
        cluster.broker.stop()
        self.assertOldBrokerRefusesAfter("submit", "k", "--group=g", "--delay=1h")

    def assertOldBrokerRefusesAfter(self, *words):
        self.cluster.old = ()
        self.cluster.start_broker()
        self.muster(*words)
        self.cluster.broker.stop()
        self.cluster.old = ("musterd",)
        self.assertRegex(self.run_musterd(status=3).err, r"newer version.*format 5")
        self.cluster.old = ()
        self.assertIn("no problems", self.run_musterd("--verify").out)


class Second(First):
    commit = SECOND

    def test_each_first_use(self):
        for n, words in enumerate((["submit", "k", "--unique=u"],
                                   *(["limit", "set", *flags] for flags in LIMITS[2:]))):
            with self.subTest(words=words):
                self.cluster.data = self.cluster.folder / f"data-{n}"
                self.assertOldBrokerRefusesAfter(*words)


class Third(WithMixed, Case):
    broker_first = False
    commit = THIRD

    def test_deleted_jobs(self):
        cluster = self.cluster
        cluster.old = ("musterd",)
        cluster.start_broker()
        jobs = [self.submit("k", str(n)) for n in range(4)]
        self.muster("cancel", jobs[0])
        self.muster("cancel", *jobs[1:])
        self.assertIn("too old", self.muster("delete", jobs[0], status=5).err)
        cluster.broker.stop()
        cluster.old = ()
        cluster.start_broker()
        self.muster("delete", jobs[0], jobs[2])
        cluster.broker.stop()
        cluster.old = ("musterd",)
        cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], [jobs[1], jobs[3]])

    def test_max_waiting(self):
        cluster, limit = self.cluster, ("limit", "set", "--queue=default", "--max-waiting=1")
        cluster.old = ("musterd",)
        cluster.start_broker()
        self.assertIn("too old", self.muster(*limit, status=5).err)
        self.muster("limit", "unset", "--queue=default")
        job = self.submit("k", "--idempotency-key=a")
        cluster.broker.stop()
        cluster.old = ()
        cluster.start_broker()
        self.muster(*limit)
        cluster.old = ("muster", "musterd")
        self.assertIn("queue default is full", self.muster("submit", "k", status=5).err)
        self.assertEqual(self.submit("k", "--idempotency-key=a"), job)
        cluster.broker.stop()
        old = cluster.start("musterd", cluster.broker_command())
        self.assertEqual(old.wait(), 3)
        self.assertIn("format 7", old.log())


if __name__ == "__main__":
    main()
