"""Follows docs/production.md through deploys under traffic. The test takes the place of systemd,
and runs the commands of the page's units and of its script. Also restores that service by
docs/backups.md."""
import contextlib
import http.client
import os
import pathlib
import re
import shlex
import socket
import subprocess
import sys
import threading
import venv
from concurrent.futures import ThreadPoolExecutor

from lib.keys import Keys
from lib.main import main
from lib.pages import FENCED, TOP
from lib.programs import bin_folder, free_ports, wait_for
from lib.up import UpCase

PAGE = (TOP / "docs/production.md").read_text()
BACKUPS = (TOP / "docs/backups.md").read_text()
JOBS = """
import os, time, muster

@muster.job
def release(gate: str = ".") -> str:
    while not os.path.exists(gate):
        time.sleep(0.02)
    return "%s"
"""
SETTINGS = """
limits: {kinds: {jobs.release: {concurrency: NAME}}}
schedules: {of-NAME: {cron: "0 0 29 2 *", kind: jobs.release}}
"""
LAUNCHER = f"#!{sys.executable}\nfrom muster.cli import main\nmain()\n"
# Passes its arguments to the test, and exits with the status that the test sends back.
SYSTEMCTL = '#!/bin/sh\necho systemctl "$@"\nread -r status\nexit "$status"\n'
RUNUSER = '#!/bin/sh\nshift 3\nexec "$@"\n'


class Service:
    """A unit with Type=notify."""

    def __init__(self, case, name, text):
        self.case, self.name, self.program = case, name, None
        self.unit = {}
        self.edit(text)

    def edit(self, text):
        self.unit.update(re.findall(r"^(\w+)=(.*)", text, re.M))
        self.reload_commands = re.findall(r"^ExecReload=(.*)", text, re.M)

    def variables(self):
        file = pathlib.Path(self.unit["EnvironmentFile"].removeprefix("-"))
        return dict(re.findall(r"(\w+)=(.*)", file.read_text())) if file.exists() else {}

    def stop(self):
        if self.program:
            self.program.stop()
        self.program = None
        return 0

    def restart(self):
        self.stop()
        return self.start()

    def start(self):
        cluster = self.case.cluster
        address = str(cluster.folder / f"notify{cluster.started}")
        notices = self.case.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        notices.bind(address)
        notices.setblocking(False)
        self.program = cluster.start(self.name, shlex.split(self.unit["ExecStart"]),
                                     {**self.variables(), "NOTIFY_SOCKET": address},
                                     cwd=self.unit.get("WorkingDirectory", "/"))

        def outcome():
            try:
                return b"READY=1" in notices.recv(4096) and "ready"
            except BlockingIOError:
                return not self.program.alive() and "failed"
        return int(wait_for(outcome, self.program.tail) != "ready")

    def reload(self):
        for command in self.reload_commands:
            words = shlex.split(command.replace("$MAINPID", str(self.program.pid)))
            if self.case.cluster.start("reload", words, self.variables()).wait():
                return 1
        return 0


class Production(UpCase):
    def setUp(self):
        super().setUp()
        self.listen, *others = (f"127.0.0.1:{port}" for port in free_ports(3))
        frontend, backend = (f"tcp://{address}" for address in others)
        self.url = f"http://{self.listen}"
        self.cluster.environment.update(MUSTERD_BACKEND=backend, MUSTER_BACKEND=backend,
                                        MUSTERD_FRONTEND=frontend, MUSTER_BROKER=frontend,
                                        PYTHONPATH=f"{TOP}/client/sdk/python")
        self.save_program("bin/systemctl", SYSTEMCTL)
        self.save_program("bin/runuser", RUNUSER)
        self.save_file("activate", self.block("ln -sfn"))
        for name in "41", "42":
            self.add_release(name, JOBS % name)
        self.add_release("43", "import forgotten_dependency")
        (self.folder / "current").symlink_to("releases/41")
        units = {"muster": self.block("StateDirectory="), "shop-worker": self.block("After=")}
        self.services = {name: Service(self, name, text) for name, text in units.items()}
        self.assertEqual(self.services["muster"].restart(), 0)

    def block(self, text, page=PAGE):
        """Returns the page's code block with this text, adapted to the test's folder and port."""
        [code] = [code for _, code in FENCED.findall(page) if text in code]
        return (code.replace("/srv/shop", str(self.folder))
                .replace("/usr/local/bin", shlex.quote(str(bin_folder())))
                .replace("/var/lib/muster", f"{self.folder}/data")
                .replace("/var/backups/muster", f"{self.folder}/backups")
                .replace("/etc/default/muster", f"{self.folder}/default")
                .replace("127.0.0.1:7680", self.listen))

    def save_program(self, name, text):
        self.save_file(name, text)
        (self.folder / name).chmod(0o755)

    def add_release(self, name, jobs):
        venv.create(self.folder / f"releases/{name}/.venv", symlinks=True)
        self.save_program(f"releases/{name}/.venv/bin/muster", LAUNCHER)
        self.save_file(f"releases/{name}/jobs.py", jobs)
        self.save_file(f"releases/{name}/muster.yaml", SETTINGS.replace("NAME", name))

    def run_script(self, script, *args):
        """Carries out the script's calls of systemctl, and returns its exit status."""
        environment = {**self.cluster.environment,
                       "PATH": f"{self.folder}/bin:{bin_folder()}:{os.defpath}"}
        with subprocess.Popen(["sh", "-c", script, "sh", *args], cwd=self.folder, env=environment,
                              text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            for line in shell.stdout:
                if line.startswith("systemctl "):
                    _, verb, name = line.split()
                    print(getattr(self.services[name], verb)(), file=shell.stdin, flush=True)
        return shell.returncode

    def deploy(self, new, previous, status=0):
        command = self.block("sh activate").replace("42", "$1").replace("41", "$2")
        self.assertEqual(self.run_script(command, new, previous), status)

    def start_traffic(self):
        """Returns a function that ends the traffic, and checks that every job has completed."""
        done = threading.Event()

        def submit_until_done():
            jobs = []
            while not done.wait(0.02):
                jobs.append(self.post_job("jobs.release"))
            return jobs
        traffic = self.enterContext(ThreadPoolExecutor()).submit(submit_until_done)
        self.addCleanup(done.set)

        def finish():
            done.set()
            jobs = [self.wait_job_state(job, "completed") for job in traffic.result()]
            self.assertEqual({job["failures"] for job in jobs}, {0})
        return finish

    def await_settings(self, name):
        wait_for(lambda: f"'concurrency': {name}" in str(self.call_api("limits")), "its limits")
        wait_for(lambda: set(re.findall(r"of-(\d+)", str(self.call_api("schedules")))) == {name},
                 lambda: self.call_api("schedules"))

    def test_new_code_a_broken_release_and_a_rollback(self):
        self.assertEqual(self.services["shop-worker"].restart(), 0)
        finish_traffic = self.start_traffic()
        for new, previous, expected in ("42", "41", "42"), ("43", "42", "42"), ("41", "42", "41"):
            self.deploy(new, previous, status=0 if expected == new else 1)
            self.assertEqual(self.run_for_result("jobs.release"), expected)
            self.await_settings(expected)
        finish_traffic()

    def test_settings_that_would_keep_muster_from_restarting_fail_the_deploy(self):
        for settings in ("limit: {}", "limits: {kinds: {a: {concurency: 1}}}", "web: {hid: a}",
                         "defaults: {kinds: {a: {tries: 1}}}", "broker: {lease: long}",
                         "web: {public-url: 'https://shop.example/muster'}",
                         "schedules: {a: {corn: '* * * * *', kind: a}}",
                         "alerts: {a: {on: job.parked, slack: {env: NOT_SET}}}"):
            self.save_file("releases/42/muster.yaml", settings)
            self.deploy("42", "41", status=1)
            self.assertEqual(self.run_for_result("jobs.release"), "41", settings)
        self.assertEqual(self.services["muster"].restart(), 0)
        self.await_settings("41")

    def status_of_queues(self, token=None):
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        with contextlib.closing(http.client.HTTPConnection(self.listen, timeout=30)) as server:
            server.request("GET", "/v1/queues", headers=headers)
            return server.getresponse().status

    def turn_on_tokens(self):
        """Returns the application's token."""
        self.assertEqual(self.run_script("set -e\n" + self.block("MUSTER_WEB_TOKENS=")), 0)
        return self.services["shop-worker"].variables()["MUSTER_API_TOKEN"]

    def test_turning_on_tokens(self):
        self.assertEqual(self.status_of_queues(), 200)
        token = self.turn_on_tokens()
        self.assertEqual((self.status_of_queues(), self.status_of_queues(token)), (401, 200))

    def test_tokens_still_work_after_a_restore(self):
        token = self.turn_on_tokens()
        files = self.folder / "data/tokens", self.folder / "data/token"
        files[1].touch(0o600)  # muster up creates this file only for a public address.
        if os.geteuid() == 0:
            os.chown(files[1], 990, 990)

        def owners_and_modes():
            return [(file.stat().st_uid, file.stat().st_mode) for file in files]
        before = owners_and_modes()
        (self.folder / "backups").mkdir()
        self.assertEqual(self.run_script('muster backup "$PWD/backups/sunday"'), 0)
        script = re.sub(r"(stop|start) musterd", r"\1 muster", self.block("--restore", BACKUPS))
        script = script.replace(" -o muster -g muster", "").replace("muster health", "")
        self.services["shop-worker"].stop()
        self.assertEqual(self.run_script("set -e\n" + script), 0)
        self.assertTrue((self.folder / "data.old/data.mdb").exists())
        self.assertEqual(owners_and_modes(), before)
        self.assertEqual((self.status_of_queues(), self.status_of_queues(token)), (401, 200))

    def test_a_reload_revokes_the_last_token(self):
        service, file = self.services["muster"], self.folder / "data/tokens"
        self.cluster.environment["MUSTER_WEB_TOKENS"] = str(file)
        for rest in "", "\n", "# nobody\n", "# nobody", "\ufeff", "# nobody\r\n\r\n":
            token = self.muster("web", "token", "a", "--role=read", "--tokens", file).out.strip()
            self.assertEqual((service.restart(), self.status_of_queues(token)), (0, 200))
            file.write_text("a read\n")
            self.assertEqual((service.reload(), self.status_of_queues(token)), (1, 200))
            file.write_text(rest)
            self.assertEqual(service.reload(), 0, repr(rest))
            wait_for(lambda: self.status_of_queues(token) == 401, "the token is revoked")
            self.assertEqual(self.status_of_queues(), 401)
        self.assertEqual((service.restart(), self.status_of_queues()), (0, 401))
        self.assertIn("has no tokens, so nobody has access", service.program.log())
        self.assertIn("has no tokens", (self.folder / "reload.log").read_text())

    def test_a_reload_revokes_the_last_key(self):
        service, keys = self.services["muster"], Keys(self.cluster)
        self.cluster.environment.update(keys.admin.environment(), MUSTERD_KEYS=str(keys.file),
                                        MUSTERD_KEY=str(keys.broker.path))
        self.assertEqual((service.restart(), self.status_of_queues()), (0, 200))
        keys.write("")
        self.assertEqual(service.reload(), 0)
        wait_for(lambda: self.status_of_queues() != 200, "the key is revoked")
        self.wait_printed(service.program, "there are no keys, so nobody can connect")
        keys.write()
        self.assertEqual(service.reload(), 0)
        wait_for(lambda: self.status_of_queues() == 200, "the key works again")

    def test_settings_can_be_added_and_rolled_back(self):
        self.save_file("releases/41/muster.yaml", re.search(r"`(\{schedules: .*?)`", PAGE)[1])
        self.deploy("42", "41")
        self.await_settings("42")
        self.deploy("41", "42")
        wait_for(lambda: not self.call_api("limits"), "no limits")
        wait_for(lambda: "of-" not in str(self.call_api("schedules")), "no schedules")

    def test_a_reload_follows_the_link_and_lets_a_long_job_finish(self):
        worker = self.services["shop-worker"]
        worker.edit(self.block("ExecStart=\n"))
        self.save_file("activate", self.block("ln -sfn").replace("restart", "reload"))
        self.assertEqual(worker.restart(), 0)
        long = self.post_job("jobs.release", {"gate": str(self.folder / "gate")})
        self.wait_job_state(long, "running")
        self.assertEqual(self.run_for_result("jobs.release"), "41")
        finish_traffic = self.start_traffic()
        self.deploy("42", "41")
        wait_for(lambda: self.run_for_result("jobs.release") == "42", "the new code")
        self.deploy("43", "42")
        self.wait_printed(worker.program, "the old code keeps running")
        self.assertEqual(self.run_for_result("jobs.release"), "42")
        self.cluster.open_gate()
        self.assertEqual(self.wait_job_state(long, "completed")["result"], "41")
        finish_traffic()


if __name__ == "__main__":
    main()
