"""--since and --until go by a job's own time, even if its ID is ahead of the clock."""
import datetime
import time

from lib.cluster import Case
from lib.main import main
from lib.wall_clock import Clock

MINUTE = 60


class TimeFilters(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.clock = Clock(self.cluster.folder / "clock", time.time())
        self.cluster.environment.update(self.clock.environment())
        self.cluster.start_broker()

    def advance(self, seconds):
        """Moves the clock, and returns a time halfway."""
        halfway = datetime.datetime.fromtimestamp(self.clock.now() + seconds / 2, datetime.UTC)
        self.clock.set(self.clock.now() + seconds)
        return halfway.strftime("%FT%TZ")

    def restore(self, name):
        backup = self.cluster.folder / f"{name}-backup"
        self.muster("backup", backup)
        self.cluster.broker.stop()
        self.cluster.data = self.cluster.folder / name
        command = self.cluster.broker_command(restore=backup)
        self.assertEqual(self.cluster.start("restore", command).wait(), 0)
        self.cluster.start_broker()

    def submit_in_each_state(self):
        jobs = [self.submit("mail"), self.submit("mail", "--delay=1d"), self.submit("mail")]
        self.muster("cancel", jobs[-1])
        return jobs

    def listed(self, *filters):
        oldest_first, newest_first = ([job["id"] for job in self.json("list", "--kind=mail",
                                                                      *filters, *order)]
                                      for order in ((), ("--newest",)))
        self.assertCountEqual(oldest_first, newest_first)
        return oldest_first

    def check_filters(self, before_listing=lambda: None):
        older = self.submit_in_each_state()
        between = self.advance(2 * MINUTE)
        newer = self.submit_in_each_state()
        for _ in "while the IDs are ahead", "after the clock has caught up":
            self.assertEqual(self.listed("--since", between), newer)
            self.assertEqual(self.listed("--until", between), older)
            self.advance(120 * MINUTE)
            before_listing()
        self.muster("cancel", "--kind=mail", "--since", between)
        self.assertEqual(self.listed("--state=cancelled"), older[-1:] + newer)

    def test_after_restores(self):
        self.submit("other")
        for name in "first", "second", "third":
            self.restore(name)
        self.check_filters(before_listing=self.cluster.restart_broker)

    def test_after_the_clock_was_set_back(self):
        self.submit("other")
        self.advance(-60 * MINUTE)
        self.check_filters()


if __name__ == "__main__":
    main()
