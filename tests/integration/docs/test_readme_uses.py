"""Types the README's commands into Bash: a submit, the feed, and a worker on another host.

Only the ports and the broker's host name are replaced. tests/e2e/test_compose.py runs the section
on Compose, and sdk/cross_library/test_readme.py the one on applications.
"""
import re
import shutil
import subprocess

from lib.cluster import Case
from lib.main import main
from lib.pages import COMMAND, TOP, matches_page, readme_blocks
from lib.programs import Program, bin_folder, free_ports, wait_for


class Uses(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.ports = free_ports(3, "0.0.0.0")

    def open_terminal(self, host, environment):
        """Starts a shell in a new folder that has the programs where a clone has them."""
        folder = self.cluster.folder / host
        (folder / "build").mkdir(parents=True)
        (folder / "build/bin").symlink_to(bin_folder())
        for page in "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md":
            shutil.copy(TOP / page, folder)
        shell = Program(host, ["bash", "--norc", "-e"], self.cluster.folder,
                        {**self.cluster.environment, **environment}, subprocess.PIPE, folder)
        self.cluster.programs.append(shell)
        self.addCleanup(shell.process.stdin.close)
        return shell

    def enter(self, shell, commands, expected):
        """Types the commands, and returns the first match of `expected` in the new output."""
        # A broker that listens only on its default address cannot be reached at 127.0.0.2.
        commands = commands.replace("broker.example", "127.0.0.2")
        seen = len(shell.out())
        shell.process.stdin.write(commands.replace(":7671", f":{self.ports[1]}").encode() + b"\n")
        shell.process.stdin.flush()
        return wait_for(lambda: re.search(expected, shell.out()[seen:], re.M | re.S),
                        lambda: f"{expected} after {commands}\n{shell.out()}")

    def test_submit_feed_and_remote_worker(self):
        frontend, backend, feed = (f"tcp://127.0.0.1:{port}" for port in self.ports)
        here = self.open_terminal("here", {
            "MUSTERD_FRONTEND": frontend, "MUSTERD_BACKEND": backend, "MUSTERD_FEED": feed,
            "MUSTER_BROKER": frontend, "MUSTER_BACKEND": backend})
        start, session = readme_blocks("Submit from the command line")
        self.enter(here, start, "(?=.*musterd: ready)(?=.*muster-worker: ready)")
        for command, shown in COMMAND.findall(session):
            output = self.enter(here, f"{command} 2>&1 || true; echo END", "(.*)^END\n")[1]
            self.assertTrue(not shown or matches_page(shown, output), f"{command}\n{output}")
        self.enter(here, "muster wait --batch docs", "5 of 5 completed")
        self.assertEqual(len(list(self.cluster.folder.glob("here/tour/*.md.gz"))), 5)

        [tail] = readme_blocks("Tail the live feed")
        monitor, submit = tail.splitlines()
        self.enter(here, monitor, "1 worker")
        self.enter(here, submit, r"job\.started.*job\.completed")
        snapshot = self.enter(here, "muster top; echo END", "(.*)^END\n")[1]
        screen = (TOP / "docs/man/muster.1.md").read_text("utf-8").split("\n### muster top\n")[1]
        for title in "QUEUE", "KIND", "WORKER":
            shown, real = (re.search(f"^{title} .*", text, re.M)[0] for text in (screen, snapshot))
            self.assertEqual(shown.split()[:4], real.split()[:4])

        broker, worker = readme_blocks("Add workers on other hosts")
        self.enter(here, broker, "musterd: ready")
        there = self.open_terminal("there", {})
        for name in "worker.key", "broker.pub":
            shutil.copy(self.cluster.folder / "here/tour" / name, self.cluster.folder / "there")
        self.enter(there, f"exec build/bin/{worker}", "ready")
        wait_for(lambda: "3" in here.out().splitlines(), "the remote worker's result")
        self.assertEqual(there.stop(), 0)
        self.enter(here, "kill $!; wait $!; echo stopped; exit", "^stopped$")
        self.assertEqual(here.wait(), 0)


if __name__ == "__main__":
    main()
