"""Keys as people handle them: making them, wrong and missing files of each program, the wrong
broker; and that a secret is never told."""
import os
import subprocess

from lib.cluster import ANYWHERE, WORKER_READY
from lib.keys import Keys, KeyCase
from lib.main import main
from lib.programs import bin_folder, wait_for

RUNS = ["--exec", "work=true"]


class Files(KeyCase):
    """What the three programs say of a key that they cannot use: status 2, at once."""

    people = {"ann": "client"}

    def setUp(self):
        super().setUp()
        folder = self.cluster.folder
        self.good = self.ann.path
        self.open = folder / "open.key"
        self.open.write_text(self.good.read_text())
        self.open.chmod(0o644)
        self.wrong = folder / "wrong.key"
        name, public, secret = self.good.read_text().split()[-3:]
        self.wrong.write_text(f"{name} {public} {secret[::-1]}\n")
        self.wrong.chmod(0o600)

    def refused(self, program, *flags, words=()):
        done = subprocess.run([bin_folder() / program, *map(str, flags)], capture_output=True,
                              text=True, timeout=60, check=False, cwd=self.cluster.folder,
                              env={**os.environ, "ASAN_OPTIONS": "exitcode=99"})
        self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
        for word in words:
            self.assertIn(word, done.stderr)
        self.assertNotIn(self.ann.secret, done.stderr)

    def test_musterd(self):
        start = ["--data", self.cluster.folder / "other", "--log-format", "text",
                 *(f"--{side}={endpoint}" for side, endpoint in ANYWHERE.items())]
        keys = self.cluster.folder / "other-keys"
        keys.write_text("")
        for flags, words in (
                (["--key", self.good], ["keys is missing"]),
                (["--keys", keys], ["key is missing"]),
                (["--key", "none.key", "--keys", keys], ["none.key", "No such file"]),
                (["--key", self.open, "--keys", keys], ["chmod 600", "open.key"]),
                (["--key", self.wrong, "--keys", keys], ["not a secret key file", "keygen"]),
                (["--key", keys, "--keys", keys], ["other-keys"]),
                (["--key", self.good, "--keys", "none"], ["none", "No such file"]),
                (["--key", self.good, "--keys", self.good], ["role"])):
            with self.subTest(flags):
                self.refused("musterd", *start, *flags, words=words)
        for text, words in ((self.ann.line + "\n" + self.ann.line, ["other-keys:2:", "same"]),
                            ("ann\n", ["other-keys:1:", "role is missing"]),
                            ("ann client\n", ["public key is missing"]),
                            ("ann broker " + self.ann.public, ["broker", "invalid role"]),
                            ("-x client " + self.ann.public, ["name"])):
            with self.subTest(text):
                keys.write_text(text)
                self.refused("musterd", *start, "--key", self.good, "--keys", keys, words=words)

    def test_muster_and_worker(self):
        """Both say the same."""
        server = self.ann.server
        for flags, words in (
                (["--key", self.good], ["server-key is missing"]),
                (["--server-key", server], ["key is missing"]),
                (["--key", "none.key", "--server-key", server], ["none.key", "No such file"]),
                (["--key", self.open, "--server-key", server], ["chmod 600"]),
                (["--key", self.wrong, "--server-key", server], ["not a secret key file"]),
                (["--key", self.good, "--server-key", server[1:]], ["64 hex digits"]),
                (["--key", self.good, "--server-key", self.good], ["public key"])):
            with self.subTest(flags):
                self.refused("muster", *flags, "list", words=words)
                self.refused("muster-worker", *flags, *RUNS, words=words)

    def test_server_key_as_a_file(self):
        """What `muster keygen broker --role broker > broker.pub` wrote."""
        path = self.cluster.folder / "broker.pub"
        path.write_text(f"{self.ann.server}\n")
        self.muster("--key", self.good, "--server-key", path, "list")

    def test_keygen(self):
        """Never over a file that is there; a line that the keys file takes."""
        made = self.muster("keygen", "eve", "--role", "worker", "--queue", "mail,report.*")
        path = self.cluster.folder / "eve.key"
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        name, role, public, *queues = made.out.split()
        self.assertEqual((name, role, queues), ("eve", "worker", ["mail", "report.*"]))
        secret = path.read_text().split()[-1]
        self.assertNotIn(secret, made.out + made.err)
        self.assertIn("already exists", self.muster("keygen", "eve", status=5).err)
        self.assertEqual(path.read_text().split()[-2:], [public, secret])
        for words in (["e e"], ["eve", "--role", "clint"], ["eve", "--queue", "a,,b"],
                      ["eve", "--queue", "*a"], ["team/eve"], []):
            self.muster("keygen", *words, status=2)

    def test_two_brokers_on_one_directory(self):
        """Also another key does not open a directory that is in use."""
        keys = self.cluster.folder / "second"
        keys.write_text("")
        second = self.cluster.start("second", self.cluster.broker_command(
            key=self.good, keys=keys, **ANYWHERE))
        self.assertEqual((second.wait(), second.out()), (3, ""))
        self.assertEqual(self.admin.stats()["clients"], 1)


class Programs(KeyCase):
    people = {"ann": "client", "viewer": "monitor", "worker": "worker"}

    def test_all_of_them(self):
        """A job from its submit to its result; and whoever looked for a secret on the way, in logs,
        output, the feed, or the list of processes, found none."""
        self.cluster.start_worker("--key", self.worker.path, "--server-key", self.worker.server,
                                  name="w", kinds={"work": "echo 7"})
        monitor = self.cluster.start_muster("monitor", "--json", "monitor",
                                            environment=self.viewer.environment())
        wait_for(lambda: "snapshot" in monitor.out(), "the monitor")
        answer = self.muster("--key", self.ann.path, "--server-key", self.ann.server, "submit",
                             "work", "--wait")
        self.assertEqual(answer.out, "7\n")
        wait_for(lambda: "job.completed" in monitor.out(), "its end in the feed")
        seen = [str(self.state()), str(self.admin.ask("WORKERS")), str(self.admin.stats())]
        for program in self.cluster.programs:
            seen += [program.out(), program.log()]
            with open(f"/proc/{program.pid}/cmdline", encoding="utf-8") as words:
                seen.append(words.read())
        self.assertIn(self.worker.server, "".join(seen))
        for key in (self.ann, self.viewer, self.worker, self.keys.admin, self.keys.broker):
            self.assertNotIn(key.secret, "".join(seen))
            self.assertNotIn(str(bytes.fromhex(key.secret))[2:-1], "".join(seen))

    def test_the_wrong_broker(self):
        """Its key is not the expected one, or it does not know ours: said within the time-out."""
        other = self.keys.make("other", "broker").line
        stranger = self.keys.make("stranger")
        for environment, status, code in (
                ({**self.ann.environment(), "MUSTER_SERVER_KEY": other}, 4, "handshake"),
                ({}, 4, "handshake"), (stranger.environment(), 5, "denied"),
                (self.worker.environment(), 5, "denied")):
            with self.subTest(code):
                self.muster_soon(f'"code":"{code}"', "--json", "list", status=status,
                                 environment=environment, timeout=20)

    def test_a_worker_at_the_wrong_broker(self):
        """It says so, and waits."""
        other = self.keys.make("other", "broker").line
        for name, environment, words in (
                ("a", {**self.worker.environment(), "MUSTER_SERVER_KEY": other}, "server-key"),
                ("b", self.ann.environment(), "rejected this key"), ("c", {}, "requires keys")):
            worker = self.cluster.start_worker(name=name, kinds={"work": "true"}, wait=False,
                                               environment=environment)
            wait_for(lambda worker=worker, words=words: words in worker.log(), words)
            self.assertTrue(worker.alive())
            self.assertNotRegex(worker.out(), WORKER_READY)

    def test_a_broker_without_keys(self):
        """A program that has one is told that this broker does not use any."""
        self.cluster.broker.stop()
        self.cluster.key = None
        self.cluster.start_broker(key=None, keys=None)
        self.muster_soon("the broker uses keys", "list", status=4,
                         environment=self.ann.environment())


if __name__ == "__main__":
    main()
