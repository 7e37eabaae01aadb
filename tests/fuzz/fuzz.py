#!/usr/bin/env python3
"""Builds the fuzzers with clang and libFuzzer in build/fuzz, and runs one on each core.

What they learn is kept in build/fuzz/corpus/. A crash, a failed check, a leak, an input that takes
too long and too much memory are findings: the input is kept in build/fuzz/findings/, and the exit
status is 1.
"""
import argparse
import dataclasses
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import corpus

BUILD = corpus.ROOT / "build/fuzz"
NAMES = sorted(path.stem.removeprefix("fuzz_") for path in corpus.HERE.glob("fuzz_*.c"))
CONFIGURATION = ["-DCMAKE_C_COMPILER=clang", "-DMUSTER_SANITIZE=ON", "-DCMAKE_BUILD_TYPE=Fuzz",
                 "-DCMAKE_C_FLAGS_FUZZ=-O1 -g1 -fsanitize=fuzzer-no-link"]
LIMITS = ["-max_len=8192", "-timeout=10", "-malloc_limit_mb=256", "-rss_limit_mb=1024",
          "-entropic_scale_per_exec_time=1",  # slow inputs get fewer turns
          "-entropic_feature_frequency_threshold=4"]  # or counting takes half of the time
ROW = "{:<10} {:>8} {:>12} {:>7} {:>9}"


@dataclasses.dataclass
class Result:
    name: str
    seconds: float
    failed: bool
    log: Path

    def last_match(self, pattern: str) -> str:
        """Returns the last match of the pattern in the fuzzer's log, or ""."""
        found = re.findall(pattern, self.log.read_text(errors="replace"))
        return str(found[-1]) if found else ""


def program_path(name: str) -> Path:
    return BUILD / "tests" / f"fuzz_{name}"


def build_fuzzers(names: list[str]) -> None:
    commands = [["ninja", "-C", str(BUILD), *(program_path(name).name for name in names)]]
    if not (BUILD / "build.ninja").exists():
        commands.insert(0, ["cmake", "-S", str(corpus.ROOT), "-B", str(BUILD), "-G", "Ninja",
                            *CONFIGURATION])
    for command in commands:
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            sys.exit(f"{done.stdout}{done.stderr}fuzz: the build failed; it needs clang with "
                     "libFuzzer (Debian: clang and libclang-rt-dev)")


def run_fuzzer(name: str, seconds: int) -> Result:
    learned, findings = BUILD / "corpus" / name, BUILD / "findings"
    corpus.write_inputs_to_folder(name, learned)
    findings.mkdir(exist_ok=True)
    dictionary = BUILD / f"{name}.dict"
    corpus.write_dictionary(name, dictionary)
    command = [str(program_path(name)), *LIMITS, f"-max_total_time={seconds}", "-close_fd_mask=3",
               "-print_final_stats=1", f"-artifact_prefix={findings}/{name}-",
               f"-dict={dictionary}", str(learned)]
    log = BUILD / f"{name}.log"
    began = time.monotonic()
    with log.open("wb") as output:
        status = subprocess.run(command, stdout=output, stderr=output).returncode
    return Result(name, time.monotonic() - began, status != 0, log)


def print_result(result: Result) -> None:
    executions = int(result.last_match(r"number_of_executed_units: (\d+)") or 0)
    edges = int(result.last_match(r" cov: (\d+)") or 0)
    print(ROW.format(result.name, round(result.seconds), f"{executions:,}", f"{edges:,}",
                     int(result.failed)), flush=True)
    if not result.failed:
        return
    print("  " + (result.last_match(r"SUMMARY: (.*)") or "it ended without a summary"))
    print(f"  log:    {os.path.relpath(result.log)}")
    if kept := result.last_match(r"Test unit written to (.*)"):
        print(f"  replay: {os.path.relpath(program_path(result.name))} {os.path.relpath(kept)}")
        print(f"  When it is mended, add the input to tests/fuzz/corpus/{result.name}/.")


def parse_arguments() -> tuple[int, list[str]]:
    parser = argparse.ArgumentParser(prog="./run fuzz", description=__doc__,
                                     usage="%(prog)s [SECONDS] [NAME...]")
    parser.add_argument("words", nargs="*", metavar="SECONDS, NAME",
                        help=f"how long each fuzzer runs (60); which (all): {', '.join(NAMES)}")
    words = parser.parse_args().words
    seconds = int(words.pop(0)) if words and re.fullmatch("[1-9][0-9]{0,6}", words[0]) else 60
    for word in words:
        if word not in NAMES:
            parser.error(f"expected seconds from 1 to 9999999, then any of {', '.join(NAMES)}; "
                         f"not {word!r}")
    return seconds, list(dict.fromkeys(words)) or NAMES


def main() -> int:
    seconds, names = parse_arguments()
    print(f"Building in {os.path.relpath(BUILD)}", flush=True)
    build_fuzzers(names)
    print(ROW.format("fuzzer", "seconds", "executions", "edges", "findings"), flush=True)
    failed = False
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for result in pool.map(lambda name: run_fuzzer(name, seconds), names):
            print_result(result)
            failed |= result.failed
    return int(failed)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
