"""A small filesystem of its own (ext4 in a file; tmpfs where there are no loop devices): filled by
submits, filled by somebody else, killed in that state, and backed up with hardly any room.

It runs in a mount namespace, which takes the mounts with it."""
import errno
import os
import shutil
import subprocess
import sys
import threading
import time

from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for

INSIDE = "MUSTER_TEST_NAMESPACE"
MIB = 1 << 20
DISK_MIB = 64
RESERVE_MIB = 8
MARGIN_MIB = 16  # beside the reserve: below it no copy is made
REFUSALS = ("disk_full", "disk_reserve")
ARGS = b"\xc5\x03\xe8" + b"x" * 1000
RESULT = b"\xc5\xfd\xe8" + b"x" * 65000
NO_BTRFS = "btrfs needs mkfs.btrfs (btrfs-progs), loop devices and a kernel that has it"


def run(*command):
    return subprocess.run([str(word) for word in command], capture_output=True,
                          check=False).returncode == 0


def mount_image(folder, mib, *mkfs):
    """Mounts a disk of its own there, if this machine lets us."""
    image = folder.with_suffix(".img")
    with open(image, "wb") as out:
        out.truncate(mib * MIB)
    return bool(shutil.which(mkfs[0])) and run(*mkfs, image) and run("mount", "-o", "loop", image,
                                                                    folder)


def mount_small(folder, mib=DISK_MIB):
    """Mounts the disk; the name of its filesystem, or None."""
    if mount_image(folder, mib, "mkfs.ext4", "-q", "-F", "-m", "0"):
        return "ext4"
    return "tmpfs" if run("mount", "-t", "tmpfs", "-o", f"size={mib}m", "none",
                          folder) else None


def mount_btrfs(folder):
    return "btrfs" if mount_image(folder, 160, "mkfs.btrfs", "-q", "-f") else None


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
        done = subprocess.run([bin_folder() / "musterd", "--verify", "--data", self.cluster.data],
                              capture_output=True, text=True, check=False, timeout=60)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def compact(self):
        done = subprocess.run([bin_folder() / "musterd", "--compact", "--data", self.cluster.data],
                              capture_output=True, text=True, check=False, timeout=60)
        self.assertEqual(done.returncode, 0, done.stderr)

    def hog(self):
        return hog(self.disk)


class Filled(Disk):
    def test_filled_by_submits(self):
        client = self.cluster.client()
        ids, busy = self.fill(client)
        self.assertGreater(len(ids), 20000, self.kind)
        self.assertIn(busy.reason, REFUSALS)
        self.assertTrue(busy.retry_ms)
        # The reserve is untouched; at most a group's own need beside it is left over.
        self.assertGreaterEqual(self.free(), RESERVE_MIB * MIB)
        self.assertLess(self.free(), 2 * RESERVE_MIB * MIB)
        self.cluster.restart_broker()
        self.assertEqual(self.cluster.client().ask("QUEUES")[0][0]["ready"], len(ids))
        self.assertEqual(self.drain(len(ids), restarts=2), set(ids))
        client = self.cluster.client()
        queue = wait_for(lambda: client.ask("QUEUES")[0][0], "the queue")
        self.assertEqual((queue["completed"], queue["ready"]), (len(ids), 0))
        again, busy = self.fill(client, most=10000, queue="again")
        self.assertIsNone(busy)
        self.assertEqual(len(again), 10000)
        self.check_good()

    def test_filled_by_somebody_else(self):
        client = self.cluster.client()
        ids, busy = self.fill(client, most=10000)
        self.assertIsNone(busy)
        hog = self.hog()
        more, busy = self.fill(client)
        ids += more
        self.assertIn(busy.reason, REFUSALS)
        # Killed and started with nothing left on the disk at all.
        self.hog()
        self.cluster.restart_broker()
        self.assertEqual(self.cluster.client().ask("QUEUES")[0][0]["ready"], len(ids))
        self.assertEqual(self.drain(len(ids), restarts=1), set(ids))
        hog.unlink()
        client = self.cluster.client()
        wait_for(lambda: isinstance(client.submit("work", [ARGS], queue="again"), list),
                 "room for new jobs")
        self.check_good()

    def test_tiny_reserve(self):
        """The least reserve that can be set still lets every job end."""
        self.cluster.broker.stop()
        self.cluster.start_broker(disk_reserve="1MiB")
        ids, busy = self.fill(self.cluster.client())
        self.assertIn(busy.reason, REFUSALS)
        self.hog()
        self.assertEqual(self.drain(len(ids)), set(ids))
        self.check_good()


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


class BackupOnSmallDisk(Disk):
    def test_backup_without_room(self):
        client = self.cluster.client()
        ids, _ = self.fill(client, most=19000)
        # Beside the data there is no room for a copy of it.
        answer = self.muster("--json", "backup", self.disk / "backup", status=5)
        self.assertEqual(answer.error()["code"], "disk_full")
        self.assertRegex(answer.error()["error"],
                         r"the backup needs \d+ MiB in addition to the disk res")
        self.assertFalse((self.disk / "backup").exists())
        # Elsewhere there is.
        self.muster("backup", self.cluster.folder / "backup")
        # Also when the store refuses new jobs.
        hog = self.hog()
        more, busy = self.fill(client)
        self.assertIn(busy.reason, REFUSALS)
        ids += more
        self.assertEqual(self.json("backup", self.cluster.folder / "late")["ready"], len(ids))
        self.assertEqual(self.drain(len(ids)), set(ids))
        hog.unlink()
        self.check_good()


class BackupThatLosesRoom(Disk):
    def mount(self):
        return mount_small(self.disk, 2 * DISK_MIB)

    def test_backup_broken_off(self):
        """Room goes away while it is being made: it is broken off, and nothing of it is left."""
        ids, _ = self.fill(self.cluster.client(), most=19000)
        codes = []
        for number in range(10):
            place = self.cluster.folder / f"backup{number}"
            asked = threading.Thread(target=lambda: codes.append(  # pylint: disable=W0640
                self.cluster.muster("--json", "backup", place)))   # pylint: disable=W0640
            asked.start()
            deadline = time.monotonic() + 20
            while (not (place / "backup.mdb.unfinished").exists() and asked.is_alive() and
                   time.monotonic() < deadline):
                pass
            hog = self.hog()
            asked.join(30)
            least = self.free()
            hog.unlink()
            self.assertGreaterEqual(least, RESERVE_MIB * MIB)
            if codes[-1].status:
                break
        self.assertEqual(codes[-1].error()["code"], "disk_reserve", codes[-1])
        self.assertFalse(place.exists())
        self.assertEqual(self.drain(len(ids)), set(ids))
        self.check_good()


class FullOnce(Disk):
    """What a disk that was full leaves behind, if finished jobs take next to nothing."""
    settings = {**Disk.settings, "retain-args": 0}

    def test_free_pages_are_free(self):
        """The file stays as large as it was, and has room for new jobs and for a backup."""
        client = self.cluster.client()
        ids, _ = self.fill(client)
        size = (self.cluster.data / "data.mdb").stat().st_size
        self.hog()
        self.assertEqual(self.drain(len(ids)), set(ids))
        client = self.cluster.client()
        wait_for(lambda: client.stats()["disk_free_bytes"] > size / 2, "the free pages")
        self.muster("backup", self.cluster.folder / "backup")
        again, _ = self.fill(client, most=10000, queue="again")
        self.assertGreaterEqual(len(again), 10000)
        self.check_good()

    def test_compact_without_room(self):
        """All is taken, but for what the data file had ahead: that is enough for what is left."""
        client = self.cluster.client()
        ids, _ = self.fill(client)
        self.hog()
        self.assertEqual(self.drain(len(ids)), set(ids))
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.compact()
        self.assertLess((self.cluster.data / "data.mdb").stat().st_size, 4 * MIB)
        self.cluster.start_broker()
        self.submit("work")
        self.check_good()

    def test_no_block_for_the_lock_file(self):
        """LMDB maps it: without a block, a write there is SIGBUS."""
        if run("findmnt", "--types=tmpfs", "--target", self.cluster.data):
            self.skipTest("tmpfs needs a block even to read; only root can mount another disk")
        ids, _ = self.fill(self.cluster.client(), most=2000)
        self.assertEqual(self.cluster.broker.stop(), 0)
        (self.cluster.data / "lock.mdb").unlink()
        hog = self.hog()
        self.cluster.start_broker()
        self.assertEqual(self.drain(len(ids), restarts=1), set(ids))
        hog.unlink()
        self.muster("backup", self.cluster.folder / "backup")
        self.check_good()


class Btrfs(Filled):
    """Where a page that is written again takes a new block."""

    missing = NO_BTRFS

    def mount(self):
        return mount_btrfs(self.disk)


class Copying(Disk):
    """Data of btrfs that is there already, from a broker that did not ask for writing in place."""

    missing = NO_BTRFS

    def mount(self):
        kind = mount_btrfs(self.disk)
        (self.disk / "data").mkdir(mode=0o700)
        for name in ("data.mdb", "lock.mdb"):
            (self.disk / "data" / name).touch(mode=0o600)
        return kind

    def test_nothing_is_called_damaged(self):
        """It may stop for want of space, and says so; then all is there."""
        ids, _ = self.fill(self.cluster.client())
        hog = self.hog()
        self.cluster.broker.kill()
        program = self.cluster.start("full", self.cluster.broker_command())
        wait_for(lambda: "ready" in program.out() or not program.alive(), "a start or an end")
        if program.alive():
            program.kill()
        else:
            self.assertEqual(program.wait(), 1, program.log())
            self.assertIn("No space", program.log())
        self.assertNotIn("damaged", program.log() + self.cluster.broker.log())
        hog.unlink()
        self.cluster.start_broker()
        self.assertEqual(self.cluster.client().ask("QUEUES")[0][0]["ready"], len(ids))
        self.check_good()

    def test_compact_ends_it(self):
        """The log says what to do; after that jobs end on a full disk, as elsewhere."""
        self.assertIn("musterd --compact", self.cluster.broker.log())
        self.submit("work")
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.compact()
        self.cluster.start_broker(name="compacted")
        self.assertNotIn("musterd --compact", self.cluster.broker.log())
        ids, _ = self.fill(self.cluster.client())
        self.hog()
        self.assertEqual(len(self.drain(len(ids) + 1)), len(ids) + 1)
        self.check_good()


class Grown(Case):
    """Filesystems whose size changes, or is not known."""

    broker_first = False

    def start_on(self, size):
        disk = self.cluster.folder / "disk"
        disk.mkdir()
        self.assertTrue(run("mount", "-t", "tmpfs", "-o", f"size={size}", "none", disk))
        self.addCleanup(run, "umount", disk)
        self.cluster.data = disk / "data"
        self.cluster.start_broker()
        return disk

    def free_mib(self):
        return self.json("stats")["disk_free_bytes"] / MIB

    def test_enlarged(self):
        disk = self.start_on("1100m")
        self.submit("work")
        self.assertLess(self.free_mib(), 1101)
        self.assertTrue(run("mount", "--options-mode=ignore", "-o", "remount,size=5000m", disk))
        self.submit("work")
        self.assertGreater(self.free_mib(), 4000)

    def test_without_bound(self):
        """Such a tmpfs says that it has 0 blocks, and 0 free."""
        disk = self.start_on("0")
        self.submit("work")
        self.assertGreater(self.free_mib(), 4000)
        self.muster("backup", disk / "backup")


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


if __name__ == "__main__":
    enter()
    main()
