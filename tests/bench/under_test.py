"""The build that a test of the benchmark gets as its argument, and the command that measures it."""
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else pathlib.Path("build")
DEADLINE_S = 100  # generous: the disk may be busy


def bench(*options, data):
    return [sys.executable, "-B", str(HERE / "bench.py"), "--build", str(BUILD),
            "--data", str(data), *options]
