"""Tests the defaults for job options, by kind and by queue: which default wins, which jobs get it,
who may set it, and what each broker stores."""
from lib import wire
from lib.cluster import ANYWHERE, READY, Case
from lib.job_options import SAMPLES, sample_flag_args
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for

NONE = {"max_attempts": 25, "backoff": "exponential:15s:6h", "run_timeout": "30m", "priority": 5}


class Defaults(Case):
    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()

    def set_defaults(self, *words, **more):
        return self.json("defaults", "set", *words, **more)

    def submit_raw_and_show(self, kind="k", **fields):
        """Submits a job as a raw SUBMIT message, and returns what `muster show` says of it."""
        return self.show(wire.id_text(self.client.submit(kind, **fields)[0]))

    def assert_options_and_set_by(self, job, set_by, **values):
        self.assertEqual({key: job[key] for key in values}, values)
        self.assertEqual(job["set_by"], set_by)

    def test_precedence(self):
        """The submit wins over the kind's default, that over the queue's, and that over the
        built-in one."""
        self.set_defaults("--kind=k", "--max-attempts=5", "--backoff", "fixed:2s")
        told = self.set_defaults("--queue=q", "--max-attempts=7", "--run-timeout=5m",
                                 "--priority=2")
        self.assertEqual(told, [{"queue": "q", "max_attempts": 7, "run_timeout": "5m",
                                 "priority": 2}])
        self.assert_options_and_set_by(self.submit_raw_and_show("other"), {}, **NONE)
        self.assert_options_and_set_by(self.submit_raw_and_show("other", queue="q"),
                                       {"max_attempts": "queue", "run_timeout": "queue",
                                        "priority": "queue"},
                                       max_attempts=7, run_timeout="5m", priority=2)
        self.assert_options_and_set_by(self.submit_raw_and_show(queue="q", run_timeout_ms=1000),
                                       {"max_attempts": "kind", "backoff": "kind",
                                        "priority": "queue", "run_timeout": "submit"},
                                       max_attempts=5, backoff="fixed:2s", run_timeout="1s",
                                       priority=2)
        text = self.muster("show", self.submit("k", "--priority=1")).out
        self.assertRegex(text, r"(?m)^set_by +submit: priority\n +kind: max_attempts, backoff$")

    def test_each_option(self):
        """Each option of a SCHEDULE, except the queue, can be set as a default, shown, applied to a
        job, and unset."""
        path = self.cluster.folder / "defaults.yaml"
        for key, flag, kind, _, place in wire.JOB_OPTIONS:
            if place in ("SUBMIT", "ALONE") or kind == "NAME":
                self.muster("defaults", "set", "--kind=k", f"--{flag}", "x", status=2)
                continue
            with self.subTest(option=key):
                value = SAMPLES[kind][0]
                path.write_text(f"queues: {{default: {{{key}: '{value}'}}}}\n")
                told = self.set_defaults(f"--kind=k{key}", *sample_flag_args(flag, kind))
                self.assertEqual(self.set_defaults("--file", path),
                                 [{"queue": "default", key: told[0][key]}])
                for name, who in (f"k{key}", "kind"), ("other", "queue"):
                    job = self.submit_raw_and_show(name)
                    self.assertEqual(job["set_by"], {key: who})
                    self.assertEqual(job.get(key, told[0][key]), told[0][key])
                self.assertEqual(self.json("defaults", "unset", "--queue=default", f"--{flag}"),
                                 [{"queue": "default"}])

    def test_what_says_no(self):
        """The protocol counts priority 5 as absent, so that value overrides a default only if its
        bit in no_default is set."""
        self.set_defaults("--kind=k", "--max-attempts=5", "--priority=2", "--backoff=fixed:2s",
                          "--delay=1h")
        bit = {name: 1 << key for name, (key, _) in wire.TABLE["SUBMIT"][1].items() if key < 64}
        self.assertEqual(self.submit_raw_and_show(priority=5)["priority"], 2)
        all_four = {"priority": "kind", "max_attempts": "kind", "backoff": "kind", "delay": "kind"}
        job = self.submit_raw_and_show(priority=5, no_default=bit["priority"] | bit["max_attempts"])
        self.assert_options_and_set_by(job,
                                       {**all_four, "priority": "submit", "max_attempts": "submit"},
                                       priority=5, max_attempts=25)
        job = self.submit_raw_and_show(no_default=bit["backoff_kind"] | bit["delay_ms"])
        self.assert_options_and_set_by(job, {**all_four, "backoff": "submit", "delay": "submit"},
                                       state="ready", backoff=NONE["backoff"])
        # The other parts of the backoff keep their built-in values.
        job = self.submit_raw_and_show(backoff_base_ms=3000, at_ms=1)
        self.assert_options_and_set_by(job, {**all_four, "backoff": "submit", "delay": "submit"},
                                       state="ready", backoff="exponential:3s:6h")
        # An explicit value counts even if it equals the built-in default.
        job = self.submit_raw_and_show(max_attempts=25, delay_ms=0)
        self.assert_options_and_set_by(job, {**all_four, "max_attempts": "submit"},
                                       state="scheduled", max_attempts=25)

    def test_jobs_keep_what_they_got(self):
        """A job keeps its options when defaults change or the broker restarts, and a resent submit
        is still a duplicate."""
        self.set_defaults("--kind=k", "--max-attempts=5")
        job = self.submit_raw_and_show(keys=["once"])
        self.set_defaults("--kind=k", "--max-attempts=6", "--meta=x")
        self.cluster.restart_broker()
        self.assertEqual(self.show(job["id"]), job)
        self.client.connect()
        self.client.hello()
        self.client.confirmed = 0
        # First resend the same SUBMIT, then send a new one with the same key.
        for number in 1, None:
            again = self.client.submit("k", keys=["once"], number=number)
            self.assertEqual(again, [wire.id_number(job["id"])])
        self.assert_options_and_set_by(self.submit_raw_and_show(),
                                       {"max_attempts": "kind", "meta": "kind"}, max_attempts=6,
                                       meta="x")
        self.assertEqual(self.json("defaults", "unset", "--kind=k", "--meta"),
                         [{"kind": "k", "max_attempts": 6}])
        self.assertEqual(self.json("defaults", "unset", "--kind=k"), [{"kind": "k"}])
        self.assertEqual(self.json("defaults", "list"), [])
        self.assert_options_and_set_by(self.submit_raw_and_show(), {}, **NONE)

    def test_schedules(self):
        self.json("schedule", "put", "s", "--every=1h", "--kind=k", "--run-timeout=1m")
        self.set_defaults("--kind=k", "--max-attempts=5", "--run-timeout=2m", "--priority=1")
        job = self.show(self.json("schedule", "trigger", "s")[0]["job"])
        self.assert_options_and_set_by(job, {"max_attempts": "kind", "priority": "kind",
                                             "run_timeout": "submit"},
                                       max_attempts=5, run_timeout="1m", priority=1)
        self.json("schedule", "put", "s", "--every=1h", "--kind=k", "--priority=5")
        self.assertEqual(self.show(self.json("schedule", "trigger", "s")[0]["job"])["priority"], 5)

    def test_file(self):
        path = self.cluster.folder / "defaults.yaml"
        path.write_text("kinds:\n  b: {max_attempts: 5, backoff: exponential:2s:1h}\n"
                        "  a: {meta: x}\nqueues:\n  mail: {run_timeout: 5m}\n")
        self.set_defaults("--kind=a", "--priority=1")
        self.set_defaults("--file", path)
        self.set_defaults("--file", "-", stdin=path.read_text())
        self.assertEqual(self.json("defaults", "list"), [
            {"kind": "a", "priority": 1, "meta": "x"},
            {"kind": "b", "max_attempts": 5, "backoff": "exponential:2s:1h"},
            {"queue": "mail", "run_timeout": "5m"}])
        self.assertIn("max_attempts=5 backoff=exponential:2s:1h",
                      self.muster("defaults", "list").out)
        for text, place in {
                "kinds: {a: {max_attempts: many}}": "1:27: max_attempts must be a number",
                "kinds: {a: {queue: b}}": '1:13: "queue" is not an option that can',
                "kinds: {a: {max_attempt: 1}}": 'did you mean "max_attempts"?',
                "kinds: {a: {priority: none}}": "muster defaults unset",
                "kinds: {a b: {priority: 1}}": '"a b" is not a valid name',
                "kind: {a: {priority: 1}}": "1:1: expected a defaults file of the form",
                "kinds: {}": "contains no defaults", "": "1:1: expected a defaults"}.items():
            with self.subTest(text=text):
                path.write_text(text)
                answer = self.muster("defaults", "set", "--file", path, status=2)
                self.assertIn(place, answer.err)
        self.assertEqual(len(self.json("defaults", "list")), 3)

    def test_bad_input(self):
        for words, text in {
                ("--max-attempts=5",): "needs --kind or --queue",
                ("--kind=k", "--queue=q", "--priority=1"): "either --kind or --queue",
                ("--kind=k",): "--max-attempts 5",
                ("--kind=k", "--max-attempts=0"): "--max-attempts must be a number from 1",
                ("--kind=k", "--max-attempts=none"): "muster defaults unset",
                ("--kind=k", "--at=2030-01-31T09:00:00Z"): "--at",
                ("--kind=k", "--idempotency-key=x"): "--idempotency-key"}.items():
            with self.subTest(words=words):
                self.assertIn(text, self.muster("defaults", "set", *words, status=2).err)
        for fields, text in (({"kind": "k", "max_attempts": 0}, "max_attempts: must be at least 1"),
                             ({"kind": "k", "queue": "q", "priority": 1}, "either kind or queue"),
                             ({"priority": 1}, "queue: a name"),
                             ({"kind": "k"}, "nothing to set")):
            self.client.send("DEFAULTS_SET", 9, **fields)
            self.assertIn(text, self.client.expect("ERROR").text)

    def test_limit(self):
        """At most 1,000 kinds and queues have defaults. At that limit, the existing ones can still
        be changed."""
        for number in range(1000):
            self.client.send("DEFAULTS_SET", kind=f"k{number}", priority=1)
        _, reply = self.client.ask("DEFAULTS_SET", queue="q", priority=1)
        self.assertEqual(reply.code, "full")
        self.assertIn("muster defaults unset", reply.text)
        self.assertIsNone(self.client.ask("DEFAULTS_SET", kind="k7", unset=2**64 - 1)[1].code)
        self.assertIsNone(self.client.ask("DEFAULTS_SET", queue="q", priority=1)[1].code)
        self.assertEqual(len(self.client.ask("DEFAULTS")[0]), 1000)


class Brokers(Case):
    settings = {"shard": 1}

    def start_second_shard(self, **ends):
        command = [self.cluster.broker_command()[0], f"--data={self.cluster.folder}/second",
                   "--shard=2", *(f"--{key}={value}" for key, value in (ends or ANYWHERE).items())]
        program = self.cluster.start("second", command)
        ready = program.wait_ready(READY)
        return program, dict(zip(("frontend", "backend", "feed"), ready.groups()))

    def test_one_is_away(self):
        second, ends = self.start_second_shard()
        both = "--broker", f"{self.cluster.endpoints['frontend']},{ends['frontend']}"
        self.json(*both, "defaults", "set", "--kind=k", "--priority=1")
        second.stop()
        words = [*both, "defaults", "set", "--kind=k", "--priority=2"]
        answer = self.muster_soon("applied to", *words, status=4)
        self.assertIn(f"cannot reach the broker at {ends['frontend']}", answer.err)
        self.assertIn("rerun this command", answer.err)
        self.assertIn(f"applied to {self.cluster.endpoints['frontend']}, but not", answer.err)
        self.start_second_shard(**ends)
        answer = self.muster(*both, "defaults", "list")
        self.assertIn("priority=2", answer.out)
        wait_for(lambda: "different defaults" in self.muster(*both, "defaults", "list").err,
                 "both answer")
        self.muster(*words)
        for broker in self.cluster.endpoints["frontend"], ends["frontend"]:
            self.assertEqual(self.json("--broker", broker, "defaults", "list"),
                             [{"kind": "k", "priority": 2}])
        self.assertNotIn("different", self.muster(*both, "defaults", "list").err)


class Tenants(KeyCase):
    people = {"boss": "admin", "one": ("client", "mine"), "some": ("admin", "mine")}

    def test_who_may(self):
        boss, one, some = (self.cluster.client(key=key) for key in (self.boss, self.one, self.some))
        for fields in {"kind": "k"}, {"queue": "mine"}, {"queue": "other"}:
            self.assertIsNone(boss.ask("DEFAULTS_SET", priority=1, **fields)[1].code)
        self.assertDenied(one, "DEFAULTS_SET", queue="mine", priority=2)
        self.assertDenied(some, "DEFAULTS_SET", queue="mine", priority=2)
        self.assertEqual(one.ask("DEFAULTS")[0], [{"kind": "k", "priority": 1},
                                                  {"queue": "mine", "priority": 1}])
        self.assertEqual(len(boss.ask("DEFAULTS")[0]), 3)


if __name__ == "__main__":
    main()
