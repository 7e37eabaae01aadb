"""The data that each release has stored, as archives in tests/samples, and the base classes for the
tests that open them. tests/samples/write.py writes the archives."""
import json
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
from collections.abc import Callable
from typing import Any, NamedTuple

from lib.cluster import Cluster
from lib.postgres import BINARIES, Postgres
from lib.postgres_case import FromSql
from lib.programs import preload_library, preloaded
from lib.wall_clock import Clock

# Oldest first, with the store formats that each has a sample of. Since a71977c, the killed store
# has format 6.
RELEASES = {
    "5a34b7d": [2],
    "baa2499": [3, 4],
    "a71977c": [5],
    "3d2612d": [7, 8, 9],  # 0.2.0
    "322c9a1": [10],  # 0.3.0
    "a65423a": [10],  # 0.4.0
    "ba36498": [10],  # 0.5.0
    "80aee6c": [10],  # 0.6.0
}
# Each kind of sample, and the first release that has such data.
KINDS = {"store": "5a34b7d", "postgres": "baa2499", "history": "baa2499", "alerts": "a71977c",
         "import": "a71977c", "spool": "322c9a1", "sidekiq": "322c9a1", "celery": "322c9a1",
         "bullmq": "322c9a1"}
FOLDER = pathlib.Path(__file__).resolve().parents[2] / "samples"
# The programs' clock shows these times, so the samples never age. A test that depended on the real
# date would fail at once, because that is years later.
WRITTEN_AT = 1_579_089_600  # 2020-01-15T12:00:00Z
OPENED_AT = WRITTEN_AT + 600


class Sample(NamedTuple):
    kind: str
    commit: str
    format: int

    @property
    def name(self) -> str:
        return f"{self.kind}-{self.format}" if self.kind == "store" else self.kind

    @property
    def path(self) -> pathlib.Path:
        return FOLDER / self.commit / f"{self.name}.tar.xz"

    def is_since(self, commit: str) -> bool:
        return list(RELEASES).index(self.commit) >= list(RELEASES).index(commit)

    def read_text(self, name: str) -> str:
        with tarfile.open(self.path) as archive:
            return archive.extractfile(name).read().decode()

    def read_dump(self) -> str:
        """After 0.6.0, a dump that follows a kill has to be adopted, or brokers refuse it."""
        adopt = "SELECT muster.take_over(shard) FROM muster.shard;\n" if self.format >= 11 else ""
        return self.read_text("dump.sql") + adopt

    def unpack(self, folder: pathlib.Path) -> None:
        if sys.byteorder != "little" or sys.maxsize < 2**32:
            raise unittest.SkipTest("the samples are from a 64-bit, little-endian processor")
        shutil.unpack_archive(self.path, folder)


def samples_of(kind: str) -> list[Sample]:
    samples = [Sample(kind, commit, number) for commit, formats in RELEASES.items()
               for number in (formats if kind == "store" else formats[-1:])]
    return [sample for sample in samples if sample.is_since(KINDS[kind])]


class for_each_sample:
    """Decorates a method check_X, and adds a test for each sample of this kind that calls it."""

    def __init__(self, kind: str, where: Callable[[Sample], bool] = bool) -> None:
        self.samples = list(filter(where, samples_of(kind)))
        assert self.samples, f"no sample of {kind} fits"

    def __call__(self, check: Callable[[Any], None]) -> "for_each_sample":
        self.check = check
        return self

    def __set_name__(self, case: type, name: str) -> None:
        for sample in self.samples:
            def test(instance: Any) -> None:
                self.check(instance)
            test.sample = sample
            setattr(case, f"test_{name.removeprefix('check_')}_{sample.commit}_{sample.format}",
                    test)


def sample_of_test(case: unittest.TestCase) -> Sample:
    return getattr(case, case._testMethodName).sample


class InThePast:
    """A mixin for a Case, whose programs' clock starts at `now`."""

    now = OPENED_AT
    maxDiff = None

    def make_cluster(self) -> Cluster:
        cluster = super().make_cluster()
        self.clock = Clock(cluster.folder / "clock", self.now)
        cluster.environment.update(self.clock.environment())
        cluster.settings["disk-reserve"] = "1MiB"
        return cluster


class WithSample(InThePast):
    """Starts each test of for_each_sample() with the files of `sample` in the cluster's folder, and
    the release's `answers`."""

    def make_cluster(self) -> Cluster:
        cluster = super().make_cluster()
        self.sample = sample_of_test(self)
        self.sample.unpack(cluster.folder)
        self.answers = json.loads((cluster.folder / "answers.json").read_text())
        return cluster


class DatabaseInThePast(InThePast, FromSql):
    """PostgreSQL has that clock too, because it dates the rows of the inbox."""

    @classmethod
    def setUpClass(cls) -> None:
        folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-clock-"))
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.database_clock = Clock(folder / "clock", cls.now)
        library = shutil.copy(preload_library("wall_clock"), folder)
        for path in folder, *folder.iterdir():
            path.chmod(0o755)  # The server may run as another user.
        cls.postgres = Postgres(environment=preloaded(library, WALL_CLOCK=str(folder / "clock")))
        cls.addClassCleanup(cls.postgres.close)

    def setUp(self) -> None:
        self.database_clock.set(self.now)
        super().setUp()


def restore_dump(dump: str, address: str) -> None:
    subprocess.run([f"{BINARIES}/psql", "-Xq", "-v", "ON_ERROR_STOP=1", address], input=dump,
                   text=True, check=True, stdout=subprocess.DEVNULL)
