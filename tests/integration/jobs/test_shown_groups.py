"""What the broker shows of limits and groups: why jobs wait, GROUPS, and jobs by their group."""
from lib import wire
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for

HOUR = 3600000
RUN_NOW = 3
TIME = r"\d{4}-\S+Z"


def key_fields(column, names):
    return {f"{column}_lengths": [len(name.encode()) for name in names],
            f"{column}_keys": "".join(names).encode()}


class Asking:
    """Shared helpers. Each test case uses a queue and a worker of its own."""

    settings = {"heartbeat": "5s", "lease": "60s"}

    def submit_to_groups(self, queue, *groups, kind="k", **more):
        return self.admin.submit(kind, [{}] * len(groups), queue=queue,
                                 **key_fields("group", groups),
                                 **more)

    def set_limit(self, **fields):
        self.assertIsNone(self.admin.ask("LIMIT_SET", **fields)[1].code)

    def connect_worker(self, queue, credit, **more):
        return self.cluster.raw_worker(queues=[queue], slots=credit, credit=credit, **more)

    def read_job(self, job, client=None):
        return (client or self.admin).jobs([job])[job]

    def assertWaitsForReason(self, job, reason, text, behind=None, client=None):
        wait_for(lambda: (self.read_job(job, client)["waits"] or {}).get("reason") == reason,
                 lambda: f"{reason}: {self.read_job(job, client)['waits']}", timeout=10)
        waits = self.read_job(job, client)["waits"]
        self.assertRegex(waits["text"], text.replace("ID", wire.id_text(behind or 0)))
        self.assertEqual(waits["job"], behind and wire.id_text(behind))

    def list_job_ids(self, **filters):
        return [wire.id_number(job["id"]) for job in self.admin.all_jobs(**filters)]


class Shown(Asking, Case):
    def setUp(self):
        super().setUp()
        self.admin = self.cluster.client()

    def test_behind_an_ordered_job(self):
        first, second = self.submit_to_groups("q", "order:17", "order:17", ordered=1,
                                              max_attempts=3)
        self.assertWaitsForReason(second, "group",
                                  "^job ID of group order:17 must run first and is of kind k: "
                                  "no worker that serves this queue handles this kind$", first)
        worker = self.connect_worker("q", 1)
        run = worker.jobs(1)
        self.assertWaitsForReason(second, "group", "ID of group order:17 is ready or running",
                                  first)
        worker.results(1, run, wire.FAILED)
        worker.expect("RESULTS_ACK")
        self.assertWaitsForReason(second, "group", f"its next attempt is at {TIME}$", first)
        self.muster("retry", wire.id_text(first))
        worker.results(2, worker.jobs(1), wire.PARKED)
        worker.expect("RESULTS_ACK")
        self.assertWaitsForReason(second, "group",
                                  "^job ID of group order:17 is parked; .*muster parked delete",
                                  first)
        self.muster("pause", "q")
        self.assertWaitsForReason(second, "paused", "its queue is paused")

    def test_in_line(self):
        _, second, _ = self.submit_to_groups("q", "a", "a", "a")
        self.assertWaitsForReason(second, "no_worker", "no worker")
        self.connect_worker("q", 1).jobs(1)
        [*_, last] = self.submit_to_groups("q", "a", "a")
        blocked = self.list_job_ids(queue="q", state="scheduled")
        self.assertWaitsForReason(last, "turn",
                                  f"^group a has {5 - len(blocked)} jobs? ready or running, "
                                  f"and {len(blocked)} in line; the next free slot goes to",
                                  blocked[0])
        self.set_limit(queue="q", concurrency=1)
        self.assertWaitsForReason(last, "limit",
                                  "^queue q is running 1 of 1 job; .* muster limit set$")
        self.set_limit(queue="q", group_key="a", concurrency=1)
        self.assertWaitsForReason(last, "limit", r"^group a has \d of 1 job ready or running")
        self.set_limit(queue="q", group_key="a", hold_ms=HOUR)
        self.assertWaitsForReason(last, "hold",
                                  f"^group a is held until {TIME}; .*--group GROUP --hold 0s")

        # A job of a kind that no worker handles holds up only that kind.
        self.connect_worker("kinds", 4, kinds=["k"])
        _, [stuck], [behind] = (self.submit_to_groups("kinds", "a", kind=kind)
                                for kind in ("k", "x", "x"))
        self.assertWaitsForReason(behind, "group", "is of kind x: no worker", stuck)
        self.set_limit(kind="held", hold_ms=HOUR)
        self.connect_worker("kinds", 1, kinds=["held"])
        *_, held = self.submit_to_groups("kinds", "a", "a", "a", kind="held")
        self.assertWaitsForReason(held, "hold", "^kind held is held until")
        _, [ordered] = self.submit_to_groups("kinds", "b"), self.submit_to_groups("kinds", "b",
                                                                                  ordered=1)
        self.assertWaitsForReason(ordered, "group",
                                  "^group b has 1 job .* ordered and must run alone$")

        self.set_limit(queue="slow", each_group=1, rate_count=1, rate_period_ms=HOUR)
        _, second = self.submit_to_groups("slow", "a", "a")
        self.connect_worker("slow", 4).jobs(1)
        self.assertWaitsForReason(second, "rate",
                                  f"^group a has a rate limit of 1/1h, "
                                  f"and the next job can start at {TIME}")

    def test_a_blocked_job_that_has_failed_is_due_already(self):
        [job] = self.submit_to_groups("q", "a")
        worker = self.connect_worker("q", 1)
        run = worker.jobs(1)
        self.set_limit(queue="q", group_key="a", concurrency=0)
        worker.results(1, run, wire.FAILED)
        worker.expect("RESULTS_ACK")
        for changed in True, False:
            [shown] = self.admin.ask("PARKED", action=RUN_NOW, ids=[job])[0]
            self.assertEqual((shown["changed"], shown["blocked"]), (changed, True))
        self.assertWaitsForReason(job, "limit", "^group a has a concurrency limit of 0")

    def test_limits_of_queues_and_kinds(self):
        self.set_limit(kind="k", concurrency=0)
        [job] = self.admin.submit("k", queue="q")
        self.assertWaitsForReason(job, "no_worker", "no worker")
        worker = self.connect_worker("q", 4)
        self.assertWaitsForReason(job, "limit", "^kind k has a concurrency limit of 0")
        self.set_limit(kind="k", rate_count=1, rate_period_ms=HOUR, unset=1 << 5)
        worker.jobs(1)
        [job] = self.admin.submit("k", queue="q")
        self.assertWaitsForReason(job, "rate",
                                  f"^kind k has a rate limit of 1/1h, "
                                  f"and the next job can start at {TIME}")
        self.set_limit(queue="q", hold_ms=HOUR)
        self.assertWaitsForReason(job, "hold",
                                  f"^queue q is held until {TIME}; .* set --queue q --hold 0s")

    def test_options_stay_with_a_job(self):
        [job] = self.admin.submit("k", **key_fields("unique", ["doc:ä"]), debounce_ms=HOUR)
        [plain] = self.admin.submit("k")
        [ended] = self.submit_to_groups("default", "g", **key_fields("unique", ["u"]),
                                        unique_until=1)
        names = ("group_key", "ordered", "skip_parked", "unique_key", "unique_until", "debounce",
                 "debounce_max", "blocked")
        for _ in "waiting", "cancelled":
            shown = self.admin.jobs([job, plain, ended]).values()
            self.assertEqual([[one[name] for name in names] for one in shown],
                             [["doc:ä", True, True, "doc:ä", "started", "1h", "10h", False],
                              [None, False, False, None, None, None, None, False],
                              ["g", False, False, "u", "ended", None, None, False]])
            self.admin.ask("CANCEL", all=1)

    def test_list_and_cancel_by_group(self):
        a, b, a2, b2, a3 = self.submit_to_groups("q", "a", "ab", "a", "ab", "a", ordered=1)
        [elsewhere], [plain] = self.submit_to_groups("other", "a"), self.admin.submit("k",
                                                                                      queue="q")
        self.connect_worker("q", 2).jobs(2)
        self.assertEqual([(job["state"], job["blocked"], job["run_at"])
                          for job in self.admin.jobs([a2]).values()], [("scheduled", True, None)])
        [queue] = [one for one in self.admin.ask("QUEUES")[0] if one["queue"] == "q"]
        self.assertEqual((queue["blocked"], queue["scheduled"], self.admin.stats()["blocked"]),
                         (3, 0, 3))
        self.assertEqual(self.list_job_ids(group_key="a"), [a, a2, a3, elsewhere])
        self.assertEqual(self.list_job_ids(group_key="a", state="running"), [a])
        self.assertEqual(self.list_job_ids(group_key="a", state="scheduled"), [a2, a3])
        self.assertEqual(self.admin.ask("CANCEL", all=1, group_key="ab", state="running")[0],
                         {"cancelled": 1, "running": 1})
        self.assertEqual(self.admin.ask("CANCEL", all=1, group_key="a", queue="q")[0],
                         {"cancelled": 3, "running": 1})
        self.assertEqual(self.list_job_ids(group_key="a", state="cancelled"), [a, a2, a3])
        self.assertEqual(self.list_job_ids(state="cancelled"), [a, b, a2, a3])
        self.assertEqual(self.list_job_ids(state="scheduled") + self.list_job_ids(state="ready"),
                         [b2, elsewhere, plain])

    def test_pages_of_groups(self):
        names = [f"{n:05}" for n in range(20100)]
        for at in range(0, len(names), 500):
            self.submit_to_groups("q", *names[at:at + 500])
        for queue in "p", "q.", "qq":
            self.submit_to_groups(queue, "neighbour")
        [owner, _] = self.submit_to_groups("q", "z", "z", ordered=1)
        self.set_limit(queue="q", each_group=1, concurrency=2, rate_count=5, rate_period_ms=1000)
        self.set_limit(queue="q", group_key="z", concurrency=7)

        def read_groups_page(**fields):
            body, reply = self.admin.ask("GROUPS", queue="q", **fields)
            return [group["group_key"] for group in body], reply.more and reply.after_name
        self.assertEqual(read_groups_page(), (names[:100], names[99]))
        self.assertEqual(read_groups_page(after=names[-3], limit=2), (names[-2:], names[-1]))
        self.assertEqual(read_groups_page(after=names[-2], limit=2), ([names[-1], "z"], None))
        self.assertEqual(read_groups_page(group_key="0000"), ([], None))
        # The scan stops at its limit, and returns a cursor.
        self.assertEqual(read_groups_page(limited=1), ([], names[19999]))
        self.assertEqual(read_groups_page(limited=1, after=names[19999]), (["z"], None))
        self.assertEqual(self.admin.ask("GROUPS", queue="q", group_key="z", limit=1)[0], [{
            "queue": "q", "group_key": "z", "active": 1, "blocked": 1, "own_limits": True,
            "owner": wire.id_text(owner), "concurrency": 7, "rate": "5/1s", "burst": None,
            "held_until": None, "held_by": None}])

    def test_copies_of_the_data(self):
        def read_broker_state():
            return [self.admin.all_jobs(), self.admin.ask("GROUPS", queue="q")[0],
                    self.admin.ask("LIMITS")[0]]

        jobs = self.submit_to_groups("q", "a", "a", "a", ordered=1)
        unique = self.admin.submit("k", queue="u", **key_fields("unique", ["u"]))
        self.set_limit(queue="q", each_group=1, concurrency=2)
        self.set_limit(queue="q", group_key="idle", concurrency=0)
        before = read_broker_state()
        backup = self.cluster.folder / "backup"
        self.assertIn("2 ready, 2 scheduled", self.muster("backup", backup).out)
        for flags in ["--compact"], [f"--restore={backup}"]:
            self.cluster.broker.stop()
            if flags != ["--compact"]:
                self.cluster.data = self.cluster.folder / "restored"
            self.run_musterd(*flags)
            self.assertRegex(self.run_musterd("--verify").out,
                             "2 ready, 2 scheduled.*\n.*no problems")
            self.cluster.start_broker(restart_grace="1ms")
            self.admin = self.cluster.client()
            self.assertEqual(read_broker_state(), before)
        self.assertEqual(self.admin.submit("k", queue="u", **key_fields("unique", ["u"])), unique)
        self.cluster.start_worker(kinds={"k": 'exec sh "$HANDLERS/work.sh"'}, queues=["q"])
        self.assertEqual([line[1] for line in self.wait_handled("end", count=3)],
                         [wire.id_text(job) for job in jobs])


class Keys(Asking, KeyCase):
    people = {"one": ("client", "mine"), "anywhere": "worker"}

    def test_a_key_for_some_queues(self):
        mine, others = self.submit_to_groups("mine", "a", "a"), self.submit_to_groups("other", "a",
                                                                                      "a")
        client = self.cluster.client(key=self.one)
        self.assertDenied(client, "GROUPS", queue="other")
        self.assertEqual(len(client.ask("GROUPS", queue="mine")[0]), 1)
        self.assertEqual([job["queue"] for job in client.all_jobs(group_key="a")], ["mine"] * 2)
        client.ask("CANCEL", all=1, group_key="a")
        self.assertEqual(self.list_job_ids(state="cancelled"), mine)
        self.assertEqual(self.keys.audit()[-1], "order one cancel all queue= kind= group=a")

        # The client must not learn the ID of a job in another queue that has put a hold on the
        # kind.
        worker = self.connect_worker("other", 1, key=self.anywhere)
        detail = wire.nested("DETAIL", delay_ms=HOUR, hold=2)
        worker.results(1, worker.jobs(1), wire.SNOOZED, detail_lengths=[len(detail)],
                       details=detail)
        worker.expect("RESULTS_ACK")
        self.connect_worker("mine", 1, key=self.anywhere)
        [job] = client.submit("k", queue="mine")
        self.assertWaitsForReason(job, "hold", f"^kind k is held until {TIME} by job ID;",
                                  others[0])
        self.assertWaitsForReason(job, "hold", f"^kind k is held until {TIME};", client=client)


if __name__ == "__main__":
    main()
