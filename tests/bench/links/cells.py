"""The cells of the benchmark: their workloads, and the figures that they must reach."""
import dataclasses
import itertools

SLOW_MBIT = 2
MEDIUM_MBIT = 20
FAST_MBIT = 200
SHARE_MIN = 0.8
PAUSE_MAX_SECONDS = 20
DISTANT_JOBS_PER_S_MIN = 100


@dataclasses.dataclass(frozen=True)
class Cell:
    name: str
    scenario: str  # steady, drop or distant
    mbit: int
    jobs: int
    workers: int = 1
    args_bytes: int = 0
    result_bytes: int = 0
    job_ms: int = 0
    round_trip: float = 0  # in seconds

    def runs_alone(self) -> bool:
        """Whether the CPU time of other cells would distort this one."""
        return self.mbit == FAST_MBIT and self.scenario != "drop"


@dataclasses.dataclass
class Result:
    share: float  # useful bytes, relative to the link's rate
    jobs_per_s: float
    longest_pause_s: float  # without a completion
    repeated: int
    parked: int
    reconnects: int

    def meets_target(self, cell: Cell) -> bool:
        reached = {"steady": self.share >= SHARE_MIN,
                   "drop": self.longest_pause_s <= PAUSE_MAX_SECONDS,
                   "distant": self.jobs_per_s >= DISTANT_JOBS_PER_S_MIN}
        # After a drop, the router's queue acts as a stall, which may outlast a lease.
        may_repeat = cell.scenario == "drop"
        return reached[cell.scenario] and not self.parked and (may_repeat or not self.repeated)


def combine(scenario: str, mbit: int, megabytes: int) -> list[Cell]:
    """Returns a cell with this much work for each direction, size and number of workers."""
    prefix = f"{mbit}mbit" if scenario == "steady" else scenario
    return [Cell(f"{prefix}-{payload}-{kb}kb-{workers}w", scenario, mbit,
                 jobs=megabytes * 1000 // kb, workers=workers,
                 args_bytes=kb * 1000 if payload == "args" else 0,
                 result_bytes=kb * 1000 if payload == "results" else 0)
            for payload, kb, workers in itertools.product(("args", "results"), (10, 250), (1, 20))]


# In the order in which they start.
CELLS = [*combine("steady", SLOW_MBIT, megabytes=25),
         *combine("drop", FAST_MBIT, megabytes=200),
         *combine("steady", MEDIUM_MBIT, megabytes=75),
         *combine("steady", FAST_MBIT, megabytes=250),
         Cell("distant", "distant", FAST_MBIT, jobs=1500, job_ms=20, round_trip=0.15)]
