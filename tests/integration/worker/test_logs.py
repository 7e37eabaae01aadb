"""Tests reading a job's log while the job runs: from any host, by several readers, and across
kills."""
import itertools
import json
import re
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import quiet_time, wait_for

# A handler that logs "line 1", "line 2" ... until the file `end` exists, and then 4,000 lines at
# once.
TALK = ('i=0; until [ -e "$GATES/end" ]; do i=$((i+1)); echo "line $i" >&2; sleep 0.05; done; '
        'seq 4000 >&2; echo the end >&2')
CHILD = """import json, os, sys, time
for line in sys.stdin:
    number = 0
    while not os.path.exists(os.environ["GATES"] + "/end"):
        number += 1
        print("line", number, file=sys.stderr, flush=True)
        time.sleep(0.05)
    for number in range(1, 4001):
        print(number, file=sys.stderr)
    print("the end", file=sys.stderr, flush=True)
    print(json.dumps({"id": json.loads(line)["id"], "ok": None}), flush=True)
"""
HANGS = """import sys
sys.stdin.readline()
print("begin work", file=sys.stderr, flush=True)
sys.stdin.read()
"""


class Logs(Case):
    def start_log_follower(self, job, *words, name="follower"):
        return self.cluster.start_muster(name, "logs", job, "--follow", *words)

    def wait_printed(self, program, pattern, count=1):
        wait_for(lambda: len(re.findall(pattern, program.out(), re.M)) >= count,
                 lambda: f"{pattern}: {program.out()[-500:]}\n{program.log()}")

    def assertLogComplete(self, text):
        """Asserts that the text has each line of TALK once, in order."""
        lines = text.splitlines()
        talked = lines.index("1")
        self.assertEqual(lines[:talked], [f"line {i}" for i in range(1, talked + 1)])
        self.assertEqual(lines[talked:], [str(i) for i in range(1, 4001)] + ["the end"])


class Followed(Logs):
    def check_two_followers(self):
        job = self.submit("talk")
        # Otherwise the followers would print that they wait for the job.
        self.wait_state(job, "running")
        first = self.start_log_follower(job, name="first")
        second = self.start_log_follower(job, name="second")
        self.wait_printed(first, "^line", 5)
        self.wait_printed(second, "^line", 5)
        self.assertRegex(self.muster("logs", job).out, r"^line 1\nline 2\n")
        self.cluster.open_gate("end")
        self.assertEqual((first.wait(), second.wait()), (0, 0))
        self.assertLogComplete(first.out())
        self.assertEqual(second.out(), first.out())
        self.assertEqual((first.log(), second.log()), ("", ""))
        self.assertEqual(self.muster("logs", job).out, first.out())
        self.assertEqual(self.muster("logs", job, "-f").out, first.out())
        [attempt] = self.show(job)["attempts"]
        self.assertEqual(self.json("logs", job), {
            "id": job, "state": "completed", "attempt": 1, "outcome": "completed", "missed": 0,
            "log": attempt["log"]})

    def test_command(self):
        self.cluster.start_worker(kinds={"talk": TALK})
        self.check_two_followers()

    def test_served(self):
        (self.cluster.folder / "child.py").write_text(CHILD)
        self.cluster.start_worker("--serve=talk=exec /usr/bin/python3 child.py")
        self.check_two_followers()

    def test_said_on_the_control_descriptor(self):
        self.cluster.start_worker(kinds={
            "say": 'echo "log by descriptor 3" >&3; exec sh "$HANDLERS/gate.sh" gate'})
        job = self.submit("say")
        follower = self.start_log_follower(job)
        self.wait_printed(follower, "^by descriptor 3$")
        self.cluster.open_gate()
        self.assertEqual(follower.wait(), 0)

    def test_a_slow_reader_is_told_what_it_missed(self):
        self.cluster.start_worker(kinds={
            "flood": 'echo first >&2; until [ -e "$GATES/flood" ]; do sleep 0.02; done; '
                     'seq 100000 >&2; touch "$GATES/flooded"; '
                     'until [ -e "$GATES/end" ]; do sleep 0.02; done; echo last >&2'})
        job = self.submit("flood")
        slow = self.start_log_follower(job, name="slow")
        programs = self.start_log_follower(job, "--json", name="programs")
        self.wait_printed(slow, "^first$")
        self.wait_printed(programs, "first")
        slow.signal(signal.SIGSTOP)
        programs.signal(signal.SIGSTOP)
        self.cluster.open_gate("flood")
        wait_for((self.cluster.folder / "flooded").exists, "all is logged")
        slow.signal(signal.SIGCONT)
        programs.signal(signal.SIGCONT)
        self.wait_printed(slow, "^100000$")
        self.cluster.open_gate("end")
        self.assertEqual((slow.wait(), programs.wait()), (0, 0))
        lines = slow.out().splitlines()
        self.assertEqual((lines[0], lines[-1]), ("first", "last"))
        numbers = [int(line) for line in lines[1:-1]]
        self.assertEqual(numbers, sorted(set(numbers)))
        self.assertEqual(numbers[-1], 100000)
        missed = sum(int(n) for n in re.findall(r"^muster: \.\.\. (\d+) bytes are missing$",
                                                slow.log(), re.M))
        everything = len("first\nlast\n") + sum(len(str(i)) + 1 for i in range(1, 100001))
        self.assertGreater(missed, 0)
        self.assertEqual(missed + len(slow.out()), everything)
        parts = [json.loads(line) for line in programs.out().splitlines()]
        self.assertEqual(sum(part["missed"] + len(part["log"]) for part in parts), everything)

    def test_gaps_are_told_as_one(self):
        """Consecutive gaps are reported as one. A reader that has caught up gets the report at
        once."""
        self.cluster.start_worker(kinds={
            "flood": 'seq 1000000000 >&2 & until [ -e "$GATES/end" ]; do sleep 0.02; done;'
                     ' kill $!; wait $!; echo last >&2'})
        job = self.submit("flood")
        self.wait_state(job, "running")
        follower = self.start_log_follower(job)

        def count_gaps():
            numbers = [int(line) for line in follower.out().splitlines() if line.isdigit()]
            return sum(after > before + 1 for before, after in itertools.pairwise(numbers))
        wait_for(lambda: count_gaps() > 20, lambda: f"{count_gaps()} gaps")
        self.cluster.open_gate("end")
        self.assertEqual(follower.wait(), 0)
        told = re.findall(r"^muster: \.\.\. \d+ bytes are missing$", follower.log(), re.M)
        self.assertGreater(len(told), 0)
        self.assertLess(len(told), count_gaps() / 3)

    def test_through_kills(self):
        """After a kill of the broker, no line is lost or repeated. After a kill of the worker, the
        next run is followed."""
        worker = self.cluster.start_worker(name="first", kinds={"talk": TALK})
        job = self.submit("talk")
        follower = self.start_log_follower(job)
        self.wait_printed(follower, "^line", 5)
        self.cluster.restart_broker()
        seen = follower.out().count("\n")
        self.wait_printed(follower, "^line", seen + 5)
        lines = follower.out().splitlines()
        self.assertEqual(lines, [f"line {i}" for i in range(1, len(lines) + 1)])
        worker.kill()
        self.cluster.start_worker(name="second", kinds={"talk": TALK})
        self.wait_printed(follower, "^line 1$", 2)
        self.cluster.open_gate("end")
        self.assertEqual(follower.wait(), 0)
        self.assertIn("attempt 1 ended (lost); waiting for the next", follower.log())
        self.assertLogComplete(follower.out()[follower.out().rindex("line 1\n"):])


class Others(Logs):
    def test_a_job_that_waits(self):
        job = self.submit("fails", "--max-attempts=2", "--backoff=fixed:0s")
        self.assertIn("is ready and has logged nothing", self.muster("logs", job).err)
        follower = self.start_log_follower(job)
        wait_for(lambda: f"job {job} is ready; waiting for its next run" in follower.log(),
                 follower.log)
        self.cluster.start_worker(kinds={"fails": 'echo "run $MUSTER_ATTEMPT" >&2; exit 3'})
        self.assertEqual(follower.wait(), 1)
        self.assertEqual(follower.out(), "run 1\nrun 2\n")
        self.assertIn(f"job {job} is parked", follower.log())
        self.assertEqual(self.muster("logs", job).out, "run 2\n")
        self.assertEqual(self.muster("logs", job, "--attempt=1").out, "run 1\n")
        answer = self.muster("logs", job, "--attempt=3", status=3)
        self.assertIn("has no attempt 3", answer.err)

    def test_nothing_to_print(self):
        """When there is no log to print, `muster logs` says why."""
        worker = self.cluster.start_worker(kinds={
            "quiet": "true", "talk": 'echo words >&2; exec sh "$HANDLERS/gate.sh" gate',
            "wait": 'exec sh "$HANDLERS/gate.sh" gate'})
        job = self.submit("quiet")
        self.wait_state(job, "completed")
        self.assertNoLog(job, "attempt 1 of job {} has logged nothing")
        job, other = self.submit("talk"), self.submit("wait")
        wait_for(lambda: self.muster("logs", job).out == "words\n", "its log")
        self.assertNoLog(other, "attempt 1 of job {} is running but has not logged anything yet")
        worker.kill()
        wait_for(lambda: self.show(job)["state"] != "running", "it is lost")
        self.assertNoLog(job,
                         "attempt 1 of job {} has no log because its worker was lost")

    def assertNoLog(self, job, why):
        answer = self.muster("logs", job)
        self.assertEqual((answer.out, answer.err), ("", f"muster: {why.format(job)}\n"))

    def test_of_a_cancelled_job(self):
        """A cancelled job keeps its log, because people cancel a job that hangs and then want to
        know where."""
        (self.cluster.folder / "hangs.py").write_text(HANGS)
        self.cluster.start_worker("--serve=served=exec /usr/bin/python3 hangs.py", kinds={
            "hangs": "echo begin work >&2; exec sleep 600",
            "tidy": "trap 'echo caught >&2; exit 1' TERM; echo begin work >&2; "
                    "sleep 600 & wait"})
        for kind, log in (("hangs", "begin work\n"), ("served", "begin work\n"),
                          ("tidy", "begin work\ncaught\n")):
            with self.subTest(kind=kind):
                job = self.submit(kind)
                wait_for(lambda job=job: self.muster("logs", job).out == "begin work\n", "its log")
                self.muster("cancel", job)
                self.assertIn("begin work\n", self.muster("logs", job).out)
                wait_for(lambda job=job: not self.show(job)["stopping"], "it has stopped")
                self.assertEqual(self.muster("logs", job).out, log)
                [attempt] = self.show(job)["attempts"]
                self.assertEqual((attempt["outcome"], attempt["log"]), ("cancelled", log))

    def test_what_was_cut(self):
        """`muster logs` says that a log was truncated, and the rest begins with a whole line. The
        number of lost bytes is known only for jobs that report progress."""
        talk = 'seq 20000 >&2; [ "$MUSTER_ATTEMPT" = 2 ]'
        self.cluster.start_worker(kinds={"plain": talk, "long": f"echo progress 1% >&3; {talk}"})
        everything = sum(len(str(i)) + 1 for i in range(1, 20001))
        for kind in ("plain", "long"):
            job = self.submit(kind, "--backoff", "fixed:0s")
            self.wait_state(job, "completed")
            for attempt, most in ((1, 1024), (2, 65536)):
                with self.subTest(kind=kind, attempt=attempt):
                    answer = self.muster("logs", job, f"--attempt={attempt}")
                    lines = [int(line) for line in answer.out.splitlines()]
                    self.assertEqual(lines, list(range(lines[0], 20001)))
                    self.assertTrue(most - 6 <= len(answer.out) <= most, len(answer.out))
                    missed = self.json("logs", job, f"--attempt={attempt}")["missed"]
                    if kind == "long":
                        self.assertEqual(missed, everything - len(answer.out))
                        self.assertEqual(answer.err, f"muster: the first {missed} bytes are no "
                                                     "longer kept\n")
                    else:
                        self.assertGreater(missed, 0)
                        self.assertIn("of this log are kept", answer.err)

    def test_what_is_not_there(self):
        self.muster("logs", "6h9yp2z380000", status=3)
        self.muster("logs", "x", status=2)
        job = self.submit("nobody")
        self.muster_soon(f"timed out waiting for job {job} to finish", "logs", job, "--follow")

    def test_without_a_broker(self):
        """`muster logs --follow` waits for a missing broker as long as --timeout says."""
        self.cluster.broker.kill()
        began = quiet_time()
        self.muster("logs", "6h9yp2z380000", "--follow", "--timeout=200ms", status=4)
        self.assertLess(quiet_time() - began, 9)
        self.cluster.start_broker()

    def test_what_terminals_obey(self):
        """Control characters in a log are replaced, as `muster show` does it."""
        self.cluster.start_worker(kinds={"red": r"printf '\033[31mred\377\n' >&2"})
        job = self.submit("red")
        self.wait_state(job, "completed")
        self.assertEqual(self.muster("logs", job).out, "?[31mred\N{REPLACEMENT CHARACTER}\n")


class Asked(Logs):
    settings = {"lease": "60s"}  # The raw worker sends no heartbeats.

    def test_a_worker_without_live_logs(self):
        worker = self.cluster.raw_worker(credit=1)
        job = self.submit("work")
        worker.jobs(1)
        answer = self.muster("logs", job, status=5)
        self.assertIn("the job's worker cannot show the log of a running job",
                      answer.err)

    def test_questions_to_workers(self):
        """A worker gets no log request while nobody reads, and each answer carries its request's
        number."""
        client = self.cluster.client()
        worker = self.cluster.raw_worker(credit=1, capabilities=1)
        [job] = client.submit("work")
        run = worker.jobs(1)[job]
        client.send("LOG", 31, id=job, offset=7, hold_ms=5000)
        asked = worker.expect("LOG")
        self.assertEqual((asked.id, asked.run, asked.offset, asked.hold_ms), (job, run, 7, 5000))
        worker.send("LOG_PART", asked.request, offset=7, bytes=b"more")
        answer = client.expect("REPLY")
        self.assertEqual(answer.request, 31)
        self.assertIn(b"more", answer.body)
        self.assertEqual(worker.nothing_but("HEARTBEAT"), [])


if __name__ == "__main__":
    main()
