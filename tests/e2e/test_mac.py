"""Developing on a Mac, by docs/containers.md: the libraries come out of the Dockerfile, muster runs
in a container, and each guide's first job runs on this machine, without any of muster's programs.

Needs a Docker engine with BuildKit on this machine, and the npm registry.
"""
import pathlib
import re
import shlex
import sys
import tempfile
import unittest

from lib.compose import (BLOCKS, FOLDER, IMAGE, Containers, answers, build_image,
                         remove_docker_objects)
from lib.main import main
from lib.pages import FENCED, PART
from lib.programs import free_ports

TOP = FOLDER.parent


class FirstJob(unittest.TestCase):
    packages: str

    @classmethod
    def setUpClass(cls) -> None:
        build_image()
        cls.packages = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="muster-"))
        builder = Containers()
        cls.addClassCleanup(builder.remove)
        builder.run("sh", "-c", BLOCKS["libraries"].replace("build/packages", cls.packages),
                    cwd=TOP)

    def setUp(self) -> None:
        self.cluster = Containers()
        self.addCleanup(self.cluster.remove)
        self.addCleanup(remove_docker_objects, self.cluster.project)
        self.addCleanup(lambda: [program.stop() for program in reversed(self.cluster.programs)])
        self.cluster.folder.chmod(0o755)  # The container's user must be able to read the folder.
        # MUSTER_BIN has no programs, so any use of a local muster program fails.
        self.cluster.environment.update(MUSTER_BIN=str(self.cluster.folder),
                                        npm_config_prefer_offline="true", npm_config_audit="false",
                                        BUNDLE_PATH="vendor/bundle")

    def shell(self, script: str) -> str:
        return str(self.cluster.run("sh", "-ec", script, cwd=self.cluster.folder))

    def install_from_guide(self, page: str) -> None:
        """Installs the library, and saves the files of the first job."""
        text = (TOP / "docs" / page).read_text(encoding="utf-8")
        section = text.split("\n## First job\n")[1].split("\n## ")[0]
        [script] = [code for language, code in FENCED.findall(section) if language == "sh"]
        self.shell(script.replace("/path/to/muster/build/packages", self.packages)
                   .replace("python3", shlex.quote(sys.executable)))
        for part in PART.finditer(section):
            (self.cluster.folder / part["file"]).write_text(part["text"], encoding="utf-8")

    def start_container(self, project: pathlib.Path) -> None:
        """Starts the page's container, and sets the environment variables that it prints."""
        name, (web, channel) = self.cluster.project, free_ports(2)
        number = self.cluster.started
        command = BLOCKS["dev"]
        for written, ours in (("-it", f"--name {name}-{number}"), ("muster-dev", name),
                              (" muster \\", f" {IMAGE} \\"), (":7680:", f":{web}:"),
                              (":7681:", f":{channel}:")):
            command = command.replace(written, ours)
        container = self.cluster.start(f"container-{number}", ["sh", "-c", f"exec {command}"],
                                       cwd=project)
        container.wait_ready("MUSTER_CHANNEL_TOKEN=")
        printed = container.out().replace(":7681", f":{channel}")
        self.cluster.environment.update(re.findall(r"(MUSTER_\w+)=(\S+)", printed),
                                        MUSTER_URL=f"http://127.0.0.1:{web}")

    def run_and_check_first_job(self, handlers: str, submit: str) -> None:
        self.start_container(self.cluster.folder)
        self.cluster.start("handlers", handlers.split())
        client = self.cluster.start("submit", submit.split())
        self.assertEqual((client.wait(), client.out()), (0, "Hello, Ada\n"), self.cluster.logs())

    def test_only_the_libraries_come_out(self) -> None:
        names = [re.sub(r"\d+(\.\d+){2}", "V", path.name)
                 for path in pathlib.Path(self.packages).iterdir()]
        self.assertCountEqual(names, ["muster-jobs-V.tgz", "muster-jobs-V.gem",
                                      "muster_jobs-V-py3-none-any.whl"])

    def test_each_project_has_its_own_volume(self) -> None:
        """On a shared volume, the second container would find the data directory in use."""
        tokens = set()
        for parent in "work", "my hobbies":
            project = self.cluster.folder / parent / "shop"
            project.mkdir(parents=True)
            project.chmod(0o755)
            self.start_container(project)
            tokens.add(self.cluster.environment["MUSTER_API_TOKEN"])
        self.assertEqual(len(tokens), 2)

    def test_typescript(self) -> None:
        self.shell("npm init -y")
        self.install_from_guide("typescript.md")
        self.run_and_check_first_job("node_modules/.bin/muster dev jobs.ts", "npx tsx submit.mts")

    def test_ruby(self) -> None:
        self.install_from_guide("ruby.md")
        self.run_and_check_first_job("bundle exec muster dev jobs.rb", "bundle exec ruby submit.rb")

    def test_python(self) -> None:
        self.install_from_guide("python.md")
        self.run_and_check_first_job(".venv/bin/muster dev jobs", ".venv/bin/python submit.py")


if __name__ == "__main__":
    if not answers(["sh", "-c", "docker buildx version && npm --version && bundle --version"]):
        print("skipped: this test needs docker buildx, npm and Bundler")
        sys.exit(77)
    main(downloads=True)
