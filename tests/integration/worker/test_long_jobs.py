#!/usr/bin/env python3
"""Tests long jobs: how failures count when a job makes progress, where it resumes, and time
limits."""
import signal
import time

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

# A handler whose every run saves a higher checkpoint, and adds a line to the log.
STEP = 'echo run >>"$HANDLER_LOG"; n=$(grep -c run "$HANDLER_LOG"); echo "checkpoint $n" >&3; '


class Advances(Case):
    def test_failures_are_bounded(self):
        """A job that makes progress may fail 10 x max_attempts times in all. One that makes none
        gets max_attempts."""
        self.cluster.start_worker(kinds={"on": STEP + "exit 1", "stuck": "exit 1",
                                         "same": "echo checkpoint 1 >&3; exit 1",
                                         "over": r"printf 'checkpoint %s\n' 1 2 >&3; exit 1"})
        options = ("--max-attempts=2", "--backoff=fixed:1ms")
        for kind, attempts in (("on", 20), ("stuck", 2), ("same", 2), ("over", 2)):
            job = self.wait_state(self.submit(kind, *options), "parked", timeout=60)
            self.assertEqual((len(job["attempts"]), job["failures"]), (attempts, 2))

    def test_one_attempt_stays_one(self):
        self.cluster.start_worker(kinds={"on": STEP + "exit 1"})
        job = self.wait_state(self.submit("on", "--max-attempts=1"), "parked")
        self.assertEqual((len(job["attempts"]), job["checkpoint"]), (1, 1))

    def test_a_large_checkpoint(self):
        """A checkpoint above 32 KiB reaches the handler as a file, and not as a variable."""
        self.cluster.start_worker(kinds={"on": r"""
            if [ "$MUSTER_ATTEMPT" = 1 ]; then
                printf 'checkpoint "%060000d"\n' 7 >&3
                exit 1
            fi
            echo ${MUSTER_CHECKPOINT+variable} ${MUSTER_CHECKPOINT_FILE+file} >>"$HANDLER_LOG"
            exec cat "$MUSTER_CHECKPOINT_FILE" """})
        job = self.wait_state(self.submit("on", "--backoff=fixed:1ms"), "completed")
        self.assertEqual(job["result"], "7".rjust(60000, "0"))
        self.assertEqual(self.cluster.handled(), [["file"]])

    def test_only_failures_are_bounded(self):
        """A job may pause and resume any number of times; only failures are limited."""
        self.cluster.start_worker(kinds={"on": STEP + """echo again 0s >&3
            [ $n -gt 24 ] || exit 75
            [ $n -gt 27 ] || exit 1"""})
        job = self.submit("on", "--max-attempts=2", "--backoff=fixed:1ms")
        job = self.wait_state(job, "completed", "parked", timeout=60)
        self.assertEqual((job["state"], len(job["attempts"])), ("completed", 28))

    def test_retry_from_start(self):
        """--from-start drops the checkpoint of a parked job, or of one that waits for its next
        attempt. Without it, a retry resumes."""
        self.cluster.start_worker(kinds={
            "on": 'echo "from ${MUSTER_CHECKPOINT-start}" >>"$HANDLER_LOG"; '
                  'echo checkpoint 7 >&3; exit 1'})
        for count, options in enumerate((["--max-attempts=1"], ["--backoff=fixed:1h"]), 1):
            job = self.submit("on", *options)
            for words in ((), ("--from-start",)):
                shown = self.wait_state(job, "parked", "scheduled")
                self.assertEqual(shown["checkpoint"], 7)
                self.muster("retry", job, *words)
            self.wait_handled("from", "start", count=2 * count)
            self.wait_handled("from", "7", count=count)

    def test_parked_retry_from_start(self):
        """`muster parked retry` leaves alone the jobs that wait for their next attempt."""
        self.cluster.start_worker(kinds={
            "on": 'echo "from ${MUSTER_CHECKPOINT-start}" >>"$HANDLER_LOG"; '
                  'echo checkpoint 7 >&3; exit 1'})
        parked = self.submit("on", "--max-attempts=1")
        waits = self.submit("on", "--backoff=fixed:1h")
        self.wait_state(waits, "scheduled")
        for count, words in enumerate(([parked], ["--all"]), 3):
            self.wait_state(parked, "parked")
            self.muster("parked", "retry", *words, "--from-start")
            self.wait_handled("from", "start", count=count)
        self.muster("parked", "retry", waits, "--from-start", status=5)
        self.assertEqual(self.show(waits)["checkpoint"], 7)


class Stall(Case):
    def assert_stalled(self, job, limit, words):
        [attempt] = job["attempts"]
        self.assertEqual((attempt["outcome"], attempt["code"]), ("timeout", "stalled"))
        self.assertEqual(attempt["message"], f"stopped after {limit} with no progress, checkpoint "
                                             f"or log output; {words}")

    def test_silence(self):
        self.cluster.start_worker("--serve=stays=while read -r line; do :; done", kinds={
            "quiet": "exec sleep 1000", "dead": "echo begun >&2; exec sleep 1000"})
        job = self.submit("quiet", "--stall=300ms", "--max-attempts=1")
        self.assert_stalled(self.wait_state(job, "parked"), "300 ms", "the job logged nothing")
        for limit in ("300 ms", "2 s", "9 s"):  # On a busy machine, the shell may be slow to start.
            job = self.submit("dead", f"--stall={limit.replace(' ', '')}", "--max-attempts=1")
            job = self.wait_state(job, "parked")
            if job["attempts"][-1]["log"]:
                break
        self.assert_stalled(job, limit, "last line: begun")
        job = self.submit("stays", "--stall=300ms", "--max-attempts=1")
        self.assertEqual(self.wait_state(job, "parked")["error"]["code"], "stalled")

    def test_signs_of_life(self):
        """Progress, checkpoints and log lines each reset the stall timer, so the run may take
        longer than the limit."""
        self.cluster.start_worker(kinds={"alive": """
            for word in 'progress 1/9' 'checkpoint 1' 'log here'; do
                sleep 1.2; echo "$word" >&3
            done
            sleep 1.2; echo there >&2; sleep 1.2"""})
        job = self.wait_state(self.submit("alive", "--stall=4s"), "completed", "scheduled")
        self.assertEqual(job["state"], "completed")


class WorkerWithoutStall(Case):
    settings = {"lease": "1m"}  # The raw workers here send no heartbeats.

    def test_people_are_told(self):
        """A worker need not enforce the stall limit, and the job then shows that."""
        for capabilities, unwatched in ((0, "stall"), (2, None)):
            kind = f"k{capabilities}"
            worker = self.cluster.raw_worker(credit=1, kinds=(kind,), capabilities=capabilities)
            job = self.submit(kind, "--stall=5m")
            self.assertEqual(worker.expect("JOBS").stalls_ms, [300_000])
            self.assertEqual(self.show(job)["unwatched"], unwatched)
            said = "the worker does not enforce the stall option"
            self.assertEqual(said in self.muster("show", job).out, bool(unwatched))


class TotalTimeout(Case):
    def submit_with_timeout(self, kind, total, *words):
        return self.submit(kind, f"--total-timeout={total}", "--backoff=fixed:1h", *words)

    def assert_timed_out(self, job, *codes):
        """Asserts that the job was parked by its total timeout, and that its attempts have these
        error codes."""
        shown = self.wait_state(job, "parked")
        self.assertEqual([attempt["code"] for attempt in shown["attempts"]], list(codes))
        self.assertEqual(shown["error"]["code"], "total_timeout")
        return shown

    def test_running(self):
        self.cluster.start_worker(kinds={"long": "exec sleep 1000"})
        job = self.submit_with_timeout("long", "1s")
        shown = self.assert_timed_out(job, "total_timeout")
        self.assertRegex(shown["error"]["message"],
                         "^its total timeout expired: stopped after .*; the job logged nothing$")
        self.muster("retry", job)  # After a retry, the total timeout counts from the next start.
        self.assert_timed_out(job, "total_timeout", "total_timeout")

    def test_waiting(self):
        """The total timeout also expires between attempts and while waiting for a worker, and
        clients that wait for the job are told."""
        worker = self.cluster.start_worker(kinds={"bad": "exit 3"})
        for total in ("1s", "9s"):  # On a busy machine, the first attempt may take a second.
            job = self.json("submit", "bad", "--backoff=fixed:1h", f"--total-timeout={total}",
                            "--wait", status=1)
            if len(job["attempts"]) > 1:
                break
        self.assert_timed_out(job["id"], "exit_3", "total_timeout")
        job = self.submit("bad", "--backoff=fixed:1s", "--total-timeout=3s")
        self.wait_state(job, "scheduled")
        worker.stop()
        self.muster("wait", job, status=1)
        self.assertEqual(self.show(job)["error"]["code"], "total_timeout")

    def test_not_begun(self):
        """Time before the first start does not count."""
        job = self.submit_with_timeout("late", "1ms")
        self.cluster.restart_broker()
        self.assertEqual(self.show(job)["state"], "ready")

    def test_after_restart(self):
        """The total timeout survives a broker restart, for a running job and for a waiting one."""
        self.cluster.start_worker(kinds={"long": "exec sleep 1000", "bad": "exit 3"})
        runs = self.submit_with_timeout("long", "10s")
        waits = self.submit_with_timeout("bad", "10s")
        self.wait_state(runs, "running")
        self.wait_state(waits, "scheduled")
        self.cluster.restart_broker()
        self.assert_timed_out(runs, "total_timeout")
        self.assert_timed_out(waits, "exit_3", "total_timeout")


# A handler that saves a checkpoint and works until SIGTERM. Its next attempt ends at once.
RESUMES = """[ -z "$MUSTER_CHECKPOINT" ] || exit 0
    trap '%s' TERM
    echo 'checkpoint {"page": 3}' >&3
    echo "begun $MUSTER_JOB_ID" >>"$HANDLER_LOG"
    while :; do sleep 0.1 || true; done"""


class Drain(Case):
    def start_resumable_job(self, end, *options, drain="1h"):
        """Starts a job that saves a checkpoint, and returns it and its worker. `end` is the
        handler's reaction to SIGTERM."""
        worker = self.cluster.start_worker(f"--drain-timeout={drain}", name="first", kinds={
            "resumes": RESUMES % end, "gate": 'exec sh "$HANDLERS/gate.sh" gate'})
        job = self.submit("resumes", *options)
        self.wait_handled("begun", job)
        wait_for(lambda: self.show(job)["checkpoint"], "the checkpoint")
        return job, worker

    def test_goes_on_elsewhere(self):
        """When its worker stops, a job with a checkpoint resumes elsewhere at once, while other
        jobs get the drain timeout to finish."""
        job, worker = self.start_resumable_job("echo again 0s >&3; exit 75", "--backoff=fixed:1h")
        other = self.submit("gate")
        self.wait_handled("start", other)
        self.cluster.start_worker(name="second", kinds={"resumes": RESUMES % "exit 1"})
        worker.signal(signal.SIGTERM)
        shown = self.wait_state(job, "completed")
        self.assertEqual([(one["worker"], one["outcome"]) for one in shown["attempts"]],
                         [("first", "snoozed"), ("second", "completed")])
        self.assertEqual(self.show(other)["state"], "running")
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual(len(self.show(other)["attempts"]), 1)

    def test_75_keeps_its_meaning(self):
        """Exit status 75 during a drain still reschedules the job after the backoff's base delay,
        without a failure."""
        job, worker = self.start_resumable_job("exit 75", "--backoff=fixed:1h")
        self.assertEqual(worker.stop(), 0)
        shown = self.show(job)
        self.assertEqual((shown["state"], shown["failures"]), ("scheduled", 0))

    def test_other_ends_give_it_back(self):
        """A handler that dies of SIGTERM, or exits with a status other than 0 or 75, gives its job
        back."""
        job, worker = self.start_resumable_job("exit 1", "--backoff=fixed:1h")
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.show(job)["state"], "ready")

    def test_not_killed_before_the_time(self):
        """After SIGTERM, the handler has the whole drain timeout to finish its step."""
        job, worker = self.start_resumable_job('echo told >>"$HANDLER_LOG"', drain="2s")
        began = time.monotonic()
        self.assertEqual(worker.stop(), 0)
        self.assertGreater(time.monotonic() - began, 2)
        self.assertEqual(self.cluster.handled().count(["told"]), 1)
        shown = self.show(job)
        self.assertEqual((shown["state"], shown["failures"], shown["checkpoint"]),
                         ("ready", 0, {"page": 3}))


if __name__ == "__main__":
    main()
