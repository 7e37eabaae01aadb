"""A job that would expire before it is due is refused, wherever each of the times came from."""
import json

from lib.cluster import Case
from lib.main import main

REFUSED = 5
IN_2090 = "--at=2090-01-31T09:00:00Z"


class ExpiryBeforeDue(Case):
    def test_each_source_of_each_time(self) -> None:
        for defaults in (("--kind=brief", "--expires-in=1h"), ("--queue=brief", "--expires-in=1h"),
                         ("--kind=slow", "--delay=2h"), ("--queue=slow", "--delay=2h")):
            self.muster("defaults", "set", *defaults)
        for words, due in (
                ("work --expires-in=1h --delay=1h", r"1h \(delay\)"),
                ("work --expires-in=1h --unique=k --debounce=2h", r"2h \(debounce\)"),
                (f"work --expires-in=1h {IN_2090}", r"\d+d\w* \(at\)"),
                ("brief --delay=2h", r"2h \(delay\)"),
                (f"work --queue=brief {IN_2090}", r"\d+d\w* \(at\)"),
                ("slow --expires-in=1h", r"2h \(delay\)"),
                ("brief --queue=slow", r"2h \(delay\)")):
            with self.subTest(words):
                told = self.muster("submit", *words.split(), status=REFUSED).err
                self.assertRegex(told, rf"expires in 1h \(expires_in\) and is due in {due}")
        self.assertEqual(self.json("list"), [])

        for words in ("brief --delay=59m", "brief --delay=2h --expires-in=none",
                      "brief --queue=slow --delay=0s", "brief --at=2020-01-31T09:00:00Z",
                      "brief --queue=slow --unique=k --debounce=10m"):
            self.submit(*words.split())

    def test_the_other_lines_of_a_file_are_stored(self) -> None:
        lines = [{"kind": "work", "args": delay, "delay": delay, "expires_in": "1h",
                  "group_key": "g", "ordered": True} for delay in ("1m", "2h", "2m")]
        self.muster("submit", "--file=-", stdin="\n".join(map(json.dumps, lines)), status=1)
        self.assertCountEqual([job["args"] for job in self.json("list")], ["1m", "2m"])

    def test_a_failure_handler_is_stored_whatever_its_defaults(self) -> None:
        self.muster("defaults", "set", "--kind=undo", "--delay=2h", "--expires-in=1h")
        self.muster("cancel", self.submit("work", "--on-failure=undo", "--handle-cancelled"))
        self.assertEqual(len(self.json("list", "--kind=undo")), 1)

    def test_a_dry_run_of_an_import(self) -> None:
        (self.cluster.folder / "rows.csv").write_text("a,b\n1,2\n")
        for later in "--delay=2h", IN_2090:
            told = self.muster("import", "rows.csv", "--kind=work", "--dry-run", later,
                               "--expires-in=1h", status=2).err
            self.assertIn("would expire before it is due", told)


if __name__ == "__main__":
    main()
