"""./run bench --cloud: a server with a network disk, in another zone than its application."""
import contextlib
import os
import pathlib
import statistics
import sys
from collections.abc import Iterator

import servers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from lib.programs import preloaded, wait_for  # noqa: E402

SYNC_US = 2000
ROUND_TRIP_US = 700


class Cloud(contextlib.ExitStack):
    """The disk and the network of one run, and the times that they really take."""

    def __init__(self, build: pathlib.Path) -> None:
        super().__init__()
        self.build = build
        self.relay_pid = 0
        self.syncs_us: list[int] = []
        self.round_trips_us: list[int] = []
        self._sync_log = self._make_log()
        self._relay_log = self._make_log()

    def _make_log(self) -> pathlib.Path:
        """Returns a file in memory, since one on the disk would add to the work of a sync."""
        descriptor = os.memfd_create("log")
        self.callback(os.close, descriptor)
        return pathlib.Path(f"/proc/{os.getpid()}/fd/{descriptor}")

    def slow_disk(self, environment: dict[str, str]) -> dict[str, str]:
        """Adds the slow disk to a server's environment."""
        settings = environment | {"SLOW_SYNC_US": str(SYNC_US),
                                  "SLOW_SYNC_LOG": str(self._sync_log)}
        return preloaded(str(self.build / "tests/libslow_sync.so"), **settings)

    def connect(self, *ports: int) -> list[int]:
        """Starts the network, and returns the ports at which the application reaches these."""
        command = [self.build / "bench/delay_relay", str(ROUND_TRIP_US // 2), *map(str, ports)]
        with self._relay_log.open("a") as log:
            relay = servers.start(command, log)
        self.callback(servers.stop, relay)
        self.relay_pid = relay.pid
        # A real network does not wait for a free processor. Not every user may arrange that.
        with contextlib.suppress(PermissionError):
            os.sched_setscheduler(relay.pid, os.SCHED_FIFO, os.sched_param(1))
        _, *relayed = wait_for(self._relay_log.read_text, "the relay listens").split()
        return list(map(int, relayed))

    @contextlib.contextmanager
    def measuring(self) -> Iterator[None]:
        os.truncate(self._sync_log, 0)
        os.truncate(self._relay_log, 0)
        yield
        self.syncs_us = list(map(int, self._sync_log.read_text().split()))
        self.round_trips_us = [2 * int(delay) for delay in self._relay_log.read_text().split()]

    def achieved(self, jobs: int) -> dict[str, float]:
        figures = {"syncs_per_job": len(self.syncs_us) / jobs}
        for name, times in ("sync", self.syncs_us), ("round_trip", self.round_trips_us):
            if times:
                figures[f"{name}_us"] = statistics.median(times)
                figures[f"{name}_mean_us"] = statistics.mean(times)
        return figures
