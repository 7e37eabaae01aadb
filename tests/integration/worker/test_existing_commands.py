"""Commands that were not written for muster: their argument, their shell, their output, and their
background processes."""
import functools
import json
import os
import timeit

from lib.cluster import SMALL_PAYLOAD, Case
from lib.main import main
from lib.programs import bin_folder, wait_for

KILLED = "left processes running, which were killed"
SECRET = """'{"token": "secret"}'"""


class CommandCase(Case):
    settings = SMALL_PAYLOAD

    def write(self, name, text, mode=0o755):
        path = self.cluster.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode())
        path.chmod(mode)

    def run_each(self, commands, *flags):
        """Runs one attempt of each command, all at once, and returns the jobs."""
        kinds = {f"k{number}": command for number, command in enumerate(commands)}
        home = self.cluster.folder / "home"
        self.worker = self.cluster.start_worker(kinds=kinds, slots=len(kinds), environment={
            "HOME": str(home), "PATH": f"{home}:{os.environ['PATH']}"})
        jobs = [self.submit(kind, "--max-attempts", "1", *flags) for kind in kinds]
        return [self.wait_state(job, "completed", "parked") for job in jobs]

    def results(self, commands, *flags):
        return {command: job.get("result")
                for command, job in zip(commands, self.run_each(commands, *flags))}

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
    READS = 'echo "<$(cat)>"'
    SCRIPT = f"#!/bin/sh\n: $MUSTER_ARG\n{READS}\n"

    def test_a_command_or_script_that_mentions_the_variable_gets_none(self):
        for name in "run", "home/tool", "my scripts/run", "kinds/k0":
            self.write(name, self.SCRIPT)
        self.write("not-executable", self.SCRIPT, mode=0o644)
        self.write("plain.sh", self.SCRIPT.removeprefix("#!"), mode=0o644)
        self.write("no-shebang", f"{self.READS}\n{'#' * 100000}\n: $MUSTER_ARG\n")
        commands = [
            "kinds/$MUSTER_KIND", f': "$MUSTER_ARG"; {self.READS}', "./run", "exec ./run --fast",
            "sh not-executable", "sh plain.sh", "./no-shebang", "tool", "timeout 9 tool", "~/tool",
            '"$HOME/tool"', "${HOME}/tool 2>&1", "'my scripts/run'", "my\\ scripts/run",
            "cd home && ./tool", "cd / && cd ~/ && ./tool", "A=1 ./run|cat", "(./run)",
            "bash -o pipefail -c './run | cat'", "# it's late\nnice \\\n  ./run\n"]
        self.assertEqual(self.results(commands, '"quiz"'), dict.fromkeys(commands, "<>"))

    def test_other_commands_get_the_args(self):
        self.write("reads", f"#!/bin/sh\n: $MUSTER_ARGS $MY_MUSTER_ARG\n{self.READS}\n")
        self.write("run", self.SCRIPT)
        self.write("notes.txt", "MUSTER_ARG", mode=0o644)
        self.write("compiled", "\x7fELF\0MUSTER_ARG")
        os.mkfifo(self.cluster.folder / "pipe.sh")
        commands = [self.READS, "./reads", "./reads notes.txt compiled pipe.sh . /dev/zero",
                    "./reads # unlike ./run", "./reads 4< run"]
        self.assertEqual(self.results(commands, '"quiz"'), dict.fromkeys(commands, '<"quiz">'))

    def test_a_script_gets_args_that_the_variable_cannot_hold(self):
        self.write("run", self.SCRIPT)
        self.assertEqual(self.results(["./run"], "[1]"), {"./run": "<[1]>"})

    def test_an_edited_script_counts_from_the_next_job(self):
        self.cluster.start_worker(kinds={"k": "./run"})
        for script, result in (self.READS, "<7>"), (self.SCRIPT, "<>"), (self.READS, "<7>"):
            self.write("run", script)
            self.assertEqual(self.json("submit", "k", "7", "--wait")["result"], result)

    def test_the_setting_turns_it_off(self):
        self.write("run", self.SCRIPT)
        self.write("worker.yaml", "no-stdin: false\n")
        for flags, result in (["--config=worker.yaml"], "<7>"), (["--no-stdin"], "<>"):
            worker = self.cluster.start_worker(
                *flags, kinds={"script": "./run", "command": f': "$MUSTER_ARG"; {self.READS}'})
            for kind in "script", "command":
                self.assertEqual(self.json("submit", kind, "7", "--wait")["result"], result)
            worker.stop()


class Shell(CommandCase):
    def test_a_redirection_of_both_streams_keeps_the_exit_status(self):
        self.write("backup", "echo refused >&2; exit 3")
        commands = ["./backup &> log", """echo "it's" '\\'; ./backup &>> log""",
                    "# don't ask\n./backup &>>log", "sh -c '\nexit 3\n' &> 'quoted'"]
        for command, job in zip(commands, self.run_each(commands)):
            self.assertEqual((job["state"], job["error"]["code"]), ("parked", "exit_3"), command)
        self.assertIn("refused\n", (self.cluster.folder / "log").read_text())

    def test_only_such_a_redirection_or_a_shebang_selects_bash(self):
        cases = {"echo $0": "sh", """: '&>' "\\"&>" \\&>/dev/null; echo $0""": "sh",
                 ": &>/dev/null; echo $0": "bash", "#!/usr/bin/env bash\necho $0": "bash",
                 "#!/bin/sh\necho $0 # not bash": "sh"}
        self.assertEqual(self.results(cases), cases)

    def test_a_worker_without_bash_refuses_such_a_command(self):
        for flags in ["--exec", "backup=x secret &> log"], ["--app", "x secret &> log"]:
            for check in [], ["--only-check"]:
                ended = self.cluster.run_command([bin_folder() / "muster-worker", *flags, *check],
                                                 environment={"PATH": "/nonexistent"})
                self.assertEqual(ended.status, 2)
                self.assertRegex(ended.err,
                                 "for (backup|the application) uses &>.* Bash was not found")
                self.assertNotIn("secret", ended.err)

    def test_several_lines_stop_at_the_first_that_fails(self):
        commands = ["cp missing copy\ntouch removed\n", "true\n(exit 3)\n\ntouch removed",
                    "false &> log\ntouch removed"]
        self.assertEqual([job["error"]["code"] for job in self.run_each(commands)],
                         ["exit_1", "exit_3", "exit_1"])
        self.assertFalse((self.cluster.folder / "removed").exists())

    def test_a_single_line_goes_on_as_in_a_crontab(self):
        commands = ["false; echo on", "\nfalse; echo on\n\n", "false; \\\necho on",
                    "false || true\necho on"]
        self.assertEqual(self.results(commands), dict.fromkeys(commands, "on"))


class MissingProgram(CommandCase):
    def outcomes(self, commands):
        return {command: [(attempt["outcome"], attempt["code"]) for attempt in job["attempts"]]
                for command, job in zip(commands, self.run_each(commands))}

    def test_a_job_is_handed_on_if_its_first_program_cannot_start(self):
        self.write("notes", "", mode=0o644)
        self.write("home/old", "#!/usr/bin/python1\n")
        self.write("by-env", "#!/usr/bin/env absent\n")
        self.write("windows", "#!/bin/sh\r\ntrue\r\n")
        commands = ["absent", "exec ./absent -v", "./notes", "./home", "A=1 env B=2 absent", "old",
                    "./by-env", "./windows", "cd home && ./by-env", "~/absent >> log 2>&1",
                    "./$MUSTER_KIND", "# first\n2>/dev/null absent\n", "absent 'a;b' && true"]
        expected = [("released", "not_executable")] * 3 + [("failed", "not_executable")]
        self.assertEqual(self.outcomes(commands), dict.fromkeys(commands, expected))

    def test_work_that_has_begun_runs_once(self):
        for name in "send", "home/tool", "bin/near", "my scripts/send":
            self.write(name, "#!/usr/bin/env sh\necho sent >> $HOME/sent\nabsent\n")
        commands = [
            "./send", "exec ./send", "tool", "sh send", "cd bin && ./near", "'my scripts/send'",
            "PATH=bin:$PATH near", "export A=1; ./send", ". ./send", "set -u\n./send",
            "exec >> log 2>&1\n./send", "for a in 1; do ./send; done", "{ ./send; }", "./sen?",
            "go () { ./send; }; go", "D=bin; $D/near", "env -u A ./send", "A=$((1+2)) ./send",
            "cd $(echo bin); ./near", "cd absent; ./send", "[ -d . ] && ./send",
            "absent start; ./send", "absent || ./send", "absent | ./send"]
        self.assertEqual(self.outcomes(commands),
                         dict.fromkeys(commands, [("failed", "exit_127")]))
        self.assertEqual((self.cluster.folder / "home/sent").read_text(), "sent\n" * len(commands))


class Output(CommandCase):
    def test_a_bare_number_stays_text_unless_it_prints_back_unchanged(self):
        texts = ["3.10", "19.90", "1234e56", "1E3", "007", "-0", "0.12345678901234567890", "9" * 30]
        cases = {**{f"echo {text}": text for text in texts}, "echo 6": 6, "echo ' -6 '": -6,
                 "echo 2.5": 2.5, "echo [3.10]": [3.1], """echo '"3.10"'""": "3.10"}
        self.assertEqual(self.results(cases), cases)
        self.assertNotIn("could not be stored", self.worker.log())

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

    def test_killed_work_parks_the_job(self):
        self.write("export", "echo begun; sleep 1000 &")
        for job in self.run_each(["echo begun; sleep 1000 &", "./export; setsid sleep 1000 &",
                                  "echo begun; timeout 1000 sleep 1000 &"],
                                 "--max-attempts", "5"):
            self.assertEqual((job["state"], job["error"]["code"], len(job["attempts"])),
                             ("parked", "background_killed", 1))
            self.assertIn(f"{KILLED}; `wait` for them", job["error"]["message"])
            self.assertEqual(self.log(job), "begun\n")

    def test_work_that_a_drain_kills_runs_again(self):
        kinds = {"k": "[ -e begun ] || (while [ -d /proc/$$ ]; do :; done; touch begun; "
                      "exec sleep 1000) & [ ! -e begun ] || echo again"}
        worker = self.cluster.start_worker("--drain-timeout=0s", kinds=kinds)
        job = self.submit("k")
        wait_for((self.cluster.folder / "begun").exists, "the end of the shell")
        worker.stop()
        self.cluster.start_worker(kinds=kinds)
        ended = self.wait_state(job, "completed", "parked")
        if ended["state"] == "parked":  # the two seconds were over before the drain began
            self.assertEqual(ended["error"]["code"], "background_killed")
        else:
            self.assertEqual(ended["result"], "again")

    def test_a_killed_daemon_is_only_logged(self):
        [job] = self.run_each(["setsid sleep 1000 & echo done"])
        self.assertEqual((job["state"], job["result"]), ("completed", "done"))
        self.assertIn(KILLED, self.log(job))
        self.assertRegex(self.worker.log(), f"job {job['id']} .*{KILLED}")
        self.assertNotIn("sleep", self.worker.log())  # a command may contain a password


if __name__ == "__main__":
    main()
