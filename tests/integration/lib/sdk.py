"""The TypeScript library for tests: its tools, its tarballs, and projects that install them."""
import os
import pathlib
import shutil
import subprocess
import unittest

from lib.programs import bin_folder

TOP = pathlib.Path(__file__).resolve().parents[3]
LIBRARY = TOP / "client/sdk/typescript"


def need_tools():
    """Skips the test where the library cannot be built."""
    if not (shutil.which("node") and shutil.which("npm")):
        raise unittest.SkipTest("node and npm are not installed")
    version = run("node", "--version").strip()
    if int(version[1:].split(".")[0]) < 20:
        raise unittest.SkipTest(f"the TypeScript library needs Node.js 20, and this is {version}")
    if not (LIBRARY / "node_modules/typescript").exists():
        raise unittest.SkipTest("npm ci --prefix client/sdk/typescript has not been done")


def run(*command, cwd=None):
    """The output of a command that must succeed."""
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False,
                          stdin=subprocess.DEVNULL)
    if done.returncode:
        raise AssertionError(f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def tarballs():
    """The paths of the library's tarball and the programs'. All tests share them: they are made
    again only when a source or a program has changed."""
    need_tools()
    programs = pathlib.Path(os.environ.get("PLAIN_PROGRAMS") or bin_folder())
    folder = programs.parent / "npm"
    run("sh", LIBRARY / "scripts/pack.sh", programs, folder)
    return sorted(folder.glob("*.tgz"))


def install(project, *packages):
    """Installs tarballs in a folder without asking any registry. The package's `muster` prefers
    $MUSTER_BIN, which tests have: make that empty to run the programs of the tarball."""
    if not (project / "package.json").exists():
        (project / "package.json").write_text("{}\n")
    run("npm", "install", "--offline", "--no-audit", "--no-fund", *packages, cwd=project)
