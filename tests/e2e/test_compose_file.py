"""Tests the variables and build stages of compose/. The files are only read, so no Docker engine is
needed."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from lib.compose import FOLDER, find_compose
from lib.main import main


def setUpModule():
    find_compose(engine=False)


class Variables(unittest.TestCase):
    def worker_replicas(self, settings):
        """Returns the workers' replica counts that Compose derives from this content of `.env`."""
        with tempfile.TemporaryDirectory(prefix="muster-compose-") as folder:
            for name in ("docker-compose.yml", "common.yml"):
                shutil.copy(FOLDER / name, folder)
            pathlib.Path(folder, ".env").write_text(settings)
            environment = {name: value for name, value in os.environ.items()
                           if not name.startswith("MUSTER_")}
            done = subprocess.run([*find_compose(engine=False), "config"], cwd=folder, timeout=60,
                                  env=environment, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return re.findall(r"replicas: (\d+)", done.stdout)

    def test_workers(self):
        self.assertEqual(self.worker_replicas(""), ["1"])
        self.assertEqual(self.worker_replicas("MUSTER_WORKERS=5\n"), ["5"])

    def test_every_client_knows_the_standby(self):
        plain, pair = ((FOLDER / name).read_text()
                       for name in ("docker-compose.yml", "postgres.yml"))
        clients = re.findall(r"(?m)^  (\w+):.*\n    <<: \*client", plain)
        self.assertEqual(clients, re.findall(r"(\w+): {environment: \*brokers}", pair))


class Build(unittest.TestCase):
    def test_every_stage_before_the_target_is_used(self):
        """Without BuildKit, Docker builds them all."""
        services, dockerfile = ((FOLDER / name).read_text()
                                for name in ("docker-compose.yml", "Dockerfile"))
        [target] = re.findall(r"(?m)^ {6}target: (\w+)", services)
        stages = re.findall(r"(?m)^FROM \S+ AS (\w+)$", dockerfile)
        image = dockerfile.split(f" AS {target}\n")[1].split("\nFROM ")[0]
        used = re.findall(r"(?m)^COPY --from=(\w+)", image)
        self.assertEqual(stages[:stages.index(target)], used)
        self.assertTrue(dockerfile.endswith(f"\nFROM {target}\n"), "the default target is the same")


if __name__ == "__main__":
    main()
