#!/usr/bin/env python3
"""./run coverage: which lines and branches of the core, the store and the wire the tests reach.

Exit status: 0 if each has 95 % of its lines and 90 % of its branches covered; 1 if not, or if the
build or a test fails; 2 for wrong options or a missing tool.
"""
import argparse
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
BUILD = TOP / "build/coverage"
UNSAVED = BUILD / "unsaved"  # see save_counts.c
PAGE = BUILD / "report/index.html"
PARTS = ("broker/core", "broker/store", "proto/wire")
LEAST_LINES, LEAST_BRANCHES = 95, 90
FILES_SHOWN = 12

# Of the tests with real processes, only those that reach something that the others do not.
INTEGRATION = ("backup", "bad_start", "batch_commands", "data_directory", "disk_full",
               "limit_messages", "pair", "postgres_away", "postgres_connections", "postgres_disk",
               "postgres_moves", "sql_inbox", "sql_schema", "sql_views", "pair_keys",
               "slow_storage", "hung_broker", "wrong_store",
               "salvage", "salvage_headless", "salvage_seeded", "delete", "queue_delete")
TESTS = "|".join((r"^core\.", r"^unit\.broker\.(core|store|run\.(in|out))\.",
                  r"^unit\.proto\.wire\.", r"^fuzz\.(files|store|wire)$",
                  rf"^integration\.({'|'.join(INTEGRATION)})$"))


@dataclasses.dataclass
class Share:
    covered: int = 0
    total: int = 0

    def percent(self) -> float:
        """Rounded down, so that a figure below a limit never looks as if it met it."""
        return 1000 * self.covered // self.total / 10 if self.total else 100.0

    def __str__(self) -> str:
        return f"{self.percent():5.1f} % {f'({self.covered}/{self.total})':>13}"


def try_command(*command: object, **environment: str) -> bool:
    """Runs the command, and returns whether it succeeded. If not, prints the end of its output."""
    done = subprocess.run([str(word) for word in command], cwd=TOP, text=True, errors="replace",
                          env={**os.environ, **environment}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    if done.returncode:
        print("\n".join(done.stdout.splitlines()[-30:]), file=sys.stderr)
    return done.returncode == 0


def configure() -> bool:
    return try_command("cmake", "-S", TOP, "-B", BUILD, "-G", "Ninja", "-DCMAKE_C_COMPILER=gcc",
                       "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0",
                       f"-DCMAKE_PROJECT_muster_INCLUDE={TOP}/tests/coverage/instrument.cmake")


def targets_needed_by_tests(tests: str) -> set[str]:
    """The programs that these tests need; none if no test matches."""
    listed = subprocess.check_output(["ctest", "--test-dir", BUILD, "-N", "-R", tests], text=True,
                                     stderr=subprocess.DEVNULL)
    targets = set()
    for kind, name in re.findall(r"Test +#\d+: (\w+)\.(\S+)", listed):
        by_kind = {"unit": [f"test_{name}"], "fuzz": [f"fuzz_{name}"],
                   "core": ["simulate" if name.startswith("simulate") else "core_trace"]}
        targets.update(by_kind.get(kind, ["programs", "hold_sync", "page_size", "record_files",
                                          "wall_clock"]))
    return targets


def delete_counts() -> None:
    for path in BUILD.rglob("*.gcda"):
        path.unlink()
    shutil.rmtree(UNSAVED, ignore_errors=True)


def run_tests(tests: str, jobs: int) -> bool:
    """Runs the matching tests, except the store's unit tests on PostgreSQL, which each start a
    server and add little coverage."""
    UNSAVED.mkdir(exist_ok=True)
    return try_command("ctest", "--test-dir", BUILD, "-R", tests, "-j", jobs, "--output-on-failure",
                       MUSTER_UNSAVED=str(UNSAVED), MUSTER_SKIP="*(postgresql)")


def write_gcovr_reports(summary: pathlib.Path) -> bool:
    PAGE.parent.mkdir(exist_ok=True)
    # If a broker is killed while one of its threads runs, gcov can derive a negative count for a
    # branch of that thread. gcovr leaves such a branch out only with this option.
    return try_command("gcovr", "--gcov-ignore-parse-errors", "--root", TOP,
                       *(f"--filter={part}/" for part in PARTS),
                       "--html-details", PAGE, "--json-summary", summary, BUILD)


def line_and_branch_shares(files: list[dict]) -> tuple[Share, Share]:
    lines, branches = (Share(sum(file[f"{what}_covered"] for file in files),
                             sum(file[f"{what}_total"] for file in files))
                       for what in ("line", "branch"))
    return lines, branches


def print_and_check_coverage(files: list[dict]) -> bool:
    """Prints the figures, and returns whether they are high enough."""
    enough = True
    print(f"{'':40} {'lines':>21} {'branches':>21}")
    for part in PARTS:
        lines, branches = line_and_branch_shares([file for file in files
                                                  if file["filename"].startswith(part)])
        good = (lines.total > 0 and lines.percent() >= LEAST_LINES
                and branches.percent() >= LEAST_BRANCHES)
        print(f"{part:40} {lines} {branches}{'' if good else '  too low'}")
        enough = enough and good
    print("\nmost branches not taken:")
    files.sort(key=lambda file: file["branch_covered"] - file["branch_total"])
    for file in files[:FILES_SHOWN]:
        print(f"{file['filename']:40}", *line_and_branch_shares([file]))
    lost = len(list(UNSAVED.iterdir()))
    if lost:
        print(f"\nbrokers that ended without saving their counts, which are missing above: {lost}")
    print(f"\nEach part needs {LEAST_LINES} % of lines and {LEAST_BRANCHES} % of branches. "
          f"The annotated source: {PAGE.relative_to(TOP)}")
    return enough


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run coverage", description=__doc__.split(": ", 1)[1])
    parser.add_argument("--add", metavar="REGEX", help=(
        "run only the ctest tests that match, and add to the counts of the last run; "
        "those of sources that have changed since are lost"))
    args = parser.parse_args()
    tests, jobs, summary = args.add or TESTS, os.cpu_count() or 1, BUILD / "summary.json"
    if not shutil.which("gcovr"):
        parser.error("gcovr is missing (Debian: gcovr)")
    if not configure():
        return 1
    targets = targets_needed_by_tests(tests)
    if not targets:
        parser.error(f"no test matches {tests}; expected a name such as unit.proto.wire.wire")
    print("building", flush=True)
    if not try_command("ninja", "-C", BUILD, *sorted(targets)):
        return 1
    if not args.add:
        delete_counts()
    print("running the tests", flush=True)
    passed = run_tests(tests, jobs)
    if not write_gcovr_reports(summary):
        return 1
    enough = print_and_check_coverage(json.loads(summary.read_text())["files"])
    return 0 if passed and enough else 1


if __name__ == "__main__":
    sys.exit(main())
