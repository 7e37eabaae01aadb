"""Tests schedules and workers over HTTP: their history, and backfills of runs for past times."""
import concurrent.futures
import datetime
import http.client
import json
import time
import urllib.parse

from lib import schedule_broker
from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.web import Answer, READY, WebCase
from lib.page import PageCase


def to_iso_time(unix_s):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(unix_s))


class Backfill(WebCase):
    def put_schedule(self, name, *words):
        self.muster("schedule", "put", name, "--kind", "good", *words)

    def post_backfill(self, name, first, last, status=200, **more):
        query = urllib.parse.urlencode({"from": to_iso_time(first), "until": to_iso_time(last),
                                        **more})
        return self.post(f"/v1/schedules/{name}/backfill?{query}", status=status)

    def test_what_would_run_then_runs(self):
        """A dry run lists the times that a backfill then fires, and repeating the backfill fires
        nothing twice."""
        self.put_schedule("tick", "--every", "1m")
        first = int(time.time()) // 60 * 60 - 3600
        told = self.post_backfill("tick", first, first + 240, dry_run="true")
        self.assertEqual([one["utc"] for one in told["times"]],
                         [to_iso_time(first + 60 * i) for i in range(5)])
        self.assertEqual({one["was"] for one in told["times"]}, {None})
        self.assertEqual((told["would_fire"], told["judged"], told["next"]), (5, 0, None))
        self.assertEqual(self.get("/v1/schedules/tick/runs")["runs"], [])
        self.assertEqual(self.post_backfill("tick", first + 60, first + 120)["fired"], 2)
        told = self.post_backfill("tick", first, first + 240, dry_run="true")
        self.assertEqual((told["would_fire"], told["judged"]), (3, 2))
        told = self.post_backfill("tick", first, first + 240)
        self.assertEqual((told["fired"], told["known"], told["next"]), (3, 2, None))
        runs = self.get("/v1/schedules/tick/runs")["runs"]
        self.assertEqual([(run["verdict"], run["reason"]) for run in runs],
                         [("fired", "backfill")] * 5)
        self.assertEqual(len({run["job"] for run in runs}), 5)

    def test_the_limit(self):
        """One call fires at most 1,000 times, and its `next` says where to continue."""
        self.put_schedule("tick", "--every", "1s")
        first = int(time.time()) - 7200
        told = self.post_backfill("tick", first, first + 2499, dry_run="true")
        self.assertEqual((told["would_fire"], told["next"]), (1000, to_iso_time(first + 1000)))
        fired, calls, following = 0, 0, to_iso_time(first)
        while following:
            query = urllib.parse.urlencode({"from": following, "until": to_iso_time(first + 2499)})
            told = self.post(f"/v1/schedules/tick/backfill?{query}")
            fired, calls, following = fired + told["fired"], calls + 1, told["next"]
        self.assertEqual(fired, 2500)
        self.assertGreaterEqual(calls, 3)

    def test_runs_that_would_overlap(self):
        """With queue_one the first runs, the second waits, the others are skipped."""
        self.muster("schedule", "put", "slow", "--kind", "hold", "--every", "1m")
        first = int(time.time()) // 60 * 60 - 3600
        told = self.post_backfill("slow", first, first + 240, overlap="queue_one")
        self.assertEqual((told["fired"], told["waiting"], told["skipped"]), (1, 1, 3))

    def test_summer_time(self):
        """The preview marks both daylight saving changes, and gives the local times."""
        self.put_schedule("night", "--cron", "30 2 * * *", "--timezone", "Europe/Berlin")
        query = "from=2026-03-28T12:00:00Z&until=2026-03-30T12:00:00Z&dry_run=true"
        told = self.post(f"/v1/schedules/night/backfill?{query}")["times"]
        self.assertEqual([(one["utc"], one["local"], one["dst"]) for one in told], [
            ("2026-03-29T01:00:00Z", "2026-03-29T03:00:00+02:00", "gap"),
            ("2026-03-30T00:30:00Z", "2026-03-30T02:30:00+02:00", None)])

    def test_what_is_refused(self):
        self.put_schedule("tick", "--every", "1m")
        path = "/v1/schedules/tick/backfill"
        for query, word in (("", "from"), ("from=yesterday", "from"),
                            ("from=2026-01-02T00:00:00Z&until=2026-01-01T00:00:00Z", "until"),
                            ("from=2026-01-01T00:00:00Z&overlap=cancel_old", "queue_one"),
                            ("from=2026-01-01T00:00:00Z&dry_run=maybe", "dry_run"),
                            ("from=2026-01-01T00:00:00Z&to=2026-01-02T00:00:00Z", "to")):
            self.assert_problem(self.ask("POST", f"{path}?{query}"), 400, "invalid", word)
        self.assert_problem(self.ask("POST",
                                     "/v1/schedules/tock/backfill?from=2026-01-01T00:00:00Z"),
                            404, "not_found", "tock")
        told = self.post_backfill("tick", time.time() + 3600, time.time() + 7200)
        self.assertEqual((told["fired"], told["next"]), (0, None))


class Trigger(WebCase):
    def test_many_at_one_moment(self):
        """Each of many concurrent triggers starts a run of its own."""
        self.muster("schedule", "put", "tick", "--kind", "good", "--every", "1h")
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            answers = [pool.submit(self.fetch_first_bytes, "POST", "/v1/schedules/tick/trigger")
                       for _ in range(20)]
        told = [answer.result() for answer in answers]
        self.assertEqual({status for status, _, _ in told}, {201}, told)
        self.assertEqual(len({json.loads(body)["job"] for _, _, body in told}), 20)


class Busy(schedule_broker.Answers):
    """A fake broker that postpones runs, and answers a listing of all schedules with an empty
    list."""

    def _answer_schedules(self, route, message, until):
        if message.name:
            super()._answer_schedules(route, message, until)
            return
        self._reply(route, message, {"now": self.now(), "epoch": 1, "reset": True, "revision": 1,
                                     "schedules": []})


class PutOff(Case):
    broker_first = False

    def start_web_and_trigger(self, *flags):
        web = self.cluster.start("web", [bin_folder() / "muster-web", "--listen=127.0.0.1:*",
                                         f"--broker={self.broker.endpoint}", *flags])
        _, host, port = web.wait_ready(READY).groups()
        connection = http.client.HTTPConnection(host, int(port), timeout=60)
        self.addCleanup(connection.close)
        connection.request("POST", "/v1/schedules/tick/trigger")
        return Answer(connection.getresponse())

    def setUp(self):
        super().setUp()
        self.broker = Busy()
        self.addCleanup(self.broker.close)
        self.broker.put("tick", every_s=3600)

    def test_for_a_moment(self):
        """muster web asks a busy broker again after pauses, until the timeout."""
        self.broker.planned = [[schedule_broker.LATER]] * 6
        begin = time.monotonic()
        self.assertEqual(self.start_web_and_trigger("--timeout=30s").status, 201)
        self.assertGreater(time.monotonic() - begin, 0.3)
        self.assertEqual(len({fire.nominals_ms[0] for fire, _ in self.broker.fires}), 1)

    def test_for_too_long(self):
        self.broker.planned = [[schedule_broker.LATER]] * 1000
        answer = self.start_web_and_trigger("--timeout=2s")
        self.assertEqual((answer.status, answer.json()["code"]), (503, "busy"))
        self.assertLess(len(self.broker.fires), 20)


class Calendar(WebCase):
    def fired_and_due_by_date(self, name, timezone="UTC"):
        told = self.get(f"/v1/calendar?timezone={timezone}")["schedules"]
        [one] = [one for one in told if one["name"] == name]
        return {day["date"]: day["fired"] for day in one["days"]}, one["due"]

    def test_days_of_a_place(self):
        """In another time zone, the calendar counts the same runs on other days."""
        self.muster("schedule", "put", "tick", "--kind", "good", "--every", "10m")
        today = datetime.datetime.now(datetime.timezone.utc).replace(hour=0, minute=0, second=0,
                                                                     microsecond=0)
        first = int(today.timestamp()) - 2400  # The broker remembers 25 hours.
        self.get("/v1/calendar")
        self.muster("schedule", "backfill", "tick", "--from", to_iso_time(first), "--to",
                    to_iso_time(first + 1800))
        yesterday = (today - datetime.timedelta(days=1)).strftime("%Y-%m-%d")
        today = today.strftime("%Y-%m-%d")

        def days_once_counted(timezone):
            days, _ = self.fired_and_due_by_date("tick", timezone)
            return sum(days.values()) >= 4 and days
        self.assertEqual(wait_for(lambda: days_once_counted("UTC"), "the runs")[yesterday], 4)
        days = days_once_counted("Asia/Kolkata")  # UTC+5:30
        self.assertGreaterEqual(days[today], 4)
        self.assertNotIn(yesterday, days)
        # The last minutes of a day have no run due.
        self.assertIn(len(self.fired_and_due_by_date("tick")[1]), (7, 8))
        self.muster("schedule", "pause", "tick")
        wait_for(lambda: self.fired_and_due_by_date("tick")[1] == [], "it is paused")
        self.muster("schedule", "delete", "tick")
        wait_for(lambda: self.get("/v1/calendar")["schedules"] == [], "it is gone")
        self.assert_problem(self.ask("GET", "/v1/calendar?timezone=Berlin"), 400, "invalid",
                            "Europe/Berlin")


class Workers(WebCase):
    def test_one_that_is_gone(self):
        """The history of a lost worker shows that it existed, which jobs it had, and that it was
        drained and lost."""
        self.submit("hold")
        wait_for(lambda: self.get("/v1/workers")[0]["running"] == 1, "the job runs")

        def find_busy_worker():
            workers = self.get("/v1/workers/history")["workers"]
            return workers and workers[0]["running"][-1] == 1 and workers[0]
        told = wait_for(find_busy_worker, "a sample")
        self.assertEqual((told["name"], told["slots"]), ("worker", 4))
        self.post("/v1/workers/worker/drain")
        next(one for one in self.cluster.programs if one.name == "worker").kill()

        def events_once_lost():
            events = self.get("/v1/workers/history")["events"]
            return any(event["topic"] == "worker.lost" for event in events) and events
        events = wait_for(events_once_lost, "it is lost")
        self.assertIn("worker.draining", [event["topic"] for event in events])
        self.assertEqual({event["worker"] for event in events}, {"worker"})
        self.assertEqual([one["name"] for one in self.get("/v1/workers/history")["workers"]],
                         ["worker"])

        # A reason is not truncated, although it has more bytes than characters.
        missing = "/opt/" + "ä" * 100
        self.cluster.start_worker(name="ill", kinds={"other": missing})
        for _ in range(3):
            self.submit("other")

        def find_failing_event():
            events = self.get("/v1/workers/history")["events"]
            return next((one for one in events if one["topic"] == "worker.failing"), None)
        self.assertIn(f"{missing}: not found", wait_for(find_failing_event, "its reason")["text"])

        self.cluster.start_worker(name="spare", kinds={"rare": "true"}).kill()

        def lost_codes_by_worker():
            events = self.get("/v1/workers/history")["events"]
            found = {one["worker"]: one["code"] for one in events if one["topic"] == "worker.lost"}
            return "spare" in found and found
        self.assertEqual(wait_for(lost_codes_by_worker, "the spare one is lost"),
                         {"worker": "", "spare": "idle"})


class Page(PageCase):
    def test_a_view_that_loads_before_its_effect(self):
        self.run_browser_script("late_effects.js")

    def test_an_operator(self):
        """An operator triggers a schedule, backfills a gap that includes the change to summer time,
        and drains a worker."""
        self.muster("schedule", "put", "nightly", "--kind", "good", "--cron", "30 2 * * *",
                    "--timezone", "Europe/Berlin")
        self.run_browser_script("recurring.js",
                                steps={"trouble": self.trigger_paused_and_failing_schedules,
                                       "resume": lambda: self.muster("resume",
                                                                     "reports")})
        self.assertRegex(self.muster("schedule", "history", "sync").out, r"fired .* failing\n")
        runs = self.get("/v1/schedules/nightly/runs")["runs"]
        self.assertEqual([run["reason"] for run in runs], ["trigger"] + ["backfill"] * 3)
        self.assertFalse(self.get("/v1/workers")[0]["drained"])

    def trigger_paused_and_failing_schedules(self):
        self.cluster.start_worker(name="other", queues=["reports", "crm"],
                                  kinds={"report": "true", "sync": "exit 1"})
        self.submit("report", "--queue", "reports")
        self.muster("pause", "reports")
        for name, queue in (("report", "reports"), ("sync", "crm")):
            self.muster("schedule", "put", name, "--kind", name, "--queue", queue,
                        "--cron", "0 0 1 1 *", "--backoff", "fixed:1h")
            self.muster("schedule", "trigger", name)


if __name__ == "__main__":
    main(browser=True)
