"""The throughput of one build of the programs as a share of another's, in interleaved rounds.

    python3 tests/bench/builds.py build/release/x86_64/bin build/bin
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
WORKLOADS = {"plain": ["--jobs=1000000"], "--single": ["--jobs=200000", "--single"],
             "--curve": ["--jobs=1000000", "--curve"], "--exec": []}


def measure_jobs_per_s(programs: pathlib.Path, workload: str) -> float:
    if workload == "--exec":
        report = subprocess.check_output(
            [sys.executable, "-B", HERE / "bench.py", "--build", programs.parent, "--rounds=1",
             "--only=exec-direct", "--json"], stderr=subprocess.DEVNULL)
        return float(json.loads(report)["results"][0]["jobs_per_s"]["median"])
    report = subprocess.check_output([programs / "muster", "bench", "--json", *WORKLOADS[workload]])
    return float(json.loads(report)["jobs_per_s"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n\n")[0])
    parser.add_argument("programs", nargs=2, type=pathlib.Path, metavar="DIR")
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    for workload in WORKLOADS:
        shares = []
        for number in range(options.rounds):
            order = options.programs[::-1] if number % 2 else options.programs
            rates = {programs: measure_jobs_per_s(programs, workload) for programs in order}
            shares.append(rates[options.programs[0]] / rates[options.programs[1]])
        print(f"{workload:9} {statistics.median(shares):.2f}  ({min(shares):.2f} to "
              f"{max(shares):.2f})", flush=True)


if __name__ == "__main__":
    main()
