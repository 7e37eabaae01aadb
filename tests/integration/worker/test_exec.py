"""The contract of commands: what they get, and what becomes of what they say."""
import base64
import contextlib
import json
import os
import pathlib
import re
import shlex
import signal
import sqlite3
import subprocess

import msgpack

from lib import wire
from lib.cluster import MAX_PAYLOAD, Case
from lib.main import main
from lib.pages import matches_page
from lib.programs import bin_folder, wait_for

TOP = pathlib.Path(__file__).resolve().parents[3]
REFERENCE = "docs/reference/exec.md"
SEE = """exec python3 -c '
import json, os, sys
print(json.dumps({"stdin": sys.stdin.read(), "cwd": os.getcwd(), "pgid": os.getpgid(0),
                  "ppid": os.getppid(), "pid": os.getpid(),
                  "env": {k: v for k, v in os.environ.items() if k.startswith("MUSTER_")}}))'"""


def children(parent):
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (path / "stat").read_text().rsplit(")", 1)[1].split()[1] == str(parent):
                found.append(int(path.name))
        except OSError:
            continue  # it has ended
    return found


class Contract(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # no job is lost by a busy worker

    def done(self, kind, *words, status=0):
        return self.json("submit", kind, *words, "--wait", status=status)

    def test_what_a_command_gets(self):
        worker = self.cluster.start_worker(kinds={"see": SEE})
        job = self.done("see", '{"é": ["\\u0000", 1e3, true]}', "--run-timeout", "9s")
        seen = job["result"]
        self.assertEqual(json.loads(seen["stdin"]), {"é": ["\0", 1e3, True]})
        self.assertEqual(seen["stdin"][-1], "\n")
        mine = ("MUSTER_TEST", *os.environ)  # such as MUSTER_BIN and MUSTER_SEED
        environment = {key: value for key, value in seen["env"].items() if key not in mine}
        self.assertRegex(environment.pop("MUSTER_CONTROL"), r"^/proc/\d+/fd/\d+$")
        self.assertEqual(environment, {
            "MUSTER_JOB_ID": job["id"], "MUSTER_KIND": "see", "MUSTER_QUEUE": "default",
            "MUSTER_ATTEMPT": "1", "MUSTER_MAX_ATTEMPTS": "25", "MUSTER_RUN_TIMEOUT_MS": "9000",
            "MUSTER_TOKEN": f"{job['id']}.1"})
        self.assertEqual(pathlib.Path(seen["cwd"]).resolve(), self.cluster.folder.resolve())
        self.assertEqual(seen["pgid"], seen["pid"])
        self.assertNotEqual(seen["pgid"], os.getpgid(worker.pid))

    def test_meta(self):
        """As it was given; what no variable can hold is left out, and so is the worker's own."""
        self.cluster.start_worker(environment={"MUSTER_META": "the worker's"}, slots=1, kinds={
            "see": "exec python3 -c 'import os; print(ascii(os.environb.get(b\"MUSTER_META\")))'"})
        client = self.cluster.client()
        for meta in (b"trace 1\n=\t\"x\" ", "Zürich".encode(), b"\xff\xfe", b"x" * 1024, b"a\0b",
                     b""):
            [number] = client.submit("see", meta=meta)
            seen = self.json("wait", wire.id_text(number))[0]["result"]
            self.assertEqual(seen, ascii(None if b"\0" in meta or not meta else meta))

    def test_traceparent(self):
        """The job's, never that of whoever started the worker."""
        self.cluster.start_worker(environment={"TRACEPARENT": wire.TRACEPARENT}, kinds={
            "see": "echo \"${TRACEPARENT-none}\""})
        own = wire.TRACEPARENT.replace("b7ad", "c0de")
        self.assertEqual(self.done("see", "{}", "--traceparent", own)["result"], own)
        self.assertEqual(self.done("see")["result"], "none")

    def test_a_command_without_shell_gets_the_same(self):
        """`exec PATH` is executed directly; whatever the worker's own PWD says."""
        self.cluster.start_worker(environment={"PWD": "/nowhere"}, kinds={
            "plain": "exec /usr/bin/env", "shell": "exec /usr/bin/env $NOTHING"})
        plain, shell = (sorted(line for line in self.done(kind)["result"].splitlines()
                               if not line.startswith(("MUSTER_JOB_ID=", "MUSTER_TOKEN=",
                                                       "MUSTER_KIND=")))
                        for kind in ("plain", "shell"))
        self.assertEqual(plain, shell)
        self.assertIn(f"PWD={self.cluster.folder.resolve()}", plain)

    def test_a_script_without_interpreter_line(self):
        script = self.cluster.folder / "script"
        script.write_text("echo $1 from sh\n")
        script.chmod(0o755)
        self.cluster.start_worker(kinds={"script": "exec ./script words"})
        self.assertEqual(self.done("script")["result"], "words from sh")

    def test_fallback_and_own_kind(self):
        self.cluster.start_worker(kinds={"*": "echo other", "mine": "echo mine"})
        self.assertEqual(self.done("mine")["result"], "mine")
        self.assertEqual(self.done("whatever:else/1")["result"], "other")

    def test_args_that_json_does_not_know(self):
        self.cluster.start_worker(kinds={"cat": "cat"})
        client = self.cluster.client()
        value = {b"\x01\xff": 1, 7: 2, "big": 2**64 - 1, "text": "x"}
        packed = msgpack.packb(value, use_bin_type=True)
        packed = packed.replace(b"\xa4text\xa1x", b"\xa4text\xa1\xff")  # no UTF-8
        [number] = client.submit("cat", [packed])
        job = self.json("wait", wire.id_text(number))[0]
        expected = {base64.b64encode(b"\x01\xff").decode(): 1, "7": 2, "big": 2**64 - 1,
                    "text": "\N{REPLACEMENT CHARACTER}"}
        keys = {key.strip('"'): value for key, value in job["result"].items()}
        self.assertEqual(keys, expected)

    def test_results(self):
        self.cluster.start_worker(kinds={
            "json": """echo ' [1, {"a": null}] '""", "text": "echo two words", "none": "true",
            "bytes": r"printf '\377ok'", "digits": "echo 12345678901234567890",
            "long": "head -c 5000000 /dev/zero | tr '\\0' x",
            "cut": r"""printf '["%05000000d"]' 1"""})
        self.assertEqual(self.done("json")["result"], [1, {"a": None}])
        self.assertEqual(self.done("text")["result"], "two words")
        self.assertIn(self.done("none")["result"], (None, ""))
        self.assertEqual(self.done("bytes")["result"], "\N{REPLACEMENT CHARACTER}ok")
        self.assertEqual(self.done("digits")["result"], 12345678901234567890)
        for kind in ("long", "cut"):
            job = self.done(kind, status=5)
            self.assertEqual(job["state"], "completed")
            text = job["result"]
            self.assertLessEqual(len(text), MAX_PAYLOAD)
            self.assertGreater(len(text), MAX_PAYLOAD - 100)
            self.assertIn("cut", text[-100:])

    def test_what_a_completed_attempt_said(self):
        self.cluster.start_worker(kinds={"said": "echo words >&2", "quiet": "true"})
        for kind, log in (("said", "words\n"), ("quiet", None)):
            job = self.done(kind)
            self.assertEqual([(one["attempt"], one["outcome"], one["exit_status"], one["log"])
                              for one in job["attempts"]], [(1, "completed", 0, log)])

    def test_exit_codes(self):
        kinds = {f"exit{n}": f'exec sh "$HANDLERS/exit.sh" {n}' for n in (1, 3, 65, 78, 255)}
        kinds.update({"missing": "exec ./there-is-no-such-command", "kill": "kill -KILL $$",
                      "term": "kill -TERM $$", "silent": "exit 4",
                      "denied": "exec ./not-executable"})
        (self.cluster.folder / "not-executable").write_text("text")
        self.cluster.start_worker(kinds=kinds)
        for kind, outcome, code, exit_status, signal in (
                ("exit1", "failed", "exit_1", 1, None), ("exit3", "failed", "exit_3", 3, None),
                ("exit255", "failed", "exit_255", 255, None),
                ("exit65", "failed", "exit_65", 65, None),
                ("exit78", "failed", "exit_78", 78, None),
                ("missing", "failed", "not_executable", 127, None),
                ("denied", "failed", "not_executable", 126, None),
                ("kill", "failed", "signal_SIGKILL", None, "SIGKILL"),
                ("term", "failed", "signal_SIGTERM", None, "SIGTERM"),
                ("silent", "failed", "exit_4", 4, None)):
            with self.subTest(kind):
                job = self.done(kind, "--max-attempts", "1", status=1)
                attempt = job["attempts"][-1]
                self.assertEqual((job["state"], job["error"]["code"], attempt["outcome"],
                                  attempt["code"], attempt["exit_status"], attempt["signal"]),
                                 ("parked", code, outcome, code, exit_status, signal))
                self.assertTrue(attempt["message"])
        wait_for(lambda: self.json("workers")[0]["state"] == "alive", "the worker goes on")
        # 65 and 78 park whatever attempts are left, others do not.
        self.assertEqual(self.done("exit78", "--max-attempts", "9", status=1)["failures"], 1)

    def test_messages_and_logs(self):
        self.cluster.start_worker(kinds={
            "log": "head -c 100000 /dev/zero | tr '\\0' x >&2; echo >&2; echo '  last words ' >&2; "
                   "echo >&2; exit 3",
            "bytes": r"printf 'no \377 text\n' >&2; exit 65"})
        job = self.done("log", "--max-attempts", "2", "--backoff", "fixed:50ms", status=1)
        self.assertEqual(job["error"]["message"].strip(), "last words")
        first, last = job["attempts"]
        self.assertLessEqual(len(first["log"]), 1024)
        self.assertTrue(first["log"].rstrip().endswith("last words"))
        self.assertLessEqual(len(last["log"]), 65536)
        self.assertGreater(len(last["log"]), 65000)
        job = self.done("bytes", status=1)
        self.assertEqual(job["error"]["message"], "no \N{REPLACEMENT CHARACTER} text")

    def timed_out(self, kind):
        """Has a job take too long. A run that was ready for SIGTERM leaves a file KIND.*: on a busy
        machine, a shell needs more time to come that far."""
        for limit in ("200ms", "1s", "5s"):
            job = self.done(kind, "--run-timeout", limit, "--max-attempts", "1", status=1)
            self.assertEqual((job["state"], job["error"]["code"]), ("parked", "timeout"))
            self.assertEqual(job["attempts"][-1]["outcome"], "timeout")
            if any(self.cluster.folder.glob(f"{kind}.*")):
                break

    def test_run_timeout(self):
        """SIGTERM to the group, SIGKILL after 5 s; the attempt is a failure named timeout."""
        self.cluster.start_worker(kinds={
            "polite": 'trap "echo told >>polite.told; exit 0" TERM; : >polite.begun; '
                      'while :; do sleep 0.05; done',
            "deaf": 'trap "" TERM; (trap "" TERM; exec sleep 1000) & echo $! >deaf.pid; wait; '
                    'while :; do sleep 1; done'})
        self.timed_out("polite")
        self.assertEqual((self.cluster.folder / "polite.told").read_text(), "told\n")
        self.timed_out("deaf")
        pid = int((self.cluster.folder / "deaf.pid").read_text())
        wait_for(lambda: not pathlib.Path(f"/proc/{pid}").exists(), "the whole group ended")

    def test_input_that_nobody_reads(self):
        self.cluster.start_worker(kinds={"deaf": "exec true"})
        text = json.dumps("x" * 200000)
        job = self.json("submit", "deaf", "-", "--wait", stdin=text)
        self.assertEqual(job["state"], "completed")

    def test_what_is_left_in_the_background(self):
        """A handler that has ended has ended, whatever it leaves; what it leaves ends as well."""
        self.cluster.start_worker(kinds={"fork": "sleep 1000 & echo $! >left.pid; echo done"})
        self.assertEqual(self.done("fork", status=1)["error"]["code"], "background_killed")
        pid = int((self.cluster.folder / "left.pid").read_text())
        wait_for(lambda: not pathlib.Path(f"/proc/{pid}").exists(), "the rest of the group ended")

    def test_results_that_cannot_be_kept_as_they_are(self):
        worker = self.cluster.start_worker(kinds={"half": r"""printf '["\134udcff"]'"""})
        job = self.done("half")
        self.assertEqual((job["result"], job["failures"]), (["\N{REPLACEMENT CHARACTER}"], 0))
        self.assertIn(f"job {job['id']}: the result could not be stored exactly",
                      worker.log())

    def test_json_that_is_none_is_told_of(self):
        worker = self.cluster.start_worker(kinds={"dict": """printf "{'a': 1}\\r\\n" """})
        job = self.done("dict")
        self.assertEqual(job["result"], "{'a': 1}")
        self.assertRegex(worker.log(), f"job {job['id']}: .*not valid JSON: line 1, column 2")

    def test_the_log_says_once_what_cannot_start(self):
        worker = self.cluster.start_worker(kinds={"x": "exec ./program"})
        for _ in range(2):
            self.done("x", "--max-attempts", "1", status=1)
        (self.cluster.folder / "program").symlink_to("/bin/true")
        for _ in range(2):
            self.done("x")
        self.assertEqual(worker.log().count('--exec "x=exec ./program" cannot be started here'), 1)
        self.assertEqual(worker.log().count("can be started again"), 1)

    def test_the_log_cuts_no_character(self):
        kinds = {kind: f"exec /{kind}{'日' * 600}" for kind in ("x", "xx", "xxx")}
        worker = self.cluster.start_worker(kinds=kinds)
        for kind in kinds:
            self.done(kind, "--max-attempts", "1", status=1)
        self.assertEqual(worker.log().count("cannot be started here: "), 3)
        self.assertNotIn("\N{REPLACEMENT CHARACTER}", worker.log())

    def test_a_checkpoint_that_cannot_be_given(self):
        """Is named, and not the command blamed."""
        command = self.cluster.worker_command(name="worker", kinds={
            "big": """{ printf 'checkpoint "'; head -c 50000 /dev/zero | tr '\\0' x; echo '"'; } >&3
                      exit 1"""})
        worker = self.cluster.start("worker",
                                    ["sh", "-c", 'ulimit -f 64; exec "$@"', "sh", *command])
        job = self.submit("big", "--backoff", "fixed:0s")
        told = wait_for(lambda: [one["message"] for one in self.show(job)["attempts"]
                                 if one["code"] == "cannot_start"], "the second attempt")
        self.assertEqual(told[0], "could not write the job's checkpoint (50002 bytes of JSON) to a "
                                  "file: File too large")
        self.assertNotIn("cannot be started here", worker.log())

    def test_progress_bars_are_no_message(self):
        bar = r"printf '\r 50%%\r\033[32m100%%\033[0m' >&2; "
        self.cluster.start_worker(kinds={"fails": bar + "exit 1", "hangs": bar + "exec sleep 1000"})
        job = self.done("fails", "--max-attempts", "1", status=1)
        self.assertEqual(job["error"]["message"], "100%")
        for limit in (1, 9):  # on a busy machine its bar may come later than a second
            job = self.done("hangs", "--max-attempts=1", f"--run-timeout={limit}s", status=1)
            if job["attempts"][-1]["log"]:
                break
        self.assertEqual(job["error"]["message"], f"stopped after {limit} s; last line: 100%")

    def test_ctrl_c_says_what_it_waits_for(self):
        for number, name in ((signal.SIGINT, "Ctrl-C"), (signal.SIGTERM, "SIGTERM")):
            with self.subTest(name):
                gate = 'exec sh "$HANDLERS/gate.sh" never'
                worker = self.cluster.start_worker(kinds={"mail.send": gate, "report": gate})
                jobs = [self.submit(kind) for kind in ("mail.send", "report", "report")]
                for job in jobs:
                    self.wait_handled("start", job)
                worker.signal(number)
                wait_for(lambda worker=worker: "waiting" in worker.log(), "it says so")
                line = worker.log().splitlines()[-1]
                self.assertIn("3 running jobs to finish (", line)
                self.assertIn("mail.send", line)
                self.assertIn("report", line)
                self.assertRegex(line, f"to stop immediately, (send|press) {name} again")
                worker.signal(number)
                # 1: a busy machine has not acknowledged the results within the second that it has.
                self.assertIn(worker.wait(), (0, 1))
                self.json("cancel", *jobs)

    def test_ctrl_c_without_jobs_says_nothing(self):
        worker = self.cluster.start_worker(kinds={"x": "true"})
        self.done("x")
        worker.signal(signal.SIGINT)
        self.assertEqual(worker.wait(), 0)
        self.assertNotIn("waiting", worker.log())

    def test_reapers_are_no_more_than_slots(self):
        worker = self.cluster.start_worker(slots=3, kinds={"x": "exec /bin/true"})
        self.json("wait", *map(wire.id_text, self.cluster.client().submit("x", [{}] * 60)))
        [supervisor] = children(worker.pid)
        self.assertIn(len(children(supervisor)), (1, 2, 3))

    def test_supervision_that_stands_still(self):
        """A worker that stops ends also what no longer obeys."""
        worker = self.cluster.start_worker(
            kinds={"freeze": 'supervisor=$(sed -n "s/^PPid:[^0-9]*//p" /proc/$PPID/status); '
                             'kill -STOP $supervisor; kill -STOP $PPID; '
                             'echo $$ >freeze.pid; exec sleep 1000'})
        self.submit("freeze")
        path = self.cluster.folder / "freeze.pid"
        pid = int(wait_for(lambda: path.exists() and path.read_text().strip(), "it runs"))
        worker.signal(signal.SIGTERM)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "it drains")
        worker.signal(signal.SIGTERM)
        self.assertEqual(worker.wait(), 1)
        wait_for(lambda: not pathlib.Path(f"/proc/{pid}").exists(), "the command ended")

    def test_reaper_that_was_stopped(self):
        """It goes on, so that a time-out frees the slot."""
        self.cluster.start_worker(slots=1, kinds={
            "freeze": "kill -STOP $PPID; exec sleep 1000", "next": "echo here"})
        job = self.done("freeze", "--run-timeout", "300ms", "--max-attempts", "1", status=1)
        self.assertEqual((job["state"], job["error"]["code"]), ("parked", "timeout"))
        self.assertEqual(self.done("next")["result"], "here")


class Files(Case):
    """Handlers as people save and copy them: the failure says what is wrong with the file."""

    def write(self, name, data, mode=0o755):
        path = self.cluster.folder / name
        path.write_bytes(data)
        path.chmod(mode)

    def failure(self, kind):
        job = self.json("submit", kind, "--max-attempts", "1", "--wait", status=1)
        # If sh is Bash, its exec makes paths absolute.
        return job["error"]["message"].replace(str(self.cluster.folder), ".")

    def test_what_can_be_mended(self):
        """By the command that the message ends with."""
        files = {
            "dos.sh": b"#!/bin/sh\r\necho hello\r\n",
            "dos": b"#!/usr/bin/python3\r\nprint('hello')\r\n",
            "env": b"#!/usr/bin/env python3\r\nprint('hello')\r\n",
            "set.sh": b"set -eu\r\necho hello\r\n",
            "marked": b"\xef\xbb\xbf#!/usr/bin/python3\nimport sys\nprint('hello')\n",
            "marked.py": b"\xef\xbb\xbf#!/usr/bin/python3\nimport sys\nprint('hello')\n",
            "closed": b"#!/bin/sh\necho hello\n",
        }
        for name, data in files.items():
            self.write(name, data, mode=0o644 if name == "closed" else 0o755)
        self.cluster.start_worker(kinds={
            "dos.sh": "./dos.sh", "dos": "exec ./dos", "env": "exec ./env", "set.sh": "sh set.sh",
            "marked": "./marked", "marked.py": "./marked.py", "closed": 'exec "$PWD/closed" x'})
        for name in files:
            with self.subTest(name):
                message = self.failure(name)
                self.assertIn(name, message)
                command = re.split("(?:convert it with|remove it with|run) ", message)[-1]
                subprocess.run(command, shell=True, check=True, cwd=self.cluster.folder)
                self.assertEqual(self.json("submit", name, "--wait")["result"], "hello")

    def test_what_is_wrong(self):
        self.write("wide.sh", "#!/bin/sh\r\necho hello\r\n".encode("utf-16"))
        self.write("foreign", b"#!/opt/lang/bin/lang -x\n")
        self.write("invoice.py", b"import json\nprint(json.dumps('hello'))\n")
        self.cluster.start_worker(kinds={
            "wide": "./wide.sh", "foreign": "exec ./foreign", "no-path": "invoice.py",
            "no-path-exec": "exec invoice.py", "no-line": "./invoice.py",
            "no-line-exec": "exec ./invoice.py", "no-line-bash": "bash -c ./invoice.py"})
        for kind in ("no-path", "no-path-exec"):
            self.assertRegex(self.failure(kind),
                             r"invoice.py: (command )?not found; use \./invoice\.py instead$")
        for kind in ("no-line", "no-line-exec", "no-line-bash"):
            self.assertIn("; ./invoice.py has no #! line", self.failure(kind))
        self.assertIn("./wide.sh is UTF-16; save it as UTF-8", self.failure("wide"))
        self.assertIn("./foreign needs /opt/lang/bin/lang, which is not installed",
                      self.failure("foreign"))

    def test_what_is_right(self):
        """Nothing is blamed that has no part in it."""
        self.write("table.csv", b"a;b\r\n", mode=0o644)
        self.write("lacks.sh", b"#!/bin/sh\nno-such-program\n", mode=0o644)
        self.write("fails.py", b"#!/no/python\r\nraise SystemExit('no such row')\r\n", mode=0o644)
        self.write("plain.py", b"raise SystemExit('plain.py: 1: no such row')\n", mode=0o644)
        self.cluster.start_worker(kinds={
            "grep": "grep -q c table.csv",
            "python": "python3 fails.py", "plain": "python3 plain.py",
            "missing": "no-such-program table.csv fails.py", "line": "sh lacks.sh",
            "bash": "bash lacks.sh"})
        self.assertEqual(self.failure("grep"), "exit status 1")
        self.assertEqual(self.failure("python"), "no such row")
        self.assertEqual(self.failure("plain"), "plain.py: 1: no such row")
        for kind in ("missing", "line", "bash"):
            self.assertRegex(self.failure(kind), "no-such-program: (command )?not found$")


class Examples(Case):
    """Scripts of docs/exec.md and docs/reference/exec.md."""

    settings = {"heartbeat": "5s", "lease": "60s"}  # no job is lost by a busy worker

    def example(self, name, path="docs/exec.md"):
        page = (TOP / path).read_text()
        return re.search(f"<!-- (tested|file): {name} -->\n```\\w*\n(.*?)```", page, re.S)[2]

    def read(self, name):
        return (self.cluster.folder / name).read_text()

    def write_example(self, name, file, work="", instead=""):
        text = self.example(name)
        self.assertIn(work, text)
        script = self.cluster.folder / file
        script.write_text(text.replace(work, instead) if work else text)
        script.chmod(0o755)

    def test_long_work_goes_on(self):
        """Each step is done once, although the first attempt is killed within the fifth."""
        self.write_example("steps.sh", "steps.sh", "setsid -w sleep 1 ", """
            if [ "$step" = 4 ] && [ -z "${MUSTER_CHECKPOINT:-}" ]; then kill -KILL $$; fi
            echo "$step" >>steps """)
        self.cluster.start_worker(kinds={"steps": "exec ./steps.sh"})
        job = self.json("submit", "steps", "--backoff", "fixed:50ms", "--wait")
        self.assertEqual([one["code"] for one in job["attempts"]], ["signal_SIGKILL", None])
        self.assertEqual((job["result"], job["progress"]["done"], job["progress"]["total"]),
                         (20, 20, 20))
        steps = (self.cluster.folder / "steps").read_text().split()
        self.assertEqual(steps, [str(step) for step in range(20)])

    def stop_within_a_step(self, command):
        """What became of the job; the worker is stopped within its third step, or a later one."""
        self.write_example("steps.sh", "steps.sh", "sleep 1 ", """sh -c '
            echo "begin $1" >>steps; sleep 0.3; echo "end $1" >>steps' sh "$step" """)
        steps = self.cluster.folder / "steps"

        def expect_whole(count):
            self.assertEqual(steps.read_text().splitlines(), [
                f"{what} {step}" for step in range(count) for what in ("begin", "end")])
        worker = self.cluster.start_worker(name="first", kinds={"steps": command})
        job = self.submit("steps")
        wait_for(lambda: steps.exists() and "begin 2" in steps.read_text(), "the third step")
        self.assertEqual(worker.stop(), 0)
        told = self.show(job)
        # On a busy machine SIGTERM may come within a later step.
        self.assertIn(told["checkpoint"], range(3, 20))
        expect_whole(told["checkpoint"])
        self.assertEqual(told["failures"], 0)
        self.cluster.start_worker(name="second", kinds={"steps": command})
        self.assertEqual(self.wait_state(job, "completed", timeout=60)["result"], 20)
        expect_whole(20)
        return told

    def test_a_worker_that_stops_lets_a_step_end(self):
        told = self.stop_within_a_step("exec ./steps.sh")
        self.assertEqual(told["attempts"][-1]["outcome"], "snoozed")

    def test_a_shell_between_costs_no_step(self):
        """SIGTERM ends the shell that the worker has started; what that runs has its time."""
        self.stop_within_a_step("./steps.sh; exit $?")

    def test_further_jobs_are_submitted_once(self):
        """In a job whose first attempt fails after it."""
        self.write_example("further", "joined.sh")
        self.cluster.start_worker(kinds={"joined": './joined.sh; [ "$MUSTER_ATTEMPT" = 2 ]'},
                                  environment={
                                      "MUSTER_BROKER": self.cluster.endpoints["frontend"],
                                      "PATH": f"{bin_folder()}:{os.environ['PATH']}"})
        job = self.json("submit", "joined", '{"to": "Ada"}', "--backoff", "fixed:50ms", "--wait")
        self.assertEqual(len(job["attempts"]), 2)
        further = {one["id"]: one["kind"] for one in self.json("list", "--state", "ready")}
        self.assertEqual(sorted(further.values()), ["badge.print", "welcome.send"])
        self.assertEqual(job["result"].split(), sorted(further, key=further.get, reverse=True))
        self.assertEqual(self.show(job["result"].split()[0])["args"], {"to": "Ada"})

    def test_an_outdated_run_changes_nothing(self):
        with contextlib.closing(sqlite3.connect(":memory:")) as db:
            db.execute("CREATE TABLE report (job, run, body)")
            db.execute("INSERT INTO report VALUES ('a', 0, '')")
            for run in (2, 1, 3, 2):
                db.execute(self.example("token", "docs/concepts.md"),
                           {"job_id": "a", "run": run, "body": f"of {run}"})
            self.assertEqual(db.execute("SELECT * FROM report").fetchall(), [("a", 3, "of 3")])

    def test_progress_without_the_descriptor(self):
        (self.cluster.folder / "report.py").write_text(
            "import os\n" + self.example("control", REFERENCE))
        self.cluster.start_worker(kinds={"report": "python3 report.py 3>&-"})
        job = self.json("submit", "report", "--wait")
        self.assertEqual(job["progress"]["percent"], 42)

    def test_the_period_of_a_report(self):
        script = self.example("period", REFERENCE) + 'echo "$begin $end"'
        said = subprocess.run(["sh", "-euc", script], capture_output=True, text=True, check=True,
                              env={**os.environ, "MUSTER_NOMINAL_TIME": "2026-03-29T01:00:00Z"})
        self.assertEqual(said.stdout, "2026-03-29T00:00:00Z 2026-03-29T01:00:00Z\n")

    def test_lines_of_processes_that_stay(self):
        (self.cluster.folder / "words.txt").write_text("to be or not to be\n")
        # Each slot starts the command, and one that starts late must not empty the files.
        self.cluster.start_worker("--serve=file.digest=tee -a read | python3 -B "
                                  f"{shlex.quote(str(TOP))}/docs/examples/serve/serve.py"
                                  " | tee -a written")
        self.json("submit", "file.digest", '{"path": "words.txt"}', "--wait")
        # tee passes a line on before it writes it to its file.
        wait_for(lambda: self.read("read") and '"ok"' in self.read("written"), "both lines")
        read, written = self.example("job", REFERENCE).split("\n\n")
        self.assertTrue(matches_page(re.sub("\n *", "", read), self.read("read")),
                        self.read("read"))
        answer = json.loads(self.read("written").splitlines()[-1])
        self.assertTrue(matches_page(written, json.dumps(answer, separators=(",", ":")) + "\n"),
                        answer)

    def test_reports_of_processes_that_stay(self):
        lines = re.sub('"id":"[^"]*"', '"id":"%s"', self.example("reports", REFERENCE))
        (self.cluster.folder / "reports.sh").write_text(f"""
            while read -r job; do
                id=$(expr "$job" : '.*"id":"\\([^"]*\\)"')
                printf '{lines}{{"id":"%s","ok":null}}\\n' $id $id $id $id
            done""")
        self.cluster.start_worker("--serve=read=exec sh reports.sh")
        job = self.json("submit", "read", "--wait")
        self.assertEqual((job["state"], job["progress"]["percent"]), ("completed", 42))


if __name__ == "__main__":
    main()
