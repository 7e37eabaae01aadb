"""The kills of broker/test_limit_kills.py, where a standby takes over from each killed broker."""
from broker.test_limit_kills import LimitKills
from test_postgres import Shared

from lib.cluster import READY
from lib.main import main


class OnPostgres(LimitKills, Shared):
    def replace_broker(self):
        standby = self.stand_by(f"standby{self.cluster.started}")
        self.cluster.broker.kill()
        standby.wait_ready(READY)
        self.cluster.broker = standby


if __name__ == "__main__":
    main()
