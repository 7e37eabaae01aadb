"""Builds a store of 20,000 jobs, damages it, and checks what must hold after every salvage."""
import collections
import gc
import pathlib
import re
import shutil
import struct
import tempfile

from lib import busy_store, wire
from lib.cluster import Case
from lib.lmdb_file import PAGE, parse_newer_meta_page

BLOCK = 4096  # the block size of the write-ahead log
ID = "([0-9a-z]{13})"
BEFORE = busy_store.Contents({}, {}, set(), [])
FILES = {}


def build_intact_store():
    """Builds the intact store, and saves its contents in BEFORE and its files in FILES."""
    gc.disable()  # Collecting garbage among so many jobs would take most of the time.
    with tempfile.TemporaryDirectory(prefix="muster-test-") as folder:
        data = pathlib.Path(folder) / "data"
        vars(BEFORE).update(vars(busy_store.build_data_directory(20000, data)))
        FILES.update({name: (data / name).read_bytes() for name in ("data.mdb", "data.wal")})
    last_page = parse_newer_meta_page(FILES["data.mdb"]).last_page
    FILES["data.mdb"] = FILES["data.mdb"][:(last_page + 1) * PAGE]


def wal_end_offset():
    """Returns the offset in data.wal at which the records since the log's last restart end."""
    log, at = FILES["data.wal"], BLOCK
    while log[at + 8:at + 24] == log[BLOCK + 8:BLOCK + 24]:
        at += -(-(24 + struct.unpack_from("I", log, at + 4)[0]) // BLOCK) * BLOCK
    return at


def with_bit_flipped(data, at, bit=0):
    """Returns `data` with one bit of the byte at offset `at` inverted."""
    return data[:at] + bytes([data[at] ^ 1 << bit]) + data[at + 1:]


def with_block_zeroed(data, at, size):
    """Returns `data` with zeros in the aligned block of `size` bytes that contains offset `at`."""
    start = at - at % size
    return data[:start] + bytes(size) + data[start + size:]


def filter_original_jobs(**fields):
    return [job for job in BEFORE.jobs.values() if fields.items() <= job.items()]


def data_file_with_corrupt_args(*jobs):
    """Returns the data file with one bit flipped in every copy of these jobs' args."""
    data = FILES["data.mdb"]
    for job in jobs:
        args = wire.msgpack.packb(job["args"])
        assert args in data and args not in FILES["data.wal"][:wal_end_offset()], job
        data = data.replace(args, with_bit_flipped(args, 3))
    return data


class Report:
    """The losses that `musterd --salvage` has reported, parsed from its text."""

    def __init__(self, text):
        self.text = text
        self.named = set(re.findall(rf"^lost: job {ID}", text, re.M))
        self.doubted = set(re.findall(rf"^may be lost: job {ID}", text, re.M))
        self.kept = set(re.findall(rf"^(?:parked|still \w+): job {ID}", text, re.M))
        self.counts = {queue: int(count) for count, queue in
                       re.findall(r"^lost: (\d+) of the \d+ jobs in queue ([^;\n]+)", text, re.M)}
        self.uncounted = "any number of jobs" in text
        since = re.search(rf"any change since .* above {ID}", text)
        self.sure_id = since and since[1]
        self.commits_lost = bool(since) or "the last commits" in text
        bounds = rf"(?:any ID|IDs (?:(?:above|between) {ID})?(?: and |below )?{ID}?)"
        self.ranges = re.findall(
            rf"^may be lost: (?:ready jobs of kind (\S+) .*|jobs) with {bounds}$", text, re.M)

    def covers_lost_job(self, job):
        """Returns whether the report covers this job, by its ID or by a range of IDs."""
        return (job["id"] in self.named or job["id"] in self.doubted or
                (self.sure_id and job["id"] > self.sure_id) or
                "the last commits" in self.text or
                any(kind in ("", job["kind"]) and low < job["id"] < (high or "~")
                    for kind, low, high in self.ranges))


class Salvaging(Case):
    broker_first = False
    musterd_timeout = 120
    settings = {"disk-reserve": "1MiB", "lease": "10m"}  # A raw worker sends no heartbeats.

    def write_store_files(self, **changed):
        """Writes the store's files into the data directory. The arguments `mdb` and `wal` replace a
        file's intact content; None leaves the file out."""
        self.files = {name: changed.get(name[-3:], content) for name, content in FILES.items()}
        shutil.rmtree(self.cluster.data, ignore_errors=True)
        self.cluster.data.mkdir()
        for name, content in self.files.items():
            if content is not None:
                (self.cluster.data / name).write_bytes(content)

    def assert_original_files_in(self, folder):
        for name, content in self.files.items():
            path = folder / name
            self.assertTrue((path.read_bytes() if path.exists() else None) == content, path)

    def salvage_and_check(self, **changed):
        """Salvages these files, starts the broker, and checks everything that always holds."""
        self.write_store_files(**changed)
        self.said = self.run_musterd("--salvage").printed
        aside = self.cluster.data / "damaged-1"
        self.assert_original_files_in(aside if aside.exists() else self.cluster.data)
        self.assertEqual(aside.exists(), "may run again" in self.said)
        torn = "may be lost: the last commits" if "is incomplete" in self.said else ""
        self.report = Report((aside / "REPORT").read_text() if aside.exists() else torn)
        self.run_musterd("--verify")
        # The grace period is long, because its end would change the jobs that may have been
        # running.
        self.cluster.start_broker(restart_grace="1h")
        self.after = busy_store.read_contents(self.cluster)
        self.lost = BEFORE.live_job_ids() - set(self.after.jobs)
        for check in (self.check_surviving_jobs, self.check_lost_jobs_reported,
                      self.check_batch_losses_reported,
                      self.check_settings_and_history):
            check()

    def check_surviving_jobs(self):
        for id, job in self.after.jobs.items():
            was = BEFORE.jobs[id]
            if job["args"] != was["args"]:
                self.fail(f"other args: {job}")
            if job["kind"] != was["kind"] or job["queue"] != was["queue"]:
                self.assertEqual(job["queue"], "salvaged", job)
            state = "ready" if was["state"] == "running" else was["state"]
            if job["state"] != state and id not in self.report.kept:
                released = was["blocked"] and job["state"] == "ready"
                self.assertTrue(released or self.report.commits_lost or self.report.counts or
                                self.report.uncounted or "cannot complete" in self.report.text,
                                (was, job))
            if was["state"] not in busy_store.LIVE and job["state"] in ("ready", "scheduled"):
                self.assertTrue(self.report.commits_lost or id in self.report.kept, job)

    def check_lost_jobs_reported(self):
        report = self.report
        self.assertFalse(report.named & self.after.live_job_ids())
        for id in self.lost:
            self.assertTrue(report.covers_lost_job(BEFORE.jobs[id]),
                            (BEFORE.jobs[id], report.text[:3000]))
        if not report.uncounted and not report.commits_lost:
            self.assertLessEqual(report.named, self.lost)
            missing = collections.Counter(BEFORE.jobs[id]["queue"] for id in self.lost)
            for queue, count in missing.items():
                self.assertGreaterEqual(report.counts.get(queue, 0), count, report.text[:3000])

    def check_batch_losses_reported(self):
        for name in {BEFORE.jobs[id]["batch"] for id in self.lost} - {None}:
            if name in self.after.batches:
                self.assertGreater(self.after.batches[name]["lost"], 0, name)
            elif not self.report.commits_lost:
                self.assertIn("may be lost: batches", self.report.text)

    def check_settings_and_history(self):
        finished = set(BEFORE.jobs) - BEFORE.live_job_ids()
        for words, complete in (("finished jobs", finished <= set(self.after.jobs)),
                                ("schedules", self.after.schedules == BEFORE.schedules),
                                ("limits", self.after.limits == BEFORE.limits)):
            if not complete and not self.report.commits_lost:
                self.assertIn(f"may be lost: {words}", self.report.text)
        client = self.cluster.client()
        self.assertGreater(wire.id_text(client.submit("new")[0]), max(BEFORE.jobs))
        self.cluster.peers.pop().close()
