"""musterd --salvage, on a store of 20,000 jobs. MUSTER_DAMAGES sets the number of seeded damages,
and MUSTER_SEED the first seed; the run prints what they cost."""
import collections
import gc
import json
import os
import pathlib
import random
import re
import shutil
import signal
import statistics
import struct
import subprocess
import tempfile


from lib import busy_store, wire
from lib.cluster import Case
from lib.lmdb_file import PAGE, newer_meta
from lib.main import main
from lib.programs import bin_folder

DAMAGES = int(os.environ.get("MUSTER_DAMAGES") or 30)
FIRST_SEED = int(os.environ.get("MUSTER_SEED") or 1)
BLOCK = 4096  # of the log
ID = "([0-9a-z]{13})"
SANITIZERS = {"ASAN_OPTIONS": "exitcode=99", "LSAN_OPTIONS": "exitcode=99"}


def setUpModule():
    global BEFORE, FILES
    gc.disable()  # it would take most of the time, looking at all these jobs again and again
    with tempfile.TemporaryDirectory(prefix="muster-test-") as folder:
        data = pathlib.Path(folder) / "data"
        BEFORE = busy_store.build(20000, data)
        FILES = {name: (data / name).read_bytes() for name in ("data.mdb", "data.wal")}
    FILES["data.mdb"] = FILES["data.mdb"][:(newer_meta(FILES["data.mdb"]).last_page + 1) * PAGE]


def log_end():
    """Where the records of the last round end."""
    log, at = FILES["data.wal"], BLOCK
    while log[at + 8:at + 24] == log[BLOCK + 8:BLOCK + 24]:
        at += -(-(24 + struct.unpack_from("I", log, at + 4)[0]) // BLOCK) * BLOCK
    return at


def flipped(data, at, bit=0):
    return data[:at] + bytes([data[at] ^ 1 << bit]) + data[at + 1:]


def zeroed(data, at, size):
    start = at - at % size
    return data[:start] + bytes(size) + data[start + size:]


def jobs_with(**fields):
    return [job for job in BEFORE.jobs.values() if fields.items() <= job.items()]


def spoil_args(*jobs):
    """The data file with a wrong bit in every copy of these jobs' args."""
    data = FILES["data.mdb"]
    for job in jobs:
        args = wire.msgpack.packb(job["args"])
        assert args in data and args not in FILES["data.wal"][:log_end()], job
        data = data.replace(args, flipped(args, 3))
    return data


class Report:
    """What --salvage has admitted."""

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

    def locates(self, job):
        """Whether it has the job's ID, or a range with it."""
        return (job["id"] in self.named or job["id"] in self.doubted or
                (self.sure_id and job["id"] > self.sure_id) or
                "the last commits" in self.text or
                any(kind in ("", job["kind"]) and low < job["id"] < (high or "~")
                    for kind, low, high in self.ranges))


class Salvaging(Case):
    broker_first = False
    settings = {"disk-reserve": "1MiB"}

    def put_files(self, **changed):
        """mdb, wal: other content than that of the intact files, or None for no file."""
        self.files = {name: changed.get(name[-3:], content) for name, content in FILES.items()}
        shutil.rmtree(self.cluster.data, ignore_errors=True)
        self.cluster.data.mkdir()
        for name, content in self.files.items():
            if content is not None:
                (self.cluster.data / name).write_bytes(content)

    def musterd(self, *flags, status=0):
        done = subprocess.run([bin_folder() / "musterd", *flags, "--data", self.cluster.data],
                              capture_output=True, text=True, timeout=120, check=False,
                              env={**os.environ, **SANITIZERS})
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def check_files_are(self, folder):
        for name, content in self.files.items():
            path = folder / name
            self.assertTrue((path.read_bytes() if path.exists() else None) == content, path)

    def salvage(self, **changed):
        """Salvages these files, starts the broker, and checks everything that always holds."""
        self.put_files(**changed)
        self.said = self.musterd("--salvage")
        aside = self.cluster.data / "damaged-1"
        self.check_files_are(aside if aside.exists() else self.cluster.data)
        self.assertEqual(aside.exists(), "may run again" in self.said)
        torn = "may be lost: the last commits" if "is incomplete" in self.said else ""
        self.report = Report((aside / "REPORT").read_text() if aside.exists() else torn)
        self.musterd("--verify")
        self.cluster.start_broker()
        self.after = busy_store.read_contents(self.cluster)
        self.lost = BEFORE.live() - set(self.after.jobs)
        for check in (self.check_jobs, self.check_losses, self.check_batches, self.check_rest):
            check()

    def check_jobs(self):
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

    def check_losses(self):
        report = self.report
        self.assertFalse(report.named & self.after.live())
        for id in self.lost:
            self.assertTrue(report.locates(BEFORE.jobs[id]), (BEFORE.jobs[id], report.text[:3000]))
        if not report.uncounted and not report.commits_lost:
            self.assertLessEqual(report.named, self.lost)
            missing = collections.Counter(BEFORE.jobs[id]["queue"] for id in self.lost)
            for queue, count in missing.items():
                self.assertGreaterEqual(report.counts.get(queue, 0), count, report.text[:3000])

    def check_batches(self):
        for name in {BEFORE.jobs[id]["batch"] for id in self.lost} - {None}:
            if name in self.after.batches:
                self.assertGreater(self.after.batches[name]["lost"], 0, name)
            elif not self.report.commits_lost:
                self.assertIn("may be lost: batches", self.report.text)

    def check_rest(self):
        finished = set(BEFORE.jobs) - BEFORE.live()
        for words, complete in (("finished jobs", finished <= set(self.after.jobs)),
                                ("schedules", self.after.schedules == BEFORE.schedules),
                                ("limits", self.after.limits == BEFORE.limits)):
            if not complete and not self.report.commits_lost:
                self.assertIn(f"may be lost: {words}", self.report.text)
        client = self.cluster.client()
        self.assertGreater(wire.id_text(client.submit("new")[0]), max(BEFORE.jobs))
        self.cluster.peers.pop().close()


class Seeded(Salvaging):
    def damage(self, chance):
        """Returns the name of the damage, and the file that has it."""
        sort = chance.choice(("bit", "page", "cut"))
        name = "wal" if chance.random() < 0.1 else "mdb"
        data = FILES[f"data.{name}"]
        at = chance.randrange(log_end() if name == "wal" else len(data))
        damaged = (flipped(data, at, chance.randrange(8)) if sort == "bit" else
                   zeroed(data, at, PAGE) if sort == "page" else data[:at])
        return f"{sort} of data.{name}", {name: damaged}

    def test_nothing_changes_or_is_lost_without_a_word(self):
        costs = collections.defaultdict(list)
        for seed in range(FIRST_SEED, FIRST_SEED + DAMAGES):
            name, changed = self.damage(random.Random(seed))
            with self.subTest(seed=seed, damage=name):
                self.salvage(**changed)
                if self.report.text:
                    costs[name].append((len(self.lost), len(self.report.kept)))
                else:
                    costs["no effect"].append((len(self.lost), 0))
            self.cluster.broker.kill()
        print(f"\nof {len(BEFORE.live())} live jobs: hits, lost (median, worst), parked (the same)")
        for name, hits in sorted(costs.items()):
            print(f"{name:18}{len(hits):5}",
                  *(f"{statistics.median_low(column):6}{max(column):6}" for column in zip(*hits)))
        self.assertGreater(len(costs), min(DAMAGES // 10, 3))


class Rows(Salvaging):
    def test_a_damaged_job_is_named_and_costs_nothing_else(self):
        victims = [jobs_with(**fields)[40] for fields in (
            {"kind": "mail.send", "state": "ready"}, {"kind": "remind"}, {"kind": "crm.call"},
            {"kind": "mail.send", "state": "parked"}, {"kind": "sync.pull", "blocked": True})]
        self.salvage(mdb=spoil_args(*victims))
        self.assertEqual(self.lost, {job["id"] for job in victims})
        self.assertEqual(self.report.named, self.lost)
        self.assertEqual(self.after.batches, BEFORE.batches)
        for id, job in self.after.jobs.items():
            for key in ("state", "run_at", "blocked", "attempts", "finished_at"):
                if BEFORE.jobs[id]["state"] != "running":
                    self.assertEqual(job[key], BEFORE.jobs[id][key], job)

    def test_only_the_key_of_a_lost_job_is_free(self):
        lost, kept = jobs_with(kind="crm.call")[10:12]
        self.salvage(mdb=spoil_args(lost))
        for job, is_new in ((lost, True), (kept, False)):
            again = self.submit("crm.call", json.dumps(job["args"]),
                                "--idempotency-key", f"call-{job['args']['number']}")
            self.assertEqual(again != job["id"], is_new)

    def test_so_are_those_of_all_jobs_on_a_lost_page(self):
        victim = jobs_with(kind="crm.call")[100]
        data, args = FILES["data.mdb"], wire.msgpack.packb(victim["args"])
        while args in data:
            data = zeroed(data, data.index(args), PAGE)
        self.salvage(mdb=data)
        self.assertIn(victim["id"], self.lost)
        again = self.submit("crm.call", json.dumps(victim["args"]),
                            "--idempotency-key", f"call-{victim['args']['number']}")
        self.assertNotEqual(again, victim["id"])

    def test_a_batch_that_lost_a_member_fails_and_its_callback_waits_for_a_person(self):
        self.salvage(mdb=spoil_args(jobs_with(batch="import-5")[7]))
        self.assertIn("batch import-5 lacks 1 of its 399 members", self.said)
        callbacks = {name: jobs_with(after=[name])[0]["id"] for name in ("import-5", "import-6")}
        worker = self.cluster.raw_worker(queues=["import"], slots=200, credit=200)
        for number in range(1, 10000):
            if not self.json("batch", "show", "import-7")["pending"]:
                break
            worker.results(number, worker.jobs(1, timeout=60))
            worker.expect("RESULTS_ACK", timeout=60)
        self.wait_state(callbacks["import-6"], "ready")
        batch = self.json("batch", "show", "import-5")
        self.assertEqual((batch["state"], batch["failed_job"]), ("failed", None))
        self.assertEqual(self.show(callbacks["import-5"])["error"]["code"], "salvaged")
        self.muster("retry", callbacks["import-5"])
        self.assertEqual(self.show(callbacks["import-5"])["state"], "ready")

    def test_jobs_whose_lane_is_lost_keep_their_args_and_do_not_run(self):
        lane = b"\x07default\x06remind"
        self.salvage(mdb=FILES["data.mdb"].replace(lane, flipped(lane, 2)))
        self.assertFalse(self.lost)
        self.assertEqual({self.after.jobs[job["id"]]["queue"] for job in jobs_with(kind="remind")},
                         {"salvaged"})
        self.assertEqual([queue["queue"] for queue in self.json("queues") if queue["paused"]],
                         ["salvaged"])


class Pages(Salvaging):
    def test_the_root_of_all_trees_costs_no_job(self):
        data = FILES["data.mdb"]
        self.salvage(mdb=zeroed(data, newer_meta(data).root * PAGE, PAGE))
        self.assertEqual((self.lost, self.report.kept), (set(), set()))
        self.assertEqual((self.after.limits, self.after.batches), (BEFORE.limits, BEFORE.batches))

    def test_nor_do_all_branch_pages(self):
        data = FILES["data.mdb"]
        for page in range(len(data) // PAGE):
            if struct.unpack_from("Q2xH", data, page * PAGE) == (page, 1):
                data = zeroed(data, page * PAGE, PAGE)
        self.salvage(mdb=data)
        self.assertIn("nothing is lost", self.said)

    def test_nor_does_a_meta_page(self):
        for index, at in ((0, 0), (1, 0), (0, 20), (1, 20)):
            with self.subTest(index=index, at=at):
                data = FILES["data.mdb"]
                self.salvage(mdb=flipped(data, index * PAGE + at, 1) if at else
                             zeroed(data, index * PAGE, PAGE))
                self.assertFalse(self.lost)
            self.cluster.broker.kill()

    def test_without_both_meta_pages_jobs_are_saved_but_none_is_ready(self):
        self.salvage(mdb=zeroed(FILES["data.mdb"], 0, 2 * PAGE), wal=None)
        self.assertGreater(len(self.after.live()), 0.9 * len(BEFORE.live()))
        self.assertFalse([job for job in self.after.jobs.values() if job["state"] == "ready"])
        paused = {queue["queue"] for queue in self.json("queues") if queue["paused"]}
        self.assertLessEqual({job["queue"] for job in self.after.jobs.values()
                              if job["state"] == "scheduled"}, paused)
        self.assertRegex(self.said, r"and \d+ more jobs that were parked")


class Log(Salvaging):
    def test_without_it_no_unfinished_batch_completes(self):
        self.salvage(wal=None)
        self.assertTrue(0 < len(self.lost) < 0.2 * len(BEFORE.live()))
        self.assertEqual({name for name, batch in self.after.batches.items() if batch["lost"]},
                         {name for name, batch in BEFORE.batches.items() if batch["pending"]})

    def test_records_after_a_damaged_one_count(self):
        last = jobs_with(kind="mail.send")[-1]
        first = jobs_with(kind="mail.send")[-200]
        at = FILES["data.wal"].index(wire.msgpack.packb(first["args"]))
        self.salvage(wal=flipped(FILES["data.wal"], at))
        self.assertIn(first["id"], self.lost)
        self.assertEqual(len(self.lost), 20)
        self.assertIn(last["id"], self.after.jobs)

    def test_without_the_data_file_it_has_the_last_jobs(self):
        for content in (None, b""):
            with self.subTest(content=content):
                self.salvage(mdb=content)
                self.assertIn(jobs_with(kind="mail.send")[-1]["id"], self.after.jobs)
            self.cluster.broker.kill()


class Use(Salvaging):
    def test_every_refusal_names_it(self):
        data, ready = FILES["data.mdb"], jobs_with(kind="mail.send", state="running")[0]
        root = newer_meta(FILES["data.mdb"]).root * PAGE
        advice = "--salvage"
        for changed in ({"wal": None}, {"wal": flipped(FILES["data.wal"], BLOCK + 30)},
                        {"mdb": b""}, {"mdb": None}, {"mdb": data[:len(data) // 2]},
                        {"mdb": zeroed(data, root, PAGE)}, {"mdb": spoil_args(ready)}):
            self.put_files(**changed)
            for flags in (["--verify"], ["--compact"], self.cluster.broker_command()[1:]):
                self.assertIn(advice, self.musterd(*flags, status=3))

    def test_so_does_a_broker_that_meets_the_damage_later(self):
        victim = jobs_with(kind="remind")[500]
        self.put_files(mdb=spoil_args(jobs_with(kind="mail.send", state="parked")[0], victim))
        broker = self.cluster.start("musterd", self.cluster.broker_command())
        self.assertEqual(broker.wait(), 1)
        self.paste(re.search(r"run: ([^\"]+)", broker.log())[1])
        self.cluster.start_broker()
        self.muster("show", victim["id"], status=3)

    def test_the_advice_for_a_damaged_backup_can_be_followed(self):
        self.put_files()
        self.cluster.start_broker()
        backup = self.cluster.data.parent / "backup"
        self.muster("backup", str(backup))
        self.cluster.broker.kill()
        args = wire.msgpack.packb(jobs_with(kind="remind")[0]["args"])
        content = (backup / "backup.mdb").read_bytes().replace(args, flipped(args, 3))
        (backup / "backup.mdb").write_bytes(content)
        self.put_files(mdb=None, wal=None)
        self.assertIn("copy its backup.mdb", self.musterd("--restore", backup, status=3))
        self.salvage(mdb=content, wal=None)
        self.assertEqual(len(self.lost), 1)

    def test_an_intact_store_stays_as_it_is(self):
        self.salvage()
        self.assertIn("is not damaged", self.said)
        self.assertIn("is in use", self.musterd("--salvage", status=3))

    def test_it_can_be_killed_at_any_step_and_run_again(self):
        self.put_files(mdb=spoil_args(jobs_with(kind="remind")[0]))
        data = self.cluster.data
        for sign in ("salvaging/remains.mdb", "salvaging/data.mdb", "damaged-1"):
            run = self.cluster.start("salvage", [bin_folder() / "musterd", "--salvage",
                                                 "--data", data])
            while run.alive() and not (data / sign).exists():
                pass
            run.signal(signal.SIGKILL)
            run.wait()
        self.assertRegex(self.musterd("--salvage"), "REPORT")
        self.musterd("--verify")
        self.check_files_are(sorted(data.glob("damaged-*"))[-1])
        self.assertFalse((data / "salvaging").exists())
        self.cluster.start_broker()
        self.assertEqual(len(BEFORE.live() - set(busy_store.read_contents(self.cluster).jobs)), 1)


class LiveCopy(Salvaging):
    def work(self, client, worker, number):
        """One message of jobs comes, too large for the log, and most of them complete."""
        args = [{"round": number, "job": job, "text": "x" * 300} for job in range(400)]
        ids = client.submit("live", args, queue="live")
        worker.credit(300)
        runs = worker.jobs(300)
        worker.credit(0)
        worker.results(number, runs)
        worker.expect("RESULTS_ACK")
        return dict(zip(map(wire.id_text, ids), args))

    def test_a_copy_made_while_the_broker_ran(self):
        self.put_files()
        self.cluster.start_broker(lease="10m", restart_grace="0s")
        client = self.cluster.client()
        worker = self.cluster.raw_worker(queues=["live"], slots=300)
        args, parts = {id: job["args"] for id, job in BEFORE.jobs.items()}, []
        with open(self.cluster.data / "data.mdb", "rb", buffering=0) as file:
            while part := file.read(256 * PAGE):
                parts.append(part)
                if len(parts) <= 10:
                    args.update(self.work(client, worker, len(parts)))
        log = (self.cluster.data / "data.wal").read_bytes()
        self.cluster.broker.kill()
        self.put_files(mdb=b"".join(parts), wal=log)
        self.assertIn("--salvage", self.musterd("--verify", status=3))
        self.assertIn("may be lost", self.musterd("--salvage"))
        self.musterd("--verify")
        self.cluster.start_broker()
        after = busy_store.read_contents(self.cluster)
        self.assertFalse([id for id, job in after.jobs.items() if job["args"] != args[id]])
        self.assertGreater(len(BEFORE.live() & set(after.jobs)), 0.95 * len(BEFORE.live()))


if __name__ == "__main__":
    main()
