"""Tests how the broker copes with what operators do to its data directory: another shard number,
files left by root, and folders that it may not read."""
import os
import pwd
import re
import shutil
import subprocess
import sys
import unittest

from lib.cluster import ANYWHERE, Case
from lib.main import main
from lib.programs import bin_folder, wait_for

NOBODY = pwd.getpwnam("nobody")


def unshare_flags_for_mounting():
    """Returns the flags with which unshare allows mounting here, or None if there are none."""
    for flags in (["-m"], ["-Urm"]):
        if subprocess.run(["unshare", *flags, "mount", "-t", "tmpfs", "none", "/mnt"],
                          capture_output=True, check=False).returncode == 0:
            return flags
    return None


MOUNTS = unshare_flags_for_mounting()


class DataDirectory(Case):
    broker_first = False

    def musterd_path(self):
        return bin_folder() / "musterd"

    def assert_start_refused(self, *words, user=None, **settings):
        """Asserts that the broker refuses to start, and names all `words`. Status 2 keeps a
        supervisor from restarting it."""
        status, out, err = self.musterd(*self.cluster.broker_command(**settings)[1:],
                                        program=self.musterd_path(), user=user)
        self.assertEqual((status, out), (2, ""), err)
        for word in words:
            self.assertIn(word, err)


class Shard(DataDirectory):
    def start_submit_and_stop(self, shard):
        """Starts a broker with this shard number, submits a job, and stops the broker."""
        self.cluster.endpoints = dict(ANYWHERE)
        self.cluster.start_broker(shard=shard)
        self.submit("work")
        self.assertEqual(self.cluster.broker.stop(), 0)

    def test_another_is_refused(self):
        self.start_submit_and_stop(5)
        for shard in (0, 4, 6, None):
            self.assert_start_refused("--shard 5", "shard: 5", str(self.cluster.data), shard=shard)
        self.start_submit_and_stop(5)
        self.assertIn(", shard 5\n", self.musterd("--verify", "--data", self.cluster.data)[1])

    def test_a_restore_keeps_it(self):
        self.cluster.start_broker(shard=7)
        self.submit("work")
        backup, self.cluster.data = self.cluster.folder / "backup", self.cluster.folder / "new"
        self.muster("backup", backup)
        self.cluster.broker.stop()
        status, out, err = self.musterd("--restore", backup, "--data", self.cluster.data)
        self.assertEqual(status, 0, err)
        self.assertIn("shard 7", out)
        self.assert_start_refused("--shard 7", shard=None)
        self.start_submit_and_stop(7)

    def test_without_jobs_it_may_change(self):
        for shard in (9, 3, 200):
            self.cluster.endpoints = dict(ANYWHERE)
            self.cluster.start_broker(shard=shard)
            self.cluster.client().ask("QUEUES")
            self.muster("pause", "none", status=3)
            self.assertEqual(self.cluster.broker.stop(), 0)
        self.start_submit_and_stop(1)
        self.assert_start_refused("--shard 1", shard=200)


@unittest.skipIf(os.geteuid(), "only root makes files that others cannot use")
class Owners(DataDirectory):
    """The broker runs as a service user, and root does the maintenance."""

    def setUp(self):
        super().setUp()
        self.cluster.folder.chmod(0o755)
        self.cluster.data.mkdir(0o700)
        os.chown(self.cluster.data, NOBODY.pw_uid, NOBODY.pw_gid)

    def musterd_path(self):
        """Returns a copy of musterd, because the service user may be unable to enter the clone."""
        copy = self.cluster.folder / "musterd"
        return copy if copy.exists() else shutil.copy(super().musterd_path(), copy)

    def file_owners(self):
        return {path.name: path.stat().st_uid for path in self.cluster.data.iterdir()}

    def assert_starts_as_nobody(self):
        """Checks that a broker starts as the user `nobody`, who owns the directory."""
        place = self.cluster.data
        run = subprocess.Popen([self.musterd_path(), *self.cluster.broker_command()[1:]], text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, user="nobody",
                               cwd="/")
        with run:
            line = run.stdout.readline()
            run.terminate()
            self.assertIn("ready", line, run.stderr.read())
            self.assertEqual(run.wait(20), 0)
        self.assertEqual(set(self.file_owners().values()), {NOBODY.pw_uid}, place)

    def test_files_of_root(self):
        """Whatever root runs on the data directory, the service can still start afterwards."""
        self.cluster.start_broker()  # Root starts a broker by mistake.
        self.submit("work")
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.cluster.endpoints = dict(ANYWHERE)
        self.assert_starts_as_nobody()
        for name in ("lock", "lock.mdb"):
            (self.cluster.data / name).unlink()
            self.assertEqual(self.musterd("--verify", "--data", self.cluster.data)[0], 0)
            self.assert_starts_as_nobody()
        for path in self.cluster.data.iterdir():
            path.unlink()
        self.assertEqual(self.musterd("--restore", backup, "--data", self.cluster.data)[0], 0)
        self.assert_starts_as_nobody()

    def test_what_nobody_may_use(self):
        """The broker refuses to start if its user cannot read or write a file, and says how to mend
        that."""
        self.assert_starts_as_nobody()
        for name in ("lock", "lock.mdb", "data.mdb", "."):
            os.chown(self.cluster.data / name, 0, 0)
            self.assert_start_refused(str(self.cluster.data), "user 0",
                                      f"chown -R {NOBODY.pw_uid} ",
                                      user="nobody")
            os.chown(self.cluster.data / name, NOBODY.pw_uid, NOBODY.pw_gid)
        self.assert_start_refused("/root/", "Permission denied", user="nobody",
                                  data="/root/muster/data")
        os.chown(self.cluster.data, 0, 0)
        self.assertIn("Permission denied",
                      self.musterd("--verify", "--data", self.cluster.data,
                                   program=self.musterd_path(), user="nobody")[2])
        os.chown(self.cluster.data, NOBODY.pw_uid, NOBODY.pw_gid)
        self.assert_starts_as_nobody()

    def test_nothing_can_be_written(self):
        """A data directory on a read-only filesystem cannot be served, but can be verified."""
        self.cluster.start_broker()
        self.submit("work")
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.cluster.endpoints = dict(ANYWHERE)
        inside = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" "$0" && '
                  'mount -o remount,bind,ro "$0" && exec "$@"', self.cluster.data]
        for command, status, words in (
                ([bin_folder() / "musterd", "--verify", "--data", self.cluster.data], 0, "1 ready"),
                (self.cluster.broker_command(), 2, "Read-only")):
            done = subprocess.run([*inside, *command], capture_output=True, text=True, timeout=60,
                                  check=False)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(words, done.stdout + done.stderr)


class Places(DataDirectory):
    """Tests backups into folders that do not last. The broker has private mounts, as a systemd
    service has."""

    def start_with_mount(self, mount, **environment):
        """Starts a broker in a mount namespace in which the shell command `mount` has run."""
        plain = self.cluster.broker_command
        self.cluster.broker_command = lambda **settings: [
            "unshare", *MOUNTS, "sh", "-c", f'{mount} && exec "$@"', self.cluster.folder,
            *plain(**settings)]
        self.cluster.environment.update(environment)
        self.cluster.start_broker()
        self.submit("work")

    def assert_backup_refused(self, place):
        answer = self.muster("--json", "backup", place, status=5)
        self.assertEqual(answer.error()["code"], "invalid")
        self.assertIn("private to the broker's service", answer.error()["error"])

    @unittest.skipUnless(MOUNTS, "nothing may be mounted here")
    def test_private_tmp(self):
        private = self.cluster.folder / "systemd-private-1-musterd.service-2"
        private.mkdir()
        self.start_with_mount(f'mount --bind "$0/{private.name}" /var/tmp')
        self.assert_backup_refused("/var/tmp/backup")
        self.assertEqual(list(private.iterdir()), [])
        self.muster("backup", self.cluster.folder / "backup")

    @unittest.skipUnless(MOUNTS, "nothing may be mounted here")
    def test_private_memory(self):
        """A backup is refused on a tmpfs that only the service sees, while its other mounts follow
        the host's."""
        place = self.cluster.folder / "memory"
        place.mkdir()
        self.start_with_mount('mount --make-shared / && mount --rbind / /mnt && '
                              'mount --make-slave / && mount -t tmpfs none "$0/memory"')
        self.assert_backup_refused(place / "backup")
        self.muster("backup", self.cluster.folder / "backup")

    @unittest.skipUnless(MOUNTS, "nothing may be mounted here")
    def test_in_memory(self):
        """A backup on a tmpfs lasts until a reboot. That may be intended, so it only gets a
        warning."""
        place = self.cluster.folder / "memory"
        place.mkdir()
        self.start_with_mount('mount -t tmpfs none "$0/memory"')
        self.assertIn("in memory", self.muster("backup", place / "one").err)
        self.assertTrue(self.json("backup", place / "two")["in_memory"])
        self.assertFalse(self.json("backup", self.cluster.folder / "three")["in_memory"])

    @unittest.skipUnless(MOUNTS, "nothing may be mounted here")
    def test_an_anonymous_volume_gets_a_warning(self):
        self.start_with_mount('mkdir -p "$0/data" "$0/volumes/$NAME/_data" && '
                              'mount --bind "$0/volumes/$NAME/_data" "$0/data"', NAME="3f" * 32)
        self.assertIn("container's own disk", self.cluster.broker.log())
        self.cluster.environment["NAME"] = "beef"
        self.assertNotIn("container's own disk", self.cluster.restart_broker().log())

    def test_runtime_directory(self):
        place = self.cluster.folder / "run"
        place.mkdir()
        self.cluster.environment["RUNTIME_DIRECTORY"] = str(place)
        self.cluster.start_broker()
        self.assert_backup_refused(place / "backup")
        self.assertEqual(list(place.iterdir()), [])
        self.muster("backup", self.cluster.folder / "runs")


class Compact(DataDirectory):
    def test_it_shrinks(self):
        self.cluster.start_broker(retain_args="0")
        client = self.cluster.client()
        for _ in range(10):
            client.submit("gone", [b"\xc5\x03\xe8" + b"x" * 1000] * 500)
        kept = self.submit("work")
        file = self.cluster.data / "data.mdb"
        self.muster("cancel", "--kind", "gone")
        self.assertEqual(self.compact(), 3)  # The directory is in use.
        self.assertEqual(self.cluster.broker.stop(), 0)
        before = file.stat().st_size
        (self.cluster.data / "data.mdb.unfinished").write_text("of one that was killed")
        self.assertEqual(self.compact(), 0)
        self.assertLess(file.stat().st_size, min(before, 1 << 20))
        self.assertEqual(sorted(path.name for path in self.cluster.data.iterdir()),
                         [".gitignore", "data.mdb", "lock", "lock.mdb"])
        self.assertEqual(self.musterd("--verify", "--data", self.cluster.data)[0], 0)
        self.cluster.start_broker()
        self.assertEqual(self.json("show", kept)["state"], "ready")
        self.assertGreater(self.submit("work"), kept)

    def test_nothing_to_compact(self):
        self.cluster.start_broker()
        self.submit("work")
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.assertEqual(self.compact(backup), 2)
        self.assertEqual(self.compact(self.cluster.folder / "nothing"), 2)
        self.assertEqual(self.musterd("--compact", "--verify", "--data", self.cluster.data)[0], 2)
        file = self.cluster.data / "data.mdb"
        text = bytearray(file.read_bytes())
        for row in list(re.finditer(b"format", text)):  # Free pages hold old copies of the row.
            text[row.start() + 8] ^= 1  # This damages the row's checksum.
        file.write_bytes(text)
        self.assertEqual(self.compact(), 3)
        self.assertEqual(file.read_bytes(), text)

    def compact(self, data=None):
        return self.musterd("--compact", "--data", data or self.cluster.data)[0]


class Crashed(DataDirectory):
    """The broker has crashed, and its last jobs are only in the write-ahead log."""

    def setUp(self):
        super().setUp()
        self.cluster.start_broker()
        self.jobs = [self.submit("work") for _ in range(3)]
        self.cluster.broker.kill()

    def read_data_files(self):
        return [(self.cluster.data / name).read_bytes() for name in ("data.mdb", "data.wal")]

    def start_and_expect_jobs(self):
        self.cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], self.jobs)

    def test_verify_and_compact(self):
        before = self.read_data_files()
        status, out, _ = self.musterd("--verify", "--data", self.cluster.data)
        self.assertEqual((status, "3 ready" in out), (0, True), out)
        self.assertTrue(self.read_data_files() == before)
        self.assertEqual(self.musterd("--compact", "--data", self.cluster.data)[0], 0)
        self.assertFalse((self.cluster.data / "data.wal").exists())
        self.start_and_expect_jobs()

    @unittest.skipUnless(MOUNTS, "needs a mount namespace")
    def test_verify_on_a_read_only_filesystem(self):
        script = 'mount --bind -o ro "$1" "$1" && "$0" --verify --data "$1"'
        out = subprocess.check_output(
            ["unshare", *MOUNTS, "sh", "-c", script, self.musterd_path(), self.cluster.data],
            text=True)
        self.assertIn("data.wal is intact", out)

    def test_only_a_whole_copy_is_opened(self):
        original, self.cluster.data = self.cluster.data, self.cluster.folder / "copy"
        shutil.copytree(original, self.cluster.data, ignore=shutil.ignore_patterns("data.wal"))
        for flags in (["--verify"], ["--compact"], self.cluster.broker_command()[1:]):
            status, out, err = self.musterd("--data", self.cluster.data, *flags)
            self.assertEqual(status, 3, err)
            self.assertIn("data.wal is missing", out + err)
        shutil.copy(original / "data.wal", self.cluster.data)
        self.start_and_expect_jobs()

    def test_the_log_is_kept_while_its_data_file_is_away(self):
        file, away = self.cluster.data / "data.mdb", self.cluster.folder / "away"
        file.rename(away)
        status, _, err = self.musterd(*self.cluster.broker_command()[1:])
        self.assertEqual(status, 3, err)
        self.assertIn("put that file back", err)
        away.rename(file)
        self.start_and_expect_jobs()

    def assert_damage_refused_untouched(self, problem):
        before = self.read_data_files()
        for flags in (["--verify"], ["--compact"], self.cluster.broker_command()[1:]):
            status, out, err = self.musterd("--data", self.cluster.data, *flags)
            self.assertEqual(status, 3, err)
            self.assertIn(problem, out + err)
        self.assertTrue(self.read_data_files() == before)

    def test_an_empty_data_file_is_refused(self):
        file, away = self.cluster.data / "data.mdb", self.cluster.folder / "away"
        file.rename(away)
        file.touch()
        self.assert_damage_refused_untouched("empty")
        file.unlink()
        file.symlink_to(self.cluster.folder / "not mounted")
        self.assertEqual(self.musterd(*self.cluster.broker_command()[1:])[0], 3)
        away.replace(file)
        self.start_and_expect_jobs()

    def test_an_empty_data_file_without_a_log(self):
        """The first two releases leave an empty data file if their first start is interrupted."""
        (self.cluster.data / "data.wal").unlink()
        os.truncate(self.cluster.data / "data.mdb", 0)
        (self.cluster.data / "data.mdb.moved").touch()
        self.assertIn("were moved", self.musterd(*self.cluster.broker_command()[1:])[2])
        (self.cluster.data / "data.mdb.moved").unlink()
        self.assertRegex(self.cluster.start_broker().log(), "warn .*data.mdb is empty")
        self.submit("work")

    def test_a_zeroed_end_of_the_log_is_refused(self):
        log = self.cluster.data / "data.wal"
        content = log.read_bytes()
        log.write_bytes(content[:4096].ljust(len(content), b"\0"))
        self.assert_damage_refused_untouched("data.wal has a damaged record")

    def test_a_torn_write_is_reported(self):
        self.assertNotIn("data.wal", self.cluster.start_broker().log())
        # The first commit goes to the data file, not the log.
        self.jobs.append(self.submit("work"))
        self.submit("work", f'"{"x" * 2000}"')
        self.cluster.broker.kill()
        log = self.cluster.data / "data.wal"
        content = bytearray(log.read_bytes())
        sector = content.index(b"x" * 2000) // 512 * 512 + 512
        # Imitate a torn write: the last sectors keep their old content.
        content[sector:] = content[-1:] * (len(content) - sector)
        log.write_bytes(content)
        copy = shutil.copytree(self.cluster.data, self.cluster.folder / "copy")
        for flag in "--verify", "--compact":
            status, _, err = self.musterd(flag, "--data", copy)
            self.assertEqual((status, "data.wal is incomplete" in err), (0, True), err)
        self.start_and_expect_jobs()
        self.assertRegex(self.cluster.broker.log(), "warn .*data.wal is incomplete")


class WithoutLog(DataDirectory):
    """A broker that cannot have a write-ahead log says why, and loses nothing."""

    def assert_durable_without_wal(self, reason, jobs):
        wait_for(lambda: re.search(f"warn .*no write-ahead log.*{reason}",
                                   self.cluster.broker.log()), "the warning")
        jobs.append(self.submit("work"))
        self.cluster.broker.kill()
        self.cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], jobs)

    def test_it_cannot_be_created(self):
        self.cluster.start_broker().stop()
        (self.cluster.data / "data.wal").mkdir()
        self.cluster.start_broker()
        self.assert_durable_without_wal("data.wal: File exists", [])

    def test_it_is_lost_while_in_use(self):
        log, other, jobs = self.cluster.data / "data.wal", self.cluster.folder / "other", []
        other.write_bytes(bytes(4 << 20))
        self.cluster.start_broker()
        for lose in (log.unlink, lambda: os.truncate(log, 0), lambda: other.replace(log)):
            jobs += [self.submit("work") for _ in range(2)]
            lose()
            self.assert_durable_without_wal("was deleted", jobs)


READER = """
import ctypes, signal, sys
lmdb = ctypes.CDLL("liblmdb.so.0")
env, txn = ctypes.c_void_p(), ctypes.c_void_p()
assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
assert lmdb.mdb_env_open(env, sys.argv[1].encode(), 0x20000, 0o600) == 0  # MDB_RDONLY
assert lmdb.mdb_txn_begin(env, None, 0x20000, ctypes.byref(txn)) == 0
print("reads", flush=True)
signal.pause()
"""


class Readers(DataDirectory):
    """While another program reads the data, as mdb_copy does, no page that it may see is reused."""

    settings = {"retain-jobs": 100}

    def churn_and_measure_disk(self):
        """Submits and cancels 500 jobs, and returns how many bytes the data then uses on disk."""
        self.cluster.client().submit("work", [b"\xc5\x03\xe8" + b"x" * 1000] * 500)
        self.muster("cancel", "--all")
        return self.json("stats")["disk_used_bytes"]

    def test_one_that_was_killed(self):
        self.cluster.start_broker()
        usual = max(self.churn_and_measure_disk() for _ in range(4))
        reader = self.cluster.start("reader", [sys.executable, "-c", READER, self.cluster.data])
        wait_for(lambda: "reads" in reader.out(), "the reader")
        held = max(self.churn_and_measure_disk() for _ in range(4))
        self.assertGreater(held, usual)
        reader.kill()
        sizes = [held]

        def churn_and_check_steady():
            sizes.append(self.churn_and_measure_disk())
            return len(sizes) > 8 and sizes[-1] == sizes[-6]
        wait_for(churn_and_check_steady, "a file that grows no more")


if __name__ == "__main__":
    main()
