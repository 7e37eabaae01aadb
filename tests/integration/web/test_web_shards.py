"""muster web shows three shards as one system, and says so when a shard is missing."""
from lib.cluster import Cluster
from lib.main import main
from lib.page import PageCase, run_browser_script, skip_without_browser
from lib.programs import wait_for
from lib.web import WebCase

MISSING = "Muster-Missing-Shards"
PARTIAL = ("queues", "workers", "limits", "jobs", "errors", "stats", "stats?all=true", "history",
           "waiting", "workers/history")


class Shards(WebCase):
    """Sets up one worker with 6 slots. Shard N has one running job, and N + 1 jobs that nobody
    handles."""

    settings = PageCase.settings
    broker_first = False

    def start_web(self, *flags, **more):
        super().start_web(*flags, broker=",".join(self.frontends), **more)

    def make_cluster(self):
        self.shards = [Cluster() for _ in range(3)]
        for number, shard in enumerate(self.shards):
            shard.settings.update(self.settings, shard=number)
            if number:
                self.addCleanup(shard.remove)
                self.addCleanup(lambda one=shard: self.assertEqual(one.close(), []))
            shard.start_broker()
        self.frontends = [shard.endpoints["frontend"] for shard in self.shards]
        return self.shards[0]

    def setUp(self):
        super().setUp()
        others = [f"--broker={shard.endpoints['backend']}" for shard in self.shards[1:]]
        self.cluster.start_worker(*others, kinds=self.kinds, slots=6)
        for number, frontend in enumerate(self.frontends):
            self.submit("hold", "--broker", frontend)
            for _ in range(number + 1):
                self.submit("nobody", "--queue=mail", "--delay=1h", "--broker", frontend)
        wait_for(lambda: [one["running"] for one in self.get("/v1/workers")] == [1, 1, 1],
                 "a job runs at each shard")

    def missing_shards_header(self, path="history"):
        answer = self.ask("GET", f"/v1/{path}")
        self.assertEqual(answer.status, 200, answer)
        return answer.headers[MISSING]

    def kill_shard(self, number):
        self.shards[number].broker.kill()
        wait_for(lambda: self.frontends[number] in (self.missing_shards_header() or ""),
                 "it is missed")

    def test_partial_answers(self):
        self.assertEqual({self.missing_shards_header(path) for path in PARTIAL}, {None})
        self.kill_shard(1)
        self.assertEqual({self.missing_shards_header(path) for path in PARTIAL},
                         {f"{self.frontends[1]};shard=1"})
        self.assertEqual(len(self.get("/v1/jobs?queue=mail")["jobs"]), 4)
        self.assertEqual([one["shard"] for one in self.get("/v1/stats?all=true")], [0, 2])

        # A muster web that has never reached the broker cannot know its shard number.
        self.connection.close()
        self.start_web()
        wait_for(lambda: self.missing_shards_header() == self.frontends[1],
                 "the others are connected")
        self.kill_shard(2)
        self.assertEqual(self.missing_shards_header("jobs"),
                         f"{self.frontends[1]}, {self.frontends[2]};shard=2")
        self.assertEqual([one["shard"] for one in self.get("/v1/stats?all=true")], [0])
        for shard in self.shards[1:]:
            shard.start_broker()
        wait_for(lambda: not self.missing_shards_header(), "all are back")
        self.assertEqual(len(self.get("/v1/jobs?queue=mail")["jobs"]), 6)

    def test_shard_with_two_addresses(self):
        """No shard is reported missing while another address leads to the same shard."""
        self.shards[1].restart_broker(shard=0, data=self.shards[1].folder / "other")
        wait_for(lambda: not self.missing_shards_header() and [
            one["shard"] for one in self.get("/v1/stats?all=true")] == [0, 0, 2], "it is back")
        self.shards[1].broker.kill()
        self.kill_shard(2)
        self.assertEqual(self.missing_shards_header(), f"{self.frontends[2]};shard=2")

    def test_json_keeps_its_rows(self):
        self.assertEqual([one["slots"] for one in self.get("/v1/workers")], [6, 6, 6])
        self.assertEqual([one["scheduled"] for one in self.get("/v1/queues")
                          if one["queue"] == "mail"], [1, 2, 3])
        self.assertIsInstance(self.get("/v1/stats"), dict)
        wait_for(lambda: [one["running"][-1] for one in self.get("/v1/workers/history")["workers"]]
                 == [3], "a sample with the jobs of all shards")

    def test_page(self):
        skip_without_browser()
        self.expect_status_and_parse(200, self.ask("PUT", "/v1/limits",
                                                   {"queue": "default", "concurrency": 2}))
        steps = {"fill a queue of shard 2": lambda: self.muster(
            "limit", "set", "--queue=mail", "--max-waiting=1", "--broker", self.frontends[2]),
                 "pause at shard 1": lambda: self.muster(
                     "pause", "mail", "--broker", self.frontends[1])}
        for number, shard in enumerate(self.shards):
            steps |= {f"kill {number}": lambda one=shard: one.broker.kill(),
                      f"start {number}": shard.start_broker}
        run_browser_script("shards.js", self.url, *self.frontends, steps=steps)


if __name__ == "__main__":
    main(browser=True)
