"""Tests jobs from SQL: muster.submit() belongs to the caller's transaction, whichever process dies
in the middle."""
import itertools
import json
import random
import re
import threading
import time

from lib import wire
from lib.job_options import FLOW, OF_EACH_JOB, SAMPLES, TIMES, sample_flag_args
from lib.kills import KILLS, choose_seed
from lib.main import main
from lib.postgres import Session
from lib.postgres_case import FromSql
from lib.programs import quiet_time, wait_for


class Transactions(FromSql):
    def test_a_job_is_there_when_its_transaction_is(self):
        before, during = self.sql("SELECT muster.submit('k')"), self.open_session()
        open_key = during.sql("BEGIN; SELECT muster.submit('k')")[0]  # No broker has started yet.
        self.cluster.start_broker(shard=3)
        self.wait_inbox_empty()
        self.assertEqual(self.job_by_key(before)["state"], "ready")
        during.sql("COMMIT")
        # The timeout is too short for the periodic scan of all rows.
        self.wait_inbox_empty(timeout=20)
        self.assertEqual(self.job_by_key(open_key)["state"], "ready")
        old, late = self.open_session(), self.open_session()
        key = old.sql("BEGIN; SELECT muster.submit('k', queue => 'old')")[0]
        undone = late.sql("BEGIN; SELECT muster.submit('k'); ROLLBACK")[0]
        new = late.sql("SELECT muster.submit('k', '{\"n\": 1}', idempotency_key => 'mine')")[0]
        self.assertEqual(new, "mine")
        self.wait_inbox_empty()
        self.assertEqual(self.job_by_key(new)["args"], {"n": 1})
        for absent in (key, undone):
            answer = self.muster("show", "--idempotency-key", absent, status=3)
            self.assertIn("no job has the idempotency key", answer.err)
        old.sql("COMMIT")
        self.wait_inbox_empty()
        self.assertEqual(self.job_by_key(key, "--queue=old")["queue"], "old")

    def test_many_at_once(self):
        self.cluster.start_broker()
        keys = self.sql("SELECT muster.submit_many('k', (SELECT jsonb_agg(i) FROM"
                        " generate_series(1, 2500) i), idempotency_key => 'all')").split()
        self.assertEqual((len(keys), keys[0], keys[-1]), (2500, "all/1", "all/2500"))
        self.sql("SELECT muster.submit('k', to_jsonb(i)) FROM generate_series(2501, 2600) i")
        self.wait_inbox_empty()
        jobs = self.cluster.client().all_jobs()
        self.assertEqual(sorted(job["args"] for job in jobs), list(range(1, 2601)))
        self.assertEqual(self.job_by_key("all/77")["args"], 77)
        none = "SELECT muster.submit_many('k', (SELECT jsonb_agg(i) FROM generate_series(1, 0) i))"
        self.assertEqual(self.sql(none), "")

    def test_it_starts_soon(self):
        """A job from SQL starts promptly, even when the broker was idle."""
        self.cluster.start_broker(heartbeat="20s", lease="60s")
        worker, session = self.cluster.raw_worker(credit=100), self.open_session()
        took, passed = [], []
        for asleep in (False, False, False, False, True, True, True):
            if asleep:
                wait_for(lambda: self.sql("SELECT asleep FROM muster.intake") == "t", "its sleep")
            session.sql("SELECT muster.submit('k')")
            began, quiet = time.monotonic(), quiet_time()
            worker.jobs(1)
            took.append(round((quiet_time() - quiet) * 1000))
            passed.append(round((time.monotonic() - began) * 1000))
        print(f"from COMMIT to start: {passed} ms", flush=True)
        self.assertLess(sorted(took)[len(took) // 2], 50)


def option_edge_cases():
    """Yields (call, key, options), which describe one job both as a call and as a row of the
    inbox."""
    years, days = 315360000000, 4294967294
    trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
    values = {
        "queue": ["q" * 128, "q" * 129, "", "-q", "q q", "q\n", "é", "a/b:c._-"],
        "priority": [-1, 0, 9, 10],
        "max_attempts": [-1, 1, 1000000, 1000001],
        "meta": ["", "é" * 512, "é" * 512 + "x", "\x01" * 1024],
        "traceparent": [trace, trace.upper(), trace + "-", "ff" + trace[2:], "01" + trace[2:],
                        f"00-{'0' * 32}{trace[35:]}", f"{trace[:36]}{'0' * 16}-01"],
        "backoff": ["", "fixed", "fixed:", "fixed:1", "fixed:0s", "Fixed:1s", "fixed:1s:",
                    "fixed:1d2h3m4s5ms", "fixed:1s1m", "fixed:1s1s", "fixed:1ms1s", "fixed:1m1ms",
                    "fixed:3650d", "fixed:3650d1ms", "linear:1s:3650d", "linear:1s:3651d",
                    "exponential:1h:30m", "exponential:60m:1h", "exponential:7h", "fixed:2s:1s",
                    "linear:1s:2s:3s", "linear:1s:1s1h", f"fixed:{'9' * 25}d", "fixed:1.5s",
                    f"fixed:{'0' * 29}1s", f"fixed:{'0' * 30}1s"],
    }
    for name, some in values.items():
        for value in some:
            yield f"submit('k', {name} => '{value}')", None, {name: value}
    for name, most in (("delay", years), ("expires_in", years), ("total_timeout", years),
                       ("run_timeout", days), ("stall", days)):
        for ms in (-1, 1, most, most + 60000):  # The excess must be more than the row's age.
            yield f"submit('k', {name} => interval '1 ms' * {ms})", None, {name: ms}
    for second in (-1, 1, 253402300799, 253402300800):
        yield f"submit('k', at => to_timestamp({second}))", None, {"at": second * 1000}
    yield "submit('k', at => now(), delay => '1 h')", None, {"at": 1000, "delay": 3600000}
    for name in ("group_key", "unique_key"):
        for key in ("é" * 128, "é" * 128 + "x"):
            yield f"submit('k', {name} => '{key}')", None, {name: key}
    flow = (("group_key", "g", "g"), ("ordered", True, 1), ("skip_parked", True, 1),
            ("unique_key", "u", "u"), ("unique_until", "ended", 1), ("debounce", "2 s", 2000),
            ("debounce_max", "1 s", 1000), ("debounce_max", "2 s", 2000), ("delay", "1 h", 3600000))
    for some in (some for count in (1, 2, 3) for some in itertools.combinations(flow, count)):
        options = {name: in_row for name, _, in_row in some}
        named = ", ".join(f"{name} => '{in_call}'" for name, in_call, _ in some)
        if len(options) == len(some):
            yield f"submit('k', {named})", None, options
    for key in ("k" * 256, "k" * 257, "é" * 128, "é" * 129):
        yield f"submit('k', queue => 'one', idempotency_key => '{key}')", key, {}
    for size, count in ((254, 9), (254, 10), (253, 10), (255, 1)):
        key = "m" * size
        yield (f"submit_many('k', '{[1] * count}', queue => 'many', idempotency_key => '{key}')",
               f"{key}/{count}", {})


class Arguments(FromSql):
    def test_they_are_those_of_the_table(self):
        """The SQL functions have a parameter for each row of job_options.def. A new row needs a
        MIGRATION in broker/store/pg/schema.def."""
        for function in ("submit", "submit_many"):
            names = self.sql("SELECT unnest(proargnames) FROM pg_proc"
                             f" WHERE proname = '{function}'").split()
            self.assertEqual(names, ["kind", "args", *(row[0] for row in wire.JOB_OPTIONS)])

    def test_each_is_as_by_flag(self):
        self.cluster.start_broker()
        for key, flag, kind, *_ in wire.JOB_OPTIONS:
            if kind.startswith("KEY") or key in FLOW:
                continue  # test_sql_groups.py tests these options.
            with self.subTest(key):
                text = SAMPLES[kind][0]
                own = self.sql(f"SELECT muster.submit('k', {key} => '{text}')")
                self.wait_inbox_empty()
                ours = self.job_by_key(own)
                theirs = self.show(self.submit("k", *sample_flag_args(flag, kind)))
                for name in theirs.keys() - OF_EACH_JOB - {TIMES.get(key)}:
                    self.assertEqual(ours[name], theirs[name], name)
                if key in TIMES:
                    self.assertGreater(ours[TIMES[key]], ours["created_at"])

    def test_wrong_ones_are_errors_with_a_hint(self):
        long = "x" * 2000
        for call, words in (
                ("submit('a b')", "wrong kind.*a name has 1 to 128"),
                ("submit(NULL)", "wrong kind"),
                ("submit('k', queue => '-')", "wrong queue.*a name has"),
                ("submit('k', priority => 10)", "wrong priority.*0 .first. to 9"),
                ("submit('k', delay => '-1 s')", "wrong delay"),
                ("submit('k', at => 'infinity')", "wrong at"),
                ("submit('k', at => now(), delay => '1 s')", "wrong at.*not both"),
                ("submit('k', max_attempts => 0)", "wrong max_attempts"),
                ("submit('k', backoff => 'often')", "wrong backoff.*exponential:2s:1h"),
                ("submit('k', run_timeout => '0')", "wrong run_timeout"),
                ("submit('k', expires_in => '20 years')", "wrong expires_in"),
                ("submit('k', idempotency_key => '')", "wrong idempotency_key"),
                (f"submit('k', meta => '{long}')", "wrong meta.*1024"),
                ("submit('k', stall => '-1 s')", "wrong stall"),
                ("submit('k', total_timeout => '0')", "wrong total_timeout"),
                ("submit('k', traceparent => '00')", "wrong traceparent.*00-4bf9"),
                ("submit('k', group_key => '')", "wrong group_key.*1 to 256"),
                ("submit('k', ordered => true)", "wrong ordered.*group_key"),
                ("submit('k', unique_key => 'u', unique_until => 'done')", "started or ended"),
                ("submit('k', unique_key => 'u', debounce => '0')", "wrong debounce"),
                ("submit('k', unique_key => 'u', debounce => '1 s', at => now())", "without delay"),
                ("submit('k', unique_key => 'u', ordered => false)", "wrong ordered.*group_key"),
                ("submit('k', batch => 'a b')", "wrong batch.*a name like"),
                ("submit('k', after => '{6h097rrsr0000}')", "wrong after.*not the ID"),
                ("submit('k', after => '{a, NULL}')", "wrong after"),
                ("submit('k', after => '{a, a}')", "wrong after.*once"),
                ("submit('k', after => array_fill('a'::text, '{33}'))", "up to 32"),
                ("submit('k', batch => 'a', after => '{a}')", "wait for itself"),
                ("submit('k', after => '{a}', run_if => 'done')", "ended or failed"),
                ("submit('k', after => '{a}', expect => -1)", "wrong expect"),
                ("submit('k', after => '{}', run_if => 'ended')", "with after"),
                ("submit('k', keep_result => true)", "wrong keep_result"),
                ("submit('k', batch => 'a', unique_key => 'u')", "wrong unique_key"),
                ("submit('k', '{to: 1}')", "invalid input syntax for type json"),
                ("submit_many('k', '{}')", "wrong args.*an array"),
        ):
            with self.subTest(call), self.assertRaises(RuntimeError) as raised:
                self.sql(f"SELECT muster.{call}")
            self.assertRegex(str(raised.exception), re.compile(words, re.S))

    def test_what_cannot_be_taken_stays_alone(self):
        self.cluster.start_broker(max_payload=1024)
        self.submit("k", "{}", "--idempotency-key=used")
        deep = "[" * 40 + "]" * 40
        self.sql("SELECT muster.submit_many('k', jsonb_build_array(1, repeat('x', 2000), 2));"
                 "SELECT muster.submit('k', '3', idempotency_key => 'used');"
                 f"SELECT muster.submit('k', '{deep}'); SELECT muster.submit('k', '4')")
        self.wait_inbox_empty()
        refused = self.sql("SELECT refused FROM muster.inbox ORDER BY id").splitlines()
        self.assertEqual(len(refused), 3, refused)
        for words, why in zip(("limit is 1024", "same idempotency key", "nested"), refused):
            self.assertIn(words, why)
        jobs = self.cluster.client().all_jobs()
        self.assertEqual(sorted(job["args"] for job in jobs if job["args"] != {}), [1, 2, 4])

    def test_sql_refuses_what_the_broker_would(self):
        """Each value goes through muster.submit(), and also straight into the inbox."""
        self.cluster.start_broker()
        self.sql("CREATE FUNCTION passes(call text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN"
                 " EXECUTE call; RETURN true;"
                 " EXCEPTION WHEN invalid_parameter_value THEN RETURN false; END $$")
        session, cases = self.open_session(), list(option_edge_cases())
        passed = []
        for n, (call, key, options) in enumerate(cases):
            passed += session.sql(
                f"SELECT passes($$SELECT muster.{call}$$);"
                "INSERT INTO muster.inbox (kind, args, key, options)"
                f" VALUES ('case{n}', '1', '{key or n}', '{json.dumps(options)}')")
        self.wait_inbox_empty()
        refused = self.sql("SELECT kind FROM muster.inbox").split()
        self.assertEqual([call[:80] for n, (call, _, _) in enumerate(cases)
                          if (passed[n] == "t") == (f"case{n}" in refused)], [])
        self.assertEqual(len(refused), passed.count("f"))
        self.assertGreater(min(passed.count("t"), passed.count("f")), 30)

    def test_times_count_from_the_call(self):
        session = self.open_session()
        session.sql("BEGIN; SELECT pg_sleep(0.3)")
        self.cluster.start_broker()
        self.muster("defaults", "set", "--kind=k", "--delay=1h")
        now_ms = "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::int8"
        before, key, after, over, _ = session.sql(
            f"{now_ms}; SELECT muster.submit('k', delay => '1 h', expires_in => '2 h'); {now_ms};"
            "SELECT muster.submit('k', delay => '1 ms'); SELECT pg_sleep(0.4); COMMIT")
        self.wait_inbox_empty()
        job = self.job_by_key(key)
        # The kind's default delay does not apply.
        self.assertEqual(self.job_by_key(over)["state"], "ready")
        for name, hours in (("run_at", 1), ("expires_at", 2)):
            called = int(self.sql(f"SELECT (extract(epoch FROM timestamptz '{job[name]}'"
                                  f" - interval '{hours} h') * 1000)::int8"))
            self.assertGreaterEqual(called, int(before) - 2)
            self.assertLess(called, int(after) + 300)

    def test_only_generated_keys_are_temporary(self):
        self.sql("SELECT muster.submit('k'); SELECT muster.submit_many('k', '[1]');"
                 "SELECT muster.submit('k', idempotency_key => 'a');"
                 "SELECT muster.submit_many('k', '[1]', idempotency_key => 'b')")
        self.assertEqual(self.sql("SELECT options ? 'temporary_keys' FROM muster.inbox"
                                  " ORDER BY id").split(), ["t", "t", "f", "f"])


class Application(threading.Thread):
    """A thread that submits numbered jobs, rolls some transactions back, and records the committed
    numbers."""

    def __init__(self, address, first, seed):
        super().__init__()
        self.session, self.next, self.chance = Session(address), first, random.Random(seed)
        self.committed, self.stop = [], threading.Event()

    def run(self):
        while not self.stop.is_set():
            numbers = range(self.next, self.next + self.chance.choice([1, 1, 3, 40]))
            self.next = numbers.stop
            end = self.chance.choice(["COMMIT", "COMMIT", "COMMIT", "ROLLBACK"])
            args = json.dumps([*numbers])
            self.session.sql(f"BEGIN; SELECT muster.submit_many('count', '{args}')")
            self.stop.wait(self.chance.uniform(0, 0.1))
            self.session.sql(end)
            self.committed += numbers if end == "COMMIT" else []
        self.session.close()


class Kills(FromSql):
    settings = {"restart-grace": "1s"}

    def kill_broker_or_connection(self, what):
        if what == "broker":
            self.cluster.restart_broker()
        else:
            self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE"
                     " application_name LIKE 'musterd%' ORDER BY random() LIMIT 1")

    def test_each_job_is_there_once(self):
        seed = choose_seed()
        chance = random.Random(seed)
        self.cluster.start_broker()
        applications = [Application(self.address, n * 1000000, seed + n) for n in range(2)]
        for application in applications:
            application.start()
        try:
            for _ in range(KILLS):
                applications[0].stop.wait(chance.uniform(0.1, 1))
                self.kill_broker_or_connection(chance.choice(["broker", "connection"]))
        finally:
            for application in applications:
                application.stop.set()
                application.join()
        self.wait_inbox_empty()
        committed = sorted(n for application in applications for n in application.committed)
        jobs = sorted(job["args"] for job in self.cluster.client().all_jobs())
        self.assertEqual(jobs, committed)
        print(f"{KILLS} kills, {len(jobs)} jobs", flush=True)


if __name__ == "__main__":
    main()
