"""Tests what `muster web token` prints, writes and refuses. The command needs no broker."""
import hashlib
import re
import unittest

from lib.cluster import Cluster
from lib.main import main


class Token(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(lambda: self.assertEqual(self.cluster.close(), []))
        self.file = self.cluster.folder / "tokens"

    def run_token_command(self, *words, status=0):
        answer = self.cluster.muster("web", "token", *words, "--tokens", self.file)
        self.assertEqual(answer.status, status, answer)
        return answer

    def token_file_rows(self):
        return [line.split() for line in self.file.read_text().splitlines() if line[0] != "#"]

    def test_secret_told_once(self):
        made = self.run_token_command("shop", "--role", "submit", "--queue", "shop.*,mail")
        self.assertRegex(made.out, r"^muster_[0-9a-f]{64}\n$")
        self.assertEqual(made.err, "")
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        digest = hashlib.sha256(made.out.strip().encode()).hexdigest()
        self.assertEqual(self.token_file_rows(), [["shop", "submit", digest, "shop.*", "mail"]])
        other = self.run_token_command("cron", "--role", "submit", "--schedule", "nightly",
                                       "--json").json()
        self.assertEqual((other["name"], other["role"]), ("cron", "submit"))
        self.assertNotIn(other["token"], self.file.read_text())
        self.assertEqual(self.token_file_rows()[1][3:], ["schedule=nightly"])

    def test_refused(self):
        self.run_token_command("shop", "--role", "read")
        before = self.file.read_text()
        self.assertIn("already has a token named shop",
                      self.run_token_command("shop", "--role", "read", status=5).err)
        for words, said in ((["x"], "--role is required"),
                            (["x", "--role", "raed"], "did you mean read?"),
                            (["a b", "--role", "read"], "invalid name"),
                            (["x", "--role", "read", "--queue", "a,,b"], "--queue"),
                            (["x", "--role", "read", "--schedule", "*a"], "--schedule")):
            self.assertIn(said, self.run_token_command(*words, status=2).err)
        self.assertEqual(self.file.read_text(), before)
        self.file.write_text(before + "nonsense\n")
        self.assertRegex(self.run_token_command("x", "--role", "read", status=5).err,
                         re.escape(str(self.file)) + r":\d+: nonsense: the role is missing")

    def test_a_link_stays_one(self):
        """A tokens file that is a symbolic link stays one, as in a folder of secrets that are
        stored elsewhere."""
        real = self.cluster.folder / "real"
        real.touch(0o640)
        self.file.symlink_to(real)
        self.run_token_command("shop", "--role", "read")
        self.assertTrue(self.file.is_symlink())
        self.assertEqual(real.stat().st_mode & 0o777, 0o640)
        self.assertEqual(len(self.token_file_rows()), 1)


if __name__ == "__main__":
    main()
