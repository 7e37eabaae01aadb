#!/usr/bin/python3
"""Records a real broker's writes and syncs, builds files that a power cut can leave of them, and
checks that a broker on these files has all that was acknowledged. Stops at the first failure."""
import argparse
import collections
import concurrent.futures
import fnmatch
import itertools
import multiprocessing
import os
import pathlib
import pickle
import random
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import disk  # noqa: E402
from judge import Cut, Judge  # noqa: E402
from promises import Broken  # noqa: E402
from scenarios import SCENARIOS  # noqa: E402
from session import Past, Session  # noqa: E402

CUTS_PER_RECORDING = 100
DRAWS_PER_CUT = 5  # a short recording may not have enough distinct images
MEMORY = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
FAILURES = (Broken, AssertionError, subprocess.TimeoutExpired)  # the latter two: no answer
failed = multiprocessing.Event()


def record_scenario(scenario: str, seed: int) -> Past:
    with tempfile.TemporaryDirectory(prefix="muster-power-", dir=MEMORY) as folder:
        session = Session(pathlib.Path(folder), random.Random(f"{scenario} {seed}"))
        SCENARIOS[scenario](session)
        return session.finish_recording()


def find_failing_cut(past: Past, seed: int, count: int, images: set[int]) -> tuple[Cut, str] | None:
    """Checks cuts until `images` has `count` digests."""
    checked: dict[int, int] = {}  # by digest: the highest demands
    with tempfile.TemporaryDirectory(prefix="muster-power-", dir=MEMORY) as folder:
        judge = Judge(pathlib.Path(folder))
        for number in range(count * DRAWS_PER_CUT):
            if len(images) >= count or failed.is_set():
                break
            cut = Cut(past, seed, number)
            digest = cut.digest()
            if checked.get(digest, -1) >= cut.promise_count():
                continue
            try:
                judge.check_promises_kept(cut)
            except FAILURES as error:
                return cut, str(error)
            checked[digest] = cut.promise_count()
            images.add(digest)
    return None


def save_cut(cut: Cut) -> pathlib.Path:
    """Saves a failed cut for --replay, and returns its folder. The seed is not enough, since two
    recordings of one seed differ in their timing."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-power-cut-"))
    (folder / "cut.pickle").write_bytes(pickle.dumps(cut))
    disk.write_image(cut.image(), folder / "disk")
    return folder


def record_and_check_cuts(scenario: str, seed: int, count: int, build: pathlib.Path) -> set[int]:
    """Returns the digests of the images that were checked."""
    images: set[int] = set()
    try:
        past = record_scenario(scenario, seed)
    except FAILURES as error:
        raise Broken(f"scenario {scenario}, seed {seed}, while recording: {error}\n"
                     f"  again: {sys.argv[0]} {build} --seed {seed} {scenario}") from error
    if failure := find_failing_cut(past, seed, count, images):
        cut, why = failure
        folder = save_cut(cut)
        raise Broken(f"scenario {scenario}, seed {seed}, cut {cut.number}: {why}\n"
                     f"  the files as the cut left them: {folder / 'disk'}\n"
                     f"  replay: {sys.argv[0]} {build} --replay {folder}")
    return images


def scenario_seed_pairs(options: argparse.Namespace) -> Iterator[tuple[str, int]]:
    for seed in itertools.count(options.seed):
        yield from ((scenario, seed) for scenario in options.scenarios)


def run_cuts(options: argparse.Namespace) -> None:
    began, todo = time.monotonic(), scenario_seed_pairs(options)
    share = min(CUTS_PER_RECORDING, -(-options.cuts // len(options.scenarios)))
    wanted = max(options.cuts, share * len(options.scenarios))  # so that each gets its turn
    images: set[int] = set()
    counts: collections.Counter[str] = collections.Counter()
    running: dict[concurrent.futures.Future[set[int]], str] = {}
    with concurrent.futures.ProcessPoolExecutor(options.jobs,
                                                multiprocessing.get_context("fork")) as pool:
        try:
            while len(images) < wanted or running:
                if len(running) < options.jobs and len(images) + share * len(running) < wanted:
                    scenario, seed = next(todo)
                    running[pool.submit(record_and_check_cuts, scenario, seed, share,
                                        options.build)] = scenario
                    continue
                done = next(concurrent.futures.as_completed(running))
                counts[running.pop(done)] += len(done.result() - images)
                images |= done.result()
        finally:
            failed.set()
    for scenario, count in counts.items():
        print(f"{scenario:16} {count:6}")
    print(f"{len(images)} power cuts with distinct files in {time.monotonic() - began:.0f} s: "
          "nothing acknowledged was lost")


def check_syncs_are_needed(options: argparse.Namespace) -> None:
    """Tests the test: without any one sort of sync that makes something safe, a cut must fail."""
    for scenario in options.scenarios:
        past = record_scenario(scenario, options.seed)
        syncs = past.recording.syncs
        sorts = {sync.sort for sync in syncs if sync.moment >= past.begin
                 and any(change.safe_from == sync.moment for change in sync.covered)}
        if not sorts:
            raise Broken(f"scenario {scenario}, seed {options.seed}: no sync was recorded")
        for sort in sorted(sorts):
            past.recording.mark_safe_changes([sync for sync in syncs
                                              if sync.sort != sort or sync.moment < past.begin])
            failure = find_failing_cut(past, options.seed, options.cuts, set())
            if not failure:
                raise Broken(f"scenario {scenario}, seed {options.seed}: no cut fails without "
                             f"{sort}; either they are needless, or the test is blind")
            print(f"{scenario} without {sort}: cut {failure[0].number}: {failure[1]:.100}")


def replay_saved_cut(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="muster-power-", dir=MEMORY) as folder:
        Judge(pathlib.Path(folder)).check_promises_kept(pickle.loads(options.replay.read_bytes()))
    print("nothing acknowledged was lost")


def parse_positive_int(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a whole number from 1 on, not {text!r}")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, metavar="BUILD_FOLDER",
                        help="where the targets musterd and record_files are built")
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO",
                        help=f"{', '.join(SCENARIOS)}, or a pattern with * (default: all)")
    parser.add_argument("--cuts", type=parse_positive_int, default=1000, metavar="COUNT",
                        help="check at least this many distinct images (default: 1000)")
    parser.add_argument("--seed", type=parse_positive_int, default=1, metavar="N",
                        help="of the first recording of each scenario (default: 1)")
    parser.add_argument("--jobs", type=parse_positive_int, default=len(os.sched_getaffinity(0)),
                        metavar="J", help="processes (default: one for each core)")
    parser.add_argument("--drop-syncs", action="store_true",
                        help="take each sort of sync out of a recording, and expect a failure")
    parser.add_argument("--replay", type=lambda text: pathlib.Path(text, "cut.pickle"),
                        metavar="FOLDER", help="check the cut that a failure has kept there")
    options = parser.parse_intermixed_args()
    for pattern in options.scenarios:
        if not fnmatch.filter(SCENARIOS, pattern):
            parser.error(f"no scenario is called {pattern!r}: expected one of "
                         f"{', '.join(SCENARIOS)}")
    options.scenarios = [name for pattern in options.scenarios or ["*"]
                         for name in fnmatch.filter(SCENARIOS, pattern)]
    for path in "bin/musterd", "tests/librecord_files.so":
        if not (options.build / path).is_file():
            parser.error(f"expected a build folder, but {options.build} has no {path}")
    if options.replay and not options.replay.is_file():
        parser.error(f"expected the folder that a failure has named: there is no {options.replay}")
    return options


def main() -> int:
    options = parse_options()
    os.environ["MUSTER_BIN"] = str(options.build.resolve() / "bin")
    try:
        (replay_saved_cut if options.replay else check_syncs_are_needed if options.drop_syncs
         else run_cuts)(options)
    except unittest.SkipTest as reason:
        print(f"skipped: {reason}")
        return 77
    except FAILURES as error:
        print(f"FAILED: {error}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
