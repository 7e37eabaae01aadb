"""Orders say what they did, and when there was nothing to do; muster retry runs what failed."""
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for
from lib.terminal import seen

BAD = {"bad": "echo oh >&2; exit 3", "hold": 'exec sh "$HANDLERS/gate.sh" gate'}


class Orders(Case):
    def setUp(self):
        super().setUp()
        self.cluster.start_worker(kinds=BAD)

    def failed_once(self, *words):
        """It waits an hour for its next attempt."""
        job = self.submit("bad", "--backoff=fixed:1h", *words)
        self.wait_state(job, "scheduled")
        return job

    def parked(self, *words):
        job = self.submit("bad", "--max-attempts=1", *words)
        self.wait_state(job, "parked")
        return job

    def failed_in_time(self, *words):
        """One that ran before its time was over: on a busy machine not each does."""
        def failed():
            job = self.submit("bad", *words)
            shown = self.wait_state(job, "scheduled", "parked", "expired")
            return shown["attempts"] and job
        return wait_for(failed, "a job that failed in time")

    def attempts(self, job, count, failures):
        """After so many attempts in all it counts these failures."""
        def reached():
            shown = self.show(job)
            return len(shown["attempts"]) == count and shown
        self.assertEqual(wait_for(reached, f"{job} ran {count} times")["failures"], failures)

    def said(self, *words, status=0):
        """(lines of standard output, lines of standard error)"""
        answer = self.muster(*words, status=status)
        return answer.out.splitlines(), answer.err.splitlines()


class RunNow(Orders):
    def waits(self, job: str) -> str:
        return self.show(job)["waits"]["reason"]

    def test_only_the_delay_ends(self) -> None:
        delayed, failed = self.submit("bad", "--delay=1h", "--max-attempts=1"), self.failed_once()
        self.muster("retry", delayed, status=5)
        self.muster("run-now", delayed, failed)
        self.attempts(delayed, 1, failures=1)
        self.attempts(failed, 2, failures=2)
        self.assertIn("is parked: it does not wait for a time",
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
            self.assertEqual(self.waits(job), reason)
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
        """How many there were, as muster cancel says it, instead of a line for each."""
        self.parked()
        waits = self.failed_once()
        self.assertEqual(seen(self.cluster, 80, "retry", "--all")[1], ["retried 2 jobs"])
        self.attempts(waits, 2, failures=2)
        self.parked()
        wait_for(lambda: len(self.json("parked", "list")) == 2, "both are parked again")
        self.assertEqual(seen(self.cluster, 80, "parked", "delete", "--all")[1],
                         ["deleted 2 jobs"])

    def test_by_words(self):
        """Orders for all jobs take those that muster list finds by words and time."""
        jobs = [self.parked(args) for args in ('"Ann"', '"Bob"', '"Bob"')]
        waits, late = self.failed_once('"Ann"'), self.submit("bad", '"Ann"', "--delay=1h")
        self.assertEqual(self.said("retry", "--all", "--text", "carl"), ([], [
            "muster: no failed jobs match these options"]))
        self.assertEqual(self.said("parked", "retry", "--all", "--text", "ann"),
                         ([f"{jobs[0]} ready"], []))
        self.attempts(jobs[0], 2, failures=1)
        self.assertEqual(self.said("retry", "--all", "--text", "ann")[0],
                         [f"{jobs[0]} ready", f"{waits} ready"])
        self.assertEqual(self.show(late)["state"], "scheduled")
        until = self.show(jobs[2])["created_at"]
        self.assertEqual(self.said("parked", "delete", "--all", "--text", "bob", "--until", until),
                         ([f"{jobs[1]} deleted  exit_3: oh"], []))
        self.muster("parked", "delete", "--text", "bob", status=2)
        self.muster("parked", "delete", jobs[2], "--text", "bob", status=2)

    def test_by_id(self):
        """One that waits keeps its failures, a parked one begins anew; others are left alone."""
        waits, parked = self.failed_once(), self.parked()
        running, late = self.submit("hold"), self.submit("bad", "--delay=1h")
        self.wait_state(running, "running")
        self.assertEqual(self.said("retry", waits, parked),
                         ([f"{waits} ready", f"{parked} ready"], []))
        self.attempts(waits, 2, failures=2)
        self.attempts(parked, 2, failures=1)
        self.assertEqual(self.said("retry", running, waits, late, status=5),
                         ([f"{waits} ready"],
                          [f"muster: job {running} is running: it has not failed",
                           f"muster: job {late} is scheduled: it has not failed"]))
        answer = self.muster("--json", "retry", running, status=5)
        self.assertEqual([job["changed"] for job in answer.json()], [False])
        self.assertEqual(answer.error()["code"], "wrong_state")
        self.assertEqual(self.show(late)["state"], "scheduled")

    def test_over(self):
        """It may have failed, and can be had again by a new submit alone."""
        expired = self.failed_in_time("--backoff=fixed:1h", "--expires-in=1500ms")
        cancelled = self.failed_once()
        self.json("cancel", cancelled)
        self.wait_state(expired, "expired")
        for order in (["retry"], ["parked", "retry"]):
            self.assertEqual(self.said(*order, expired, cancelled, status=5)[1], [
                f"muster: job {expired} is expired: submit it again",
                f"muster: job {cancelled} is cancelled: submit it again"])

    def test_all(self):
        waits, parked, other = self.failed_once(), self.parked(), self.parked("--queue=default")
        self.submit("hold"), self.submit("bad", "--delay=1h")
        self.assertEqual(self.said("retry", "--all", "--kind=hold", "--queue=default"),
                         ([], ["muster: no failed jobs of kind hold in queue default"]))
        self.assertEqual(self.said("retry", "--all", "--kind=bad"),
                         ([f"{job} ready" for job in sorted((waits, parked, other))], []))
        self.assertEqual(self.json("retry", "--all", "--kind=hold"), [])

    def test_usage(self):
        for words in ((), ("--all", "6h097r8sm0000"), ("6h097r8sm0000", "--kind=bad"), ("x",)):
            self.muster("retry", *words, status=2)
        self.muster("retry", "6h097r8sm0000", status=3)


class Idle(Orders):
    """Orders that find nothing to do."""

    def test_parked(self):
        waits, running = self.failed_once(), self.submit("hold")
        self.wait_state(running, "running")
        for order, why in (("retry", "not parked (muster retry runs what waits after a failure)"),
                           ("delete", "nothing to delete (muster delete is for finished jobs)")):
            self.assertEqual(self.said("parked", order, waits, running, status=5),
                             ([], [f"muster: job {waits} is scheduled: {why}",
                                   f"muster: job {running} is running: {why}"]))
            self.assertEqual(self.said("parked", order, "--all"), ([], ["muster: no parked jobs"]))
            answer = self.muster("--json", "parked", order, "--all")
            self.assertEqual((answer.json(), answer.err), ([], ""))

    def test_each_job_is_told_once(self):
        """Also those whose time is over by now."""
        jobs = [self.failed_in_time("--max-attempts=1", "--expires-in", time)
                for time in ("200ms", "1h", "200ms", "1h")]
        out, err = self.said("parked", "retry", "--all")
        self.assertEqual([line.split()[0] for line in out], jobs)
        self.assertEqual(err, [])

    def test_cancel(self):
        waits, running = self.failed_once(), self.submit("hold")
        self.wait_state(running, "running")
        self.assertEqual(self.said("cancel", waits), ([f"{waits} cancelled"], []))
        self.assertEqual(self.said("cancel", waits), ([f"{waits} cancelled already"], []))
        parked = self.parked()
        self.assertEqual(self.said("cancel", parked, status=5),
                         ([], [f"muster: job {parked} is parked: nothing to cancel"]))
        self.assertEqual(self.said("cancel", "--kind=none"), (["cancelled 0 jobs"], []))

    def test_schedules(self):
        self.muster("schedule", "put", "a", "--cron", "0 0 1 1 *", "--kind", "bad")
        for order, done, idle in (("pause", "a paused", "a paused already"),
                                  ("resume", "a resumed", "a was not paused")):
            self.assertEqual(self.said("schedule", order, "a"), ([done], []))
            self.assertEqual(self.said("schedule", order, "a"), ([idle], []))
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
