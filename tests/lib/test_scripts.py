"""Tests ./run and .ci/run on simulated systems. In a copy of the scripts, the package
managers and build tools are stand-ins that record their calls."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
SDK = "client/sdk/typescript"
FRAMEWORKS = "tests/integration/sdk/frameworks.sh"
COPIED = ("run", ".ci/run", "tests/suites.sh", "tests/lib/phases.sh", "tests/lib/downloads.sh",
          "tests/lib/summary.py", FRAMEWORKS, f"{SDK}/package-lock.json")
REAL_TOOLS = """bash cat cmp cp date dirname env fold grep head mkdir mktemp nproc rm sed sh
    sort tail tee timeout tr uname""".split()
CTEST = """echo '<testsuite><testcase name="a" status="run"/></testsuite>' >"$2/report.xml"
echo '100% tests passed'"""


class Scripts(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in COPIED:
            text = (TOP / path).read_text()
            for system_path in "/etc/os-release", "/usr/share/zoneinfo", "/usr/sbin:/sbin":
                text = text.replace(system_path, str(self.top / "missing"))
            self.write(path, text)
        self.fake("bin/id", "echo 0")
        self.fake("bin/cmake")
        self.fake("bin/ninja")
        self.fake("bin/ctest", CTEST)
        (self.top / "bin/python3").symlink_to(sys.executable)
        for tool in REAL_TOOLS:
            if program := shutil.which(tool):
                (self.top / "bin" / tool).symlink_to(program)

    def write(self, path, text):
        file = self.top / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)
        file.write_text(text)
        file.chmod(0o755)

    def fake(self, path, script=""):
        self.write(path, f'#!/bin/sh\necho "${{0##*/}} $*" >>"$CALLS"\n{script}\n')

    def run_script(self, *command, status=0):
        """Returns the output, and the calls of the stand-ins."""
        calls = self.top / "calls"
        calls.write_text("")
        done = subprocess.run(command, cwd=self.top, env={"PATH": self.top / "bin", "CALLS": calls},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=50, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout, calls.read_text()


class Packages(Scripts):
    def test_any_system_with_apt_gets_what_it_lacks_by_its_own_names(self):
        self.fake("bin/apt-get")
        self.fake("bin/dpkg-query",
                  'case $4 in *msgpack*-dev | *-legacy) ;; *) printf "installed " ;; esac')
        for apt_cache, names in (("echo known", "libmsgpack-c-dev tzdata-legacy"),
                                 ("exit 100", "libmsgpack-dev tzdata")):
            self.fake("bin/apt-cache", apt_cache)
            _, calls = self.run_script("./run", "test")
            self.assertIn(f" install -y --no-install-recommends {names}\n", calls)

    def test_without_apt_a_command_names_its_own_packages_and_carries_on(self):
        output, calls = self.run_script("./run", "build")
        self.assertIn("libmsgpack-c-dev", output)
        self.assertNotIn("libcmocka-dev", output)
        self.assertIn("ninja -C build", calls)
        output, _ = self.run_script("./run", "test")
        self.assertIn("libcmocka-dev", output)
        self.assertNotIn("postgresql", output)
        self.assertIn("1 passed", output)


class Npm(Scripts):
    def test_the_short_suite_builds_during_the_install_and_tests_after_it(self):
        os.mkfifo(self.top / "building")
        self.fake("bin/ninja", "echo >building")
        self.fake("bin/npm", f"cat building && mkdir {SDK}/node_modules")
        self.fake("bin/ctest", f"[ -e {SDK}/node_modules/installed ] || exit\n{CTEST}")
        self.assertIn("1 passed", self.run_script("./run", "test")[0])

    def test_the_short_suite_gives_up_on_a_silent_registry(self):
        self.write(f"{SDK}/node_modules/partial", "")
        self.fake("bin/npm", "exec tail -f /dev/null")
        self.fake("bin/timeout", f'shift 3; exec {shutil.which("timeout")} 0.1 "$@"')
        output, calls = self.run_script("./run", "test")
        self.assertRegex(calls, "timeout .* 60 npm ci")
        self.assertRegex(output, "(?s)timed out; skipping steps that need its tools.*1 passed")
        self.assertFalse((self.top / SDK / "node_modules").exists())


class Ci(Scripts):
    def setUp(self):
        super().setUp()
        self.fake("run", 'echo "$*: strict=$STRICT_SKIPS"')
        self.fake("bin/node")
        self.fake("bin/ccache")
        self.fake("tests/e2e/docker/setup.sh")

    def test_only_the_full_run_sets_up_docker_and_runtimes(self):
        self.fake(FRAMEWORKS)
        output, calls = self.run_script(".ci/run")
        self.assertIn("test ci: strict=1\n", output)
        self.assertRegex(output, r"time: +\d+ min \d\d s  ./run test\n")
        self.assertIn("frameworks.sh --without-runtimes\n", calls)
        self.assertNotIn("setup.sh", calls)
        output, calls = self.run_script(".ci/run", "all")
        self.assertIn("test all: strict=1\n", output)
        self.assertIn("frameworks.sh \n", calls)
        self.assertIn("setup.sh engine\n", calls)

    def test_a_failure_of_the_short_suite_is_repeated_at_the_end(self):
        self.fake(FRAMEWORKS)
        self.write("build/report.xml", '<testsuite><testcase name="a" status="fail">'
                   "<system-out>the reason</system-out></testcase></testsuite>")
        self.assertNotIn("the reason", self.run_script(".ci/run")[0])
        self.fake("run", 'echo "$*"; [ "$*" != test ]')
        output, _ = self.run_script(".ci/run", status=1)
        self.assertRegex(output, "(?s)test ci\n.*Failed: a\nthe reason\n.*ci: ./run test failed")

    def test_a_failed_download_fails_the_run_after_the_tests(self):
        self.fake("bin/micromamba", "exit 1")
        output, _ = self.run_script(".ci/run", status=1)
        self.assertRegex(output, "(?s)getting Django 6 failed.*test ci.*ci: frameworks.sh failed")


if __name__ == "__main__":
    unittest.main(verbosity=2)
