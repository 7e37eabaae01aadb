"""muster import with real processes, and its example. MUSTER_KILLS sets the number of kills."""
import gzip
import os
import pathlib
import random
import shutil

from lib import import_encodings
from lib.cluster import Case
from lib.imports import ImportCase
from lib.kills import KILLS
from lib.main import main
from lib.programs import bin_folder, wait_for

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/csv-import"
IMPORT = ("import", "--kind", "work")


def make_csv(count: int) -> str:
    return "n,name\n" + "".join(f"{n},user {n}\n" for n in range(count))


class Import(ImportCase):
    settings = {"max-payload": "4KiB"}

    def test_what_follows_gzip_data(self) -> None:
        first, second = gzip.compress(make_csv(2).encode()), gzip.compress(b"2,third\n")
        # With this padding, a read ends inside the next gzip magic number.
        far = first + bytes((128 << 10) - 1 - len(first))
        for content in (first + second, first + second + bytes(512), far + second):
            words = (*IMPORT, self.write_input_file(content), "--dry-run")
            self.assertIn("3 rows in 1 job", self.muster(*words).err)
        for content in (first + b"2,third\n", first + b"\x1f", far + bytes(9) + b"x"):
            self.assertIn("unexpected data after the gzip stream",
                          self.muster(*IMPORT, self.write_input_file(content), status=1).err)
        self.assertIn("truncated or corrupt",
                      self.muster(*IMPORT, self.write_input_file(first + second[:-1]),
                                  status=1).err)
        self.assertEqual(self.jobs_of_kind(), [])

    def test_a_clean_run_leaves_no_rejected_rows(self) -> None:
        words = (*IMPORT, "a.csv", "--max-rejected=1")
        file = self.cluster.folder / "a.csv.rejected.csv"
        self.write_input_file(make_csv(3) + "short\n")
        self.muster(*words)
        self.write_input_file(make_csv(3) + '"never closed\n')
        self.muster(*words, status=1)
        self.assertEqual(len(self.read_rejected_rows(file.name)), 1)
        self.write_input_file(make_csv(4))
        self.muster(*words)
        self.assertFalse(file.exists())
        self.muster(*words, "--rejected", self.write_input_file("notes", "other.txt"))
        self.assertEqual((self.cluster.folder / "other.txt").read_text(), "notes")

    def test_rejected_rows_are_as_private_as_the_input(self) -> None:
        self.addCleanup(os.umask, os.umask(0o022))
        rows, words = make_csv(3) + "short\n", (*IMPORT, "--max-rejected=1", "--rejected=bad.csv")
        source = self.cluster.folder / self.write_input_file(rows)
        rejected = self.cluster.folder / "bad.csv"
        for given, wanted in (0o600, 0o600), (0o640, 0o640), (0o444, 0o644), (0o777, 0o644):
            rejected.unlink(missing_ok=True)
            source.chmod(given)
            self.muster(*words, source)
            self.assertEqual(rejected.stat().st_mode & 0o777, wanted, oct(given))

        source.chmod(0o400)
        self.muster(*words, source)
        self.assertEqual(rejected.stat().st_mode & 0o777, 0o600, "an earlier run's file")
        rejected.unlink()
        self.muster(*words, "-", stdin=rows)
        self.assertEqual(rejected.stat().st_mode & 0o777, 0o600, "a pipe")
        self.assertIn("short", self.muster(*words[:-1], "--rejected=/dev/stdout", source).out)

        if os.geteuid() == 0:
            os.chown(source, -1, os.getegid() + 1)
            source.chmod(0o640)
            rejected.unlink()
            self.muster(*words, source)
            self.assertEqual(rejected.stat().st_gid, source.stat().st_gid)

    def test_only_a_real_import_changes_the_rejected_rows(self) -> None:
        words = (*IMPORT, "a.csv", "--max-rejected=1")
        self.write_input_file(make_csv(3) + "first\n")
        self.muster(*words, "--dry-run")
        self.assertEqual(self.read_rejected_rows("a.csv.rejected.csv")[0][2], "first")
        self.write_input_file(make_csv(3) + "real\n")
        self.muster(*words)
        self.write_input_file(make_csv(3) + "other\n")
        said = self.muster(*words, "--dry-run").err
        self.assertIn("line 5: found 1 field, expected 2", said)
        self.assertIn("1 rejected row; a.csv.rejected.csv is from an earlier run", said)
        self.write_input_file(make_csv(3))
        self.muster(*words, "--dry-run")
        self.assertIn("already submitted", self.muster(*words).err)
        self.assertEqual([row[2] for row in self.read_rejected_rows("a.csv.rejected.csv")],
                         ["real"])

    def test_options_that_settle_a_question(self) -> None:
        for text, option, rows in (("name\nBerg, Hans\nKoch, Uwe\n", "--delimiter none", 2),
                                   ('a\tb\n1\t"x\n2\ty\n3\t12"\n', "--quoting off", 3),
                                   ('a\tb\n1\t"x\n2\ty\n3\t12"\n', "--quoting on", 1),
                                   ("Report:,Users,\na,b,c\n1,2,3\n", "--skip 1", 1),
                                   ('{"data": [{}, {}]}', "--skip 0", 1)):
            words = (*IMPORT, self.write_input_file(text))
            self.assertIn(option.split()[0], self.muster(*words, "--max-rejected=9", status=1).err)
            self.assertEqual(self.json(*words, *option.split())["rows"], rows)
        self.muster(*IMPORT, "a.csv", "--quoting=maybe", status=2)

    def test_results_that_cannot_be_read(self) -> None:
        self.cluster.start_worker(kinds={"work": f"cat {self.cluster.folder}/result"})
        words = (*IMPORT, self.write_input_file(make_csv(2)), "--rows=1", "--wait", "--again")
        entry = '{"line": 2, "error": "wrong"}'
        for result, why in (('{"rejected": [%s]}' % ",".join([entry] * 999), "was truncated"),
                            ("x" * 5000, "was truncated"),
                            ("[not stored: a loop]", "the result was not stored"),
                            ('begun\n{"rejected": [%s]}' % entry, "the result is not valid JSON"),
                            ("{'rejected': [2]}", "the result is not valid JSON"),
                            ('{"rejected": %s}' % entry, "is not an array")):
            self.write_input_file(result, "result")
            self.assertRegex(self.muster(*words, status=1).err,
                             rf"cannot read 2 results.* job \w+: .*{why}")
        for result in ("", "0 rejected", '{"rejected": null}', '{"rejected": 0}', "[1]"):
            self.write_input_file(result, "result")
            self.assertNotIn("reject", self.muster(*words).err)
        self.write_input_file('{"rejected": 1}', "result")
        self.assertIn("report 2 rejected rows", self.muster(*words).err)

    def test_results_of_each_row(self) -> None:
        self.cluster.start_worker(kinds={"work": "echo 1"})
        words = (*IMPORT, self.write_input_file(make_csv(2)), "--each")
        self.muster(*words, "--then=report", "--batch=reported")
        self.assertEqual(self.json("wait", "--batch=reported")["results"], 2)
        self.muster(*words)
        self.assertIn("2 results were not kept", self.muster(*words, "--wait").err)

    def test_a_file_without_rows_gets_its_report(self) -> None:
        self.cluster.start_worker(kinds={"report": f"touch {self.cluster.folder}/reported"})
        words = (*IMPORT, self.write_input_file(make_csv(0)), "--then=report")
        self.assertIsNone(self.json(*words[:-1])["batch"])
        self.assertIn('"kind":"report"', self.muster(*words, "--dry-run").out)
        self.assertNotRegex(self.muster(*words, "--wait").err, "already|before")
        wait_for((self.cluster.folder / "reported").exists, "the report")
        self.assertIn("already submitted", self.muster(*words).err)
        self.assertEqual(self.muster("batch", "results", self.json(*words)["batch"]).out, "")

    def test_slices_and_repeats(self) -> None:
        name = self.write_input_file(gzip.compress(make_csv(250).encode("utf-16")),
                                     "J\u00f6rg's list.csv.gz")
        words = (*IMPORT, name, "--priority=2", "--then=report")
        first = self.json(*words)
        batch = first["batch"]
        self.assertRegex(batch, r"^work/J__rg_s_list.csv.gz/[0-9a-f]{12}$")
        self.assertEqual(first, {"rows": 250, "jobs": 3, "duplicates": 0, "rejected": 0,
                                 "batch": batch})
        jobs = self.jobs_of_kind()  # 1,000 rows in one job would exceed half of max-payload.
        self.assertEqual([row for job in jobs for row in job["args"]["rows"]],
                         [{"n": str(n), "name": f"user {n}"} for n in range(250)])
        for job in jobs:
            self.assertEqual((job["args"]["line"], job["priority"], job["batch"]),
                             (int(job["args"]["rows"][0]["n"]) + 2, 2, batch))
        self.assertIn("already submitted (batch state: running); use --again",
                      self.muster(*words).err)
        self.assertIn(f"submit mail --after {batch}", self.muster(*words[:-1], "--then=mail").err)
        for other in (["--rows=7"], ["--queue=other"], ["--each"]):
            self.assertEqual(self.muster("--json", *words, *other, status=5).error()["code"],
                             "batch_conflict")
        self.muster(*IMPORT, "-", "--batch", batch, stdin=make_csv(251), status=5)
        self.assertEqual((len(self.jobs_of_kind()), len(self.jobs_of_kind("report"))), (3, 1))
        self.assertEqual(self.json(*words, "--again"), {**first, "batch": batch + "/2"})
        self.assertEqual([job["after"] for job in self.jobs_of_kind("report")],
                         [[batch], [batch + "/2"]])

    def test_bad_rows(self) -> None:
        name = self.write_input_file(make_csv(300) + '=1+1\n1,"2","3"\n2,' + "x" * 5000 + "\n")
        self.assertIn("a.csv: line 302: found 1 field, expected 2",
                      self.muster(*IMPORT, name, status=1).err)
        self.assertIn("line 304", self.muster(*IMPORT, name, "--max-rejected=2", status=1).err)
        self.muster(*IMPORT, name, "--max-rejected=3", "--rejected", name, status=2)
        self.muster(*IMPORT, "-", "--max-rejected=1", "--rejected=/dev/full", stdin="a,b\n1,2\n3\n",
                    status=5)
        self.assertEqual(self.jobs_of_kind(), [])
        told = self.json(*IMPORT, name, "--max-rejected=3")
        self.assertEqual((told["rows"], told["rejected"]), (300, 3))
        self.assertEqual(self.read_rejected_rows("a.csv.rejected.csv")[:2],
                         [["302", "found 1 field, expected 2", "'=1+1"],
                          ["303", "found 3 fields, expected 2", '1,"2","3"']])
        self.assertEqual(self.json("batch", "show", told["batch"])["state"], "running")

    def test_dry_run(self) -> None:
        lines = self.muster(*IMPORT, "-", "--each", "--dry-run", "--then=report", "--delay=1h",
                            "--batch=b", "--broker", f"ipc://{self.cluster.folder}/none",
                            stdin='[{"a": 1}, {"a": [2]}]').out
        self.assertEqual(self.json("submit", "--file", "-", stdin=lines)["submitted"], 3)
        self.assertEqual([(job["args"], job["state"], job["batch"]) for job in self.jobs_of_kind()],
                         [({"a": 1}, "scheduled", "b"), ({"a": [2]}, "scheduled", "b")])

    def test_through_kills(self) -> None:
        """The import is killed at a random byte, with answers in flight. Sometimes the broker is
        killed too."""
        seed = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
        # The file has about 60,000 bytes for each kill.
        chance, rows = random.Random(seed), 2000 * (KILLS + 2)
        words = (*IMPORT, self.write_input_file(make_csv(rows)), "--rows=2", "--batch=b",
                 "--then=report")
        for _ in range(KILLS):
            # This is enough for at least one whole message.
            self.kill_import_after_bytes(chance.randrange(35_000, 60_000), words)
            if chance.random() < 0.2:
                self.cluster.restart_broker()
        self.assertEqual(self.jobs_of_kind("report"), [])
        self.assertIn(self.json(*words)["duplicates"], range(1, rows // 2), f"seed {seed}")
        self.assertEqual([int(row["n"]) for job in self.jobs_of_kind()
                          for row in job["args"]["rows"]],
                         list(range(rows)), f"seed {seed}")
        self.assertEqual(len(self.jobs_of_kind("report")), 1)

    def test_the_example(self) -> None:
        folder = self.cluster.folder
        shutil.copytree(EXAMPLE, folder, dirs_exist_ok=True)
        users = (folder / "users.csv").read_text() + '"Two\nlines";two@example.org\n\nBob;-\n'
        self.write_input_file(users.replace("Alan", "Al;an@example.org\nAlan"), "users.csv")
        self.cluster.start_worker(
            kinds={"user.import": f"cd {folder}; exec ./store.py",
                   "report.send": f"cd {folder}; exec ./report.py"},
            environment={"MUSTER_BROKER": self.cluster.endpoints["frontend"],
                         "SENDMAIL": "cat >mail; mv mail report.txt",
                         "PATH": f"{bin_folder()}:/usr/bin:/bin"})
        told = self.json("import", "users.csv", "--kind=user.import", "--rows=4",
                         "--then=report.send", "--wait")
        self.assertEqual((told["rows"], told["jobs"], told["rejected"]), (8, 2, 2))
        self.assertEqual(self.read_rejected_rows("users.csv.rejected.csv", ";"),
                         [["7", "not a mail address", "Alan Turing;alan.example.org"],
                          ["11", "not a mail address", "Bob;-"]])
        wait_for((folder / "report.txt").exists, "the report")
        self.assertIn("added: 5\nduplicates: 1\nrejected: 2\n", (folder / "report.txt").read_text())


class Encodings(Case, import_encodings.Encodings):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.folder, self.program = self.cluster.folder, bin_folder() / "muster"


if __name__ == "__main__":
    main()
