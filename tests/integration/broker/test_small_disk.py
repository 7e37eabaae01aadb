"""A small filesystem of its own (ext4 in a file; tmpfs where there are no loop devices): filled by
submits, filled by somebody else, killed in that state, and backed up with hardly any room.

It runs in a mount namespace, which takes the mounts with it."""
import threading
import time

from lib import small_disk
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.small_disk import (ARGS, DISK_MIB, MIB, RESERVE_MIB, Disk, enter, hog, mount_image,
                            mount_small, run)

REFUSALS = ("disk_full", "disk_reserve")
NO_BTRFS = "btrfs needs mkfs.btrfs (btrfs-progs), loop devices and a kernel that has it"


def mount_btrfs(folder):
    return "btrfs" if mount_image(folder, 160, "mkfs.btrfs", "-q", "-f") else None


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


class FinishedJobs(small_disk.FinishedJobs):
    pass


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


if __name__ == "__main__":
    enter()
    main()
