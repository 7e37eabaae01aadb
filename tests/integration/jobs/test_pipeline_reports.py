"""What `submit --file` and `wait --batch` say about parked inputs and earlier stages."""
import json

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

KINDS = {"check": 'case "$(cat)" in *bad*) echo unreadable >&2; exit 65; esac', "other": "true"}
ID = r"\w{13}"


class Pipeline(Case):
    def setUp(self):
        super().setUp()
        self.cluster.start_worker(kinds=KINDS)

    def submit_lines(self, lines, *flags, kind="check", status=0):
        return self.muster("submit", kind, "--file=-", "--lines", *flags, stdin="\n".join(lines),
                           status=status)


class ParkedInputs(Pipeline):
    def test_a_name_is_shown_whole_and_as_text(self):
        path = "scans/" * 30 + "bad é\x1b[2J.pdf"
        line = rf"muster: {'scans/' * 30}bad é\\x1b\[2J.pdf: job {ID} is parked: \w+: unreadable\n"
        flags = "--batch=b", "--idempotency-key=k", "--wait"
        for _ in "first", "as a duplicate":
            self.assertRegex(self.submit_lines(["good", path], *flags, status=1).err, f"^{line}$")
        self.assertRegex(self.muster("wait", "--batch=b", status=1).err,
                         f"^{line}muster: 1 job is parked; ")
        [note] = self.muster("--json", "wait", "--batch=b", status=1).err.splitlines()
        self.assertIn("1 job is parked", json.loads(note)["note"])

    def test_other_args_are_shown_as_json_or_by_their_line(self):
        lines = [json.dumps({"args": args}) for args in ({"bad": 17}, "good", ["bad" * 200])]
        told = self.muster("submit", "check", "--file=-", "--wait", stdin="\n".join(lines),
                           status=1)
        self.assertRegex(told.err, rf'muster: {{"bad":17}}: job {ID} is parked')
        self.assertRegex(told.err, rf"muster: line 3: job {ID} is parked")

    def test_many_bad_inputs_do_not_accuse_the_only_worker(self):
        told = self.submit_lines(["good"] + ["bad"] * 150, "--batch=b", "--wait", status=1)
        waited = self.muster("wait", "--batch=b", status=1)
        for err in told.err, waited.err:
            self.assertEqual(err.count("muster: bad: job "), 20)
            self.assertNotIn("worker", err)


class EarlierStages(Pipeline):
    def test_a_parked_stage_is_named_once_and_again_at_the_timeout(self):
        self.submit_lines(["good", "bad"], "--batch=first", "--wait", status=1)
        self.submit("other", "--batch=second", "--after=first")
        self.submit("other", "--batch=third", "--after=second")
        for name in "second", "third":
            note = (f"muster: batch {name} waits for batch first, which has 1 parked job; "
                    "see `muster parked list --batch first`")
            told = self.muster("wait", f"--batch={name}", "--timeout=3s", status=6)
            self.assertEqual(told.err.splitlines()[:-1], [note, note])

    def test_a_stage_that_is_parked_during_the_wait(self):
        self.submit_lines(["bad"], "--batch=first", "--queue=later")
        self.submit("other", "--batch=second", "--after=first")
        waiting = self.cluster.start_muster("wait", "wait", "--batch=second")
        self.cluster.start_worker(name="late", kinds=KINDS, queues=["later"])
        wait_for(lambda: "waits for batch first" in waiting.log(), waiting.log)


if __name__ == "__main__":
    main()
