"""The programs of the releases, built from the repository's history, to test them with today's."""
import fcntl
import functools
import os
import pathlib
import subprocess
import sys

from lib.programs import bin_folder

FIRST = "5a34b7d"
SECOND = "baa2499"  # the first with PostgreSQL and muster web
SOURCE = pathlib.Path(__file__).resolve().parents[3]


def call(*command, **more):
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False, **more)
    if done.returncode:
        raise AssertionError(f"{command}: {done.returncode}\n{done.stdout.decode()[-3000:]}")
    return done.stdout


def unpack(commit, folder):
    archive = subprocess.run(["git", "-C", SOURCE, "archive", commit], capture_output=True,
                             check=False)
    if archive.returncode:
        print(f"skipped: the repository's history has no {commit}")
        sys.exit(77)
    call("tar", "-xC", folder, input=archive.stdout)


@functools.lru_cache
def released(commit=FIRST, targets=("programs", "muster")):
    """Returns the folder of its source; the programs are in `build/bin`."""
    folder = bin_folder().parent / "released" / commit
    build = folder / "build"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests may want it at once
        if not build.exists():  # also after an interrupted unpacking
            unpack(commit, folder)
        # Without optimization it builds in a third of the time.
        call("cmake", "-S", folder, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=None",
             "-DMUSTER_TESTS=OFF")
        call("ninja", "-C", build, f"-j{os.cpu_count()}", *targets)
    return folder
