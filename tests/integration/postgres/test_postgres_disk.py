"""Tests PostgreSQL on a small disk that another program fills, and the broker's local copy on such
a disk."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from lib import small_disk
from lib.main import main
from lib.postgres import Postgres
from lib.postgres_case import RESERVE, ReserveCase, Shared
from lib.programs import wait_for
from lib.small_disk import enter, hog, mount_image

RESULT = b"\xc5\x1f\x40" + bytes(8000)


class Elsewhere(Postgres):
    """A server whose WAL is on another disk, because PostgreSQL cannot run at all when its WAL's
    disk is full."""

    def make_data_directory(self):
        super().make_data_directory()
        wal = pathlib.Path(tempfile.mkdtemp(prefix="muster-wal-"))
        if self.user:
            os.chown(wal, self.user["user"], self.user["group"])
        subprocess.run(["mv", f"{self.data}/pg_wal", wal / "wal"], check=True)
        os.symlink(wal / "wal", f"{self.data}/pg_wal")
        self.wal = wal

    def close(self):
        super().close()
        shutil.rmtree(self.wal, ignore_errors=True)


class Full(ReserveCase):
    @classmethod
    def setUpClass(cls):
        cls.disk = pathlib.Path(tempfile.mkdtemp(prefix="muster-disk-"))
        if not mount_image(cls.disk, 160, "mkfs.ext4", "-q", "-F", "-m", "0"):
            cls.skipTest(cls, "no disk can be mounted here")
        cls.disk.chmod(0o755)
        cls.postgres = Elsewhere(cls.disk)

    @classmethod
    def tearDownClass(cls):
        cls.postgres.close()
        subprocess.run(["umount", cls.disk], check=True)
        cls.disk.with_suffix(".img").unlink()
        cls.disk.rmdir()

    def test_jobs_end(self):
        """On a full disk, jobs can still end, thanks to the reserve. New jobs are refused until
        there is space again."""
        self.cluster.start_broker(lease="60s")
        client = self.cluster.client()
        client.submit("work", [b"\xc0"] * 500)
        self.wait_reserve_filled()  # If the disk became full earlier, it would be given back.
        taken = hog(self.disk)
        self.assertEqual(client.submit("work", [b"\xc0"] * 500).symbol, "BUSY")
        worker = self.cluster.raw_worker(credit=2000)
        jobs = list(worker.jobs(500))
        for number in range(10):
            done = dict.fromkeys(jobs[number * 50:(number + 1) * 50], 1)
            worker.results(number + 1, done, result_lengths=[len(RESULT)] * 50,
                           results=RESULT * 50)
            worker.expect("RESULTS_ACK", timeout=20)
        self.assertEqual(self.size_of_reserve_table(), 0)
        self.assertEqual(client.submit("work").reason, "disk_reserve")
        taken.unlink()
        wait_for(lambda: isinstance(client.submit("work"), list), "room for new jobs")
        self.assertGreaterEqual(self.size_of_reserve_table(), RESERVE)

    def test_no_room_for_the_reserve_after_a_crash(self):
        """A new job would fit, but the space that is left belongs to running jobs."""
        broker = self.cluster.start_broker()
        self.wait_reserve_filled()
        broker.signal(signal.SIGSTOP)
        self.postgres.stop()
        self.postgres.start()
        taken = hog(self.disk)
        os.truncate(taken, taken.stat().st_size - RESERVE // 2)
        broker.signal(signal.SIGCONT)
        client = self.cluster.client()
        wait_for(lambda: getattr(client.submit("work"), "reason", "") == "disk_reserve",
                 "a refusal")
        taken.unlink()
        wait_for(lambda: isinstance(client.submit("work"), list), "room for new jobs")
        self.assertGreaterEqual(self.size_of_reserve_table(), RESERVE)


class LocalCopy(small_disk.FinishedJobs, Shared):
    def check_good(self):
        """Only asserts that the broker stops cleanly, and does not verify the local copy."""
        self.assertEqual(self.cluster.broker.stop(), 0)


if __name__ == "__main__":
    enter()
    main()
