"""Gives schedules a past, by moving the clock of all programs and running a scheduler briefly."""
import time

from lib import ledger
from lib.cluster import Cluster
from lib.programs import wait_for
from lib.wall_clock import Clock
from lib.web import WebCase

HOUR, DAY = 3600, 86400
MONDAY = 1894579200  # 2030-01-14T00:00:00Z


def iso(unix_s: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(unix_s))


class PastCase(WebCase):
    """The clock begins a quarter of an hour after MONDAY, and no scheduler runs."""

    def make_cluster(self) -> Cluster:
        cluster = super().make_cluster()
        self.clock = Clock(cluster.folder / "clock", MONDAY + HOUR // 4)
        cluster.environment.update(self.clock.environment())
        return cluster

    def put(self, name: str, *words: str, kind: str = "good") -> None:
        self.muster("schedule", "put", name, "--kind", kind, *words)

    def run_scheduler_at(self, unix_s: int) -> None:
        """Moves the clock, lets a scheduler judge all that is due, and waits for the runs."""
        self.clock.set(unix_s)
        scheduler = ledger.start_scheduler(self.cluster, "scheduler")
        wait_for(lambda: not any(one["owed_since"] or one["runs"]
                                 for one in self.get("/v1/schedules")), "all runs have ended")
        scheduler.stop()

    def reasons_by_time(self, name: str) -> dict[str, str]:
        runs = self.get(f"/v1/schedules/{name}/runs")["runs"]
        return {run["nominal_time"].replace(".000Z", "Z"): run["reason"] for run in runs}
