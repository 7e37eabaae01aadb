"""The write-ahead log and the data file: when commits reach the latter, and which is newer."""
import shutil

from lib.lmdb_file import parse_newer_meta_page
from lib.main import main
from lib.programs import quiet_time, wait_for
from lib.salvage import Salvaging


class Files(Salvaging):
    def setUp(self):
        super().setUp()
        self.data_file, self.log = self.cluster.data / "data.mdb", self.cluster.data / "data.wal"
        self.cluster.start_broker()
        self.first = self.submit("work")  # A run's first commit is not logged.

    def job_ids(self):
        return [job["id"] for job in self.json("list")]

    def backup(self):
        self.muster("backup", self.cluster.folder / "backup")
        return self.cluster.folder / "backup/backup.mdb"


class Timer(Files):
    def meta_page(self):
        with open(self.data_file, "rb") as file:
            return parse_newer_meta_page(file.read(1 << 16))

    def test_jobs_survive_the_loss_of_the_log_after_30_s(self):
        job = self.submit("work")
        began, before = quiet_time(), self.meta_page()
        wait_for(lambda: self.meta_page() != before, "the write-back", timeout=60)
        self.assertLess(quiet_time() - began, 30)
        self.cluster.broker.kill()
        self.log.unlink()
        self.run_musterd("--salvage")
        self.cluster.start_broker()
        self.assertEqual(self.job_ids(), [self.first, job])


class OlderCopy(Files):
    def copy_and_restart(self):
        copy = shutil.copy(self.data_file, self.cluster.folder)
        self.cluster.start_broker()
        return copy

    def put_back_and_salvage(self, copy, problem="data.wal is newer than data.mdb"):
        self.cluster.broker.kill()
        shutil.copy(copy, self.data_file)
        self.files = {file.name: file.read_bytes() for file in (self.data_file, self.log)}
        for flags in ["--verify"], ["--compact"], []:
            self.assertIn(problem, self.run_musterd(*flags, status=3).printed)
        self.assert_original_files_in(self.cluster.data)
        self.assertIn("may be lost: any change since", self.run_musterd("--salvage").printed)
        self.log.write_bytes(self.files["data.wal"])  # as if the salvage was killed at its end
        self.cluster.start_broker()

    def test_from_a_stop(self):
        self.cluster.broker.stop()
        copy = self.copy_and_restart()
        jobs = [self.submit("work") for _ in range(3)]
        self.put_back_and_salvage(copy)
        self.assertLessEqual({self.first, *jobs[1:]}, set(self.job_ids()))

    def test_from_a_crash(self):
        self.cluster.broker.kill()
        copy = self.copy_and_restart()
        jobs = [self.submit("work") for _ in range(3)]
        self.put_back_and_salvage(copy, "belongs to another data.mdb")
        self.assertLessEqual({self.first, *jobs[1:]}, set(self.job_ids()))

    def test_from_a_backup_with_no_new_job_since(self):
        copy = self.backup()
        for concurrency in "1", "2":
            self.muster("limit", "set", "--kind", "work", "--concurrency", concurrency)
        self.put_back_and_salvage(copy)
        self.assertEqual([limit["concurrency"] for limit in self.json("limit", "list")], [2])


class SpentLog(Files):
    """A backup leaves a log that the data file does not need, and so does a full disk."""

    def setUp(self):
        super().setUp()
        job = self.submit("work", '"ada@example.org"')
        self.muster("cancel", job)
        self.muster("delete", job)
        self.backup()
        self.cluster.broker.kill()

    def files_with_erased_args(self):
        return {file for file in self.cluster.data.iterdir() if b"ada@" in file.read_bytes()}

    def test_it_is_not_damage(self):
        self.run_musterd("--verify")
        self.cluster.start_broker()
        self.assertEqual(self.job_ids(), [self.first])

    def test_compact_erases_it(self):
        self.assertIn(self.log, self.files_with_erased_args())
        self.run_musterd("--compact")
        self.assertEqual(self.files_with_erased_args(), set())


if __name__ == "__main__":
    main()
