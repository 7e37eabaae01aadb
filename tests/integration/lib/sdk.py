"""The TypeScript library for tests: its tools, its tarballs, and projects that install them."""
import fcntl
import os
import pathlib
import shutil
import subprocess
import unittest

from lib.main import SKIPPED
from lib.programs import bin_folder

TOP = pathlib.Path(__file__).resolve().parents[3]
LIBRARY = TOP / "client/sdk/typescript"
PACKAGE = TOP / "client/package"
DJANGO_PYTHON = TOP / "build/frameworks/python/bin/python"  # from frameworks.sh


def skip_without_node_tools():
    """Skips the test where the library cannot be built."""
    if not (shutil.which("node") and shutil.which("npm")):
        raise unittest.SkipTest("node and npm are not installed")
    version = run_for_stdout("node", "--version").strip()
    if int(version[1:].split(".")[0]) < 20:
        raise unittest.SkipTest(f"the TypeScript library needs Node.js 20, and this is {version}")
    if not (LIBRARY / "node_modules/typescript").exists():
        raise unittest.SkipTest("npm ci --prefix client/sdk/typescript has not been done")


def run_for_stdout(*command, cwd=None):
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False,
                          stdin=subprocess.DEVNULL)
    if done.returncode:
        raise AssertionError(f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def prepare_subject_or_skip(language, folder, source=TOP):
    """Makes the conformance suite's program for a language below `folder`, and returns it."""
    place = pathlib.Path(folder, language)
    place.mkdir(exist_ok=True)
    done = subprocess.run([source / "tests/integration/sdk/conformance" / language / "prepare",
                           place], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == SKIPPED:
        raise unittest.SkipTest(done.stdout.strip())
    done.check_returncode()
    return place / "subject"


def unsanitized_bin_folder():
    """Returns the folder of programs built without sanitizers, whose libraries must not get into a
    package."""
    return pathlib.Path(os.environ.get("PLAIN_PROGRAMS") or bin_folder())


def cached_folder(name, sources, make):
    """Returns a cached folder that all tests share. `make(folder)` fills it again when one of
    `sources` has changed."""
    folder = unsanitized_bin_folder().parent / "packed" / name
    folder.parent.mkdir(exist_ok=True)
    files = sorted(path for source in sources for path in (source, *source.rglob("*")))
    inputs = "".join(f"{path} {path.stat().st_mtime_ns}\n" for path in files)
    with open(folder.with_suffix(".inputs"), "a+", encoding="utf-8") as stamp:
        fcntl.flock(stamp, fcntl.LOCK_EX)
        stamp.seek(0)
        if stamp.read() != inputs:
            stamp.truncate(0)
            shutil.rmtree(folder, ignore_errors=True)
            make(folder)
            stamp.write(inputs)
    return folder


def ensure_program_bundle():
    """Returns the folder of the bundled programs: the one from `./run release` if it exists, and
    otherwise a cached one."""
    programs = unsanitized_bin_folder()
    if (programs.parent / "static-bundle").exists():
        return programs.parent / "static-bundle"
    return cached_folder("bundle", [programs, PACKAGE],
                         lambda folder: run_for_stdout("sh", PACKAGE / "bundle_programs.sh",
                                                       programs, folder))


def pack_tarballs():
    """Packs the library and the programs for npm if needed, and returns the paths of both
    tarballs."""
    skip_without_node_tools()
    programs = ensure_program_bundle()
    folder = cached_folder(
        "npm", [programs, LIBRARY / "scripts", LIBRARY / "src", LIBRARY / "package.json"],
        lambda folder: run_for_stdout("sh", LIBRARY / "scripts/pack.sh", folder, programs))
    return sorted(folder.glob("*.tgz"))


def npm_install_offline(project, *packages):
    """Installs tarballs in a folder without asking any registry. The package's `muster` prefers the
    programs in $MUSTER_BIN, which tests set. Make it empty to run those of the tarball."""
    if not (project / "package.json").exists():
        (project / "package.json").write_text("{}\n")
    run_for_stdout("npm", "install", "--offline", "--no-audit", "--no-fund", *packages, cwd=project)
