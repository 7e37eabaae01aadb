"""A pair under load goes through random stalls of disks and links. No acknowledged job is lost or
started twice, and the standby takes over when it should, and only then.

By default, there is one short stall for each cause. MUSTER_STALLS sets a number of stalls of up to
40 s instead, and MUSTER_SEED repeats the random choices of an earlier run."""
import dataclasses
import itertools
import math
import os
import random
import time
from collections.abc import Callable, Iterator

from lib.kills import choose_seed
from lib.relay import Link
from lib.stalls import (HANG_S, LEASE_S, TAKEOVER_S, DiskCalls, Host, StallCase, main_side_by_side,
                        stalled)

STALLS = int(os.environ.get("MUSTER_STALLS") or 0)
LONGEST_S = 40 if STALLS else 6


@dataclasses.dataclass
class Cause:
    name: str
    parts: Callable[[Host, Host], list[DiskCalls | Link]]  # given the active host and the standby's
    takeover_allowed_s: float = math.inf  # from this length on
    takeover_required_s: float = math.inf


@dataclasses.dataclass
class Stall:
    cause: Cause
    seconds: float
    takeovers_during: int
    takeovers: int  # including those during the recovery
    restarts: int

    def fault(self) -> str:
        if self.takeovers > (1 if self.seconds >= self.cause.takeover_allowed_s else 0):
            return "needless takeover"
        if self.seconds >= self.cause.takeover_required_s and not self.takeovers_during:
            return "missing takeover"
        if self.restarts and not self.takeovers:
            return "needless exit"
        return ""

    def __str__(self) -> str:
        return (f"{self.cause.name}, {self.seconds:.1f} s: takeovers={self.takeovers}"
                f" restarts={self.restarts} {self.fault()}")


def print_summary(causes: list[Cause], stalls: list[Stall]) -> None:
    print(f"{'cause':24} stalls takeovers  seconds (* with a takeover)")
    for cause in causes:
        own = sorted((one for one in stalls if one.cause is cause), key=lambda one: one.seconds)
        lengths = " ".join(f"{one.seconds:.1f}{'*' * one.takeovers}" for one in own)
        print(f"{cause.name:24} {len(own):6} {sum(one.takeovers for one in own):9}  {lengths}")


def shuffled_rounds(causes: list[Cause], chance: random.Random) -> Iterator[Cause]:
    while True:
        yield from chance.sample(causes, len(causes))


class OneServer(StallCase):
    def list_causes(self) -> list[Cause]:
        return [
            Cause("database's syncs", lambda *_: [self.database_disk.syncs]),
            Cause("database's writes", lambda *_: [self.database_disk.writes]),
            Cause("both links", lambda active, standby: [active.link, standby.link]),
            Cause("active broker's link", lambda active, _: [active.link], LEASE_S, 10),
            Cause("standby's link", lambda _, standby: [standby.link]),
            Cause("active broker's disk", lambda active, _: [active.disk.writes, active.disk.syncs],
                  HANG_S - 1, TAKEOVER_S),
            Cause("standby's disk", lambda _, standby: [standby.disk.writes, standby.disk.syncs])]

    def count_broker_starts(self) -> int:
        return sum(len(host.runs) for host in self.hosts)

    def stall_and_recover(self, cause: Cause, seconds: float) -> Stall:
        active = self.active_host()
        standby = self.second if active is self.first else self.first
        takeovers = self.count_takeovers()
        starts = self.count_broker_starts()
        began = time.monotonic()
        with stalled(*cause.parts(active, standby)):
            self.supervise_for(seconds)
            during = self.count_takeovers() - takeovers
        lasted = time.monotonic() - began
        self.supervise_until_recovered()
        return Stall(cause, lasted, during, self.count_takeovers() - takeovers,
                     self.count_broker_starts() - starts)

    def test_random_stalls(self) -> None:
        chance = random.Random(choose_seed())
        self.start_pair()
        self.start_load()
        causes = self.list_causes()
        stalls = []
        for cause in itertools.islice(shuffled_rounds(causes, chance), STALLS or len(causes)):
            print(time.strftime("%T", time.gmtime()), end=" ", flush=True)
            stalls.append(self.stall_and_recover(cause, chance.uniform(1, LONGEST_S)))
            print(stalls[-1], flush=True)
        print_summary(causes, stalls)
        self.assert_each_job_ran_once()
        print(f"each of {len(self.load.acknowledged)} acknowledged jobs ran once", flush=True)
        self.assertEqual([str(stall) for stall in stalls if stall.fault()], [])


class SynchronousReplica(OneServer):
    def setUp(self) -> None:
        super().setUp()
        self.add_synchronous_replica()

    def list_causes(self) -> list[Cause]:
        return [*super().list_causes(),
                Cause("replica's syncs", lambda *_: [self.replica_disk.syncs])]


if __name__ == "__main__":
    main_side_by_side()
