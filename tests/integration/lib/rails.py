"""Sets up a small Rails application, on Debian's Rails or the newer one from frameworks.sh."""
import os
import pathlib
import shutil
import subprocess
import unittest

from lib.programs import bin_folder

TOP = pathlib.Path(__file__).resolve().parents[3]
LIBRARY = TOP / "client/sdk/ruby"
NEWER = TOP / "build/frameworks/rails/usr/share/rubygems-integration/all/gems"


def ruby_environment_or_skip(*gems: str, newer: bool = False) -> dict[str, str]:
    """Returns the environment variables for Ruby. Skips the test unless these gems are
    installed."""
    if not shutil.which("ruby") or subprocess.run(
            ["ruby", "-e", "exit ARGV.all? { Gem::Specification.find_all_by_name(_1).any? }",
             *gems], check=False).returncode:
        ruby = "the system's Ruby" if os.environ.get("CURRENT_RUNTIMES") else "Ruby"
        raise unittest.SkipTest(f"needs {ruby} with {', '.join(gems)}")
    if newer and not NEWER.exists():
        raise unittest.SkipTest("needs Active Job 7.2 and Sidekiq 7.3: run "
                                "tests/integration/sdk/frameworks.sh")
    folders = [LIBRARY / "lib", *(NEWER.glob("*/lib") if newer else ())]
    return {"RUBYLIB": ":".join(map(str, folders)), "MUSTER_BIN": str(bin_folder())}


def copy_application(folder: pathlib.Path) -> pathlib.Path:
    """Copies the test application into `folder`, and returns the folder."""
    shutil.copytree(TOP / "tests/integration/sdk/ruby/rails", folder, dirs_exist_ok=True)
    return folder
