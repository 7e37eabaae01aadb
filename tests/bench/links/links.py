"""Measure workers behind slow and distant links, between network namespaces.

Exit status: 0 if every cell meets its target, 1 if one does not, 2 for wrong options, and 77 if
this machine does not allow namespaces."""
import argparse
import contextlib
import fnmatch
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from cells import CELLS, Cell, Result

HERE = pathlib.Path(__file__).resolve().parent
# When a cell ends, the kernel removes its processes and its network.
UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
           *(["--user", "--map-root-user"] if os.geteuid() else [])]
ROW = "{:26} {:>6} {:>8} {:>14} {:>9} {:>7} {:>11}  {}"


def absolute_path(text: str) -> pathlib.Path:
    return pathlib.Path(text).resolve()


def choose_cells(patterns: str) -> list[Cell]:
    names = [cell.name for cell in CELLS]
    chosen = []
    for pattern in patterns.split(","):
        if not (matches := fnmatch.filter(names, f"{pattern}*")):
            raise argparse.ArgumentTypeError(f"no cell matches {pattern}; --help lists the cells")
        chosen += matches
    return [cell for cell in CELLS if cell.name in chosen]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run bench --links", description=__doc__,
                                     epilog="cells: " + ", ".join(cell.name for cell in CELLS))
    parser.add_argument("--only", type=choose_cells, default=CELLS, metavar="NAME,...",
                        help="the cells whose names begin like this; * matches anything")
    parser.add_argument("--programs", type=absolute_path, metavar="DIR",
                        help="measure the build/bin of another checkout, and its libmuster.so")
    parser.add_argument("--congestion-control", default="cubic", metavar="NAME",
                        help="TCP's algorithm (cubic)")
    parser.add_argument("--data", type=absolute_path, default="build", metavar="DIR",
                        help="where to put the data, and the logs of cells that fail (build)")
    parser.add_argument("--build", type=absolute_path, default="build", help=argparse.SUPPRESS)
    parser.add_argument("--links", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.programs = options.programs or options.build / "bin"
    for path in (options.programs / "musterd", options.programs.parent / "libmuster.so",
                 options.data):
        if not path.exists():
            parser.error(f"{path} does not exist; check --programs and --data")
    return options


class Run:
    """The process that measures one cell."""

    def __init__(self, cell: Cell, options: argparse.Namespace) -> None:
        self.cell = cell
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"links-{cell.name}-", dir=options.data))
        self.failed = False
        command = [*UNSHARE, sys.executable, "-B", HERE / "measure.py", cell.name,
                   options.build / "bench/link_worker", self.folder, options.congestion_control]
        environment = {**os.environ, "MUSTER_BIN": str(options.programs),
                       "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin",
                       "PYTHONPATH": str(HERE.parents[1] / "e2e")}
        self.process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)

    def wait_until_started(self) -> None:
        self.process.stdout.readline()

    def finish(self) -> None:
        """Waits for the result, and prints its row."""
        output = self.process.stdout.read()
        if self.process.wait():
            self.failed = True
            print(f"{self.cell.name} could not be measured; see {self.folder}", flush=True)
        else:
            result = Result(**json.loads(output))
            self.failed = not result.meets_target(self.cell)
            print(ROW.format(self.cell.name, f"{result.share:.2f}", f"{result.jobs_per_s:.1f}",
                             f"{result.longest_pause_s:.1f} s", result.repeated, result.parked,
                             result.reconnects,
                             f"missed; see {self.folder}" if self.failed else "met"), flush=True)
        self.close()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder / "data" if self.failed else self.folder, ignore_errors=True)


def measure_together(cells: list[Cell], options: argparse.Namespace) -> bool:
    """Starts each cell once the previous one needs little CPU time. Returns whether all passed."""
    runs = []
    with contextlib.ExitStack() as stack:
        for cell in cells:
            runs.append(stack.enter_context(contextlib.closing(Run(cell, options))))
            runs[-1].wait_until_started()
        for run in runs:
            run.finish()
    return not any(run.failed for run in runs)


def main() -> int:
    options = parse_options()
    if subprocess.call([*UNSHARE, "true"]):
        print("skipped: this user may not create namespaces; run the benchmark as root")
        return 77
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    print(ROW.format("cell", "share", "jobs/s", "longest pause", "repeated", "parked", "reconnects",
                     "target"), flush=True)
    groups = [[cell for cell in options.only if not cell.runs_alone()]]
    groups += [[cell] for cell in options.only if cell.runs_alone()]
    passed = [measure_together(group, options) for group in groups]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
