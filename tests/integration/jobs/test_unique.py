"""Tests unique jobs and debounce, and the broker's answers to a SUBMIT with groups and unique
keys."""
import msgpack

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.wire import FAILED, PARKED, SNOOZED, id_text, nested

HOUR = 3600000


def key_fields(**named):
    """Returns the fields of a SUBMIT for the arguments `group` and `unique`, which are lists of
    keys."""
    fields = {}
    for name, keys in named.items():
        keys = [key if isinstance(key, bytes) else key.encode() for key in keys]
        fields |= {f"{name}_lengths": [len(key) for key in keys], f"{name}_keys": b"".join(keys)}
    return fields


class Unique(Case):
    settings = {"lease": "60s"}  # A raw worker sends no heartbeats while the test runs commands.

    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()

    def submit_unique(self, args=0, key="u", kind="k", **more):
        return self.client.submit(kind, [args], **key_fields(unique=[key]), **more)[0]

    def test_a_submit_after_the_start_runs_after_it(self):
        first = self.submit_unique()
        self.assertEqual(self.submit_unique(), first)
        worker = self.cluster.raw_worker(credit=4)
        running = worker.jobs(1)
        self.cluster.restart_broker()
        self.client = self.cluster.client()
        self.assertEqual(self.submit_unique(unique_until=1), first)
        second = self.submit_unique()
        self.assertNotEqual(second, first)
        self.assertEqual(self.submit_unique(), second)
        worker = self.cluster.raw_worker(credit=4, held=[(first, running[first], 1)])
        beside = self.submit_unique(key="another")
        self.assertEqual(list(worker.jobs(1)), [beside])
        worker.results(1, running)
        self.assertEqual(list(worker.jobs(1)), [second])

    def test_a_correction_supersedes_the_version_that_waits_for_a_retry(self):
        self.cluster.start_worker(kinds={"reindex": "grep -v broken"})
        for group in [], ["--group=acme"]:
            options = [f"--unique=doc{len(group)}", "--debounce=1ms", "--backoff=fixed:1h", *group]
            broken = self.submit("reindex", '"broken"', *options)
            wait_for(lambda: self.show(broken)["failures"], "the first version fails")
            self.wait_state(self.submit("reindex", '"corrected"', *options), "completed")
            old = self.wait_state(broken, "cancelled")
            self.assertEqual((old["error"]["code"], [a["code"] for a in old["attempts"]]),
                             ("superseded", ["exit_1"]))

    def test_until_ended_includes_retries_but_not_parking(self):
        until = {"unique_until": 1, "backoff_base_ms": HOUR}
        first, worker = self.submit_unique(**until), self.cluster.raw_worker(credit=4)
        worker.results(1, worker.jobs(1), outcome=FAILED)
        worker.expect("RESULTS_ACK")
        self.assertEqual(self.submit_unique(**until), first)
        self.muster("retry", id_text(first))
        worker.results(2, worker.jobs(1), outcome=PARKED)
        worker.expect("RESULTS_ACK")
        second = self.submit_unique(**until)
        self.assertEqual(list(worker.jobs(1)), [second])
        self.assertNotEqual(second, first)

    def test_a_retried_job_takes_its_key_back_once_that_is_free(self):
        worker = self.cluster.raw_worker(credit=4)
        first = self.submit_unique(unique_until=1)
        worker.results(1, worker.jobs(1), outcome=PARKED)
        worker.expect("RESULTS_ACK")
        self.submit_unique(unique_until=1)
        worker.results(2, worker.jobs(1))
        worker.expect("RESULTS_ACK")
        self.muster("retry", id_text(first))
        self.assertEqual(self.submit_unique(unique_until=1), first)

        worker.results(3, worker.jobs(1), outcome=PARKED)
        worker.expect("RESULTS_ACK")
        holder = self.submit_unique(unique_until=1)
        running = worker.jobs(1)
        self.muster("retry", id_text(first))
        self.assertEqual(self.submit_unique(unique_until=1), holder)
        worker.results(4, running)
        self.assertEqual(list(worker.jobs(1)), [first])
        self.assertEqual(self.submit_unique(unique_until=1), first)

    def test_a_hold_is_for_the_kind_unless_the_job_has_a_group(self):
        worker, detail = self.cluster.raw_worker(credit=4), nested("DETAIL", delay_ms=HOUR, hold=1)
        for number, (group, kinds) in enumerate((("g", []), ("", ["k"])), 1):
            self.submit_unique(key=f"u{number}", **key_fields(group=[group]))
            worker.results(number, worker.jobs(1), SNOOZED, detail_lengths=[len(detail)],
                           details=detail)
            worker.expect("RESULTS_ACK")
            self.assertEqual([limit["kind"] for limit in self.client.ask("LIMITS")[0]], kinds)

    def test_a_job_in_memory_starts_with_the_last_args(self):
        worker = self.cluster.raw_worker(credit=1, slots=1)
        self.client.submit("k")
        running = worker.jobs(1)
        waiting = self.submit_unique("old")
        self.assertEqual(self.submit_unique("new", debounce_ms=1), waiting)
        worker.results(1, running)
        jobs = worker.expect("JOBS")
        self.assertEqual((msgpack.unpackb(jobs.args), jobs.group_keys), ("new", b"u"))

    def test_debounce_postpones(self):
        # A debounced job ignores this default.
        self.muster("defaults", "set", "--kind=k", "--delay=1h")
        worker = self.cluster.raw_worker(credit=4)
        for args, ms in (("old", 300), ("new", HOUR)):
            self.client.send_raw(self.client.submit_message(
                "k", [args], **key_fields(unique=["u"]), debounce_ms=ms, debounce_max_ms=HOUR))
        job, same = (self.client.expect("SUBMIT_ACK").job_ids()[0] for _ in range(2))
        self.assertEqual(job, same)
        later = self.submit_unique(key="later", debounce_ms=301)
        self.assertEqual(list(worker.jobs(1)), [later])
        shown = self.client.jobs([job, later])
        self.assertEqual((shown[job]["state"], shown[job]["args"]), ("scheduled", "new"))
        self.assertEqual(shown[later]["debounce_max"], "3s10ms")
        self.assertGreater(shown[job]["run_at"], shown[later]["started_at"])

    def test_the_idempotency_key_of_a_merged_submit(self):
        first = self.submit_unique("a", debounce_ms=HOUR)
        self.assertEqual(self.submit_unique("b", keys=["once"], debounce_ms=HOUR), first)
        self.submit_unique("c", debounce_ms=HOUR)
        self.assertEqual(self.submit_unique("b", keys=["once"], debounce_ms=HOUR), first)
        job = self.json("show", "--idempotency-key=once")
        self.assertEqual((job["id"], job["args"]), (id_text(first), "c"))
        self.muster("cancel", id_text(first))
        self.assertNotEqual(self.submit_unique("b", keys=["once"]), first)

    def test_each_job_of_a_message_has_its_own_keys(self):
        longest = {"queue": "q" * 128, **key_fields(group=["", "g", "", "", "é" * 128],
                                                    unique=["", "", "u" * 256, "u" * 256, "v"])}
        ids = self.client.submit("k" * 128, range(5), **longest)
        self.assertEqual(ids[2], ids[3])
        shown = self.client.jobs(ids)
        self.assertEqual([(shown[job]["group_key"], shown[job]["ordered"]) for job in ids],
                         [(None, False), ("g", False), *[("u" * 256, True)] * 2,
                          ("é" * 128, False)])
        worker, groups = self.cluster.raw_worker(queues=["q" * 128], credit=4), {}
        while len(groups) < 4:
            jobs = worker.expect("JOBS")
            groups.update(zip(jobs.job_ids(), jobs.group_lengths or [0] * jobs.count))
        self.assertEqual([groups[job] for job in ids], [0, 1, 256, 256, 256])

    def test_what_is_refused(self):
        both = key_fields(unique=["u", "v"])
        for fields, words in (
                ({"ordered": 1, **key_fields(group=["g", ""])}, "ordered needs group_key"),
                ({"debounce_ms": 1, **key_fields(unique=["u", ""])}, "debounce needs unique_key"),
                ({"debounce_ms": 1, "unique_until": 1, **both}, "cannot be combined"),
                ({"debounce_ms": 1, "at_ms": 1, **both}, "cannot be combined with at"),
                ({"debounce_ms": 2, "debounce_max_ms": 1, **both}, "at least as long"),
                (key_fields(group=["g", b"\xff"]), "group_keys: the key of job 1 must be UTF-8"),
                (key_fields(unique=["u\0", "v"]), "unique_keys: the key of job 0"),
                (key_fields(group=["g" * 300, "g"]), "group_lengths.*256"),
                (key_fields(unique=["u"]), "unique_lengths"),
                ({**both, "unique_keys": b"u"}, "unique_"),
                ({"group_keys": b"g"}, "group_")):
            with self.subTest(words):
                answer = self.client.submit("k", [1, 2], **fields)
                self.assertRegex(answer.text, words)
                self.assertIsNone(answer.retry_ms)
        self.assertEqual(self.client.all_jobs(), [])

    def test_a_message_that_overtakes_is_put_off(self):
        second = {"number": 2, "in_order": 1, "ordered": 1, **key_fields(group=["g"])}
        answer = self.client.submit("k", **second)
        self.assertEqual((answer.reason, answer.retry_ms), ("busy", 50))
        first = self.client.submit("k", number=1)
        self.assertGreater(self.client.submit("k", **second), first)


if __name__ == "__main__":
    main()
