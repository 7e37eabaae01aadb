"""Builds earlier releases from the git history, to test them together with the current programs."""
import fcntl
import functools
import os
import pathlib
import shutil
import subprocess
import sys

from lib.cluster import Cluster
from lib.programs import bin_folder

FIRST = "5a34b7d"
SECOND = "baa2499"  # the first with PostgreSQL and muster web
THIRD = "a71977c"  # the first with data.wal, muster alerts and the three libraries
FOURTH = "3d2612d"  # 0.2.0, the first with steps and signals
SOURCE = pathlib.Path(__file__).resolve().parents[3]


def run_checked(*command, **more):
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False, **more)
    if done.returncode:
        raise AssertionError(f"{command}: {done.returncode}\n{done.stdout.decode()[-3000:]}")
    return done.stdout


def unpack_commit_or_skip(commit, folder):
    archive = subprocess.run(["git", "-C", SOURCE, "archive", commit], capture_output=True,
                             check=False)
    if archive.returncode:
        print(f"skipped: the repository's history has no {commit}")
        sys.exit(77)
    run_checked("tar", "-xC", folder, input=archive.stdout)


@functools.lru_cache
def build_release(commit=FIRST, targets=("programs", "muster")):
    """Builds a release if needed, and returns the folder of its source. Its programs are in
    `build/bin` there."""
    folder = bin_folder().parent / "released" / commit
    build = folder / "build"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Several tests may need this build at once.
        if not build.exists():  # An interrupted unpacking is repeated too.
            unpack_commit_or_skip(commit, folder)
        if not (build / "build.ninja").exists():
            # Without optimization, the release builds in a third of the time.
            run_checked("cmake", "-S", folder, "-B", build, "-G", "Ninja",
                        "-DCMAKE_BUILD_TYPE=None", "-DMUSTER_TESTS=OFF")
        run_checked("ninja", "-C", build, f"-j{os.cpu_count()}", *targets)
    return folder


def copy_release_source(commit, folder, todays_libraries):
    """Copies a release's source to `folder`, so that its tests of the libraries can run there.
    Returns `folder`."""
    shutil.copytree(build_release(commit), folder, ignore=shutil.ignore_patterns("build"))
    borrowed = "client/sdk" if todays_libraries else "client/sdk/typescript/node_modules"
    shutil.rmtree(folder / borrowed, ignore_errors=True)
    (folder / borrowed).symlink_to(SOURCE / borrowed)
    return folder


class Mixed(Cluster):
    """A cluster of mixed versions: the programs named in `old` come from the release `commit`."""

    def __init__(self, commit=FIRST):
        super().__init__()
        self.commit, self.old = commit, frozenset()

    def placed(self, name, command):
        """Returns the command, with the release's binary if this program is to be an old one."""
        if name not in self.old:
            return command
        return [str(build_release(self.commit) / "build/bin" / os.path.basename(command[0])),
                *command[1:]]


if __name__ == "__main__":
    build_release(globals()[sys.argv[1]])
