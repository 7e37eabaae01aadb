"""Old names of time zones work where only tzdata.zi has them, as on Debian 13."""
import datetime
import shutil
import time

from lib.main import main
from lib.up import ANY_PORT, APP, COMMAND, UpCase

INDIA = datetime.timezone(datetime.timedelta(hours=5, minutes=30))


class Links(UpCase):
    def setUp(self) -> None:
        super().setUp()
        self.save_file("zones/tzdata.zi", "L Kolkata Asia/Calcutta\n")
        shutil.copy("/usr/share/zoneinfo/Asia/Kolkata", self.folder / "zones")
        self.cluster.environment |= {"TZDIR": str(self.folder / "zones"), "TZ": "Asia/Calcutta"}

    def test_a_schedule(self) -> None:
        self.assertIn("T09:00:00+05:30",
                      self.muster("schedule", "next", "0 9 * * *", "--timezone=Asia/Calcutta").out)

    def test_a_local_time_in_an_option(self) -> None:
        self.cluster.start_broker()
        since = datetime.datetime.now(INDIA).strftime("%Y-%m-%d %H:%M")
        job = self.submit("mail")
        self.assertIn(job, self.muster("list", "--since", since).out)

    def test_the_clock_of_muster_dev(self) -> None:
        self.save_file("app.py", APP % 1)
        dev = self.start("dev", *ANY_PORT, *COMMAND)
        minutes = [datetime.datetime.fromtimestamp(time.time() + later, INDIA).strftime("%H:%M")
                   for later in (0, 60)]
        self.run_for_result()
        self.wait_printed(dev, rf"({'|'.join(minutes)}):\d\d ")


if __name__ == "__main__":
    main()
