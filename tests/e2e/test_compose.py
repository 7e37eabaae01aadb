"""The cluster in compose/: what its containers may do, what they bear under load, and its page.

Needs a Docker engine on this machine. MUSTER_COMPOSE=docker-compose chooses 1.29 over v2.
MUSTER_IMAGE names an image that is built already. MUSTER_KILLS sets the number of kills.
"""
import collections
import contextlib
import http.server
import json
import os
import re
import shlex
import statistics
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request

from lib.cluster import Case
from lib.compose import FOLDER, IMAGE, LABEL, Containers, Pair, build_image, find_compose
from lib.fleet import FleetCase
from lib.main import main
from lib.pages import readme_blocks
from lib.programs import bin_folder, wait_for

KILLS = int(os.environ.get("MUSTER_KILLS") or 5)  # each takes 7 s, mostly for monitors to follow
SECRETS = {"broker": ["broker.key", "muster.key"], "worker": ["muster.key", "worker.key"],
           "scheduler": ["muster.key"], "monitor": ["muster.key"], "web": ["muster.key"]}

Worker = collections.namedtuple("Worker", "container name")


def setUpModule():
    build_image()


class ComposeCase(FleetCase):
    # The lease is long enough for a busy machine: it is over for those alone that we stop.
    settings = {"heartbeat": "500ms", "lease": "6s", "restart-grace": "20s"}

    def make_cluster(self):
        return Containers()


class KilledTest(unittest.TestCase):
    def test_removes_all_of_its_own_and_nothing_else(self):
        # Without --no-deps, compose 1.29 waits for the end of `keys`, which it has not started.
        script = ("from lib.compose import Containers; cluster = Containers(); cluster.remove(); "
                  "cluster.compose('up', '--no-start', '--no-deps', 'broker'); "
                  "print(cluster.project); input()")
        with subprocess.Popen([sys.executable, "-Buc", script], cwd=os.path.dirname(__file__),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as test:
            label = LABEL + test.stdout.readline().strip()

            def leftovers():
                return [subprocess.check_output(["docker", *what, "-q", "--filter", label])
                        for what in (["ps", "-a"], ["volume", "ls"], ["network", "ls"])]
            self.assertTrue(all(leftovers()))
            # Another test's container inherits this label from an image that this project built.
            other = Containers()
            self.addCleanup(other.remove)
            other.run("docker", "create", f"--name={other.project}", f"--{label}", IMAGE)
            test.kill()
        wait_for(lambda: not any(leftovers()[1:]), lambda: f"removed: {leftovers()}")
        self.assertEqual(other.run("docker", "ps", "-a", "--format={{.Names}}", "--filter", label),
                         f"{other.project}\n")


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.posted = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.send_response_only(204)
        self.end_headers()


class Services(ComposeCase):
    def inside(self, service, script):
        return self.cluster.compose("exec", "-T", service, "sh", "-c", script).split()

    def keys(self):
        return self.cluster.compose("run", "--rm", "-T", "keys", "sh", "-c", "cat /all-keys/*/*")

    def test_services(self):
        self.assertLess(self.cluster.up_seconds, 60)
        audit = self.json("submit", "package.audit", "--queue", "audit", "--wait")["result"]
        for service, secrets in SECRETS.items():
            with self.subTest(service):
                host = self.cluster.inspect(self.cluster.container(service))["HostConfig"]
                self.assertTrue(host["Init"] and host["ReadonlyRootfs"], host)
                self.assertNotIn("0", self.inside(service, "stat -c %u /proc/1"))
                self.assertEqual(self.inside(service, "cd /keys && ls *.key"), secrets)
        self.web_serves()
        keys = self.keys()
        self.cluster.compose("run", "--rm", "keys")
        self.assertEqual(self.keys(), keys)
        self.wait_audit(audit["submitted"])
        self.alerts_arrive()

    def web_serves(self):
        """Whoever has the token, on this machine alone."""
        web = self.cluster.container("web")
        wait_for(lambda: self.cluster.healthy(web), "muster web is healthy")
        [port] = self.cluster.inspect(web)["HostConfig"]["PortBindings"]["7680/tcp"]
        self.assertEqual(port["HostIp"], "127.0.0.1")
        token = (self.cluster.folder / "admin/web.token").read_text().strip()
        url = f"http://127.0.0.1:{port['HostPort']}"
        with urllib.request.urlopen(url, timeout=30) as page:
            self.assertEqual(page.headers.get_content_type(), "text/html")
        request = urllib.request.Request(f"{url}/v1/workers")
        with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
            urllib.request.urlopen(request, timeout=30)
        request.add_header("Authorization", f"Bearer {token}")
        with urllib.request.urlopen(request, timeout=30) as answer:
            self.assertEqual(len(json.load(answer)), 1)

    def alerts_arrive(self):
        here = self.cluster.address(self.cluster.container("broker"), "Gateway")
        with http.server.HTTPServer((here, 0), Webhook) as server:
            server.timeout, server.posted = 60, ""
            self.cluster.environment["MUSTER_WEBHOOK"] = f"http://{here}:{server.server_port}/"
            self.cluster.compose("up", "-d", "alerts")
            self.cluster.environment["COMPOSE_PROFILES"] = "alerts"  # for `down`
            alerts = self.cluster.container("alerts")
            wait_for(lambda: "ready" in self.cluster.run("docker", "logs", alerts), "alerts")
            job = self.submit("package.verify", '{"package": "no-such"}')
            server.handle_request()
        self.assertIn(job, server.posted)

    def wait_audit(self, packages):
        """The image is as its packages brought it."""
        def states():
            jobs = self.json("list", "--kind", "package.verify", "--limit", "1000")
            return collections.Counter(job["state"] for job in jobs)
        wait_for(lambda: states() == {"completed": packages}, states, 120)


class Load(ComposeCase):
    def setUp(self):
        super().setUp()
        self.watch = self.cluster.start_muster("watch", "monitor", "worker")
        self.watch.wait_ready("worker")

    def told(self, event):
        return collections.Counter(re.findall(rf"\b{event} +worker=(\S+)", self.watch.out()))

    def workers(self, count):
        """So many, once they all work."""
        def alive():
            found = [Worker(*one) for one in self.cluster.workers().items()]
            return len(found) == count and found
        workers = wait_for(alive, lambda: f"{count} workers: {self.cluster.workers()}")
        self.wait_work(*workers)
        return workers

    def scale(self, count):
        self.cluster.compose("up", "-d", "--scale", f"worker={count}")
        return self.workers(count)

    @contextlib.contextmanager
    def paused(self, worker):
        wait_for(lambda: self.cluster.pause(worker.container), f"{worker.container} is paused")
        try:
            yield
        finally:
            self.cluster.run("docker", "unpause", worker.container)

    def move_broker(self):
        """It comes back at another address, as somebody else has the old one."""
        broker = self.cluster.container("broker")
        address = self.cluster.address(broker)
        self.cluster.compose("stop", "broker")
        other = self.cluster.compose("run", "-d", "--no-deps", "monitor", "sleep", "infinity")
        self.cluster.compose("start", "broker")
        self.assertNotEqual(self.cluster.address(broker), address)
        self.cluster.run("docker", "rm", "-f", other.strip())

    def test_workers(self):
        with self.load():
            killed, short, long, *_ = self.scale(5)
            self.cluster.run("docker", "kill", killed.container)
            self.wait_told("worker.lost", killed)
            self.ride_out(self.paused(short), short)
            self.outlast(self.paused(long), long)
            self.scale(1)
        self.assertLessEqual({worker for _, worker in self.lapses()}, {killed.name, long.name})

    def test_restarts(self):
        with self.load():
            self.scale(2)
            self.move_broker()
            self.workers(2)
            for service in SECRETS:
                self.cluster.compose("restart", service)
            self.workers(2)
        self.assertEqual(self.lapses(), [])


class Failover(ComposeCase):
    """With postgres.yml."""

    def make_cluster(self):
        return Pair()

    def pair(self):
        """The containers of the serving broker and of its standby, once there are both."""
        def both():
            [broker] = self.json("brokers")
            return broker["standbys"] and (broker["host"], broker["standbys"][0])
        return wait_for(both, "a standby")

    def kill(self, load):
        """Returns the seconds from the kill until a job that was submitted after it runs."""
        serving, standby = self.pair()
        began = time.monotonic()
        self.cluster.run("docker", "kill", serving)
        load.wait_through()
        pause = time.monotonic() - began
        self.feeds_go_on()
        self.cluster.run("docker", "start", serving)
        wait_for(lambda: self.pair() == (standby, serving), "the brokers have changed places")
        return pause

    def feeds_go_on(self):
        """For a monitor on this machine and the one in a container."""
        begun = len(self.cluster.handled())

        def has_new_jobs(events):
            return any(job in events for what, job, *_ in self.cluster.handled()[begun:]
                       if what == "start")
        wait_for(lambda: has_new_jobs(self.watch.out()), "events on this machine")
        wait_for(lambda: has_new_jobs(self.cluster.run("docker", "logs", "--tail=100", self.inner)),
                 "events in the log of the service monitor")

    def test_the_serving_broker_is_killed(self):
        self.cluster.compose("up", "-d", "--scale", "worker=2")
        self.inner = self.cluster.container("monitor")
        self.watch = self.cluster.start_muster("watch", "monitor", "job.started")
        with self.load() as load:
            load.wait_through()
            pauses = [self.kill(load) for _ in range(KILLS)]
        starts = [line for line in self.cluster.handled() if line[0] == "start"]
        self.assertEqual(len(starts), load.acknowledged)  # none ran twice
        checked = list(map(self.cluster.container, ("broker", "standby", "web")))
        wait_for(lambda: all(map(self.cluster.healthy, checked)), "healthy containers")
        print(f"{KILLS} kills, {load.acknowledged} jobs; new jobs ran after a median of "
              f"{statistics.median(pauses):.1f} s, at most {max(pauses):.1f} s", flush=True)


class Page(Case):
    """What compose/README.md says, pasted into a shell. The main README starts the cluster."""

    broker_first = False

    def make_cluster(self):
        return Containers()

    def script(self):
        text = (FOLDER / "README.md").read_text()
        [block] = readme_blocks("Start the Compose cluster")
        start = "".join(f"$ {line.partition('#')[0].strip()}\n" for line in block.splitlines())
        for ours, theirs in (("$ docker compose build\n$ docker compose up -d\n", start),
                             ("$ docker compose build\n", ""),  # the module has done that
                             ("logs --follow", "logs"),  # it would never end
                             ("docker compose", "compose"),
                             ("127.0.0.1:7680", "127.0.0.1:$MUSTER_WEB_PORT"),
                             ("127.0.0.1:7670", "127.0.0.1:$MUSTER_PORT"),
                             ("127.0.0.1:7770", "127.0.0.1:$MUSTER_STANDBY_PORT"),
                             ("docker-compose.yml:postgres.yml",
                              shlex.quote(f"{FOLDER}/docker-compose.yml:{FOLDER}/postgres.yml"))):
            self.assertIn(ours, text)
            text = text.replace(ours, theirs)
        fences = re.findall(r"^```\n(.*?)^```", text, re.M | re.S)
        commands = re.findall(r"^\$ ((?:.*\\\n)*.*)", "".join(fences), re.M)
        compose = shlex.join(self.cluster.compose_words)
        return "\n".join([
            # Whether `down` leaves nothing is seen at the end of the test.
            "set -ex", f'compose() {{ {compose} "$@" || [[ " $* " == *" down "* ]]; }}',
            *commands])

    def test_commands(self):
        self.cluster.environment.update(
            COMPOSE_FILE=str(FOLDER / "docker-compose.yml"),
            MUSTER_BROKER=self.cluster.endpoints["frontend"],
            PATH=f"{bin_folder()}:{os.environ['PATH']}")
        out = self.cluster.run("bash", "-c", self.script(), cwd=self.cluster.folder)
        self.assertRegex(out, r"job\.\w+\.audit")
        self.assertRegex(out, r'"watch_token":')
        self.assertRegex(out, r"(?m)^\w{13} completed$")  # though its worker was killed


if __name__ == "__main__":
    find_compose()
    main()
