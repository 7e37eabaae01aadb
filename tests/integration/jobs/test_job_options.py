"""Sets each option of job_options.def through every interface, and checks that the job shows it.
This fails if an interface lacks an option or drops it on the way."""
import json
import re
import subprocess

from lib import wire
from lib.cluster import Case
from lib.job_options import FLOW, OF_EACH_JOB, SAMPLES, TIMES, sample_flag_args
from lib.main import main
from lib.programs import build_folder
from lib.web import WebCase

# These mark options that neither a schedule nor a default can have.
OF_SUBMIT = ("SUBMIT", "ALONE")


class JobOptions(Case):
    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()
        self.plain = self.show(self.submit("k"))

    # ---- the ways to submit; each returns the job's ID ----

    def submit_by_flag(self, option, _):
        return self.submit("k", *option["words"])

    def submit_by_line(self, option, text):
        line = json.dumps({"kind": "k", option["key"]: text})
        return self.muster("submit", "--file=-", "--ids", stdin=line).out.split()[0]

    def submit_by_library(self, option, text):
        """Submits through muster_job_set() of the C library."""
        program = build_folder() / "tests/by_name"
        command = [program, self.cluster.endpoints["frontend"], "k", option["key"], text]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def submit_by_message(self, option, _):
        fields = SAMPLES[option["kind"]][1](option["member"])
        return wire.id_text(self.client.submit("k", **fields)[0])

    def submit_by_schedule(self, option, _):
        self.muster("schedule", "put", "flag", "--every=1h", "--kind=k", *option["words"])
        return self.trigger_schedule("flag")

    def submit_by_schedules_file(self, option, text):
        path = self.cluster.folder / "jobs.yaml"
        entry = {"every": "1h", "kind": "k", option["key"]: text}
        path.write_text(json.dumps({"schedules": {"file": entry}}))
        scheduler = self.cluster.start_muster("scheduler", "scheduler", path)
        scheduler.wait_ready(r"ready entries=")
        job = self.trigger_schedule("file")
        scheduler.stop()
        return job

    def trigger_schedule(self, name):
        return self.json("schedule", "trigger", name)[0]["job"]

    # ---- what the job shows ----

    def diff_from_plain_job(self, job):
        """Returns the fields in which the job differs from one without options, and the whole
        job."""
        shown = self.show(job)
        return {key: value for key, value in shown.items()
                if value != self.plain[key] and key not in OF_EACH_JOB}, shown

    def test_fields_of_both_messages_are_options(self):
        """A field that both SUBMIT and SCHEDULE have must have a row in job_options.def."""
        both = wire.TABLE["SUBMIT"][1].keys() & wire.TABLE["SCHEDULE"][1].keys()
        members = tuple(member for *_, member, place in wire.JOB_OPTIONS if place not in OF_SUBMIT)
        self.assertEqual({field for field in both if not field.startswith(members)},
                         {"kind", "args", "no_default"})

    def test_the_protocol_tells_what_is_shown(self):
        page = (wire.SOURCE / "proto/PROTOCOL.md").read_text()
        job, defaults = (re.search(rf"(?ms)^\*\*{body}\*\*: .*?(?=^\*\*)", page)[0]
                         for body in ("Job", "Defaults"))
        lacking = [key for key, _, kind, _, place in wire.JOB_OPTIONS
                   if place in wire.KEPT and f"`{key}`" not in job
                   or place not in OF_SUBMIT and kind != "NAME" and f"`{key}`" not in defaults]
        self.assertEqual(lacking, [], "the keys in section 10 of proto/PROTOCOL.md")

    def test_each_alone(self):
        text = (wire.SOURCE / "proto/model/job_options.def").read_text()
        self.assertEqual(len(wire.JOB_OPTIONS), len(re.findall("^JOB_OPTION", text, re.M)))
        for key, flag, kind, member, place in wire.JOB_OPTIONS:
            if kind.startswith("KEY") or key in FLOW:
                continue  # No job shows a key; see test_duplicates.py. Class Flow tests the others.
            option = {"key": key, "words": sample_flag_args(flag, kind), "kind": kind,
                      "member": member}
            ways = [self.submit_by_flag, self.submit_by_line, self.submit_by_library,
                    self.submit_by_message]
            if place not in OF_SUBMIT:
                ways += [self.submit_by_schedule, self.submit_by_schedules_file]
            found = set()
            for way in ways:
                with self.subTest(option=key, way=way.__name__):
                    changed, shown = self.diff_from_plain_job(way(option, SAMPLES[kind][0]))
                    if key in TIMES:
                        self.assertGreater(shown[TIMES[key]], shown["created_at"])
                        self.assertLessEqual(set(changed), {TIMES[key]})
                    else:
                        self.assertEqual(list(changed), [key])
                        printed = "yes" if changed[key] is True else changed[key]
                        self.assertRegex(self.muster("show", shown["id"]).out,
                                         rf"(?m)^{key} +{printed}$")
                        found.add(str(changed[key]))
            self.assertLessEqual(len(found), 1, f"{key} differs by the way: {found}")


class Flow(WebCase):
    """Tests the options of groups, unique jobs and batches: as flags, in a file, over HTTP and in
    C."""

    kinds = {"other": 'echo "$MUSTER_BATCH+$MUSTER_AFTER"'}
    FLAGS = {key: f"--{flag}" for key, flag, *_ in wire.JOB_OPTIONS}

    # ---- the ways to submit; each returns the job's ID or the error ----

    def submit_by_flags(self, options):
        flags = (self.FLAGS[key] + ("" if value is True else f"={value}")
                 for key, value in options.items())
        answer = self.cluster.muster("submit", "k", *flags)
        return answer.out.strip() or answer.err

    def submit_by_line(self, options):
        answer = self.cluster.muster("submit", "k", "--file=-", "--ids", stdin=json.dumps(options))
        return answer.out.strip() or answer.err

    def submit_by_post(self, options):
        answer = self.ask("POST", "/v1/jobs", {"kind": "k", **options}).json()
        return answer.get("id") or answer["detail"]

    def submit_by_bulk(self, options):
        answer = json.loads(self.ask("POST", "/v1/jobs/bulk", {"kind": "k", **options}).body)
        return answer.get("id") or answer["error"]["message"]

    def submit_by_library(self, options):
        words = [word for key, value in options.items()
                 for word in (key, "true" if value is True else value)]
        command = [build_folder() / "tests/by_name", self.cluster.endpoints["frontend"], "k"]
        done = subprocess.run(command + words, capture_output=True, text=True, timeout=60,
                              check=False)
        return done.stdout.strip() or done.stderr

    def submit_methods(self):
        return (self.submit_by_flags, self.submit_by_line, self.submit_by_post, self.submit_by_bulk,
                self.submit_by_library)

    def test_wrong_ones_are_refused(self):
        unique = {"unique_key": "a", "debounce": "5s"}
        for options, words in (
                ({"idempotency_until": "ended"}, "{idempotency_until} needs {idempotency_key}"),
                ({"idempotency_until": "started"}, "{idempotency_until}: must be ended or deleted"),
                ({"ordered": True}, "{ordered} needs {group_key}"),
                ({"group_key": "g", "skip_parked": True}, "{skip_parked} needs {ordered}"),
                ({"unique_until": "ended"}, "{unique_until} needs {unique_key}"),
                ({"debounce": "5s"}, "{debounce} needs {unique_key}"),
                ({"unique_key": "a", "debounce_max": "5s"}, "{debounce_max} needs {debounce}"),
                ({**unique, "unique_until": "ended"}, "combined with {unique_until} ended"),
                ({**unique, "delay": "1s"}, "{debounce} cannot be combined with {delay}"),
                ({**unique, "at": SAMPLES["TIME"][0]}, "{debounce} cannot be combined with {at}"),
                ({**unique, "debounce_max": "4s"}, "at least as long as {debounce}"),
                ({"unique_until": "done"}, '{unique_until}: must be started or ended, not "done"'),
                ({"group_key": "é" * 150}, "{group_key}: must not be longer than 256 bytes"),
                ({"unique_key": ""}, "{unique_key}: must not be empty"),
                ({"run_if": "completed"}, "{run_if} needs {after}"),
                ({"expect": "0"}, "{expect} needs {after}"),
                ({"keep_result": True}, "{keep_result} needs {batch}"),
                ({"unique_key": "a", "batch": "b"}, "{unique_key} cannot be combined with {batch}"),
                ({"unique_key": "a", "after": "b"}, "{unique_key} cannot be combined with {after}"),
                ({"batch": "b", "after": "a,b"},
                 "{after} cannot include the name given in {batch}"),
                ({"after": "a", "run_if": "done"}, "must be completed, ended or failed"),
                ({"batch": "a*"}, '{batch}: "a*" is not a valid name'),
                ({"after": "a,"}, "{after}: a name must not be empty"),
                ({"after": "a,b,a"}, "{after}: a is listed twice"),
                ({"after": ",".join(map(str, range(33)))}, "{after}: more than 32 batches"),
                ({"after": "6h097rrsr0000"}, "is a job ID, but jobs can only wait for batches"),
                ({"after": "a"}, "batch a has no members")):
            for way in self.submit_by_flags, self.submit_by_post, self.submit_by_library:
                names = self.FLAGS if way == self.submit_by_flags else {
                    key: key for key in self.FLAGS}
                with self.subTest(words, way=way.__name__):
                    self.assertIn(words.format(**names), way(options))
        for options, words in (({"unique": True}, 'did you mean "unique_key"'),
                               ({"group": "g"}, 'did you mean "group_key"'),
                               ({"unique_key": True}, "unique_key: must be a string"),
                               ({"ordered": "yes"}, "ordered: must be false or true"),
                               ({"unique_key": "a", "ordered": False}, "if the job is not ordered"),
                               ({"after": ["a", 1]}, "after: must be an array of strings"),
                               ({"after": ["a,b"]}, '"a,b" is not a valid name'),
                               ({"after": ["a" * 128] * 40}, "more than 32 batches"),
                               ({"idempotency_until": "ended"}, "needs idempotency_key"),
                               ({"after": [], "expect": 2}, "expect needs after"),
                               ({"ordered": True}, "ordered needs group_key")):
            for way in self.submit_by_line, self.submit_by_post, self.submit_by_bulk:
                with self.subTest(words, way=way.__name__):
                    self.assertIn(words, way(options))
        self.assertEqual(self.json("list"), [])

    def test_each_way_has_them_all(self):
        for way in self.submit_methods():
            key = f"é {way.__name__}"
            debounced = {"group_key": key, "ordered": True, "skip_parked": True, "unique_key": key,
                         "debounce": "1h", "debounce_max": "2h"}
            for options in debounced, {"unique_key": f"{key} 2", "unique_until": "ended"}:
                with self.subTest(**options):
                    job = way(options)
                    shown = self.get(f"/v1/jobs/{job}")
                    self.assertEqual({name: shown[name] for name in options}, options)
                    self.assertEqual(way(options), job)
            tied = {"idempotency_key": key, "idempotency_until": "ended", "retain_for": "0s"}
            job = way(tied)
            self.assertEqual(self.show(job)["retain_for"], "0ms")
            self.assertEqual(self.submit("other-kind", "--idempotency-key", key), job)
        job = self.submit("k", "--unique=b")
        self.assertEqual(self.muster("submit", "k", "--unique=b").err, f"{job} duplicate: ready\n")

    def test_a_tied_key_may_come_from_a_header_or_a_flag(self):
        tied = {"kind": "k", "idempotency_until": "ended"}
        self.post("/v1/jobs", tied, 201, Idempotency_Key="one")
        self.post("/v1/jobs/bulk", tied, Idempotency_Key="bulk")
        self.muster("submit", "--file=-", "--idempotency-key=file", stdin=json.dumps(tied))
        for key in "one", "bulk/1", "file/1":
            self.post("/v1/jobs", {"kind": "another", "idempotency_key": key}, 200)

    def test_each_way_has_batches(self):
        for way in self.submit_methods():
            name = way.__name__
            # This is the longest list that is allowed.
            after = [f"{n}".ljust(128, "x") for n in range(31)] + [name]
            with self.subTest(name):
                member = self.show(way({"batch": name, "keep_result": True}))
                self.assertEqual((member["batch"], member["keep_result"]), (name, True))
                waiter = self.show(way({"after": ",".join(after), "run_if": "ended",
                                        "expect": "0"}))
                self.assertEqual((waiter["after"], waiter["run_if"]), (after, "ended"))
                self.assertIn("fewer than the expected 2 members",
                              way({"after": name, "expect": "2"}))
                self.assertIn(f"batch {after[0]} has ended", way({"batch": after[0]}))
        ended = self.json("batch", "show", after[0])["ended_at"]
        self.assertIn(f"ended at {ended}", self.submit_by_flags({"batch": after[0]}))

    def test_no_line_overtakes_its_members(self):
        """Each waiter expects all earlier lines as members, although their different kinds split
        them into many messages."""
        for name in "file", "bulk":
            lines = "".join(json.dumps({"kind": f"k{n % 3}", "batch": name}) + "\n" + (
                json.dumps({"kind": "k", "after": [name], "expect": n + 1}) + "\n") * (n % 5 == 4)
                for n in range(200))
            if name == "file":
                self.assertIn("240 submitted", self.muster("submit", "--file=-", stdin=lines).out)
            else:
                self.assertEqual(self.ask("POST", "/v1/jobs/bulk", lines).body.count('"id"'), 240)

    def test_then(self):
        words = "submit", "other", "--file=-", "--batch=b", "--then=other", "--idempotency-key=b"
        lines = '{}\n{"batch": "elsewhere"}\n{"after": "elsewhere"}\n'
        self.assertRegex(self.muster(*words, stdin=lines + "wrong\n", status=1).err,
                         r"the --then job \(\S+\) was not submitted")
        self.assertEqual(self.json("batch", "show", "b")["state"], "open")
        first, again = (json.loads(self.muster(*words, "--json", stdin=lines + "{}\n").out)
                        for _ in range(2))
        self.assertEqual((first["submitted"], again["submitted"], again["then"]),
                         (1, 0, first["then"]))
        self.assertEqual(self.wait_state(first["then"], "completed")["result"], "+b")
        self.assertEqual(self.json("show", "--idempotency-key=b/3")["result"], "b+elsewhere")
        self.assertIn("--then needs", self.muster("submit", "k", "--then=k", status=2).err)

    def test_ordered_lines_get_their_ids_in_order(self):
        """IDs follow the order of the lines, although kinds and priorities split the lines into
        many messages."""
        lines = "".join(json.dumps({"kind": f"k{n % 7 // 3}", "priority": n % 11 // 5,
                                    "group_key": n % 5, "ordered": True}) + "\n"
                        for n in range(300))
        ids = self.muster("submit", "--file=-", "--ids", stdin=lines).out.split()
        ids += [json.loads(line)["id"]
                for line in self.ask("POST", "/v1/jobs/bulk", lines).body.splitlines()]
        self.assertEqual(len(ids), 600)
        self.assertEqual(ids, sorted(ids))


if __name__ == "__main__":
    main()
