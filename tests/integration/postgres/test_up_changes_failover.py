"""The record of what `muster up` has applied is in the database, for each shard."""
import signal

from lib.main import main
from lib.postgres_case import STANDBY, Shared
from lib.up import ANY_PORT
from lib.up_changes import ChangesCase


class Failover(ChangesCase, Shared):
    def test_another_host_continues_and_another_shard_does_not(self) -> None:
        self.cluster.environment["MUSTERD_STORE"] = self.cluster.settings["store"]
        paused = {"paused": {"concurrency": 5}}
        first = self.deploy(limits={"kinds": {**paused, "dropped": {"concurrency": 1}}})
        self.operate("limit set --kind=paused --concurrency=0")
        self.configure(limits={"kinds": paused})
        second = self.start_without_waiting("up", "--data=second", *ANY_PORT)
        second.wait_ready(STANDBY)
        first.signal(signal.SIGKILL)
        self.wait_ready(second)
        self.assertEqual(self.limits(), {"paused": {"concurrency": 0}})
        second.stop()

        self.start("up", "--data=third", *ANY_PORT, environment={"MUSTERD_SHARD": "1"})
        self.assertEqual(self.limits(), paused)


if __name__ == "__main__":
    main()
