"""Commands that were not written for muster: their argument, their output, and their background
processes."""
import functools
import json
import os
import re
import timeit

from lib.cluster import SMALL_PAYLOAD, Case
from lib.main import main
from lib.programs import wait_for

KILLED = "left processes running, which were killed"
SECRET = """'{"token": "secret"}'"""


class CommandCase(Case):
    settings = SMALL_PAYLOAD

    def run_each(self, commands, *flags):
        """Runs one attempt of each command, all at once, and returns the jobs."""
        kinds = {f"k{number}": command for number, command in enumerate(commands)}
        self.worker = self.cluster.start_worker(kinds=kinds, slots=len(kinds))
        jobs = [self.submit(kind, "--max-attempts", "1", *flags) for kind in kinds]
        return [self.wait_state(job, "completed", "parked") for job in jobs]

    def log(self, job):
        return self.muster("logs", job["id"]).out


class Argument(CommandCase):
    def test_only_a_plain_value_sets_the_variable(self):
        self.cluster.start_worker(slots=1, environment={"MUSTER_ARG": "inherited"}, kinds={
            "uses": 'echo "<$MUSTER_ARG>"',
            "other": "echo $MUSTER_ARGS$MY_MUSTER_ARG; env | grep -c '^MUSTER_AR[G]='; true"})
        for args in "a b", 7, -1.5, "x" * 32768:
            job = self.json("submit", "uses", json.dumps(args), "--wait")
            self.assertEqual(job["result"], f"<{args}>")
        self.assertEqual(self.json("submit", "other", "1", "--wait")["result"], 1)
        for args in map(json.dumps, ({}, ["a"], None, True, "", "a\0b", "x" * 32769)):
            job = self.json("submit", "uses", args, "--wait", status=1)
            self.assertEqual((job["state"], job["error"]["code"]), ("parked", "invalid_args"))
            self.assertEqual(self.json("submit", "other", args, "--wait")["result"], 0)

    def test_the_longest_argument_and_checkpoint_arrive_together(self):
        [job] = self.run_each([
            '[ "$MUSTER_CHECKPOINT" ] && exec echo "[$MUSTER_CHECKPOINT, \\"$MUSTER_ARG\\"]"; '
            """printf 'checkpoint "%032766d"\\nagain 0s\\n' 0 >&3; exit 75"""],
            json.dumps("x" * 32768))
        self.assertEqual(job["result"], ["0" * 32766, "x" * 32768])


class StandardInput(CommandCase):
    KINDS = {"both": 'echo "$MUSTER_ARG:$(cat)"', "input": 'echo "$MUSTER_ARGS:$(cat)"'}

    def result(self, kind, args="quiz"):
        return self.json("submit", kind, json.dumps(args), "--wait")["result"]

    @staticmethod
    def warned_kinds(worker):
        worker.stop()
        return re.findall(r"job \w+ \((\S+)\): .* start the worker with --no-stdin", worker.log())

    def test_no_stdin_empties_it_only_for_commands_that_mention_the_variable(self):
        settings = self.cluster.folder / "worker.yaml"
        settings.write_text("no-stdin: true\n")
        for flag in "--no-stdin", f"--config={settings}":
            worker = self.cluster.start_worker(flag, kinds=self.KINDS)
            self.assertEqual([self.result("both"), self.result("both", 7), self.result("input")],
                             ["quiz:", "7:", ':"quiz"'])
            self.assertEqual(self.warned_kinds(worker), [])

    def test_without_it_the_args_arrive_and_each_kind_that_reads_them_is_named_once(self):
        worker = self.cluster.start_worker(kinds={
            **self.KINDS, "key": ': "$MUSTER_ARG"; dd bs=1 count=1', "unread": ': "$MUSTER_ARG"',
            "redirected": 'cat </dev/null; : "$MUSTER_ARG"', "closed": 'exec <&-; : "$MUSTER_ARG"'})
        larger_than_a_pipe = "\x01" * 20000  # as JSON
        for args in larger_than_a_pipe, "quiz":
            self.assertEqual(self.result("both", args), f"{args}:{json.dumps(args)}")
            for kind in "input", "key", "unread", "redirected", "closed":
                self.json("submit", kind, json.dumps(args), "--wait")
        self.assertEqual(self.warned_kinds(worker), ["both", "key"])


class Output(CommandCase):
    def test_a_failure_logs_text_but_not_json(self):
        brackets = ("[INFO] a\n[1/5] b\n[2026-01-01 12:00:00,123] c\n{name} d\n[1,234/5,000] e\n"
                    "[1,0]<stdout>: f\n[0, 10) g\n[FAILED]")
        nothing = ("", "exit status 1")
        cases = {
            "echo err >&2; printf out": ("out\nerr\n", "err"),
            "echo one; echo two; echo >&2": ("one\ntwo\n\n", "two"),
            "echo bad; exit 65": ("bad\n", "bad"),
            f"echo '{brackets}'": (brackets + "\n", "[FAILED]"),
            f"echo {SECRET}; echo err >&2": ("err\n", "err"),
            f"echo before; echo {SECRET}; echo after": ("before\nafter\n", "after"),
            """printf 'a\\n[1,\\n {\\n  "token":\\n   "secret"\\n }\\n]\\nb'""": ("a\nb\n", "b"),
            f"printf '\\357\\273\\277'; echo {SECRET}; echo {SECRET}": nothing,
            """printf '{\\n"token": "secret", "unfinished'""": nothing,
            """echo '"secret"'""": nothing,
            """echo a; echo '{'; yes '"token": "secret",' | head -n 50000""": nothing,
            """seq 99999; echo '{'; yes '"token": "secret",' | head -n 9999""": nothing,
            "echo '[1, null]'; printf '[2, 3'": nothing,
        }
        for command, job in zip(cases, self.run_each(f"{case}; exit 1" for case in cases)):
            self.assertEqual((self.log(job), job["error"]["message"]), cases[command], command)

    def test_long_streams_share_the_log(self):
        alone, both = self.run_each(["seq 200000; exit 1",
                                     "seq 200000; seq -f e%g 50000 >&2; false"])
        self.assertEqual(alone["error"]["message"], "200000")
        self.assertGreater(len(self.log(alone)), 65000)
        out, err = self.log(both).split("\n200000\n[...] ")
        self.assertGreater(min(len(out), len(err)), 32000)
        self.assertTrue(err.endswith("\ne50000\n"))

    def test_printing_prevents_a_stall_and_survives_a_timeout(self):
        [job] = self.run_each(["while echo working; do sleep 0.05; done"], "--stall", "2s",
                              "--run-timeout", "3s")
        self.assertEqual(job["error"]["code"], "timeout")
        self.assertIn("working\n", self.log(job))

    def test_a_large_result_stays_json_and_out_of_the_log(self):
        [job] = self.run_each(['echo "[$(seq -s, 30000)]"'], "--batch", "b", "--keep-result")
        self.assertEqual(self.muster("batch", "results", "b", "--raw").json(),
                         list(range(1, 30001)))
        self.assertEqual(self.log(job), "")

    def test_a_follower_sees_each_line_of_standard_error_once(self):
        self.cluster.start_worker(kinds={
            "k": "echo out; echo one >&2; until [ -e gate ]; do sleep 0.01; done; "
                 "echo two >&2; false"})
        job = self.submit("k", "--max-attempts", "1")
        follower = self.cluster.start_muster("follower", "logs", job, "--follow")
        wait_for(follower.out, "the first line")
        self.cluster.open_gate()
        self.assertEqual(follower.wait(), 1)
        self.assertEqual(follower.out(), "one\ntwo\n")
        self.assertEqual(self.muster("logs", job).out, "out\none\ntwo\n")


class Leftovers(CommandCase):
    def test_a_process_may_finish_after_the_shell(self):
        [job] = self.run_each(["(while [ -d /proc/$$ ]; do :; done; echo late) &"])
        self.assertEqual((job["result"], self.log(job)), ("late", ""))
        self.assertNotIn(KILLED, self.worker.log())

    def test_nothing_waits_after_a_clean_exit_or_a_failure(self):
        """The fastest of three runs counts, since the machine may be busy."""
        self.cluster.start_worker(kinds={"clean": "true | cat", "failed": "sleep 1000 & exit 65"})
        for kind, status in ("clean", 0), ("failed", 1):
            run = functools.partial(self.muster, "submit", kind, "--wait", status=status)
            self.assertLess(min(timeit.repeat(run, number=1, repeat=3)), 2)

    def test_both_logs_report_killed_processes(self):
        for job in self.run_each(["sleep 1000 &", "setsid sleep 1000 &",
                                  """sleep 1000 & echo '&>' "\\"&>" \\&>/dev/null"""]):
            self.assertEqual(job["state"], "completed")
            self.assertIn(KILLED, self.log(job))
            self.assertRegex(self.worker.log(), f"job {job['id']} .*{KILLED}")
        self.assertNotIn("sleep", self.worker.log())  # a command may contain a password

    def test_a_misread_redirection_fails(self):
        # Under Bash, the program runs in the foreground, so it has to end by itself.
        [job] = self.run_each(["""echo "it's" '\\'; sleep $((${#BASH} ? 0 : 1000)) &>> log"""])
        if os.path.samefile("/bin/sh", "/bin/bash"):
            self.assertEqual(job["state"], "completed")
        else:
            self.assertEqual(job["error"]["code"], "needs_bash")
            self.assertIn("bash -c", job["error"]["message"])


if __name__ == "__main__":
    main()
