#!/usr/bin/python3
"""Tests the tests: puts each defect of patches/ into a copy of the source, and says who notices.
Patches called sync-* go to the power cuts. The others go to the simulator: first to the oracle
alone, then, if that finds nothing, to the model."""
import argparse
import collections
import filecmp
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATCHES = {path.stem: path for path in sorted((ROOT / "tests/mutants/patches").glob("*.patch"))}
COPY = ROOT / "build/mutants"
BUILD = COPY / "build/proof"  # with the paths and flags of ./run simulate, for ccache
SEEDS = 500
CUTS = ["--cuts", "90", "--jobs", "1", "first-start", "steady", "backup"]
SECONDS = 300  # for one judge
SKIPPED = 77  # as an exit status, for ctest


class Error(Exception):
    """The experiment has failed, and says nothing about the mutant."""


class Catch(NamedTuple):
    judge: str
    seed: int
    rule: str


def run(*command: object, cwd: pathlib.Path = ROOT) -> subprocess.CompletedProcess[str]:
    # git must not take the copy for a folder of this repository.
    env = {**os.environ, "GIT_CEILING_DIRECTORIES": str(COPY.parent)}
    return subprocess.run([str(word) for word in command], cwd=cwd, env=env, text=True,
                          errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=None if command[0] == "cmake" else SECONDS, check=False)


def must(problem: str, *command: object, cwd: pathlib.Path = ROOT) -> str:
    """Returns the command's output, or raises Error with `problem` if the command fails."""
    done = run(*command, cwd=cwd)
    if done.returncode:
        raise Error(f"{problem}:\n{done.stdout[-2000:].rstrip()}")
    return done.stdout


def apply(name: str, *flags: str, cwd: pathlib.Path = COPY) -> None:
    must(f"{name} does not apply; make the same change to today's source, and save it with "
         "`git diff -U1` below the patch's first line", "git", "apply", *flags, PATCHES[name],
         cwd=cwd)


def copy_source() -> None:
    """Copies the source to COPY. Unchanged files are left alone, so that they are not compiled
    again."""
    listed = must("git cannot list the source", "git", "ls-files", "-z", "--cached", "--others",
                  "--exclude-standard")
    wanted = {COPY / name: ROOT / name for name in listed.split("\0") if (ROOT / name).is_file()}
    for path in list(COPY.rglob("*")):
        if path.is_file() and path not in wanted and BUILD not in path.parents:
            path.unlink()
    for path, original in wanted.items():
        if not path.exists() or not filecmp.cmp(original, path, shallow=False):
            path.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(original, path)
    must("the copy cannot be configured", "cmake", "-S", COPY, "-B", BUILD, "-G", "Ninja",
         "-DCMAKE_BUILD_TYPE=None", "-DCMAKE_C_FLAGS=-O2 -g1")


def build(*targets: str) -> None:
    must("it does not compile", "cmake", "--build", BUILD, "--target", *targets)


def simulate(seeds: int) -> Catch | None:
    build("simulate")
    for judge in "oracle", "model":
        done = run(BUILD / "tests/simulate", "--seeds", seeds, "--jobs", 1, "--judge", judge)
        if done.returncode == 0:
            continue
        found = re.search(r"^seed (\d+): ([a-z]+): (.*)", done.stdout, re.MULTILINE)
        if not found:
            how = signal.Signals(-done.returncode).name if done.returncode < 0 else "an error"
            raise Error(f"the simulator ends with {how}, and no verdict:\n{done.stdout[-2000:]}")
        return Catch(found[2], int(found[1]), found[3])
    return None


def cut_power() -> Catch | None:
    build("musterd", "record_files")
    done = run(sys.executable, ROOT / "tests/power/power_cuts.py", BUILD, *CUTS)
    if done.returncode == 0:
        return None
    found = re.search(r"^FAILED: scenario (\S+), seed (\d+), cut \d+: (.*)", done.stdout,
                      re.MULTILINE)
    if not found:
        raise Error(f"the power cuts end without a verdict:\n{done.stdout[-2000:]}")
    for folder in re.findall(r"--replay (\S+)", done.stdout):
        shutil.rmtree(folder)
    return Catch("power cuts", int(found[2]), f"{found[1]}: {found[3]}")


def is_sync(name: str) -> bool:
    return name.startswith("sync-")


def run_judges(sync: bool, seeds: int) -> Catch | None:
    return cut_power() if sync else simulate(seeds)


def try_mutant(name: str, seeds: int) -> Catch | None:
    apply(name)
    try:
        return run_judges(is_sync(name), seeds)
    finally:
        apply(name, "--reverse")


def try_all(names: list[str], seeds: int) -> Iterator[str]:
    """Prints a line for each mutant, and yields its judge, "survived" or "error"."""
    for name in names:
        try:
            catch = try_mutant(name, seeds)
        except (Error, subprocess.TimeoutExpired) as error:
            verdict, text = "error", f"ERROR       {error}"
        else:
            defect = PATCHES[name].read_text().partition("\n")[0]
            verdict, text = ((catch.judge, f"{catch.judge:11} seed {catch.seed:<4} {catch.rule}")
                             if catch else ("survived", f"SURVIVED    {defect}"))
        print(f"{name:31} {text}", flush=True)
        yield verdict


def run_mutants(names: list[str], seeds: int) -> bool:
    copy_source()
    for sync in sorted({is_sync(name) for name in names}):
        if catch := run_judges(sync, seeds):
            raise Error(f"the source fails without a mutant, at seed {catch.seed}: {catch.rule}")
    counts = collections.Counter(try_all(names, seeds))
    survived, errors = counts.pop("survived", 0), counts.pop("error", 0)
    judges = ", ".join(f"{judge} {count}" for judge, count in counts.most_common())
    print(f"{counts.total()} of {len(names)} caught ({judges or 'none'}), "
          f"{survived} survived, {errors} errors")
    return counts.total() == len(names)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="of a patch (default: all)")
    parser.add_argument("--seeds", default=str(SEEDS), metavar="COUNT",
                        help=f"for each judge, until a mutant has survived (default: {SEEDS})")
    parser.add_argument("--check", action="store_true", help="only check that the patches apply")
    options = parser.parse_intermixed_args()
    if not options.seeds.isdecimal() or int(options.seeds) == 0:
        parser.error(f"--seeds: expected a whole number from 1 on, not {options.seeds!r}")
    for name in set(options.names) - set(PATCHES):
        parser.error(f"no mutant is called {name!r}: expected one of {', '.join(PATCHES)}")
    return options


def main() -> int:
    options = parse_arguments()
    names = options.names or list(PATCHES)
    if not shutil.which("git"):
        print("skipped: git is needed to apply the patches; install it")
        return SKIPPED
    try:
        for name in names:
            apply(name, "--check", cwd=ROOT)
        return 0 if options.check or run_mutants(names, int(options.seeds)) else 1
    except (Error, subprocess.TimeoutExpired) as error:
        print(f"ERROR: {error}")
        return 1


if __name__ == "__main__":
    sys.exit(main())
