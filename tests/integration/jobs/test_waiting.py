"""What people see at a terminal while a command waits for jobs; and that pipes hear nothing."""
import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios

from lib import wire
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import die_with_us, wait_for

CONTROL = "[\x00-\x08\x0b-\x0c\x0e-\x1f\x7f-\x9f]"


class Terminal:
    """A command whose standard error is a terminal; its output goes into a pipe."""

    def __init__(self, cluster, *words, columns=80, environment=None):
        self.master, slave = pty.openpty()
        os.set_blocking(self.master, False)
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        self.text = ""
        self.process = subprocess.Popen(
            cluster.muster_command(*words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=slave, env={**os.environ, **cluster.environment, **(environment or {})},
            cwd=cluster.folder, preexec_fn=die_with_us, text=True)
        os.close(slave)

    def read(self):
        try:
            self.text += os.read(self.master, 65536).decode()
        except (BlockingIOError, OSError):
            pass  # nothing new, or the end
        return self.text

    def wait_for(self, pattern):
        return wait_for(lambda: re.search(pattern, self.read(), re.M),
                        lambda: f"{pattern!r} in {self.text!r}")

    def end(self):
        """Its exit status and output."""
        out, _ = self.process.communicate(timeout=30)
        self.read()
        os.close(self.master)
        return self.process.returncode, out

    def drawn(self):
        """What the line of counts showed, one text after the other."""
        return [line for line in self.text.replace("\r\n", "").split("\r\x1b[K") if line]


class OneJob(Case):
    def test_submit_and_wait(self):
        """Why it waits, each failure with what comes next, that it runs; the result is alone."""
        terminal = Terminal(self.cluster, "submit", "typo", "--wait", "--backoff=fixed:3s")
        terminal.wait_for("waits: no worker handles typo")
        self.cluster.start_worker(name="w1", kinds={
            "typo": 'until [ -e "$GATES/$MUSTER_ATTEMPT" ]; do sleep 0.02; done; echo 7; '
                    'echo "no such file" >&2; [ "$MUSTER_ATTEMPT" = 2 ]'})
        terminal.wait_for("runs on w1")
        self.cluster.open_gate("1")
        terminal.wait_for(r"attempt 1 failed: exit_1: no such file; next attempt in \d\.\ds")
        terminal.wait_for("next attempt in(.|\n)*runs on w1")
        self.cluster.open_gate("2")
        self.assertEqual(terminal.end(), (0, "7\n"))
        lines = terminal.text.splitlines()
        self.assertEqual(len(lines), len(set(lines)) + 1, lines)  # it ran twice; no more is said
        self.assertEqual(len({line.split()[0] for line in lines}), 1)

    def test_all_failures_since_the_submit(self):
        """Also those before the first look."""
        self.cluster.start_worker(name="w1", kinds={
            "flaky": '[ "$MUSTER_ATTEMPT" = 3 ] || exit 3; exec sh "$HANDLERS/gate.sh" gate'})
        terminal = Terminal(self.cluster, "submit", "flaky", "--wait", "--backoff=fixed:0s")
        terminal.wait_for("attempt 1 failed.*\n.*attempt 2 failed.*\n.*runs on w1")
        self.cluster.open_gate()
        self.assertEqual(terminal.end()[0], 0)

    def test_reasons(self):
        """Paused, due later, everybody busy, no broker: each in words that name what is missing."""
        self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'}, slots=1)
        jobs = [self.submit("gate"), self.submit("gate")]
        self.wait_state(jobs[0], "running")
        late = self.submit("gate", "--at=2100-01-01T00:00:00Z")
        self.json("pause", "default")
        paused = Terminal(self.cluster, "wait", jobs[1])
        paused.wait_for("waits: queue default is paused")
        self.json("resume", "default")
        paused.wait_for("waits: the workers that handle gate are busy")
        waits = Terminal(self.cluster, "--json", "wait", late)
        waits.wait_for("waits: not before 2100-01-01T00:00:00")
        self.cluster.broker.stop()
        waits.wait_for("no broker answers at tcp://.*; waiting")
        self.cluster.start_broker()
        waits.wait_for("; waiting(.|\n)*not before 2100")
        self.json("cancel", late)
        self.assertEqual(waits.end()[0], 1)
        self.cluster.open_gate()
        self.assertEqual(paused.end()[0], 0)

    def test_interrupted(self):
        """Ctrl-C ends the waiting, not the job: how to go on is said, and the signal is the end."""
        terminal = Terminal(self.cluster, "submit", "typo", "--wait")
        terminal.wait_for("no worker handles typo")
        terminal.process.send_signal(signal.SIGINT)
        self.assertEqual(terminal.end()[0], -signal.SIGINT)
        [job] = self.json("list")
        self.assertIn(f"job {job['id']} continues; to wait again: muster wait {job['id']}",
                      terminal.text)
        self.assertEqual(job["state"], "ready")

    def test_interrupted_with_several(self):
        """The same command waits again, but where it would submit the jobs once more."""
        jobs = [self.submit("typo") for _ in range(2)]
        (self.cluster.folder / "jobs").write_text('{"kind": "typo"}\n' * 2)
        file = ["submit", "--file=jobs", "--wait"]
        for words, waits, told in (
                (["wait", jobs[0]], "no worker",
                 f"job {jobs[0]} continues; to wait again: muster wait {jobs[0]}"),
                (["wait", *jobs], "0 of 2 ended",
                 "the jobs continue; repeat the command to wait again"),
                ([*file, "--idempotency-key=k"], "0 jobs ended",
                 "; repeat the command to wait again"),
                ([*file, "--ids"], "0 jobs ended",
                 "; to wait again: muster wait ID... with the IDs above"),
                (file, "0 jobs ended", "with the IDs from muster list.*submit them again")):
            with self.subTest(words):
                terminal = Terminal(self.cluster, *words)
                terminal.wait_for(waits)
                terminal.process.send_signal(signal.SIGINT)
                self.assertEqual(terminal.end()[0], -signal.SIGINT)
                self.assertRegex(terminal.text, told)

    def test_quick_jobs_need_no_words(self):
        self.cluster.start_worker(kinds={"quick": "echo 1"})

        def silent():
            """A busy machine may need longer for it than until the first look."""
            terminal = Terminal(self.cluster, "submit", "quick", "--wait")
            self.assertEqual(terminal.end(), (0, "1\n"))
            return terminal.text == ""
        wait_for(silent, "a quick job")

    def test_nothing_in_pipes(self):
        programs = [self.cluster.start_muster(words[0], "--timeout=3s", *words)
                    for words in (("submit", "typo", "--wait"), ("wait", self.submit("typo")))]
        for program in programs:
            self.assertEqual(program.wait(), 6)
            self.assertEqual(program.log().count("\n"), 1, program.log())  # the time is over

    def test_progress(self):
        """A bar that goes when the job ends; in a pipe nothing, or, with --json, events."""
        self.cluster.start_worker(name="w1", kinds={
            "far": 'n=0; while [ $n -lt 25 ]; do n=$((n + 1)); sleep 0.1; '
                   'echo "progress $n/25 rows of a table with a long name" >&3; done'})
        terminal = Terminal(self.cluster, "submit", "far", "--wait", columns=60)
        self.assertEqual(terminal.end(), (0, "null\n"))
        self.assertRegex(terminal.text, r"\[[#.]{20}\] \d+ %  \d+/25, about \ds left")
        self.assertTrue(terminal.text.endswith("\r\x1b[K"), terminal.text)
        self.assertEqual(self.muster("submit", "far", "--wait").err, "")
        for words in (["submit", "far", "--wait"], ["wait"]):
            more = [] if len(words) > 1 else [self.submit("far")]
            answer = self.muster("--json", *words, *more)
            events = [json.loads(line) for line in answer.err.splitlines()]
            done = [event["progress"]["done"] for event in events]
            self.assertTrue(done and done == sorted(set(done)), events)
            ended = answer.json()
            ended = ended[0] if isinstance(ended, list) else ended
            self.assertEqual({event["id"] for event in events}, {ended["id"]})

    def test_no_broker_under_a_bar(self):
        """The message has a line of its own."""
        self.cluster.start_worker(name="w1", kinds={
            "bar": 'echo "progress 1/2 importing" >&3; exec sh "$HANDLERS/gate.sh" gate'})
        terminals = [Terminal(self.cluster, *words) for words in
                     (("submit", "bar", "--wait"), ("wait", self.submit("bar")))]
        for terminal in terminals:
            terminal.wait_for(r"1/2.*importing")
        self.cluster.broker.stop()
        for terminal in terminals:
            terminal.wait_for("muster: no broker answers")
            self.assertRegex(terminal.text, r"\r\x1b\[Kmuster: no broker answers")
        self.cluster.start_broker()
        self.cluster.open_gate()
        self.assertEqual([terminal.end()[0] for terminal in terminals], [0, 0])

    def test_the_result_alone_tells_of_a_completion(self):
        """Also where somebody looks at the job just when it has ended."""
        self.cluster.start_worker(slots=8, kinds={"ends": 'sleep "$(cat)"; echo 7'})
        terminals = [Terminal(self.cluster, "submit", "ends", f"{1.7 + i / 20:.2f}", "--wait")
                     for i in range(8)]
        self.assertEqual({terminal.end() for terminal in terminals}, {(0, "7\n")})
        self.assertNotIn("attempt 1", "".join(terminal.text for terminal in terminals))

    def test_the_time_is_over(self):
        for terminal in [Terminal(self.cluster, "--timeout=3s", *words) for words in
                         (("submit", "typo", "--wait"), ("wait", self.submit("typo")))]:
            self.assertEqual(terminal.end()[0], 6)
            self.assertRegex(terminal.text, "no worker(.|\n)*muster: ")


class Failures(Case):
    """Told by a worker that is silent while commands run."""

    settings = {"lease": "60s"}

    def fail(self, worker, number, message, **more):
        """The worker's next job fails."""
        detail = wire.nested("DETAIL", code="oh", message=message, **more)
        worker.results(number, worker.jobs(1), wire.FAILED, detail_lengths=[len(detail)],
                       details=detail)
        worker.expect("RESULTS_ACK")

    def test_wait_joins_later(self):
        """Of former failures the last one is told, and each that follows."""
        job = self.submit("a")
        worker = self.cluster.raw_worker(credit=1, name="w")
        self.fail(worker, 1, "first", delay_ms=0)
        self.fail(worker, 2, "second", delay_ms=3600000)
        terminal = Terminal(self.cluster, "wait", job)
        terminal.wait_for("attempt 2 failed: oh: second; next attempt in")
        self.json("retry", job)
        self.fail(worker, 3, "third", delay_ms=0)
        self.fail(worker, 4, "fourth", delay_ms=3600000)
        terminal.wait_for("attempt 3 failed: oh: third\r\n.*attempt 4 failed: oh: fourth; next")
        self.json("cancel", job)
        self.assertEqual(terminal.end()[0], 1)
        self.assertNotIn("first", terminal.text)

    def test_control_characters_of_others(self):
        evil = "\x1b]0;title\x07 \u009b2J \x7f\nnew line"
        terminal = Terminal(self.cluster, "submit", "a", "--wait")
        worker = self.cluster.raw_worker(credit=1, name="w")
        self.fail(worker, 1, evil, delay_ms=3600000)
        terminal.wait_for("attempt 1 failed.*new line; next attempt in (59m|1h)")
        self.assertNotRegex(terminal.text, CONTROL)
        job = terminal.text.split()[0]
        self.json("cancel", job)
        self.assertEqual(terminal.end()[0], 1)


class ManyJobs(Case):
    def test_one_line_of_counts(self):
        """It is drawn over, never wider than the terminal, and gone at the end."""
        self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate',
                                         "bad": "exit 3"}, slots=4)
        jobs = [self.submit("gate"), self.submit("gate"), self.submit("bad", "--backoff=fixed:1h"),
                self.submit("typo"), self.submit("bad", "--max-attempts=1")]
        self.wait_state(jobs[2], "scheduled")
        self.wait_state(jobs[4], "parked")
        wide = Terminal(self.cluster, "wait", *jobs, columns=200)
        narrow = Terminal(self.cluster, "wait", *jobs, columns=30)
        wide.wait_for("1 of 5 ended, 2 running, 1 to be retried, 1 waiting: "
                      "no worker handles typo in queue default")
        narrow.wait_for("1 of 5 ended, 2 running")
        self.cluster.open_gate()
        wide.wait_for("3 of 5 ended, 0 running")
        self.json("cancel", jobs[2], jobs[3])
        for terminal, columns in ((wide, 200), (narrow, 30)):
            status, out = terminal.end()
            self.assertEqual((status, out.count("\n")), (1, 5))
            self.assertLess(max(map(len, terminal.drawn())), columns)
            self.assertNotIn("\n", terminal.text)
            self.assertTrue(terminal.text.endswith("\r\x1b[K"), terminal.text)

    def test_a_file_of_them(self):
        """A bar of those that have ended, until all have."""
        self.cluster.start_worker(kinds={"quick": "true",
                                         "gate": 'exec sh "$HANDLERS/gate.sh" gate'})
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "quick"}\n{"kind": "gate"}\n')
        terminal = Terminal(self.cluster, "submit", "--file", path, "--wait")
        terminal.wait_for(r"\[#{15}\.{15}\]  50 %  1 jobs ended")
        self.cluster.open_gate()
        self.assertEqual(terminal.end(),
                         (0, "2 submitted, 0 duplicates, 0 refused, 2 completed\n"))
        self.assertTrue(terminal.text.endswith("\r\x1b[K"), terminal.text)

    def test_the_time_for_a_file_is_over(self):
        """The message does not continue the line that was drawn."""
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "typo"}\n')
        terminal = Terminal(self.cluster, "submit", "--file", path, "--wait", "--timeout=5s")
        terminal.end()
        self.assertIn("\r\x1b[Kmuster: 1 of 1 jobs have not ended", terminal.text)

    def test_why_a_file_of_them_waits(self):
        """Also when the command is repeated, and all its jobs are duplicates."""
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "typo"}\n' * 2)
        words = ("submit", "--file", path, "--wait", "--idempotency-key=k", "--backoff=fixed:1h")
        first = Terminal(self.cluster, *words, columns=200)
        first.wait_for("0 of 2 ended: no worker handles typo in queue default")
        again = Terminal(self.cluster, *words, columns=200)
        again.wait_for("0 of 2 ended, .* 2 waiting: no worker handles typo")
        self.cluster.broker.kill()
        for terminal in (first, again):
            terminal.wait_for("no broker answers")
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"typo": '[ "$MUSTER_ATTEMPT" = 2 ]'})
        first.wait_for(r"0 of 2 ended: \w+ failed; next attempt in")
        again.wait_for("2 to be retried")
        self.muster("retry", "--all")
        self.assertEqual([terminal.end()[0] for terminal in (first, again)], [0, 0])


class WithAKey(KeyCase):
    people = {"someone": ("client", "default")}

    def test_a_client_hears_it_too(self):
        terminal = Terminal(self.cluster, "submit", "typo", "--wait",
                            environment=self.someone.environment())
        terminal.wait_for("waits: no worker handles typo")
        self.admin.ask("CANCEL", ids=[job_id(terminal.text.split()[0])])
        self.assertEqual(terminal.end()[0], 1)


def job_id(text):
    value = 0
    for digit in text:
        value = value * 32 + "0123456789abcdefghjkmnpqrstvwxyz".index(digit)
    return value


if __name__ == "__main__":
    main()
