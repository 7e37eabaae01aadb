"""The kill tests of limits and batches, where a standby takes over from each killed broker."""
from lib.batch_kills import BatchKills
from lib.cluster import READY
from lib.limit_kills import LimitKills
from lib.main import main
from lib.postgres_case import Shared


class ByStandby:
    def replace_broker(self):
        standby = self.start_standby(f"standby{self.cluster.started}")
        self.cluster.broker.kill()
        standby.wait_ready(READY)
        self.cluster.broker = standby


class Limits(ByStandby, LimitKills, Shared):
    pass


class Batches(ByStandby, BatchKills, Shared):
    pass


if __name__ == "__main__":
    main()
