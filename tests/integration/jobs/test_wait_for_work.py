"""With --wait, status 0 means that later stages and the --then job have completed too, and that
no result was cut."""
import json
import signal
from typing import Any

from lib.cluster import Case
from lib.main import main
from lib.programs import Program, json_lines, wait_for

SUBMIT = '"$MUSTER_BIN/muster" submit'
KINDS = {"part": "true", "bad": "exit 65", "report": "true",
         "first": f'{SUBMIT} "$MUSTER_ARG" --batch "$MUSTER_BATCH"',
         "nested": f'echo a | {SUBMIT} part --file - --lines --batch "$MUSTER_BATCH" '
                   "--then report --wait"}


class Work(Case):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.start_worker(kinds=KINDS, environment={
            "MUSTER_BROKER": self.cluster.endpoints["frontend"]})

    def submit_words(self, kind: str, lines: str, *flags: str) -> tuple[str, ...]:
        path = self.cluster.folder / "lines"
        path.write_text(lines)
        return "submit", kind, f"--file={path}", "--lines", "--batch=b", "--wait", *flags


class SubmitThen(Work):
    def words(self, kind: str, then: str, lines: str = "a\n") -> tuple[str, ...]:
        return self.submit_words(kind, lines, f"--then={then}", "--idempotency-key=k")

    def start_waiting_for_a_worker(self, name: str, *flags: str) -> Program:
        waiting: Program = self.cluster.start_muster(name, *flags, *self.words("part", "late"))
        wait_for(lambda: "no worker handles late" in waiting.log(), waiting.log)
        return waiting

    def test_the_callback_is_awaited_again_after_ctrl_c(self) -> None:
        first = self.start_waiting_for_a_worker("first")
        first.signal(signal.SIGINT)
        self.assertEqual(first.wait(), -signal.SIGINT)
        self.assertIn("to keep waiting, run: muster wait ", first.log())
        again = self.start_waiting_for_a_worker("again", "--json")
        self.cluster.start_worker(name="late", kinds={"late": "true"})
        self.assertEqual(again.wait(), 0)
        self.assertEqual(json.loads(again.out())["duplicates"], 1)
        notes = [line["note"] for line in json_lines(again.log())]
        self.assertEqual(sum("no worker" in note for note in notes), 1)

    def test_a_failed_callback_fails_the_command_and_its_rerun(self) -> None:
        for _ in "first", "rerun":
            told = self.muster(*self.words("part", "bad"), status=1)
            self.assertIn("the --then job is parked; see `muster show ", told.err)

    def test_a_callback_without_members(self) -> None:
        self.muster(*self.words("part", "bad", lines=""), status=1)

    def test_a_failed_member_ends_the_wait(self) -> None:
        self.assertNotIn("--then", self.muster(*self.words("bad", "report"), status=1).err)

    def test_the_timeout(self) -> None:
        told = self.muster(*self.words("part", "late"), "--timeout=1s", status=6)
        self.assertIn("the --then job has not finished", told.err)


class ImportThen(SubmitThen):
    def words(self, kind: str, then: str, lines: str = "a\n") -> tuple[str, ...]:
        path = self.cluster.folder / "rows.csv"
        path.write_text("name,age\n" + lines.replace("\n", ",1\n"))
        return "import", str(path), f"--kind={kind}", f"--then={then}", "--wait"


class LaterStages(Work):
    def test_a_later_stage_fails_the_command_and_its_rerun(self) -> None:
        for _ in "first", "rerun":
            words = self.submit_words("first", "part\nbad\n", "--idempotency-key=k")
            self.assertIn("1 job is parked", self.muster(*words, status=1).err)

    def test_a_later_stage_is_awaited_by_a_rerun_too(self) -> None:
        words = self.submit_words("first", "late\n", "--idempotency-key=k")
        for _ in "first", "rerun":
            self.muster(*words, "--timeout=1s", status=6)
        self.cluster.start_worker(name="late", kinds={"late": "true"})
        self.muster(*words)

    def test_a_rerun_fails_after_a_later_stage_was_cancelled(self) -> None:
        words = self.submit_words("first", "late\n", "--idempotency-key=k")
        self.muster(*words, "--timeout=1s", status=6)
        wait_for(lambda: self.json("list", "--kind=late"), "the later stage")
        self.muster("cancel", "--kind=late")
        self.muster(*words, status=1)

    def test_a_rerun_replaces_its_own_cancelled_job(self) -> None:
        words = self.submit_words("late", "a\nb\n", "--idempotency-key=k")
        self.muster(*(word for word in words if word != "--wait"))
        self.muster("cancel", self.json("list", "--kind=late")[0]["id"])
        self.cluster.start_worker(name="late", kinds={"late": "true"})
        self.muster(*words)

    def test_earlier_members_do_not_matter(self) -> None:
        self.submit("late", "--batch=b")
        self.muster(*self.submit_words("part", "a\n"))

    def test_an_empty_file_creates_no_batch_to_wait_for(self) -> None:
        self.muster(*self.submit_words("part", ""))

    def test_a_member_does_not_wait_for_its_own_batch(self) -> None:
        self.muster(*self.submit_words("nested", "a\n"))
        self.assertEqual(self.json("batch", "show", "b")["completed"], 2)


class CutResults(Case):
    settings = {"max-payload": "4096"}

    def assert_cut(self, *words: Any) -> str:
        told = self.muster(*words, status=5)
        self.assertIn("[cut: the output had 5000 bytes]", told.out)
        self.assertRegex(told.err, r"the result of job \w+ was cut")
        return str(told.out)

    def test_every_command_prints_the_result_and_fails(self) -> None:
        self.cluster.start_worker(kinds={"big": "printf %5000s x", "small": "echo whole"})
        member = "--batch=b", "--keep-result", "--wait"
        for number, flags in enumerate(([], ["--raw"], ["--json"])):
            for _ in "first", "duplicate":
                self.assert_cut("submit", "big", f"--idempotency-key={number}", *member, *flags)
        self.muster("submit", "small", *member)
        self.assertIn("whole", self.assert_cut("batch", "results", "b"))
        self.assertIn("whole", self.assert_cut("batch", "results", "b", "--raw"))
        job = self.submit("big")
        self.assert_cut("wait", job, "--json")
        self.muster("wait", job)  # prints no result


if __name__ == "__main__":
    main()
