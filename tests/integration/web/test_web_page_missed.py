"""Missed and failing runs of schedules on the web page, in a real browser."""
from lib.main import main
from lib.page import PageCase
from lib.schedule_past import DAY, HOUR, MONDAY, PastCase, iso


class Missed(PastCase, PageCase):
    def backfilled(self, name):
        return sorted(at for at, why in self.reasons_by_time(name).items() if why == "backfill")

    def test_a_forgotten_run_is_repeated_only_by_choice(self):
        self.put("daily", "--cron", "0 2 * * *")
        for day in range(3):
            self.run_scheduler_at(MONDAY + day * DAY + 2 * HOUR + 60)
        self.clock.set(MONDAY + 2 * DAY + 15 * HOUR)
        self.run_browser_script("missed.js", "forgotten")
        self.assertEqual(self.backfilled("daily"), [iso(MONDAY + DAY + 2 * HOUR)])

    def test_home_backfills_what_was_missed_against_the_policy(self):
        """The last run of `daily` has fired, and `often` has missed only superseded times."""
        self.put("once", "--cron", "0 2 * * mon")
        self.put("daily", "--cron", "0 2 * * *")
        self.put("often", "--every", "12h", "--catch-up-window", "7d")
        self.run_scheduler_at(MONDAY + 2 * DAY + 2 * HOUR + 60)
        self.run_browser_script("missed.js", "home")
        self.assertEqual(self.reasons_by_time("once"), {iso(MONDAY + 2 * HOUR): "backfill"})
        self.assertEqual(self.backfilled("daily"),
                         [iso(MONDAY + 2 * HOUR), iso(MONDAY + DAY + 2 * HOUR)])

    def test_a_pause_between_two_outages_is_not_backfilled(self):
        step = 600
        self.put("tick", "--every", "10m", "--catch-up-window", "1m")
        self.run_scheduler_at(MONDAY + 13 * step + step // 2)
        self.muster("schedule", "pause", "tick")
        self.clock.set(MONDAY + 19 * step + step // 2)
        self.muster("schedule", "resume", "tick")
        self.run_scheduler_at(MONDAY + 31 * step + step // 2)
        self.run_browser_script("missed.js", "outages")
        self.assertEqual(self.backfilled("tick"),
                         [iso(MONDAY + n * step) for n in [*range(2, 14), *range(20, 32)]])

    def test_a_schedule_shows_its_own_days_and_times(self):
        self.put("tokyo", "--cron", "0 9 * * *", "--timezone", "Asia/Tokyo",
                 "--group", "<acme>")
        self.run_scheduler_at(MONDAY + DAY + 60)
        self.run_browser_script("missed.js", "tokyo")

    def test_the_heading_says_that_runs_fail_until_one_completes(self):
        def trigger(kind, state):
            self.put("sync", "--cron", "0 2 * * *", kind=kind)
            self.wait_state(self.muster("schedule", "trigger", "sync").out.strip(), state)

        self.put("sync", "--cron", "0 2 * * *", "--max-attempts", "1", kind="bad")
        for day in range(2):
            self.run_scheduler_at(MONDAY + day * DAY + 2 * HOUR + 60)
        self.run_browser_script("missed.js", "parked", steps={
            "start another": lambda: trigger("hold", "running"),
            "mend": lambda: trigger("good", "completed")})


if __name__ == "__main__":
    main(browser=True)
