"""The current programs open the stores and backups of every release, and resume their imports. The
other samples are opened by the tests of their subjects."""
import csv
import re
import unittest

from lib import lmdb_file
from lib.cluster import ANYWHERE, READY
from lib.imports import ImportCase
from lib.main import main
from lib.sample_contents import CSV, IMPORTS, ROWS, import_command, import_input
from lib.sample_store import StoreCase
from lib.samples import FOLDER, KINDS, WithSample, for_each_sample, samples_of

csv.field_size_limit(1 << 20)


class Inventory(unittest.TestCase):
    def test_no_sample_is_missing_or_unknown(self) -> None:
        self.assertCountEqual(FOLDER.glob("*/*"),
                              [sample.path for kind in KINDS for sample in samples_of(kind)])

    def test_all_samples_of_each_kind_are_opened(self) -> None:
        tests = "".join(path.read_text(encoding="utf-8")
                        for path in FOLDER.with_name("integration").glob("**/test_*.py"))
        self.assertEqual(set(re.findall(r'@for_each_sample\("(\w+)"\)', tests)), set(KINDS))

    def test_size(self) -> None:
        self.assertLessEqual(sum(path.stat().st_size for path in FOLDER.glob("*/*")), 2_000_000)


class Store(StoreCase):
    def use_data(self, name: str) -> None:
        self.cluster.data = self.cluster.folder / name

    def assert_verified(self) -> None:
        self.assertIn("no problems", self.run_musterd("--verify").out)

    def start_and_assert_same_answers(self) -> None:
        self.cluster.start_broker()
        self.assert_same_answers()

    @for_each_sample("store")
    def check_after_a_kill(self) -> None:
        self.use_data("killed")
        self.start_and_assert_data_intact()
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.assert_verified()

    @for_each_sample("store")
    def check_after_a_stop(self) -> None:
        self.use_data("stopped")
        self.assert_verified()
        self.start_and_assert_same_answers()

    @for_each_sample("store")
    def check_compaction_after_a_kill(self) -> None:
        self.use_data("killed")
        self.assert_verified()
        self.run_musterd("--compact")
        self.start_and_assert_data_intact()

    @for_each_sample("store")
    def check_salvage_without_the_root_of_all_trees(self) -> None:
        if lmdb_file.PAGE != 4096:
            self.skipTest("the samples have pages of 4 KiB")
        self.use_data("stopped")
        with open(self.cluster.data / "data.mdb", "r+b") as file:
            meta = lmdb_file.parse_newer_meta_page(file.read(2 * lmdb_file.PAGE))
            file.seek(meta.root * lmdb_file.PAGE)
            file.write(bytes(lmdb_file.PAGE))
        self.assertIn("saved: ", self.run_musterd("--salvage").out)
        self.start_and_assert_data_intact()

    @for_each_sample("store")
    def check_backup(self) -> None:
        self.run_musterd("--restore=backup")
        self.start_and_assert_data_intact()

    @for_each_sample("store")
    def check_a_delayed_job_runs_ten_years_later(self) -> None:
        self.use_data("killed")
        self.clock.set(self.now + 3653 * 86_400)
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"work": "cat"})
        [delayed] = [job for job in self.answers["broker"]["list"] if job["args"] == [2]]
        self.assertEqual(self.wait_state(delayed["id"], "completed")["result"], [2])


class RowsCase(ImportCase):
    def stored_rows(self, kind: str) -> list[int]:
        return [int(row["n"]) for job in self.jobs_of_kind(kind)
                for row in job["args"].get("rows", [job["args"]])]


class Import(WithSample, RowsCase):
    def assert_resumes(self, kind: str, name: str, **more: str) -> None:
        summary = self.json(*import_command(kind), name, **more)
        self.assertIn(summary["duplicates"], range(1, summary["jobs"]))
        self.assertEqual(self.stored_rows(kind), list(range(ROWS)))
        self.assertEqual(len(self.jobs_of_kind(f"{kind}.done")), 1)

    @for_each_sample("import")
    def check_resumes_with_the_same_slices_and_rejected_rows(self) -> None:
        is_limit_4_mib = self.sample.is_since("a65423a")
        text = import_input(is_limit_4_mib)
        name = self.write_input_file(text)
        self.assertIn("different rows", self.muster(*import_command("named"), "-", status=5,
                                                    stdin=CSV + "1,new\n").err)
        self.assert_resumes("named", "-", stdin=text)
        for kind in sorted(IMPORTS.keys() - {"named"}):
            self.assert_resumes(kind, name)
            self.assertEqual([int(row[0]) for row in self.read_rejected_rows("a.csv.rejected.csv")],
                             [ROWS + 2] if is_limit_4_mib else [ROWS + 2, ROWS + 3])
        self.assertIn("was already submitted", self.muster(*import_command("plain"), name).err)
        self.assertEqual(self.json(*import_command("plain"), name, "--again")["jobs"], 3)


class ImportIntoShards(RowsCase):
    def test_while_another_shard_has_the_former_limit(self) -> None:
        cluster = self.cluster
        other = cluster.start("other", cluster.broker_command(
            data=cluster.folder / "other", shard=1, max_payload="256KiB", **ANYWHERE))
        self.muster("import", "--kind=work", self.write_input_file(CSV), "--broker",
                    f"{cluster.endpoints['frontend']},{other.wait_ready(READY)[1]}")
        self.assertEqual(self.stored_rows("work"), list(range(ROWS)))


if __name__ == "__main__":
    main()
