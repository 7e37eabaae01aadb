"""Tests what a terminal shows while a command waits for jobs, and that pipes get none of it."""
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
from lib.terminal import read_terminal

CONTROL = "[\x00-\x08\x0b-\x0c\x0e-\x1f\x7f-\x9f]"


class Terminal:
    """Runs a command with a terminal as its stderr, and a pipe as its stdout."""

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

    def read_output_so_far(self):
        self.text += read_terminal(self.master)
        return self.text

    def wait_for(self, pattern):
        return wait_for(lambda: re.search(pattern, self.read_output_so_far(), re.M),
                        lambda: f"{pattern!r} in {self.text!r}")

    def wait_exit(self):
        """Waits for the command to end, and returns its exit status and stdout."""
        out, _ = self.process.communicate(timeout=30)
        self.read_output_so_far()
        os.close(self.master)
        return self.process.returncode, out

    def status_lines(self):
        """Returns each text that the status line has shown, in order."""
        return [line for line in self.text.replace("\r\n", "").split("\r\x1b[K") if line]


class OneJob(Case):
    def test_submit_and_wait(self):
        """The terminal shows why the job waits, each failure with what follows, and that it runs.
        Stdout has only the result."""
        terminal = Terminal(self.cluster, "submit", "typo", "--wait", "--backoff=fixed:3s")
        terminal.wait_for("waiting: no worker handles typo")
        self.cluster.start_worker(name="w1", kinds={
            "typo": 'until [ -e "$GATES/$MUSTER_ATTEMPT" ]; do sleep 0.02; done; echo 7; '
                    'echo "no such file" >&2; [ "$MUSTER_ATTEMPT" = 2 ]'})
        terminal.wait_for("running on w1")
        self.cluster.open_gate("1")
        terminal.wait_for(r"attempt 1 failed: exit_1: no such file; next attempt in \d\.\ds")
        terminal.wait_for("next attempt in(.|\n)*running on w1")
        self.cluster.open_gate("2")
        self.assertEqual(terminal.wait_exit(), (0, "7\n"))
        lines = terminal.text.splitlines()
        # Only the line that the job runs is repeated, since it ran twice.
        self.assertEqual(len(lines), len(set(lines)) + 1, lines)
        self.assertEqual(len({line.split()[0] for line in lines}), 1)

    def test_all_failures_since_the_submit(self):
        """Failures are shown even if they happened before the command first polled the job."""
        self.cluster.start_worker(name="w1", kinds={
            "flaky": '[ "$MUSTER_ATTEMPT" = 3 ] || exit 3; exec sh "$HANDLERS/gate.sh" gate'})
        terminal = Terminal(self.cluster, "submit", "flaky", "--wait", "--backoff=fixed:0s")
        terminal.wait_for("attempt 1 failed.*\n.*attempt 2 failed.*\n.*running on w1")
        self.cluster.open_gate()
        self.assertEqual(terminal.wait_exit()[0], 0)

    def test_reasons(self):
        """Each reason for waiting is named: a paused queue, a later start, busy workers, or no
        broker."""
        self.cluster.start_worker(kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'}, slots=1)
        jobs = [self.submit("gate"), self.submit("gate")]
        self.wait_state(jobs[0], "running")
        late = self.submit("gate", "--at=2100-01-01T00:00:00Z")
        self.json("pause", "default")
        paused = Terminal(self.cluster, "wait", jobs[1])
        paused.wait_for("waiting: queue default is paused")
        self.json("resume", "default")
        paused.wait_for("waiting: the workers that handle gate are busy")
        waits = Terminal(self.cluster, "--json", "wait", late)
        waits.wait_for("waiting: not before 2100-01-01T00:00:00")
        self.cluster.broker.stop()
        waits.wait_for("cannot reach the broker at tcp://.*; waiting")
        self.cluster.start_broker()
        waits.wait_for("; waiting(.|\n)*not before 2100")
        self.json("cancel", late)
        self.assertEqual(waits.wait_exit()[0], 1)
        self.cluster.open_gate()
        self.assertEqual(paused.wait_exit()[0], 0)

    def test_interrupted(self):
        """Ctrl-C ends the waiting, not the job. The command says how to keep waiting, and then dies
        of the signal."""
        terminal = Terminal(self.cluster, "submit", "typo", "--wait")
        terminal.wait_for("no worker handles typo")
        terminal.process.send_signal(signal.SIGINT)
        self.assertEqual(terminal.wait_exit()[0], -signal.SIGINT)
        [job] = self.json("list")
        self.assertIn(f"job {job['id']} was not cancelled; to keep waiting, run: "
                      f"muster wait {job['id']}", terminal.text)
        self.assertEqual(job["state"], "ready")

    def test_interrupted_with_several(self):
        """After Ctrl-C, the hint is to repeat the command, unless that would submit the jobs
        again."""
        jobs = [self.submit("typo") for _ in range(2)]
        (self.cluster.folder / "jobs").write_text('{"kind": "typo"}\n' * 2)
        file = ["submit", "--file=jobs", "--wait"]
        batch_hints = r"run: muster wait --batch b\s+.*run: muster cancel --batch b"
        for words, waits, told in (
                (["wait", jobs[0]], "no worker",
                 f"job {jobs[0]} was not cancelled; to keep waiting, run: muster wait {jobs[0]}"),
                (["wait", *jobs], "0 of 2 ended",
                 "the jobs were not cancelled; rerun the command to keep waiting"),
                ([*file, "--idempotency-key=k"], "0 jobs ended",
                 "; rerun the command to keep waiting"),
                ([*file, "--ids"], "0 jobs ended",
                 "; to keep waiting, run `muster wait` with the IDs above"),
                ([*file, "--batch=b"], "0 jobs ended", batch_hints),
                (["wait", "--batch=b"], "no worker", batch_hints),
                ([*file, "--batch=c", "--then=report"], "0 jobs ended",
                 r"run: muster wait --batch c && muster wait \w{13}\s"),
                (file, "0 jobs ended", "with the IDs from `muster list`.*submit the jobs again")):
            with self.subTest(words):
                terminal = Terminal(self.cluster, *words)
                terminal.wait_for(waits)
                terminal.process.send_signal(signal.SIGINT)
                self.assertEqual(terminal.wait_exit()[0], -signal.SIGINT)
                self.assertRegex(terminal.text, told)

    def test_quick_jobs_need_no_words(self):
        self.cluster.start_worker(kinds={"quick": "echo 1"})

        def quick_job_prints_nothing():
            """Returns whether a quick job printed no status. On a busy machine, the job may outlast
            the first poll."""
            terminal = Terminal(self.cluster, "submit", "quick", "--wait")
            self.assertEqual(terminal.wait_exit(), (0, "1\n"))
            return terminal.text == ""
        wait_for(quick_job_prints_nothing, "a quick job")

    def test_nothing_in_pipes(self):
        programs = [self.cluster.start_muster(words[0], "--timeout=3s", *words)
                    for words in (("submit", "typo", "--wait"), ("wait", self.submit("typo")))]
        for program in programs:
            self.assertEqual(program.wait(), 6)
            # The only line says that the timeout has passed.
            self.assertEqual(program.log().count("\n"), 1, program.log())

    def test_progress(self):
        """A terminal shows a progress bar until the job ends. A pipe gets nothing, or events with
        --json."""
        self.cluster.start_worker(name="w1", kinds={
            "far": 'n=0; while [ $n -lt 25 ]; do n=$((n + 1)); sleep 0.1; '
                   'echo "progress $n/25 rows of a table with a long name" >&3; done'})
        terminal = Terminal(self.cluster, "submit", "far", "--wait", columns=60)
        self.assertEqual(terminal.wait_exit(), (0, "null\n"))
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
        """The message about a missing broker gets a line of its own, and not the progress bar's."""
        self.cluster.start_worker(name="w1", kinds={
            "bar": 'echo "progress 1/2 importing" >&3; exec sh "$HANDLERS/gate.sh" gate'})
        terminals = [Terminal(self.cluster, *words) for words in
                     (("submit", "bar", "--wait"), ("wait", self.submit("bar")))]
        for terminal in terminals:
            terminal.wait_for(r"1/2.*importing")
        self.cluster.broker.stop()
        for terminal in terminals:
            terminal.wait_for("muster: cannot reach the broker")
            self.assertRegex(terminal.text, r"\r\x1b\[Kmuster: cannot reach the broker")
        self.cluster.start_broker()
        self.cluster.open_gate()
        self.assertEqual([terminal.wait_exit()[0] for terminal in terminals], [0, 0])

    def test_the_result_alone_tells_of_a_completion(self):
        """A completion prints only the result, even if the command polls the job just when it has
        ended."""
        self.cluster.start_worker(slots=8, kinds={"ends": 'sleep "$(cat)"; echo 7'})
        terminals = [Terminal(self.cluster, "submit", "ends", f"{1.7 + i / 20:.2f}", "--wait")
                     for i in range(8)]
        self.assertEqual({terminal.wait_exit() for terminal in terminals}, {(0, "7\n")})
        self.assertNotIn("attempt 1", "".join(terminal.text for terminal in terminals))

    def test_the_time_is_over(self):
        for terminal in [Terminal(self.cluster, "--timeout=3s", *words) for words in
                         (("submit", "typo", "--wait"), ("wait", self.submit("typo")))]:
            self.assertEqual(terminal.wait_exit()[0], 6)
            self.assertRegex(terminal.text, "no worker(.|\n)*muster: ")


class Failures(Case):
    """A raw worker reports the failures. It sends no heartbeats, so the lease is long."""

    settings = {"lease": "60s"}

    def fail_next_job(self, worker, number, message, **more):
        """Makes the worker's next job fail with this message."""
        detail = wire.nested("DETAIL", code="oh", message=message, **more)
        worker.results(number, worker.jobs(1), wire.FAILED, detail_lengths=[len(detail)],
                       details=detail)
        worker.expect("RESULTS_ACK")

    def test_wait_joins_later(self):
        """A later `muster wait` shows the last of the earlier failures, and every new one."""
        job = self.submit("a")
        worker = self.cluster.raw_worker(credit=1, name="w")
        self.fail_next_job(worker, 1, "first", delay_ms=0)
        self.fail_next_job(worker, 2, "second", delay_ms=3600000)
        terminal = Terminal(self.cluster, "wait", job)
        terminal.wait_for("attempt 2 failed: oh: second; next attempt in")
        self.json("retry", job)
        self.fail_next_job(worker, 3, "third", delay_ms=0)
        self.fail_next_job(worker, 4, "fourth", delay_ms=3600000)
        terminal.wait_for("attempt 3 failed: oh: third\r\n.*attempt 4 failed: oh: fourth; next")
        self.json("cancel", job)
        self.assertEqual(terminal.wait_exit()[0], 1)
        self.assertNotIn("first", terminal.text)

    def test_control_characters_of_others(self):
        evil = "\x1b]0;title\x07 \u009b2J \x7f\nnew line"
        terminal = Terminal(self.cluster, "submit", "a", "--wait")
        worker = self.cluster.raw_worker(credit=1, name="w")
        self.fail_next_job(worker, 1, evil, delay_ms=3600000)
        terminal.wait_for("attempt 1 failed.*new line; next attempt in (59m|1h)")
        self.assertNotRegex(terminal.text, CONTROL)
        job = terminal.text.split()[0]
        self.json("cancel", job)
        self.assertEqual(terminal.wait_exit()[0], 1)


class ManyJobs(Case):
    def test_one_line_of_counts(self):
        """The line of counts is redrawn in place, is never wider than the terminal, and is erased
        at the end."""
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
            status, out = terminal.wait_exit()
            self.assertEqual((status, out.count("\n")), (1, 5))
            self.assertLess(max(map(len, terminal.status_lines())), columns)
            self.assertNotIn("\n", terminal.text)
            self.assertTrue(terminal.text.endswith("\r\x1b[K"), terminal.text)

    def test_a_file_of_them(self):
        """For a file of jobs, a bar shows how many have ended, until all have."""
        self.cluster.start_worker(kinds={"quick": "true",
                                         "gate": 'exec sh "$HANDLERS/gate.sh" gate'})
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "quick"}\n{"kind": "gate"}\n')
        terminal = Terminal(self.cluster, "submit", "--file", path, "--wait")
        terminal.wait_for(r"\[#{15}\.{15}\]  50 %  1 jobs ended")
        self.cluster.open_gate()
        self.assertEqual(terminal.wait_exit(),
                         (0, "2 submitted, 0 duplicates, 0 refused, 2 completed\n"))
        self.assertTrue(terminal.text.endswith("\r\x1b[K"), terminal.text)

    def test_the_time_for_a_file_is_over(self):
        """The timeout's message is not appended to the status line."""
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "typo"}\n')
        terminal = Terminal(self.cluster, "submit", "--file", path, "--wait", "--timeout=5s")
        terminal.wait_exit()
        self.assertIn("\r\x1b[Kmuster: 1 of 1 jobs have not finished", terminal.text)

    def test_why_a_file_of_them_waits(self):
        """The reason for waiting is shown even when the command is repeated, and all its jobs are
        duplicates."""
        path = self.cluster.folder / "jobs"
        path.write_text('{"kind": "typo"}\n' * 2)
        words = ("submit", "--file", path, "--wait", "--idempotency-key=k", "--backoff=fixed:1h")
        first = Terminal(self.cluster, *words, columns=200)
        first.wait_for("0 of 2 ended: no worker handles typo in queue default")
        again = Terminal(self.cluster, *words, columns=200)
        again.wait_for("0 of 2 ended, .* 2 waiting: no worker handles typo")
        self.cluster.broker.kill()
        for terminal in (first, again):
            terminal.wait_for("cannot reach the broker")
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"typo": '[ "$MUSTER_ATTEMPT" = 2 ]'})
        first.wait_for(r"0 of 2 ended: \w+ failed; next attempt in")
        again.wait_for("2 to be retried")
        self.muster("retry", "--all")
        self.assertEqual([terminal.wait_exit()[0] for terminal in (first, again)], [0, 0])


class WithAKey(KeyCase):
    people = {"someone": ("client", "default")}

    def test_a_client_hears_it_too(self):
        terminal = Terminal(self.cluster, "submit", "typo", "--wait",
                            environment=self.someone.environment())
        terminal.wait_for("waiting: no worker handles typo")
        self.admin.ask("CANCEL", ids=[parse_job_id(terminal.text.split()[0])])
        self.assertEqual(terminal.wait_exit()[0], 1)


def parse_job_id(text):
    value = 0
    for digit in text:
        value = value * 32 + "0123456789abcdefghjkmnpqrstvwxyz".index(digit)
    return value


if __name__ == "__main__":
    main()
