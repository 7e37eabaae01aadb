"""Installs the packages of ./run release from local registries, as users will install them. Usage:
gate.py PACKAGES. ./run test all leaves it out, because the packages take long to build."""
import json
import os
import pathlib
import platform
import re
import shutil
import signal
import sys
import tempfile
import unittest

from lib import import_encodings, sdk
from lib.pages import FENCED, PART, TOP
from lib.programs import Program, free_ports, wait_for
from lib.up import ANY_PORT, UpCase

ARCH = platform.machine()
VERDACCIO = """
storage: storage
max_body_size: 100mb
packages:
  "muster-jobs*": {access: $all, publish: $all}
"""
MORE_JOBS = """
export const slow = job("slow", { run: () => { for (;;); } });
export const word = job("word", { run: () => "old" });
"""


def files_shown_in_guide(page):
    """Returns {name: text} of the files that a guide tells its reader to save."""
    text = (TOP / page).read_text(encoding="utf-8")
    return {part["file"]: part["text"] for part in PART.finditer(text) if part["file"]}


def run_with_env(environment, *command, cwd=None):
    return sdk.run_for_stdout("env", *map("=".join, environment.items()), *command, cwd=cwd)


class Installed(UpCase):
    def sh(self, script):
        return run_with_env(self.cluster.environment, "sh", "-ec", script, cwd=self.folder)

    def start_server(self, *command):
        program = self.wait_ready(self.cluster.start("muster", [*command, *ANY_PORT]))
        self.cluster.environment["MUSTER_URL"] = self.url
        return program

    def assertInstalledPlatforms(self, folder, *expected):
        found = [path.read_text().strip() for path in folder.rglob("platform")
                 if (path.parent / "bin/musterd").exists()]
        self.assertEqual(found, list(expected))


class Npm(Installed):
    @classmethod
    def setUpClass(cls):
        cls.top = pathlib.Path(tempfile.mkdtemp(prefix="muster-registry-"))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        sdk.run_for_stdout("npm", "install", "--prefix", cls.top, "--ignore-scripts", "--no-audit",
                           "verdaccio@6.1.6", "tsx")
        (cls.top / "config.yaml").write_text(VERDACCIO)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        server = Program("verdaccio", [cls.top / "node_modules/.bin/verdaccio", "--config",
                                       "config.yaml", "--listen", address], cls.top)
        cls.addClassCleanup(server.stop)
        server.wait_ready("http address")
        (cls.top / "npmrc").write_text(f"//{address}/:_authToken=none\naudit=false\n")
        cls.settings = {"npm_config_userconfig": str(cls.top / "npmrc"),
                        "npm_config_registry": f"http://{address}/",
                        "npm_config_cache": str(cls.top / "cache")}
        cls.publish()

    @classmethod
    def publish(cls):
        return run_with_env(cls.settings, "sh", sdk.PACKAGE / "publish.sh", PACKAGES, "npm")

    def setUp(self):
        super().setUp()
        self.cluster.environment |= self.settings
        self.save_file("package.json", "{}")

    def install_readme_example(self):
        self.sh("npm install muster-jobs")
        for language, code in FENCED.findall((TOP / "README.md").read_text(encoding="utf-8")):
            if language == "ts":
                self.save_file(re.match("// (.*)", code)[1], code)
        os.symlink(self.top / "node_modules/tsx", self.folder / "node_modules/tsx")
        self.jobs = (self.folder / "jobs.ts").read_text() + MORE_JOBS
        self.save_file("jobs.ts", self.jobs)

    def test_the_job_of_the_readme_a_timeout_and_a_reload(self):
        self.install_readme_example()
        self.assertInstalledPlatforms(self.folder, f"{ARCH} static")
        self.start_server("node_modules/.bin/muster", "dev", "jobs.ts")
        self.assertEqual(self.sh("node --import tsx submit.mts"), "Hello, Ada\n")
        endless = self.post_job("slow", run_timeout="200ms", max_attempts=1)
        self.assertIn("timeout", json.dumps(self.wait_job_state(endless, "parked")["error"]))
        self.assertEqual(self.run_for_result("word"), "old")
        self.save_file("jobs.ts", self.jobs.replace('"old"', '"new"'))
        wait_for(lambda: self.run_for_result("word") == "new", "the new code runs")

    def test_a_job_survives_kill_9(self):
        self.install_readme_example()
        command = "node_modules/.bin/muster", "dev", "jobs.ts"
        dev = self.start_server(*command)
        job = self.post_job("word", delay="1h")
        dev.signal_tree(signal.SIGKILL)
        self.assertNothingRuns()
        self.start_server(*command)
        self.call_api(f"jobs/{job}/run-now", {})
        self.assertEqual(self.wait_job_state(job, "completed")["result"], "old")

    def test_each_system_gets_its_programs(self):
        for options, programs in [("--os=linux --cpu=arm64 --libc=glibc", ["aarch64 static"]),
                                  ("--os=linux --cpu=x64 --libc=musl", ["x86_64 static"]),
                                  ("--os=linux --cpu=s390x", []), ("--os=darwin --cpu=arm64", [])]:
            with self.subTest(options):
                self.sh(f"rm -rf node_modules package-lock.json; npm install {options} muster-jobs")
                self.assertInstalledPlatforms(self.folder, *programs)
                self.sh("node -e 'require(\"muster-jobs\").job.name'")

    def test_publishing_again_skips_everything(self):
        self.assertEqual(self.publish().count("is there already"), 3)


class Gems(Installed):
    def setUp(self):
        super().setUp()
        self.cluster.environment["BUNDLE_PATH"] = "installed"
        self.sh(f"mkdir -p index/gems; cp '{PACKAGES}'/*.gem index/gems")
        self.sh("gem generate_index --directory index")
        self.save_file("Gemfile", f'source "file://{self.folder}/index"\n')

    def test_the_first_job(self):
        self.sh("bundle add muster-jobs")
        self.assertInstalledPlatforms(self.folder / "installed", f"{ARCH} static")
        for name, text in files_shown_in_guide("docs/ruby.md").items():
            self.save_file(name, text)
        self.start_server("bundle", "exec", "muster", "dev", "jobs.rb")
        self.assertEqual(self.sh("bundle exec ruby submit.rb"), "Hello, Ada\n")

    def test_each_system_gets_its_programs(self):
        for system, programs in [("aarch64-linux", ["aarch64 static"]), ("arm64-darwin-23", []),
                                 ("x86_64-linux-musl", ["x86_64 static"])]:
            with self.subTest(system):
                self.sh(f"rm -rf gems; gem install muster-jobs --platform {system} --no-document "
                        "--install-dir gems --clear-sources --source file://$PWD/index")
                self.assertInstalledPlatforms(self.folder / "gems", *programs)


class Wheels(Installed):
    def setUp(self):
        super().setUp()
        self.cluster.environment |= {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": PACKAGES.as_uri()}
        sdk.run_for_stdout(sys.executable, "-m", "venv", self.folder / "venv")

    def test_the_first_job(self):
        self.sh("venv/bin/pip install muster-jobs")
        self.assertInstalledPlatforms(self.folder / "venv/lib", f"{ARCH} static")
        for name, text in files_shown_in_guide("docs/python.md").items():
            self.save_file(name, text)
        self.start_server("venv/bin/muster", "dev", "jobs")
        self.assertEqual(self.sh("venv/bin/python submit.py"), "Hello, Ada\n")

    def test_each_system_gets_its_programs(self):
        for system, programs in [("manylinux_2_17_aarch64", ["aarch64 static"]),
                                 ("musllinux_1_1_x86_64", ["x86_64 static"]),
                                 ("macosx_14_0_arm64", [])]:
            with self.subTest(system):
                self.sh(f"venv/bin/pip install --platform {system} --only-binary :all: "
                        f"--target {system} muster-jobs")
                self.assertInstalledPlatforms(self.folder / system, *programs)


class Archive(Installed, import_encodings.Encodings):
    is_static = True

    def setUp(self):
        super().setUp()
        self.sh(f"tar -xzf '{PACKAGES}'/muster-*-linux-{ARCH}.tar.gz --strip-components=1")
        self.program = self.folder / "bin/muster"

    def test_a_command_runs(self):
        self.save_file("muster.yaml", "worker: {exec: {work: echo 7}}")
        self.start_server("bin/muster", "up", "--data=data")
        self.assertEqual(self.run_for_result(), 7)


if __name__ == "__main__":
    PACKAGES = pathlib.Path(sys.argv.pop(1)).resolve()
    os.environ["MUSTER_BIN"] = ""  # The packages bring their own programs.
    unittest.main(verbosity=2)
