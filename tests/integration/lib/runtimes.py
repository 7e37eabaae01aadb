"""Current versions of Ruby, Node.js and Python, which frameworks.sh gets from conda-forge."""
import os
import pathlib
import re
import subprocess

TOP = pathlib.Path(__file__).resolve().parents[3]
BIN = TOP / "build/frameworks/runtimes/bin"
VERSIONS = {"ruby": "3.4", "node": "24", "python3": "3.14"}
MISSING = ("needs current versions of Ruby, Node.js and Python: install micromamba, and run "
           "tests/integration/sdk/frameworks.sh")


def activate() -> None:
    """Makes all programs that this process starts use these runtimes."""
    os.environ["PATH"] = f"{BIN}:{os.environ['PATH']}"
    os.environ["MUSTER_SUBJECT_PYTHON"] = str(BIN / "python3")
    for program, version in VERSIONS.items():
        found = subprocess.check_output([program, "--version"], text=True).strip()
        assert re.match(rf"\D*{re.escape(version)}\.", found), (
            f"{program} is {found}, not {version}: run tests/integration/sdk/frameworks.sh again")
        print(f"{program}: {found}", flush=True)
