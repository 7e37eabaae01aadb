"""Clients and workers say when a broker is too old for them, and wait for its upgrade."""
from lib import wire
from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import wait_for
from lib.schedule_broker import ScheduleBroker

ADVICE = "the broker is older than this program; upgrade the brokers first"


class OldBroker(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.broker = ScheduleBroker()
        self.addCleanup(self.broker.close)
        self.broker.capabilities = wire.BROKER_CAPABILITIES >> 1
        self.cluster.endpoints = dict.fromkeys(self.cluster.endpoints, self.broker.endpoint)

    def test_commands(self):
        for words in ["submit", "work"], ["list"], ["pause", "default"]:
            self.muster_soon(ADVICE, *words, status=4)

    def assert_waits_for_upgrade(self, program, ready):
        wait_for(lambda: ADVICE in program.log() and len(self.broker.hellos) >= 3, program.log)
        self.broker.capabilities = wire.BROKER_CAPABILITIES
        program.wait_ready(ready)
        self.assertEqual(program.log().count(ADVICE), 1)
        version = self.muster("--version").out.split()[1]
        self.assertEqual({hello.fields["version"] for hello in self.broker.hellos}, {version})

    def test_scheduler(self):
        scheduler = self.cluster.start_muster("scheduler", "scheduler")
        self.assert_waits_for_upgrade(scheduler, r"^muster scheduler: ready")

    def test_worker(self):
        worker = self.cluster.start_worker(kinds={"work": "true"}, wait=False)
        self.assert_waits_for_upgrade(worker, WORKER_READY)


if __name__ == "__main__":
    main()
