"""Small file systems for tests to fill, and the test of a full disk that runs on each store."""
import errno
import os
import shutil
import subprocess
import sys

from lib import wire
from lib.cluster import Case
from lib.programs import bin_folder

INSIDE = "MUSTER_TEST_NAMESPACE"
MIB = 1 << 20
DISK_MIB = 64
RESERVE_MIB = 8
ARGS = b"\xc5\x03\xe8" + b"x" * 1000
RESULT = b"\xc5\xfd\xe8" + b"x" * 65000


def run(*command):
    return subprocess.run([str(word) for word in command], capture_output=True,
                          check=False).returncode == 0


def mount_image(folder, mib, *mkfs):
    """Mounts a disk of its own there, if this machine lets us."""
    image = folder.with_suffix(".img")
    with open(image, "wb") as out:
        out.truncate(mib * MIB)
    return (bool(shutil.which(mkfs[0])) and run(*mkfs, image)
            and run("mount", "-o", "loop", image, folder))


def mount_small(folder, mib=DISK_MIB):
    """Mounts the disk; the name of its filesystem, or None."""
    if mount_image(folder, mib, "mkfs.ext4", "-q", "-F", "-m", "0"):
        return "ext4"
    return "tmpfs" if run("mount", "-t", "tmpfs", "-o", f"size={mib}m", "none",
                          folder) else None


def hog(disk):
    """Somebody else's file that takes all there is."""
    fs = os.statvfs(disk)
    path = disk / "hog"
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    size = os.fstat(fd).st_size + fs.f_bavail * fs.f_frsize - MIB  # its own tables need some
    try:
        if size > os.fstat(fd).st_size:
            os.posix_fallocate(fd, 0, size)
        while True:
            os.write(fd, bytes(65536))
    except OSError as error:
        assert error.errno == errno.ENOSPC, error
    os.close(fd)
    return path


class Disk(Case):
    """A broker on a small disk, and what fills and empties that."""

    broker_first = False
    settings = {"disk-reserve": f"{RESERVE_MIB}MiB", "retain-jobs": 1000}
    missing = "no filesystem can be mounted here"

    def mount(self):
        return mount_small(self.disk)

    def setUp(self):
        super().setUp()
        self.disk = self.cluster.folder / "disk"
        self.disk.mkdir()
        self.kind = self.mount()
        if not self.kind:
            self.skipTest(self.missing)
        self.cluster.data = self.disk / "data"
        self.cluster.start_broker()

    def end_cluster(self):
        super().end_cluster()
        subprocess.run(["umount", str(self.disk)], capture_output=True, check=False)
        self.cluster.remove()

    def free(self):
        """What the store can still grow by: free on the disk, or allocated to its file ahead."""
        fs = os.statvfs(self.disk)
        stats = self.cluster.client().stats()
        file = (self.cluster.data / "data.mdb").stat().st_size
        return fs.f_bavail * fs.f_frsize + file - stats["disk_used_bytes"]

    def fill(self, client, most=10**9, queue="default"):
        """Submits until not even a few jobs are taken, or so many were: (ids, the BUSY or None)."""
        ids = []
        for count in (500, 100, 10):
            while len(ids) < most:
                answer = client.submit("work", [ARGS] * count, queue=queue, timeout=30)
                if not isinstance(answer, list):
                    break
                ids += answer
            else:
                return ids, None
        return ids, answer

    def drain(self, count, restarts=0):
        """A worker completes everything, over so many kills of the broker; the ids it had."""
        done, worker = set(), self.cluster.raw_worker(credit=2000, slots=64)
        number, at = 0, [count * (n + 1) // (restarts + 1) for n in range(restarts)]
        while len(done) < count:
            message = worker.expect("JOBS", timeout=30)
            jobs = message.job_ids()
            number += 1
            worker.results(number, dict(zip(jobs, message.runs or [1] * len(jobs))))
            done |= set(jobs)
            if len(done) < count and not (at and len(done) >= at[0]):
                continue
            while worker.expect("RESULTS_ACK", timeout=30).number < number:
                pass
            if at and len(done) >= at[0]:
                at.pop(0)
                self.cluster.restart_broker()
                worker.close()
                worker, number = self.cluster.raw_worker(credit=2000, slots=64), 0
        worker.send("GOODBYE")
        return done

    def check_good(self):
        """The broker stops well, and every record of its data is good."""
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.run_musterd("--verify")

    def compact(self):
        done = subprocess.run([bin_folder() / "musterd", "--compact", "--data", self.cluster.data],
                              capture_output=True, text=True, check=False, timeout=60)
        self.assertEqual(done.returncode, 0, done.stderr)

    def hog(self):
        return hog(self.disk)


class FinishedJobs(Disk):
    """They would fill the disk long before `retain-bytes`."""

    def complete(self, rounds):
        """Runs jobs with 1 MiB of results a round, none of which may be refused; their ids."""
        client, worker = self.cluster.client(), self.cluster.raw_worker(credit=4, slots=4)
        ids, number = [], 0
        for _ in range(rounds):
            answer = client.submit("work", [ARGS] * 16, timeout=30)
            self.assertIsInstance(answer, list, self.cluster.broker.log())
            ids += answer
            left = len(answer)
            while left:
                jobs = worker.expect("JOBS", timeout=30).job_ids()
                left -= len(jobs)
                number += 1
                worker.results(number, dict.fromkeys(jobs, 1), result_lengths=[len(RESULT)] *
                               len(jobs), results=RESULT * len(jobs))
                worker.expect("RESULTS_ACK", timeout=30)
        worker.send("GOODBYE")
        return [wire.id_text(one) for one in ids]

    def test_they_give_way(self):
        program = self.cluster.start_worker("--exec", "first=echo 7")
        first = self.submit("first", "--idempotency-key", "k", "--batch", "b", "--keep-result")
        self.muster("wait", first)
        program.stop()
        ids = self.complete(DISK_MIB)
        self.assertEqual(self.muster("--json", "show", first, status=3).error()["code"], "gone")
        self.assertEqual(self.show(ids[-16 * 20])["state"], "completed")
        self.assertEqual(self.submit("first", "--idempotency-key", "k"), first)
        self.assertEqual(self.json("batch", "results", "b")["result"], 7)
        self.assertRegex(self.cluster.broker.log(), "finished jobs were deleted early.* count=")
        self.muster("backup", self.cluster.folder / "backup")
        # Somebody else takes the rest, and the broker starts like that.
        self.hog()
        self.cluster.restart_broker()
        self.complete(2 * RESERVE_MIB)
        self.muster("health")
        self.check_good()


def enter():
    """Runs this file again where mounting is allowed; 77 where it is not."""
    if os.environ.get(INSIDE):
        return
    # The user stays the same, because PostgreSQL refuses to run as root.
    for flags in (["--mount"], ["--mount", "--map-current-user", "--keep-caps"]):
        if run("unshare", *flags, "mount", "-t", "tmpfs", "none", "/mnt"):
            os.environ[INSIDE] = "1"
            os.execvp("unshare", ["unshare", *flags, sys.executable, "-B", *sys.argv])
    print("skipped: nothing may be mounted here")
    sys.exit(77)
