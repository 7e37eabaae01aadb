"""The version and the commit: where a build finds the commit, and where the programs show both."""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder

SOURCE = pathlib.Path(__file__).resolve().parents[3]
SCRIPT = "proto/base/commit.cmake"
PROGRAMS = ("muster", "musterd", "muster-worker", "muster-web", "muster-alerts")


def run_for_stdout(*command: object) -> str:
    return subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          check=True).stdout


def read_generated_commit(source: pathlib.Path) -> str:
    return source.read_text().split('"')[1]


class Shown(Case):
    def setUp(self) -> None:
        super().setUp()
        self.version = self.json("stats")["version"]
        self.commit = read_generated_commit(bin_folder().parent / "proto/base/build_commit.c")

    def test_version_flag(self) -> None:
        self.assertRegex(self.version, r"^\d+\.\d+\.\d+$")
        for name in PROGRAMS:
            # A build may leave out muster-web and muster-alerts.
            if (bin_folder() / name).exists():
                self.assertEqual(run_for_stdout(bin_folder() / name, "--version"),
                                 f"{name} {self.version} (commit {self.commit})\n")

    def test_broker_and_worker(self) -> None:
        self.cluster.start_worker(kinds={"work": "true"})
        self.assertEqual(self.json("stats")["commit"], self.commit)
        self.assertRegex(self.cluster.broker.log(), f"ready.*commit\\W+{self.commit}")
        for command in "brokers", "workers":
            [row] = self.json(command)
            self.assertEqual((row["version"], row["commit"]), (self.version, self.commit))
            self.assertEqual(self.muster(command).out.split()[-2:], [self.version, self.commit])


@unittest.skipUnless(shutil.which("git"), "needs git")
class Found(unittest.TestCase):
    """Tests how commit.cmake finds the commit, in a temporary git repository."""

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.repository = self.folder / "repository"
        self.output = self.folder / "build_commit.c"
        self.copy_commit_script(self.repository)
        self.git("init")
        self.git("add", ".")
        self.head = self.make_empty_commit()

    def copy_commit_script(self, tree: pathlib.Path) -> None:
        (tree / SCRIPT).parent.mkdir(parents=True)
        for name in SCRIPT, ".gitattributes":
            shutil.copy(SOURCE / name, tree / name)

    def git(self, *words: object) -> str:
        return run_for_stdout("git", "-C", self.repository, "-c", "user.name=test", "-c",
                              "user.email=test@example.org", "-c", "commit.gpgsign=false", *words)

    def make_empty_commit(self) -> str:
        self.git("commit", "--allow-empty", "-m", "Test")
        return self.git("rev-parse", "HEAD")[:7]

    def run_commit_script(self, tree: pathlib.Path, given: str = "") -> str:
        run_for_stdout("cmake", f"-DSOURCE_DIR={tree}", f"-DOUTPUT={self.output}",
                       f"-DMUSTER_COMMIT={given}",
                       "-P", tree / SCRIPT)
        return read_generated_commit(self.output)

    def test_only_a_new_commit_changes_the_file(self) -> None:
        self.assertEqual(self.run_commit_script(self.repository), self.head)
        written = self.output.stat().st_mtime_ns
        self.run_commit_script(self.repository)
        self.assertEqual(self.output.stat().st_mtime_ns, written)
        newer = self.make_empty_commit()
        self.assertEqual(self.run_commit_script(self.repository), newer)

    def test_worktree(self) -> None:
        self.git("worktree", "add", self.folder / "worktree")
        self.make_empty_commit()
        self.assertEqual(self.run_commit_script(self.folder / "worktree"), self.head)

    def test_copy_inside_another_repository(self) -> None:
        self.copy_commit_script(self.repository / "vendor")
        self.assertEqual(self.run_commit_script(self.repository / "vendor"), "unknown")

    def test_archive(self) -> None:
        self.git("archive", "--prefix=unpacked/", "-o", self.folder / "source.tar", "HEAD")
        run_for_stdout("tar", "-C", self.folder, "-xf", self.folder / "source.tar")
        self.assertEqual(self.run_commit_script(self.folder / "unpacked"), self.head)

    def test_given(self) -> None:
        self.assertEqual(self.run_commit_script(self.repository, "0123456789" * 4), "0123456")
        self.assertEqual(self.run_commit_script(self.repository, "unknown"), "unknown")
        with self.assertRaises(subprocess.CalledProcessError) as refused:
            self.run_commit_script(self.repository, "main")
        self.assertIn('MUSTER_COMMIT is "main"', refused.exception.stderr)


if __name__ == "__main__":
    main()
