"""`muster retry` runs failed jobs, and each order reports what it did, or that there was nothing to
do."""
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for
from lib.terminal import run_in_terminal

BAD = {"bad": "echo oh >&2; exit 3", "hold": 'exec sh "$HANDLERS/gate.sh" gate'}


class Orders(Case):
    def setUp(self):
        super().setUp()
        self.cluster.start_worker(kinds=BAD)

    def make_failed_job(self, *words):
        """Returns a job that has failed once, and waits an hour for its next attempt."""
        job = self.submit("bad", "--backoff=fixed:1h", *words)
        self.wait_state(job, "scheduled")
        return job

    def make_parked_job(self, *words):
        job = self.submit("bad", "--max-attempts=1", *words)
        self.wait_state(job, "parked")
        return job

    def make_job_that_failed_before_expiry(self, *words):
        """Returns a job that has failed before it expired. On a busy machine, that may take several
        tries."""
        def submit_and_see_if_it_ran():
            job = self.submit("bad", *words)
            shown = self.wait_state(job, "scheduled", "parked", "expired")
            return shown["attempts"] and job
        return wait_for(submit_and_see_if_it_ran, "a job that failed in time")

    def wait_attempts_assert_failures(self, job, count, failures):
        """Waits until the job has had `count` attempts, and asserts its number of failures."""
        def job_if_count_reached():
            shown = self.show(job)
            return len(shown["attempts"]) == count and shown
        self.assertEqual(wait_for(job_if_count_reached, f"{job} ran {count} times")["failures"],
                         failures)

    def run_muster_for_lines(self, *words, status=0):
        """Runs `muster`, and returns the lines of stdout and the lines of stderr."""
        answer = self.muster(*words, status=status)
        return answer.out.splitlines(), answer.err.splitlines()


class RunNow(Orders):
    def reason_for_waiting(self, job: str) -> str:
        return self.show(job)["waits"]["reason"]

    def test_only_the_delay_ends(self) -> None:
        delayed, failed = self.submit("bad", "--delay=1h",
                                      "--max-attempts=1"), self.make_failed_job()
        self.muster("retry", delayed, status=5)
        self.muster("run-now", delayed, failed)
        self.wait_attempts_assert_failures(delayed, 1, failures=1)
        self.wait_attempts_assert_failures(failed, 2, failures=2)
        self.assertIn("is parked: it is not delayed",
                      self.muster("run-now", delayed, status=5).err)

        self.muster("limit", "set", "--queue=one", "--concurrency=1")
        first = self.submit("hold", "--queue=one", "--batch=b")
        self.cluster.start_worker("--queue=one", kinds=BAD, name="of-one")
        ahead = self.submit("hold", "--group=g", "--ordered")
        self.wait_state(first, "running")
        self.wait_state(ahead, "running")
        held = {"limit": self.submit("hold", "--delay=1h", "--queue=one"),
                "group": self.submit("hold", "--delay=1h", "--group=g", "--ordered"),
                "batch": self.submit("hold", "--delay=1h", "--after=b")}
        for reason, job in held.items():
            self.muster("run-now", job)
            self.muster("run-now", job, status=5)
            self.assertEqual(self.reason_for_waiting(job), reason)
        self.cluster.open_gate()
        for job in held.values():
            self.wait_state(job, "completed")

    def test_a_debounce_ends_with_the_newest_args(self) -> None:
        words = ("--unique=u", "--debounce=1h")
        job = self.submit("nobody", "1", *words)
        self.muster("submit", "nobody", "2", *words)
        self.muster("run-now", job)
        self.muster("submit", "nobody", "3", *words)
        self.cluster.broker.kill()
        self.cluster.start_broker()
        shown = self.show(job)
        self.assertEqual((shown["state"], shown["args"]), ("ready", 3))


class Retry(Orders):
    def test_in_a_terminal(self):
        """In a terminal, the command prints a count, as `muster cancel` does, instead of a line for
        each job."""
        self.make_parked_job()
        waits = self.make_failed_job()
        self.assertEqual(run_in_terminal(self.cluster, 80, "retry", "--all")[1], ["retried 2 jobs"])
        self.wait_attempts_assert_failures(waits, 2, failures=2)
        self.make_parked_job()
        wait_for(lambda: len(self.json("parked", "list")) == 2, "both are parked again")
        self.assertEqual(run_in_terminal(self.cluster, 80, "parked", "delete", "--all")[1],
                         ["deleted 2 jobs"])

    def test_by_words(self):
        """With --all, an order selects jobs by text and time."""
        jobs = [self.make_parked_job(args) for args in ('"Ann"', '"Bob"', '"Bob"')]
        waits, late = self.make_failed_job('"Ann"'), self.submit("bad", '"Ann"', "--delay=1h")
        self.assertEqual(self.run_muster_for_lines("retry", "--all", "--text", "carl"), ([], [
            "muster: no failed jobs match these options"]))
        self.assertEqual(self.run_muster_for_lines("parked", "retry", "--all", "--text", "ann"),
                         ([f"{jobs[0]} ready"], []))
        self.wait_attempts_assert_failures(jobs[0], 2, failures=1)
        self.assertEqual(self.run_muster_for_lines("retry", "--all", "--text", "ann")[0],
                         [f"{waits} ready", f"{jobs[0]} ready"])
        self.assertEqual(self.show(late)["state"], "scheduled")
        until = self.show(jobs[2])["created_at"]
        self.assertEqual(self.run_muster_for_lines("parked", "delete", "--all", "--text", "bob",
                                                   "--until", until),
                         ([f"{jobs[1]} deleted  exit_3: oh"], []))
        self.muster("parked", "delete", "--text", "bob", status=2)
        self.muster("parked", "delete", jobs[2], "--text", "bob", status=2)

    def test_by_id(self):
        """A job that waits for its retry keeps its failures, a parked job starts afresh, and other
        jobs are left alone."""
        waits, parked = self.make_failed_job(), self.make_parked_job()
        running, late = self.submit("hold"), self.submit("bad", "--delay=1h")
        self.wait_state(running, "running")
        self.assertEqual(self.run_muster_for_lines("retry", waits, parked),
                         ([f"{waits} ready", f"{parked} ready"], []))
        self.wait_attempts_assert_failures(waits, 2, failures=2)
        self.wait_attempts_assert_failures(parked, 2, failures=1)
        self.assertEqual(self.run_muster_for_lines("retry", running, waits, late, status=5),
                         ([f"{waits} ready"],
                          [f"muster: job {running} is running: it has not failed",
                           f"muster: job {late} is scheduled: it has not failed"]))
        answer = self.muster("--json", "retry", running, status=5)
        self.assertEqual([job["changed"] for job in answer.json()], [False])
        self.assertEqual(answer.error()["code"], "wrong_state")
        self.assertEqual(self.show(late)["state"], "scheduled")

    def test_over(self):
        """An expired or cancelled job cannot be retried, even if it had failed; only a new submit
        runs it again."""
        expired = self.make_job_that_failed_before_expiry("--backoff=fixed:1h",
                                                          "--expires-in=1500ms")
        cancelled = self.make_failed_job()
        self.json("cancel", cancelled)
        self.wait_state(expired, "expired")
        for order in (["retry"], ["parked", "retry"]):
            self.assertEqual(self.run_muster_for_lines(*order, expired, cancelled, status=5)[1], [
                f"muster: job {expired} is expired: it cannot be retried, so submit it again",
                f"muster: job {cancelled} is cancelled: it cannot be retried, so submit it again"])

    def test_all(self):
        waits, parked = self.make_failed_job(), self.make_parked_job()
        other = self.make_parked_job("--queue=default")
        self.submit("hold"), self.submit("bad", "--delay=1h")
        self.assertEqual(self.run_muster_for_lines("retry", "--all", "--kind=hold",
                                                   "--queue=default"),
                         ([], ["muster: no failed jobs of kind hold in queue default"]))
        self.assertEqual(self.run_muster_for_lines("retry", "--all", "--kind=bad"),
                         ([f"{job} ready" for job in sorted((waits, parked, other))], []))
        self.assertEqual(self.json("retry", "--all", "--kind=hold"), [])

    def test_usage(self):
        for words in ((), ("--all", "6h097r8sm0000"), ("6h097r8sm0000", "--kind=bad"), ("x",)):
            self.muster("retry", *words, status=2)
        self.muster("retry", "6h097r8sm0000", status=3)


class Idle(Orders):
    """Orders that find nothing to do."""

    def test_parked(self):
        waits, running = self.make_failed_job(), self.submit("hold")
        self.wait_state(running, "running")
        for order, why in (("retry", "it is not parked (use `muster retry` for a job that is "
                                     "waiting to be retried)"),
                           ("delete", "this command deletes only parked jobs "
                                      "(use `muster delete` for finished jobs)")):
            self.assertEqual(self.run_muster_for_lines("parked", order, waits, running, status=5),
                             ([], [f"muster: job {waits} is scheduled: {why}",
                                   f"muster: job {running} is running: {why}"]))
            self.assertEqual(self.run_muster_for_lines("parked", order, "--all"),
                             ([], ["muster: no parked jobs"]))
            answer = self.muster("--json", "parked", order, "--all")
            self.assertEqual((answer.json(), answer.err), ([], ""))

    def test_each_job_is_told_once(self):
        """Each job is reported once, including those whose deadline has passed."""
        jobs = [self.make_job_that_failed_before_expiry("--max-attempts=1", "--expires-in", time)
                for time in ("200ms", "1h", "200ms", "1h")]
        out, err = self.run_muster_for_lines("parked", "retry", "--all")
        self.assertEqual([line.split()[0] for line in out], jobs)
        self.assertEqual(err, [])

    def test_cancel(self):
        waits, running = self.make_failed_job(), self.submit("hold")
        self.wait_state(running, "running")
        self.assertEqual(self.run_muster_for_lines("cancel", waits), ([f"{waits} cancelled"], []))
        self.assertEqual(self.run_muster_for_lines("cancel", waits),
                         ([f"{waits} cancelled already"], []))
        parked = self.make_parked_job()
        self.assertEqual(self.run_muster_for_lines("cancel", parked, status=5),
                         ([], [f"muster: job {parked} is parked: nothing to cancel"]))
        self.assertEqual(self.run_muster_for_lines("cancel", "--kind=none"),
                         (["cancelled 0 jobs"], []))

    def test_schedules(self):
        self.muster("schedule", "put", "a", "--cron", "0 0 1 1 *", "--kind", "bad")
        for order, done, idle in (("pause", "a paused", "a was already paused"),
                                  ("resume", "a resumed", "a was not paused")):
            self.assertEqual(self.run_muster_for_lines("schedule", order, "a"), ([done], []))
            self.assertEqual(self.run_muster_for_lines("schedule", order, "a"), ([idle], []))
            self.assertIs(self.json("schedule", order, "a")[0]["changed"], False)


class Rights(KeyCase):
    people = {"someone": "client"}

    def test_it_takes_an_admin(self):
        self.admin.submit("bad")
        with self.no_effect("refused someone frontend denied"):
            answer = self.cluster.muster("--json", "retry", "--all",
                                         environment=self.someone.environment())
            self.assertEqual((answer.status, answer.error()["code"]), (5, "denied"))


if __name__ == "__main__":
    main()
