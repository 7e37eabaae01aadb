"""musterd --salvage after damage to chosen rows, pages and files."""
import json
import re
import signal
import struct

from lib import busy_store, wire
from lib.lmdb_file import PAGE, parse_newer_meta_page
from lib.main import main
from lib.programs import bin_folder
from lib.salvage import (BEFORE, BLOCK, FILES, Salvaging, build_intact_store,
                         data_file_with_corrupt_args,
                         filter_original_jobs, with_bit_flipped, with_block_zeroed)


def setUpModule():
    build_intact_store()


class Rows(Salvaging):
    def test_a_damaged_job_is_named_and_costs_nothing_else(self):
        victims = [filter_original_jobs(**fields)[40] for fields in (
            {"kind": "mail.send", "state": "ready"}, {"kind": "remind"}, {"kind": "crm.call"},
            {"kind": "mail.send", "state": "parked"}, {"kind": "sync.pull", "blocked": True})]
        self.salvage_and_check(mdb=data_file_with_corrupt_args(*victims))
        self.assertEqual(self.lost, {job["id"] for job in victims})
        self.assertEqual(self.report.named, self.lost)
        self.assertEqual(self.after.batches, BEFORE.batches)
        for id, job in self.after.jobs.items():
            for key in ("state", "run_at", "blocked", "attempts", "finished_at"):
                if BEFORE.jobs[id]["state"] != "running":
                    self.assertEqual(job[key], BEFORE.jobs[id][key], job)

    def test_a_job_that_lost_its_attempts_is_still_listed_as_failing(self):
        failing = {job["id"]
                   for job in filter_original_jobs(kind="mail.send", state="scheduled")}
        key = struct.pack(">QQ", wire.id_number(min(failing)), 1)
        self.salvage_and_check(mdb=FILES["data.mdb"].replace(key, with_bit_flipped(key, 8)))
        self.assertIn("earlier attempts of jobs", self.report.text)
        listed = self.json("list", "--failing", "--limit=1000")
        self.assertLessEqual(failing, {job["id"] for job in listed})

    def test_only_the_key_of_a_lost_job_is_free(self):
        lost, kept = filter_original_jobs(kind="crm.call")[10:12]
        self.salvage_and_check(mdb=data_file_with_corrupt_args(lost))
        for job, is_new in ((lost, True), (kept, False)):
            again = self.submit("crm.call", json.dumps(job["args"]),
                                "--idempotency-key", f"call-{job['args']['number']}")
            self.assertEqual(again != job["id"], is_new)

    def test_so_are_those_of_all_jobs_on_a_lost_page(self):
        victim = filter_original_jobs(kind="crm.call")[100]
        data, args = FILES["data.mdb"], wire.msgpack.packb(victim["args"])
        while args in data:
            data = with_block_zeroed(data, data.index(args), PAGE)
        self.salvage_and_check(mdb=data)
        self.assertIn(victim["id"], self.lost)
        again = self.submit("crm.call", json.dumps(victim["args"]),
                            "--idempotency-key", f"call-{victim['args']['number']}")
        self.assertNotEqual(again, victim["id"])

    def test_a_batch_that_lost_a_member_fails_and_its_callback_waits_for_a_person(self):
        self.salvage_and_check(
            mdb=data_file_with_corrupt_args(filter_original_jobs(batch="import-5")[7]))
        self.assertIn("batch import-5 is missing 1 of its 399 members", self.said)
        callbacks = {name: filter_original_jobs(after=[name])[0]["id"]
                     for name in ("import-5", "import-6")}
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
        self.salvage_and_check(mdb=FILES["data.mdb"].replace(lane, with_bit_flipped(lane, 2)))
        self.assertFalse(self.lost)
        self.assertEqual({self.after.jobs[job["id"]]["queue"]
                          for job in filter_original_jobs(kind="remind")},
                         {"salvaged"})
        self.assertEqual([queue["queue"] for queue in self.json("queues") if queue["paused"]],
                         ["salvaged"])


class Pages(Salvaging):
    def test_the_root_of_all_trees_costs_no_job(self):
        data = FILES["data.mdb"]
        self.salvage_and_check(mdb=with_block_zeroed(data, parse_newer_meta_page(data).root * PAGE,
                                                     PAGE))
        self.assertEqual((self.lost, self.report.kept), (set(), set()))
        self.assertEqual((self.after.limits, self.after.batches), (BEFORE.limits, BEFORE.batches))

    def test_nor_do_all_branch_pages(self):
        data = FILES["data.mdb"]
        for page in range(len(data) // PAGE):
            if struct.unpack_from("Q2xH", data, page * PAGE) == (page, 1):
                data = with_block_zeroed(data, page * PAGE, PAGE)
        self.salvage_and_check(mdb=data)
        self.assertIn("nothing was lost", self.said)

    def test_nor_does_a_meta_page(self):
        for index, at in ((0, 0), (1, 0), (0, 20), (1, 20)):
            with self.subTest(index=index, at=at):
                data = FILES["data.mdb"]
                self.salvage_and_check(mdb=with_bit_flipped(data, index * PAGE + at, 1) if at else
                                       with_block_zeroed(data, index * PAGE, PAGE))
                self.assertFalse(self.lost)
            self.cluster.broker.kill()

    def test_without_both_meta_pages_jobs_are_saved_but_none_is_ready(self):
        self.salvage_and_check(mdb=with_block_zeroed(FILES["data.mdb"], 0, 2 * PAGE), wal=None)
        self.assertGreater(len(self.after.live_job_ids()), 0.9 * len(BEFORE.live_job_ids()))
        self.assertFalse([job for job in self.after.jobs.values() if job["state"] == "ready"])
        paused = {queue["queue"] for queue in self.json("queues") if queue["paused"]}
        self.assertLessEqual({job["queue"] for job in self.after.jobs.values()
                              if job["state"] == "scheduled"}, paused)
        self.assertRegex(self.said, r"and \d+ more jobs that were parked")


class Log(Salvaging):
    def test_without_it_no_unfinished_batch_completes(self):
        self.salvage_and_check(wal=None)
        self.assertTrue(0 < len(self.lost) < 0.2 * len(BEFORE.live_job_ids()))
        self.assertEqual({name for name, batch in self.after.batches.items() if batch["lost"]},
                         {name for name, batch in BEFORE.batches.items() if batch["pending"]})

    def test_records_after_a_damaged_one_count(self):
        last = filter_original_jobs(kind="mail.send")[-1]
        first = filter_original_jobs(kind="mail.send")[-200]
        at = FILES["data.wal"].index(wire.msgpack.packb(first["args"]))
        self.salvage_and_check(wal=with_bit_flipped(FILES["data.wal"], at))
        self.assertIn(first["id"], self.lost)
        self.assertEqual(len(self.lost), 20)
        self.assertIn(last["id"], self.after.jobs)

    def test_without_the_data_file_it_has_the_last_jobs(self):
        for content in (None, b""):
            with self.subTest(content=content):
                self.salvage_and_check(mdb=content)
                self.assertIn(filter_original_jobs(kind="mail.send")[-1]["id"], self.after.jobs)
            self.cluster.broker.kill()


class Use(Salvaging):
    def test_every_refusal_names_it(self):
        data, ready = FILES["data.mdb"], filter_original_jobs(kind="mail.send",
                                                              state="running")[0]
        root = parse_newer_meta_page(FILES["data.mdb"]).root * PAGE
        advice = "--salvage"
        for changed in ({"wal": None}, {"wal": with_bit_flipped(FILES["data.wal"], BLOCK + 30)},
                        {"mdb": b""}, {"mdb": None}, {"mdb": data[:len(data) // 2]},
                        {"mdb": with_block_zeroed(data, root, PAGE)},
                        {"mdb": data_file_with_corrupt_args(ready)}):
            self.write_store_files(**changed)
            for flags in (["--verify"], ["--compact"], []):
                self.assertIn(advice, self.run_musterd(*flags, status=3).printed)

    def test_so_does_a_broker_that_meets_the_damage_later(self):
        victim = filter_original_jobs(kind="remind")[500]
        self.write_store_files(
            mdb=data_file_with_corrupt_args(filter_original_jobs(kind="mail.send",
                                                                 state="parked")[0], victim))
        broker = self.cluster.start("musterd", self.cluster.broker_command())
        self.assertEqual(broker.wait(), 1)
        self.paste(re.search(r"run: ([^\"]+)", broker.log())[1])
        self.cluster.start_broker()
        self.muster("show", victim["id"], status=3)

    def test_the_advice_for_a_damaged_backup_can_be_followed(self):
        self.write_store_files()
        self.cluster.start_broker()
        backup = self.cluster.data.parent / "backup"
        self.muster("backup", str(backup))
        self.cluster.broker.kill()
        args = wire.msgpack.packb(filter_original_jobs(kind="remind")[0]["args"])
        content = (backup / "backup.mdb").read_bytes().replace(args, with_bit_flipped(args, 3))
        (backup / "backup.mdb").write_bytes(content)
        self.write_store_files(mdb=None, wal=None)
        self.assertIn("copy its backup.mdb",
                      self.run_musterd("--restore", backup, status=3).printed)
        self.salvage_and_check(mdb=content, wal=None)
        self.assertEqual(len(self.lost), 1)

    def test_an_intact_store_stays_as_it_is(self):
        self.salvage_and_check()
        self.assertIn("is not damaged", self.said)
        self.assertIn("is in use", self.run_musterd("--salvage", status=3).printed)

    def test_it_can_be_killed_at_any_step_and_run_again(self):
        self.write_store_files(
            mdb=data_file_with_corrupt_args(filter_original_jobs(kind="remind")[0]))
        data = self.cluster.data
        for sign in ("salvaging/remains.mdb", "salvaging/data.mdb", "damaged-1"):
            run = self.cluster.start("salvage", [bin_folder() / "musterd", "--salvage",
                                                 "--data", data])
            while run.alive() and not (data / sign).exists():
                pass
            run.signal(signal.SIGKILL)
            run.wait()
        self.assertRegex(self.run_musterd("--salvage").printed, "REPORT")
        self.run_musterd("--verify")
        self.assert_original_files_in(sorted(data.glob("damaged-*"))[-1])
        self.assertFalse((data / "salvaging").exists())
        self.cluster.start_broker()
        self.assertEqual(
            len(BEFORE.live_job_ids() - set(busy_store.read_contents(self.cluster).jobs)), 1)


class LiveCopy(Salvaging):
    def submit_and_complete(self, client, worker, number):
        """Submits jobs in one message that is too large for the log, and completes most of them.
        Returns their args by ID."""
        args = [{"round": number, "job": job, "text": "x" * 300} for job in range(400)]
        ids = client.submit("live", args, queue="live")
        worker.credit(300)
        runs = worker.jobs(300)
        worker.credit(0)
        worker.results(number, runs)
        worker.expect("RESULTS_ACK")
        return dict(zip(map(wire.id_text, ids), args))

    def test_a_copy_made_while_the_broker_ran(self):
        self.write_store_files()
        self.cluster.start_broker(restart_grace="0s")
        client = self.cluster.client()
        worker = self.cluster.raw_worker(queues=["live"], slots=300)
        args, parts = {id: job["args"] for id, job in BEFORE.jobs.items()}, []
        with open(self.cluster.data / "data.mdb", "rb", buffering=0) as file:
            while part := file.read(256 * PAGE):
                parts.append(part)
                if len(parts) <= 10:
                    args.update(self.submit_and_complete(client, worker, len(parts)))
        log = (self.cluster.data / "data.wal").read_bytes()
        self.cluster.broker.kill()
        self.write_store_files(mdb=b"".join(parts), wal=log)
        self.assertIn("--salvage", self.run_musterd("--verify", status=3).printed)
        self.assertIn("may be lost", self.run_musterd("--salvage").printed)
        self.run_musterd("--verify")
        self.cluster.start_broker()
        after = busy_store.read_contents(self.cluster)
        self.assertFalse([id for id, job in after.jobs.items() if job["args"] != args[id]])
        self.assertGreater(len(BEFORE.live_job_ids() & set(after.jobs)),
                           0.95 * len(BEFORE.live_job_ids()))


if __name__ == "__main__":
    main()
