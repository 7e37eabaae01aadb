"""The cluster of compose/ under a name and at ports of its own, with handlers for load."""
import functools
import json
import os
import pathlib
import re
import secrets
import shlex
import subprocess
import sys

from lib.cluster import HANDLERS, Cluster
from lib.load import HANDLER
from lib.programs import free_ports, quiet_time, wait_for

FOLDER = pathlib.Path(__file__).resolve().parents[3] / "compose"
# The code in docs/containers.md, by the names in its comments.
BLOCKS = dict(re.findall(r"(?s)<!-- tested: (.*?) -->\n```\w+\n(.*?)```",
                         (FOLDER.parent / "docs/containers.md").read_text(encoding="utf-8")))
KINDS = ("docker compose", "docker-compose")  # v2 and 1.29
IMAGE = os.environ.get("MUSTER_IMAGE") or "muster-test"
LABEL = "label=com.docker.compose.project="
PORTS = ("MUSTER_PORT", "MUSTER_FEED_PORT", "MUSTER_WEB_PORT", "MUSTER_STANDBY_PORT",
         "MUSTER_STANDBY_FEED_PORT")
# The worker's own command, with a kind for load, and a name that is new at each start.
WORKER = f"""export WORKER="worker-$(hostname).$(date +%s%N)"
exec "$@" --name="$WORKER" --slots=8 --exec={shlex.quote('line=' + HANDLER)}"""

# Waits for the end of its input, then removes what has $1 in its name, or is in the network $1.
# Labels would not do: compose labels the image that it builds, and all its containers inherit that.
REMOVER = """cat
docker ps -aq --filter "name=$1" | xargs -r docker rm --force --volumes
docker ps -aq --filter "network=$1" | xargs -r docker rm --force --volumes
docker volume ls -q --filter "name=$1" | xargs -r docker volume rm
docker network ls -q --filter "name=$1" | xargs -r docker network rm"""


def answers(command):
    try:
        return subprocess.run(command, capture_output=True, timeout=30, check=False).returncode == 0
    except (FileNotFoundError, subprocess.TimeoutExpired):
        return False


@functools.lru_cache(maxsize=None)
def find_compose(engine=True):
    """The words that its commands begin with; MUSTER_COMPOSE chooses. Without any, or without the
    engine that is wanted, the tests are skipped."""
    if engine and not answers(["docker", "version"]):
        where = os.environ.get("DOCKER_HOST", "its default place")
        print(f"skipped: no Docker engine answers at {where}")
        sys.exit(77)
    asked = os.environ.get("MUSTER_COMPOSE")
    for words in map(str.split, [asked] if asked else KINDS):
        if answers([*words, "version"]):
            return words
    print(f"skipped: there is no {asked or ' and no '.join(KINDS)}")
    sys.exit(77)


def remove_docker_objects(name):
    """Removes the containers, volumes and networks of the test that has this random name."""
    subprocess.run(["sh", "-c", REMOVER, "sh", name], stdin=subprocess.DEVNULL,
                   stdout=subprocess.DEVNULL, timeout=120, check=False)


def reserve_docker_name():
    """Returns a random name that Docker accepts for anything, also for an image. What has it is
    removed when this process ends, even by Ctrl-C or a kill. Otherwise the engine would run and
    restart those containers for ever."""
    name = f"muster-test-{secrets.token_hex(4)}"
    reading, _ = os.pipe()  # the other end stays open as long as this process lives
    subprocess.run(["setsid", "--fork", "sh", "-c", REMOVER, "sh", name], stdin=reading,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    os.close(reading)
    return name


def build_image():
    """Builds IMAGE, without optimization, unless MUSTER_IMAGE names one that is built already."""
    if not os.environ.get("MUSTER_IMAGE"):
        cluster = Containers()
        cluster.compose("build")
        cluster.remove()


class Containers(Cluster):
    """The broker is a service; commands of muster run here, at its published ports."""

    files = ("docker-compose.yml",)
    brokers = {"broker": "MUSTER_PORT"}  # services, and the variables that have their ports

    def __init__(self):
        super().__init__()
        self.compose_words = find_compose()
        self.project = reserve_docker_name()
        self.environment.update(zip(PORTS, map(str, free_ports(len(PORTS)))),
                                COMPOSE_PROJECT_NAME=self.project, MUSTER_IMAGE=IMAGE,
                                MUSTER_BUILD_TYPE="None")
        self.endpoints = {"frontend": "tcp://" + ",".join(
            f"127.0.0.1:{self.environment[port]}" for port in self.brokers.values())}

    # ---- docker ----

    def run(self, *words, cwd=FOLDER):
        """A command to its end; what it printed."""
        done = subprocess.run([str(word) for word in words], cwd=cwd, capture_output=True,
                              text=True, errors="replace", stdin=subprocess.DEVNULL, timeout=1200,
                              env={**os.environ, **self.environment}, check=False)
        if done.returncode:
            raise AssertionError(f"{shlex.join(map(str, words))}: {done.returncode}\n"
                                 f"{done.stdout[-3000:]}{done.stderr[-3000:]}")
        return done.stdout

    def pause(self, container):
        """Whether it is: the engine gives up when its processes, which may wait for a processor, do
        not stop at once."""
        try:
            self.run("docker", "pause", container)
        except AssertionError as error:
            if "unable to freeze" in str(error):
                return False
            raise
        return True

    def compose(self, *words):
        return self.run(*self.compose_words, *words)

    def container(self, service):
        """The id of a service's only container."""
        [container] = self.compose("ps", "-q", service).split()
        return container

    def inspect(self, container):
        return json.loads(self.run("docker", "inspect", container))[0]

    def address(self, container, of="IPAddress"):
        """Its own, or with "Gateway" that of this machine in its network."""
        [network] = self.inspect(container)["NetworkSettings"]["Networks"].values()
        return network[of]

    # ---- the cluster ----

    def write_override(self):
        """What load needs: this test's settings, handlers, and our folder, where they note."""
        self.folder.chmod(0o777)
        for path in (self.handler_log, self.folder / "lines"):
            path.touch()
            path.chmod(0o666)
        settings = {f"MUSTERD_{key.upper().replace('-', '_')}": value
                    for key, value in self.settings.items()}
        worker = {"entrypoint": ["sh", "-c", WORKER.replace("$", "$$"), "sh"],
                  "environment": {"HANDLERS": "/handlers", "GATES": "/test",
                                  "HANDLER_LOG": f"/test/{self.handler_log.name}"},
                  "volumes": [f"{HANDLERS}:/handlers:ro", f"{self.folder}:/test"]}
        override = self.folder / "override.json"
        override.write_text(json.dumps({"services": {
            **dict.fromkeys(self.brokers, {"environment": settings}), "worker": worker,
            "scheduler": {"command": ["muster", "scheduler"]}}}))  # no audits in between
        self.environment["COMPOSE_FILE"] = ":".join([*self.files, str(override)])

    def start_broker(self, *_, **__):
        """With all other services."""
        self.write_override()
        began = quiet_time()
        self.compose("up", "-d")
        self.run("sh", "-c", f"{shlex.join(self.compose_words)} run --rm -T keys "
                             f"tar -cC /all-keys admin | tar -xoC {self.folder}")
        self.environment.update(MUSTER_KEY=str(self.folder / "admin/muster.key"),
                                MUSTER_SERVER_KEY=str(self.folder / "admin/broker.pub"))
        wait_for(lambda: self.workers() and self.healthy(self.container("broker")),
                 "a worker, and a healthy broker")
        self.up_seconds = quiet_time() - began

    def healthy(self, container):
        return self.inspect(container)["State"]["Health"]["Status"] == "healthy"

    def workers(self):
        """{container: name} of those that the broker sees alive."""
        return {worker["host"]: worker["name"] for worker in self.muster("--json", "workers").json()
                if worker["state"] == "alive"}

    def ours(self, *what):
        """The ids of this project's containers ("ps", "-a"), volumes ("volume", "ls"), ..."""
        return self.run("docker", *what, "-q", "--filter", LABEL + self.project).split()

    def anonymous_volumes(self):
        """These would stay when their container is removed, as by --scale."""
        return [f"{container['Name']} has an anonymous volume at {mount['Destination']}"
                for container in map(self.inspect, self.ours("ps", "-a"))
                for mount in container["Mounts"]
                if mount["Type"] == "volume" and not mount["Name"].startswith(self.project)]

    def down(self):
        """Whether the network could go, too: engines miscount who is in it now and then, and keep
        it for good (moby/moby issue 17217). Compose may then leave the volumes."""
        try:
            self.compose("down", "--volumes", "--timeout", "5")
        except AssertionError as error:
            if "has active endpoints" not in str(error):
                raise
            for volume in self.ours("volume", "ls"):
                self.run("docker", "volume", "rm", volume)
            return False
        return True

    def close(self):
        """With nothing left over."""
        wrong = super().close() + self.anonymous_volumes()
        whole = self.down()
        for what in (["ps", "-a"], ["volume", "ls"], *([["network", "ls"]] if whole else [])):
            wrong += [f"left over: docker {what[0]} {one}" for one in self.ours(*what)]
        return wrong

    def look(self):
        state = "".join(f"---- {command}\n{self.muster(command).out}"
                        for command in ("stats", "queues", "workers"))
        try:
            return state + self.compose("logs", "--no-color", "--tail", "40")
        except AssertionError as error:
            return f"{state}{error}\n"


class Pair(Containers):
    """With PostgreSQL and a standby."""

    files = (*Containers.files, "postgres.yml")
    brokers = {**Containers.brokers, "standby": "MUSTER_STANDBY_PORT"}
