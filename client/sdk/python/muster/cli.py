"""The package's `muster` command.

It runs dev, up and work for Python modules, and passes all else to the compiled program.
"""
import itertools
import os
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

_BUNDLE = Path(__file__).parent / "_programs"
_WATCH_PAUSE = 0.3  # seconds
_RESTART_PAUSE = 5
_USAGE = """\
With Python modules that define jobs, such as app.jobs:
  muster dev MODULE... [options]     run everything, and reload the jobs when a file is saved
  muster up MODULE... [options]      run everything as one service
  muster work MODULE... [options]    run only a worker, with the options of muster-worker
With Celery:
  muster celery move --from URL      move waiting tasks from Redis, or back with --to
"""


def main() -> NoReturn:
    command, *words = sys.argv[1:] or ["help"]
    if command == "celery":
        try:
            from .celery._move import main as move_tasks
        except ImportError as error:
            sys.exit(f"muster: {error}; run this command in your application's environment, "
                     "with the celery and redis packages installed")
        sys.exit(move_tasks(words))
    modules = list(itertools.takewhile(lambda word: not word.startswith("-"), words))
    if command in ("dev", "up", "work") and modules:
        # With -B, no bytecode is cached: it can be stale if a file is saved twice in a second.
        python = [sys.executable, "-uB" if command == "dev" else "-u"]
        exec_muster_with_app(command, words[len(modules):], [*python, "-m", "muster", *modules])
    if (command, words) in (("help", []), ("--help", [])) or (
            command in ("dev", "up", "work") and "--help" in words):
        print(_USAGE, flush=True)
    elif command == "work":
        sys.exit("muster: the first argument must be the module that defines your jobs; usage: "
                 "muster work MODULE [options]")
    if command == "work":
        _exec_program("muster-worker", words)
    _exec_program("muster", sys.argv[1:])


def exec_muster_with_app(command: str, options: Sequence[str], app: Sequence[str]) -> NoReturn:
    """Replaces this process with `muster work`, `dev` or `up`.

    `app` is the command that calls muster.work().
    """
    if command == "dev" and os.environ.get("MUSTER_CHANNEL", "").startswith("tcp://"):
        if options:
            sys.exit(f"muster: {options[0]} cannot be used when MUSTER_CHANNEL is set; "
                     "pass it to the server instead")
        _run_handlers_with_reload(app)
    if command == "work":
        _exec_program("muster-worker", [*options, "--app", f"exec {shlex.join(app)}"])
    _exec_program("muster", [command, *options, "--", *app])


def _is_elf_executable(path: Path) -> bool:
    """Whether the file is an ELF executable. This script is on PATH too, under the same name."""
    with suppress(OSError), path.open("rb") as file:
        return file.read(4) == b"\x7fELF" and os.access(path, os.X_OK)
    return False


def find_program(name: str) -> str:
    """Returns the path of one of muster's compiled programs, or exits with a message."""
    chosen = os.environ.get("MUSTER_BIN")
    folders = [chosen] if chosen else [str(_BUNDLE / "bin"), *os.get_exec_path()]
    path = next(filter(_is_elf_executable, (Path(folder, name) for folder in folders)), None)
    if not path and chosen:
        sys.exit(f"muster: binary {name} not found in MUSTER_BIN ({chosen})")
    if not path:
        sys.exit("muster: the muster binaries are not installed. On Linux, install the manylinux "
                 "wheel that `./run release` builds in the muster source tree, or set MUSTER_BIN "
                 "to the directory that contains the binaries. On other platforms, "
                 'see "macOS and Windows" in docs/python.md in the muster repository')
    return str(path)


def _exec_program(name: str, arguments: Sequence[str]) -> NoReturn:
    path = find_program(name)
    for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execv(path, [path, *arguments])


def _source_mtimes() -> dict[str, int]:
    times = {}
    for folder, folders, names in os.walk("."):
        folders[:] = [name for name in folders if name.isidentifier() and name != "node_modules"
                      and not Path(folder, name, "pyvenv.cfg").exists()]
        for path in (os.path.join(folder, name) for name in names if name.endswith(".py")):
            with suppress(OSError):
                times[path] = os.stat(path).st_mtime_ns
    return times


def _run_handlers_with_reload(app: Sequence[str]) -> NoReturn:
    """Runs the handlers for a muster in a container, and starts them anew when a file changes.

    The worker drains the old process when the new one connects.
    """
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    children: list[subprocess.Popen[bytes]] = []
    try:
        while True:
            sources, began = _source_mtimes(), time.monotonic()
            children = [*(old for old in children if old.poll() is None), subprocess.Popen(app)]
            while _source_mtimes() == sources and (
                    children[-1].poll() is None or time.monotonic() < began + _RESTART_PAUSE):
                time.sleep(_WATCH_PAUSE)
    except KeyboardInterrupt:
        sys.exit()
    finally:
        for child in children:
            child.terminate()
