"""A broker that has lost only its database keeps its ports open. Its clients must still move to the
broker that has replaced it."""
import signal

from lib.cluster import READY
from lib.events import Reader
from lib.main import main
from lib.programs import let_time_pass, quiet_time, wait_for
from lib.stalls import StallCase, stalled
from lib.web import WebCase


class ReplacedBroker(WebCase, StallCase):
    broker_first = False

    def start_followers(self):
        self.start_pair()
        self.cluster.start_worker(kinds={"*": "true"})
        self.monitor = self.cluster.start_muster("monitor", "monitor", "job.completed")
        self.readers = [Reader(self, f"/v1/events?topic={topic}")
                        for topic in ("job.completed", "job.")]
        self.await_followers("before")

    def await_followers(self, kind):
        def all_have_seen_a_job():
            self.muster("submit", kind, "--wait", "--timeout=60s")
            streams = [str(reader.data_of_type("message")) for reader in self.readers]
            return all(kind in text for text in [self.monitor.out(), *streams])
        wait_for(all_have_seen_a_job, lambda: f"{self.monitor.out()}{self.readers[0].events}")

    def test_everybody_follows_within_15_s(self):
        self.start_followers()
        epoch = self.json("stats")["epoch"]
        with stalled(self.first.link):
            self.second.broker.wait_ready(READY)
            took_over = quiet_time()
            self.await_followers("replaced")
            wait_for(lambda: self.cluster.muster("health").status == 0, "healthy")
            wait_for(lambda: self.json("stats")["epoch"] > epoch, "the new broker's figures")
            self.assertLess(quiet_time() - took_over, 15)
            self.assertGreater(self.get("/v1/stats")["epoch"], epoch)
            old = self.muster("--broker", self.first.endpoints["frontend"], "health", status=1)
            self.assertIn("database_away", old.out)

    def test_a_slow_broker_keeps_its_followers(self):
        self.start_followers()
        with stalled(self.first.disk.syncs, self.database_disk.syncs):
            self.cluster.start_muster("slow", "submit", "slow", "--timeout=60s")
            let_time_pass(7, "followers leave a feed after 5 s of silence")
        self.await_followers("afterwards")
        self.assertEqual(self.second.count_terms(), 0)
        self.assertNotIn("not responding", self.monitor.out() + self.monitor.log())

    def test_without_a_successor_health_gives_the_reason_within_its_timeout(self):
        self.add_synchronous_replica()
        self.start_pair()
        self.replica.stop(signal.SIGINT)

        def names_the_replica():
            began = quiet_time()
            answer = self.cluster.muster("--timeout=1s", "health")
            in_time = quiet_time() - began < 2.5
            return in_time and answer.status == 1 and "replica may be slow or missing" in answer.out
        wait_for(names_the_replica, lambda: self.cluster.muster("health"))


if __name__ == "__main__":
    main()
