"""Tests an alert rule with the action `job:` while one of three brokers is down."""
import signal

from lib.alerts import Alerts, park_new_jobs
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase


class ShardAway(ShardsCase):
    def start_alerts(self) -> None:
        alerts = Alerts(self.cluster, mail={"on": "job.parked", "job": "mail", "timeout": "1s"})
        self.program = alerts.start(broker=self.endpoint_list())

    def park_and_await_alert(self) -> None:
        """Parks a job in shard 0, and waits until its alert is delivered."""
        before = self.program.log().count("was delivered")
        park_new_jobs(self.cluster)
        wait_for(lambda: self.program.log().count("was delivered") > before, self.program.log)

    def alert_ids_stored_in(self, *shards: int) -> list[str]:
        return [args["data"]["id"] for shard in shards for args in self.job_args_in(shard)
                if "data" in args]

    def count_alerts_until_failover(self) -> int:
        """Delivers alerts until one is sent to another broker, and returns how many that took."""
        count = 0
        while "to another broker because" not in self.program.log():
            self.park_and_await_alert()
            count += 1
        return count

    def test_messages_go_to_the_others_once(self) -> None:
        self.start_alerts()
        while not self.alert_ids_stored_in(2):
            self.park_and_await_alert()
        self.brokers[2].kill()
        before = len(self.alert_ids_stored_in(0, 1))
        count = self.count_alerts_until_failover()
        self.assertRegex(self.program.log(), r"to another broker because shard 2 at tcp")
        self.assertEqual(len(set(self.alert_ids_stored_in(0, 1))), before + count)
        self.assertEqual(len(self.alert_ids_stored_in(0, 1)), before + count)

    def test_a_broker_that_never_answered(self) -> None:
        self.brokers[2].kill()
        self.start_alerts()
        count = self.count_alerts_until_failover()
        self.assertIn(f"the broker at {self.endpoint_list(2)} is unavailable", self.program.log())
        self.start_shard(2)
        while not self.alert_ids_stored_in(2):
            self.park_and_await_alert()
            count += 1
        self.assertEqual(len(self.alert_ids_stored_in(0, 1, 2)), count)

    def test_a_broker_that_hangs(self) -> None:
        self.start_alerts()
        while not self.alert_ids_stored_in(2):
            self.park_and_await_alert()
        self.brokers[2].signal(signal.SIGSTOP)
        before = len(self.alert_ids_stored_in(0, 1))
        count = self.count_alerts_until_failover()
        self.assertEqual(len(self.alert_ids_stored_in(0, 1)), before + count)


if __name__ == "__main__":
    main()
