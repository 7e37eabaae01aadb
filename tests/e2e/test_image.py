"""Tests the image with the commands of docs/containers.md, under the test's own names and ports.
Needs a Docker engine on this machine."""
import json
import re
import unittest
import urllib.error
import urllib.request

from lib.compose import BLOCKS, IMAGE, Containers, answers, build_image, remove_docker_objects
from lib.main import main
from lib.programs import free_ports, wait_for

IMAGE_MAX_BYTES = 130_000_000


def setUpModule():
    build_image()


class Image(unittest.TestCase):
    def setUp(self):
        self.cluster = Containers()
        self.addCleanup(self.cluster.remove)
        self.name, [self.port] = self.cluster.project, free_ports(1)
        self.addCleanup(answers, ["docker", "image", "rm", self.name])  # Only one test builds it.
        self.addCleanup(remove_docker_objects, self.name)

    def run_page_block(self, block, volume="muster"):
        """Runs a block of the page, and returns what it printed."""
        text = BLOCKS[block].replace("-v muster:", f"-v {volume}:")
        text = re.sub(r"(--name |exec |cp |restart |-v )muster\b", rf"\g<1>{self.name}", text)
        text = re.sub(r"(?m)(^docker run .*) muster(?=( \\)?$)", rf"\1 {IMAGE}", text)
        text = text.replace(":7680:", f":{self.port}:")
        return self.cluster.run("sh", "-ec", text, cwd=self.cluster.folder).strip()

    def docker(self, *words):
        return self.cluster.run("docker", *words).strip()

    def wait_ready(self, times=1):
        wait_for(lambda: self.docker("logs", self.name).count("muster up: ready") == times, "ready")

    def call_api(self, token, path, body=None):
        """Calls the HTTP API, and returns the answer, or the status code if the call is refused."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/v1/{path}",
                                         body and json.dumps(body).encode(),
                                         {"Authorization": f"Bearer {token}"} if token else {})
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code

    def test_token_and_jobs_outlive_the_container(self):
        self.run_page_block("alone")
        self.wait_ready()
        self.assertEqual(self.docker("exec", self.name, "stat", "-c", "%u", "/proc/1"), "990")
        self.assertEqual(self.call_api(None, "queues"), 401)
        admin, shop = self.run_page_block("token"), self.run_page_block("more tokens")
        wait_for(lambda: self.call_api(shop, "queues") != 401, "the second token")
        job = self.call_api(shop, "jobs", {"kind": "later"})["id"]
        self.docker("stop", self.name)
        self.assertEqual(self.cluster.inspect(self.name)["State"]["ExitCode"], 0)
        self.docker("rm", self.name)

        self.run_page_block("alone")
        self.wait_ready()
        for token in admin, shop:
            self.assertEqual(self.call_api(token, f"jobs/{job}")["state"], "ready")

        self.run_page_block("new token")
        self.wait_ready(times=2)
        self.assertEqual(self.call_api(admin, "queues"), 401)
        for token in self.run_page_block("token"), shop:
            self.assertEqual(self.call_api(token, f"jobs/{job}")["state"], "ready")

    def test_a_backup_outlives_the_volume(self):
        self.run_page_block("alone")
        self.wait_ready()
        self.run_page_block("backup")
        job = self.call_api(self.run_page_block("token"), "jobs", {"kind": "later"})["id"]
        self.run_page_block("backup")
        self.docker("rm", "-f", self.name)
        self.docker("volume", "rm", self.name)

        self.run_page_block("restore")
        self.run_page_block("alone", volume="muster-restored")
        self.wait_ready()
        self.assertEqual(self.call_api(self.run_page_block("token"), f"jobs/{job}")["state"],
                         "ready")

    def test_tokens_still_work_after_a_restore(self):
        self.run_page_block("alone")
        self.wait_ready()
        admin, shop = self.run_page_block("token"), self.run_page_block("more tokens")
        job = self.call_api(admin, "jobs", {"kind": "later"})["id"]
        self.run_page_block("backup")
        self.docker("rm", "-f", self.name)

        self.run_page_block("restore")
        self.run_page_block("alone", volume="muster-restored")
        self.wait_ready()
        self.assertEqual(self.run_page_block("token"), admin)
        for token in admin, shop:
            self.assertEqual(self.call_api(token, f"jobs/{job}")["state"], "ready")

    def test_another_image_gets_the_worker_by_one_line(self):
        copy = BLOCKS["copy"].replace("=muster ", f"={IMAGE} ")
        (self.cluster.folder / "Dockerfile").write_text(f"FROM debian:bookworm-slim\n{copy}")
        self.docker("build", "-t", self.name, self.cluster.folder)
        self.docker("network", "create", self.name)
        run = ["run", "-d", "--network", self.name]
        self.docker(*run, "--name", self.name, "-p", f"127.0.0.1:{self.port}:7680", "-e",
                    "MUSTERD_BACKEND=tcp://0.0.0.0:7671", "-e", "MUSTERD_INSECURE=true", IMAGE)
        self.docker(*run, self.name, "muster-worker", f"--broker=tcp://{self.name}:7671",
                    "--load-timeout=60s", "--exec=word.count=wc -w")
        self.wait_ready()
        token = self.run_page_block("token")
        job = self.call_api(token, "jobs",
                            {"kind": "word.count", "args": "to be or not to be"})["id"]
        wait_for(lambda: self.call_api(token, f"jobs/{job}").get("result") == 6, "the result")

    def test_size(self):
        self.assertLess(self.cluster.inspect(IMAGE)["Size"], IMAGE_MAX_BYTES)


if __name__ == "__main__":
    main()
