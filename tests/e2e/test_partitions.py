"""Links that break without a word, in both directions or one: the connections look whole."""
from lib.fleet import FleetCase
from lib.main import main
from lib.network import enter, run
from lib.programs import wait_for


class Partitions(FleetCase):
    def setUp(self):
        super().setUp()
        self.workers = [self.start_worker(host) for host in self.hosts]

    def test_worker(self):
        with self.load():
            self.ride_out(self.network.cut_off("w1", "broker"), self.workers[0])
            self.outlast(self.network.cut_off("w1", "broker"), self.workers[0])
            # Its job has run elsewhere. Its own run ends too late, or is stopped when it is back.
            wait_for(lambda: self.json("stats")["stale_results"]
                     or "stopping job" in self.workers[0].log(), "a late result or a stop")

    def test_one_way(self):
        mute, deaf, _ = self.workers
        with self.load():
            self.outlast(self.network.cut(("w1", "broker")), mute)
            self.outlast(self.network.cut(("broker", "w2")), deaf)

    def test_deaf_client(self):
        """Its jobs arrive and no answer does: it sends them again, and they are done once."""
        connecting = self.network["client"].command(["ss", "-Hnt", "state", "syn-sent"])
        with self.load() as load:
            load.wait_through()
            with self.network.cut(("broker", "client")):
                wait_for(lambda: run(*connecting), "another connection of the client")
            load.wait_through()
            self.assertGreater(self.json("stats")["duplicate_submits"], 0)

    def test_broker(self):
        """Cut off from everybody but the console, which has to tell what becomes of the jobs."""
        with self.load():
            self.ride_out(self.network.cut_off("broker", "client", *self.hosts), *self.workers)
            self.outlast(self.network.cut_off("broker", "client", *self.hosts), *self.workers)

    def test_lossy_link(self):
        with self.load():
            with self.network.lossy("w1", 20):
                self.wait_work(*self.workers)
                self.wait_work(*self.workers)


if __name__ == "__main__":
    enter()
    main()
