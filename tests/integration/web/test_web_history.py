"""What muster web keeps of the queues' past: over restarts and kills, and what it makes of a file
that is not its own; and the page that draws it."""
import datetime
from unittest import mock

from lib.main import main
from lib.programs import wait_for
from lib.released import SECOND, THIRD, released
from lib.web import WebCase
from lib.web_access import TokenCase
from lib.page import PageCase


class History(WebCase):
    def setUp(self):
        super().setUp()
        self.data = self.cluster.folder / "web"

    def restart(self, kill=True):
        self.connection.close()
        status = self.web.kill() if kill else self.web.stop()
        self.assertEqual(status, -9 if kill else 0)
        self.start_web(f"--data={self.data}")

    def known(self, queue, figure="ready"):
        """How many there were, by the time of the step."""
        told = self.get(f"/v1/history?queue={queue}")
        begin = datetime.datetime.fromisoformat(told["begin"]).timestamp()
        return {begin + at * told["step_s"]: value for one in told["queues"]
                for at, value in enumerate(one[figure]) if value is not None}

    def test_restarts(self):
        """What was told once is told after a kill, after a stop, and without a broker."""
        self.restart()
        for _ in range(3):
            self.submit("nobody", "--queue", "mail")
        wait_for(lambda: 3 in self.known("mail").values(), "a sample with the three jobs")
        before = self.known("mail")
        self.restart()
        wait_for(lambda: len(self.known("mail")) > len(before), "it goes on")
        self.assertLess(before.items(), self.known("mail").items())
        self.cluster.broker.kill()
        self.restart(kill=False)
        self.assertIn(3, self.known("mail").values())
        [queue] = self.get("/v1/history?queue=mail&span=3d")["queues"]
        self.assertEqual(queue["ready"][-1], 3)
        self.assertEqual(queue["completed_per_s"][-1], 0)

    def test_blocked(self):
        """A queue that has only blocked jobs has a past too, and the last release reads the rest
        of that file."""
        self.restart()
        self.muster("limit", "set", "--queue", "mail", "--each-group", "--concurrency", "0")
        for _ in range(2):
            self.submit("nobody", "--queue", "mail", "--group", "g")
        wait_for(lambda: 2 in self.known("mail", "blocked").values(), "a sample with both")
        self.cluster.broker.kill()
        self.restart(kill=False)
        self.assertIn(2, self.known("mail", "blocked").values())
        before = self.known("mail")
        with mock.patch("lib.web.bin_folder", return_value=released(THIRD) / "build/bin"):
            self.restart()
        self.assertEqual(self.known("mail"), before)
        self.restart()
        self.assertEqual((self.known("mail"), self.known("mail", "blocked")), (before, {}))
        self.assertNotIn(str(self.data), self.web.log())

    def test_files_of_the_second_release(self):
        self.check_files_of(SECOND)

    def test_files_of_the_third_release(self):
        self.check_files_of(THIRD)

    def check_files_of(self, commit):
        self.submit("nobody", "--queue", "mail")
        self.muster("schedule", "put", "tick", "--kind", "good", "--every", "10m")
        start, end = (datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(hours=hours)
                      for hours in (4, 3))
        self.muster("schedule", "backfill", "tick", f"--from={start:%FT%TZ}", f"--to={end:%FT%TZ}")
        with mock.patch("lib.web.bin_folder", return_value=released(commit) / "build/bin"):
            self.restart()
        before = wait_for(lambda: self.known("mail"), "a sample")
        [schedule] = self.get("/v1/calendar")["schedules"]
        self.assertTrue(any(day["fired"] for day in schedule["days"]))
        self.restart(kill=False)
        self.assertLessEqual(before.items(), self.known("mail").items())
        self.assertNotIn(str(self.data), self.web.log())  # no warning about either file
        # The calendar is also in the broker's ledger, so only the file shows a change of format.
        old = (self.data / "calendar").stat().st_size
        self.get("/v1/calendar")
        self.restart(kill=False)
        self.assertEqual((self.data / "calendar").stat().st_size, old)

    def test_foreign_file(self):
        self.data.mkdir()
        (self.data / "history").write_text("a letter to Ada\n")
        self.restart()
        self.assertIn("history is no history of muster web", self.web.log())
        self.assertEqual((self.data / "history.old").read_text(), "a letter to Ada\n")
        self.submit("nobody")
        wait_for(lambda: self.known("default"), "a sample")
        self.restart()
        self.assertTrue(self.known("default"))

    def test_two_processes(self):
        """The second one waits for the file, and goes on with it."""
        self.restart()
        self.submit("nobody")
        wait_for(lambda: self.known("default"), "a sample")
        first = self.web
        self.connection.close()
        self.start_web(f"--data={self.data}")
        self.assertIn("another muster web has", self.web.log())
        self.assertFalse(self.known("default"))
        first.kill()
        wait_for(lambda: self.known("default"), "the second one has the file")

    def test_parameters(self):
        for query, word in (("span=1w", "1h or 3d"), ("figure=size", "wait_ms"),
                            ("points=1", "points"), ("limit=3", "limit")):
            self.refused(self.ask("GET", f"/v1/history?{query}"), 400, "invalid", word)
        told = self.get("/v1/history?points=60&span=3d")
        self.assertEqual((told["points"], told["step_s"], told["others"]), (54, 4800, None))


class Reach(TokenCase):
    def test_queues_of_a_token(self):
        """A token of some queues sees their past, and nobody else's."""
        self.make_token("shop", "--role", "read", "--queue", "shop.*")
        self.connection.close()
        self.web.kill()
        self.start_web()
        self.submit("nobody", "--queue", "shop.mail")
        self.submit("nobody", "--queue", "bank")

        def told(name, query=""):
            answer = self.get(f"/v1/history{query}", **self.by(name))
            return {one["queue"] for one in answer["queues"]}
        wait_for(lambda: told("read") == {"shop.mail", "bank"}, "a sample")
        self.assertEqual(told("shop"), {"shop.mail"})
        self.refused(self.ask("GET", "/v1/history?queue=bank", **self.by("shop")), 403, "denied")


class Page(PageCase):
    """A queue's page: why its jobs wait, pause and resume, and its charts."""

    kinds = {"mail.send": "echo 5"}

    def test_queue(self):
        self.submit("mail.send", "--queue", "default")
        self.submit("nobody", "--queue", "default")
        self.browse("queue.js")

    def test_nobody_is_kept_out(self):
        self.submit("nobody", "--queue", "default")
        for number in range(45):  # more than home shows at first
            self.submit("nobody", "--queue", f"tenant.{number}")
        self.browse("views.js", "./", "queue?name=default", "queue?name=nothing.here")


class Home(PageCase):
    """What needs attention, and what each queue was like."""

    # The second time it works.
    kinds = {"bad": "exit 3", "good": "echo 5",
             "worse": "mkdir tried.$MUSTER_JOB_ID && exit 4; exit 0"}

    def test_attention(self):
        jobs = [self.submit("bad", "--max-attempts", "1")]
        jobs += [self.submit("worse", "--max-attempts", "1") for _ in range(3)]
        for job in jobs:
            self.wait_state(job, "parked")
        self.submit("good", "--queue", "idle", "--delay", "1h")
        self.cluster.start_worker(name="small", queues=["low"], slots=1,
                                  kinds={"long": "exec sleep 600"})
        self.wait_state(self.submit("long", "--queue", "low"), "running")
        self.submit("long", "--queue", "low")
        self.submit("nobody", "--queue", "lonely")
        wait_for(lambda: sum(one["oldest_ready_s"] > 5 for one in self.get("/v1/queues")) == 2,
                 "they wait for long enough to be asked why")
        self.browse("home.js", steps={"cancel": lambda: self.post("/v1/jobs/cancel?queue=low")})


if __name__ == "__main__":
    main(browser=True)
