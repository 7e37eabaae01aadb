"""The main() of all test files: test_x.py [BIN_FOLDER] [unittest's options]."""
import os
import shutil
import subprocess
import sys
import unittest

from lib import runtimes

INSIDE = "MUSTER_TEST_OWN_NETWORK"
BROWSER = "MUSTER_TEST_BROWSER"
SKIPPED = 77  # as an exit status, for ctest


class Result(unittest.TextTestResult):
    """Tells a file that has passed from one whose cases were all skipped."""

    any_passed = False

    def addSuccess(self, test):
        super().addSuccess(test)
        self.any_passed = True

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        self.any_passed |= err is None


class Runner(unittest.TextTestRunner):
    resultclass = Result


def enter_own_network():
    """Starts this program again where there is only a loopback interface, if that is allowed."""
    if os.environ.pop(INSIDE, None) or not shutil.which("unshare"):
        return
    command = ["unshare", "--net"]
    if os.geteuid() != 0:
        command += ["--user", "--map-current-user", "--keep-caps"]
    command += ["sh", "-c", 'ip link set lo up && exec setpriv --ambient-caps=-all "$@"', "sh"]
    if subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0:
        os.environ[INSIDE] = "1"
        os.execvp(command[0], [*command, sys.executable, "-B", *sys.argv])


def use_current_runtimes() -> None:
    """Without them, the file is skipped."""
    if runtimes.BIN.exists():
        runtimes.activate()
    else:
        print(f"skipped: {runtimes.MISSING}")
        sys.exit(SKIPPED)


def main(browser=False, downloads=False):
    """Runs the file's tests, and exits.
    `browser`: Chromium drops what it is loading or sending when any interface of the machine
    changes, and other tests make some: these tests have a network of their own.
    `downloads`: the test installs from npm's registry."""
    if not downloads:  # Reading the certificates triples the time that Node.js needs to start.
        os.environ.pop("NODE_EXTRA_CA_CERTS", None)
    # Many images set this, and then each start of Python would compile our library again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if browser:
        enter_own_network()
        os.environ[BROWSER] = "1"
    if len(sys.argv) > 1 and os.path.isdir(sys.argv[1]):
        # The path must be absolute, because handlers read it in other working directories.
        os.environ["MUSTER_BIN"] = os.path.abspath(sys.argv.pop(1))
    if "MUSTER_BIN" not in os.environ:
        sys.exit("usage: test_x.py BIN_FOLDER: where musterd, muster-worker and muster are")
    if os.environ.get("PREFER_PLAIN_PROGRAMS") and os.environ.get("PLAIN_PROGRAMS"):
        os.environ["MUSTER_BIN"] = os.environ["PLAIN_PROGRAMS"]
    if os.environ.get("CURRENT_RUNTIMES"):
        use_current_runtimes()
    sys.dont_write_bytecode = True
    result = unittest.main(module="__main__", verbosity=2, testRunner=Runner, exit=False).result
    if not result.wasSuccessful():
        sys.exit(1)
    if not result.any_passed:
        sys.exit(SKIPPED if result.skipped else "no test ran")
    sys.exit(0)
