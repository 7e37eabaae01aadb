"""A backfill never repeats a run unless it is told to, however much the history has forgotten."""
from lib.main import main
from lib.schedule_past import DAY, HOUR, MONDAY, PastCase, iso


class Forgotten(PastCase):
    def backfill(self, first, last, *words):
        told = self.json("schedule", "backfill", "daily", "--from", iso(first), "--to", iso(last),
                         *words)
        return told.get("fired", told.get("would_fire")), told["forgotten"]

    def run_daily_for(self, days):
        for day in range(days):
            self.run_scheduler_at(MONDAY + day * DAY + 2 * HOUR + 60)

    def setUp(self):
        super().setUp()
        self.put("daily", "--cron", "0 2 * * *")

    def test_forgotten_times_need_a_choice(self):
        self.run_daily_for(4)
        period = MONDAY, MONDAY + 4 * DAY
        self.assertEqual(self.backfill(*period, "--dry-run"), (0, 2))
        self.assertEqual(self.backfill(*period), (0, 2))
        said = self.muster("schedule", "backfill", "daily", "--from", iso(MONDAY))
        self.assertRegex(said.err, "left out 2 runs before 2030-01-16T.* --include-forgotten ")

        # A longer window does not bring the history back, and neither does a restart.
        self.put("daily", "--cron", "0 2 * * *", "--catch-up-window", "7d")
        self.cluster.restart_broker()
        self.assertEqual(self.backfill(*period), (0, 2))
        path = f"/v1/schedules/daily/backfill?from={iso(MONDAY + DAY)}"
        told = self.post(path)
        self.assertEqual((told["fired"], told["known"], told["forgotten"]), (0, 2, 1))
        self.assertEqual(told["known_since"], iso(MONDAY + DAY + 2 * HOUR + 1))

        self.assertEqual(self.post(f"{path}&include_forgotten=true")["fired"], 1)
        self.assertEqual(self.backfill(*period, "--include-forgotten", "--dry-run"), (1, 0))
        self.assertEqual(self.backfill(*period, "--include-forgotten"), (1, 0))

    def test_times_before_its_creation_run_once(self):
        self.assertEqual(self.backfill(MONDAY - 9 * DAY, MONDAY - 6 * DAY), (3, 0))
        self.run_daily_for(3)
        self.assertEqual(self.backfill(MONDAY - 10 * DAY, MONDAY), (7, 0))

    def test_rows_that_the_backfill_itself_trims(self):
        """Its first run deletes the old row of a later time in the same period."""
        self.run_daily_for(1)
        self.clock.set(MONDAY + 3 * DAY)
        self.assertEqual(self.backfill(MONDAY - DAY, MONDAY + DAY), (1, 0))
        self.assertEqual(self.reasons_by_time("daily"), {iso(MONDAY - 22 * HOUR): "backfill"})

    def test_an_old_missed_time_is_known(self):
        self.run_daily_for(1)
        self.run_scheduler_at(MONDAY + 2 * DAY + 5 * HOUR)
        self.muster("schedule", "pause", "daily")
        self.clock.set(MONDAY + 30 * DAY)
        self.assertEqual(self.backfill(MONDAY, MONDAY + 3 * DAY), (2, 1))
        self.assertIsNone(self.get("/v1/schedules/daily")["missed"])


if __name__ == "__main__":
    main()
