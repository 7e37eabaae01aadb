"""An import that a release has begun is resumed after an upgrade."""
import csv

from lib.cluster import ANYWHERE, READY
from lib.imports import ImportCase
from lib.main import main
from lib.programs import wait_for
from lib.released import FIFTH, SEVENTH, SIXTH, Mixed, WithMixed, repeat_for_later_releases

ROWS = 2500
IMPORT = ("import", "--kind=work", "--then=report", "--max-rejected=2")
# A thousand of these rows exceed half of 4 MiB, so each limit gives other slices.
CSV = "n,text\n" + "".join(f"{n},{'x' * 2200}\n" for n in range(ROWS))
# The former default rejects the long row. That changes the hash of the rows, and the batch's name.
WITH_BAD_ROWS = f"{CSV}{ROWS},{'x' * 300_000}\nshort\n"
csv.field_size_limit(1 << 20)


@repeat_for_later_releases("ResumedFrom{}")
class Resumed(WithMixed, ImportCase):
    commit, with_bad_rows = SEVENTH, f"{CSV}short\n"
    broker_first = False
    cluster: Mixed
    old = ["musterd", "import"]

    def begin_and_upgrade(self, *words: str, max_payload: str | None = None) -> None:
        self.cluster.start_broker(max_payload=max_payload)
        self.kill_import_after_bytes(3_000_000, (*IMPORT, *words))
        wait_for(self.jobs_of_kind, "the first jobs are stored")
        self.cluster.old = frozenset()
        self.cluster.restart_broker(max_payload=max_payload)

    def stored_rows(self) -> list[int]:
        return [int(row["n"]) for job in self.jobs_of_kind()
                for row in job["args"].get("rows", [job["args"]])]

    def check_resumes(self, *words: str, stdin: str | None = None) -> None:
        summary = self.json(*IMPORT, *words, stdin=stdin)
        self.assertIn(summary["duplicates"], range(1, summary["jobs"]))
        self.assertEqual(self.stored_rows(), list(range(ROWS)))
        self.assertEqual(len(self.jobs_of_kind("report")), 1)

    def test_under_the_default_of_the_release(self) -> None:
        self.begin_and_upgrade(self.write_input_file(CSV))
        self.check_resumes("a.csv")
        self.assertIn("was already submitted", self.muster(*IMPORT, "a.csv").err)
        self.assertEqual(self.json(*IMPORT, "a.csv", "--again")["jobs"], 3)

    def test_again_continues_an_unfinished_batch(self) -> None:
        self.begin_and_upgrade(self.write_input_file(CSV), "--again")
        self.check_resumes("a.csv", "--again")

    def test_one_job_for_each_row(self) -> None:
        self.begin_and_upgrade(self.write_input_file(self.with_bad_rows), "--each")
        self.check_resumes("a.csv", "--each")

    def test_from_a_pipe(self) -> None:
        self.begin_and_upgrade(self.write_input_file(self.with_bad_rows), "--batch=b")
        self.assertIn("different rows",
                      self.muster(*IMPORT, "-", "--batch=b", stdin=CSV + "1,new\n", status=5).err)
        self.check_resumes("-", "--batch=b", stdin=self.with_bad_rows)

    def test_under_an_explicit_limit(self) -> None:
        self.begin_and_upgrade(self.write_input_file(CSV), max_payload="1MiB")
        self.check_resumes("a.csv")

    def test_while_another_shard_is_not_upgraded(self) -> None:
        cluster = self.cluster
        cluster.start_broker("upgraded")
        other = cluster.start("musterd", cluster.broker_command(
            data=cluster.folder / "other", shard=1, **ANYWHERE)).wait_ready(READY)[1]
        self.muster(*IMPORT, self.write_input_file(CSV), "--broker",
                    f"{cluster.endpoints['frontend']},{other}")
        self.assertEqual(self.stored_rows(), list(range(ROWS)))


class ResumedFromSixth(Resumed):
    commit = SIXTH


class ResumedFromFifth(Resumed):
    """This upgrade raises the default max-payload."""

    commit, with_bad_rows = FIFTH, WITH_BAD_ROWS

    def test_a_row_that_was_too_large_stays_rejected(self) -> None:
        self.begin_and_upgrade(self.write_input_file(WITH_BAD_ROWS))
        self.check_resumes("a.csv")
        self.assertEqual([int(row[0]) for row in self.read_rejected_rows("a.csv.rejected.csv")],
                         [ROWS + 2, ROWS + 3])

    def test_under_an_explicit_limit_that_is_now_the_default(self) -> None:
        self.begin_and_upgrade(self.write_input_file(CSV), max_payload="4MiB")
        self.check_resumes("a.csv")


if __name__ == "__main__":
    main()
