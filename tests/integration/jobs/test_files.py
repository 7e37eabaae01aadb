"""Tests `submit --file` with the untidy files that people have, and how it reports the jobs' IDs
and outcomes."""
import json
import os
import shlex

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

MARK = b"\xef\xbb\xbf"
ROWS = [{"kind": "work", "args": {"name": "J\u00f6rg"}}, {"kind": "work", "args": {"name": "Ann"}}]


def to_ndjson(rows, end="\n"):
    return "".join(json.dumps(row, ensure_ascii=False) + end for row in rows)


class Files(Case):
    def write_input_file(self, content, name="jobs.json"):
        path = self.cluster.folder / name
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    def format_muster_command(self, words):
        """Returns the command line as the cluster runs it, with its --broker."""
        return f"muster --broker={self.cluster.endpoints['frontend']} {words}"

    def submitted_args(self):
        return [job["args"] for job in self.cluster.client().all_jobs()]


class Encodings(Files):
    def test_taken(self):
        """CR LF is accepted, and so is a byte-order mark, even in the middle of concatenated
        files."""
        text = to_ndjson(ROWS, "\r\n").encode()
        path = self.write_input_file(MARK + text + MARK + text + b"\r\n")
        self.assertEqual(self.json("submit", "--file", path),
                         {"submitted": 4, "duplicates": 0, "refused": 0})
        self.write_input_file(MARK + b'{"name": "J\xc3\xb6rg"}', "args.json")
        self.json("submit", "work", "@args.json")
        self.assertEqual(self.submitted_args(),
                         [row["args"] for row in ROWS * 2] + [{"name": "J\u00f6rg"}])

    def test_named_once(self):
        """A file in a wrong encoding gets one error, and none of its lines is submitted."""
        for content, words in ((to_ndjson(ROWS).encode("utf-16"), "UTF-16"),
                               (to_ndjson(ROWS).encode("utf-16-le"), "UTF-16"),
                               (b"\x1f\x8b\x08\x00" + b"x\n" * 50, "gunzip")):
            with self.subTest(words):
                told = self.muster("submit", "--file", self.write_input_file(content), status=1)
                self.assertEqual((told.err.count("\n"), told.out), (1, ""))
                self.assertIn(words, told.err)
                self.assertIn(words, self.muster("submit", "work", "@jobs.json", status=2).err)
        self.assertEqual(self.submitted_args(), [])

    def test_a_code_page(self):
        path = self.write_input_file(to_ndjson(ROWS).encode("latin-1"))
        told = self.muster("submit", "--file", path, status=1)
        self.assertRegex(told.err, r"^line 1: column 37: byte 0xf6 is not UTF-8; .*iconv")
        self.assertEqual(self.submitted_args(), [{"name": "Ann"}])


class Forms(Files):
    def test_arrays(self):
        """A JSON array gets one error, which names a command that can read it."""
        for indent in (None, 2):
            path = self.write_input_file(json.dumps(ROWS * 500, indent=indent))
            told = self.muster("submit", "--file", path, status=1)
            self.assertEqual((told.err.count("\n"), told.out), (1, ""))
            self.assertIn(f": muster import {path} --kind KIND --each\n", told.err)
        path = path.rename(path.with_name("Ann's rows.json"))
        told = self.muster("submit", "--file", path, status=1)
        self.assertIn(str(path), shlex.split(told.err.partition("other options: ")[2]))
        told = self.muster("--json", "submit", "--file", path, status=1)
        self.assertEqual(told.json(), {"submitted": 0, "duplicates": 0, "refused": 0})
        self.assertEqual(told.error()["code"], "invalid")
        self.assertEqual(self.submitted_args(), [])

    def test_tables_and_commas(self):
        """For CSV and similar files, the command that the error suggests does submit the rows."""
        rows = [{"to": "ann", "name": "J\u00f6rg, A"}, {"to": "bob", "name": "B"}]
        for text in ('to,name\nann,"J\u00f6rg, A"\nbob,B\n',
                     "\ufeffto;name\r\nann;J\u00f6rg, A\r\nbob;B",
                     "to\tname\nann\tJ\u00f6rg, A\nbob\tB\n", to_ndjson(rows, ",\n"),
                     to_ndjson(rows, ",\r\n") + "\n"):
            with self.subTest(text):
                before = len(self.submitted_args())
                told = self.muster("submit", "--file", self.write_input_file(text, "my rows"),
                                   status=1)
                lines = 1 if text.startswith("{") else 3  # text may be CSV or a plain list
                self.assertEqual((told.err.count("\n"), told.out), (lines, ""))
                hint = told.err.partition("other options: muster ")[2].replace("KIND", "work")
                self.paste(self.format_muster_command(hint.strip() + " --again"))
                self.assertEqual(self.submitted_args()[before:], rows)

    def test_a_file_for_a_kind(self):
        """A file name given as the kind gets a hint, but is still submitted as a kind, because
        kinds may be named after their handlers' files."""
        self.write_input_file(to_ndjson(ROWS), "rows.ndjson")
        meant = f"did you mean: {self.format_muster_command('submit --file rows.ndjson')}\n"
        told = self.muster("submit", "rows.ndjson")
        self.assertEqual(told.out.strip(), self.json("list")[0]["id"])
        self.assertIn(meant, told.err)
        for words, meant in ((["./rows.ndjson"], "submit --file ./rows.ndjson"),
                             (["--queue", "q 1", "work", "rows.ndjson", "--priority=3"],
                              "submit --queue 'q 1' work --file rows.ndjson --priority=3")):
            self.assertIn(meant, self.muster("submit", *words, status=2).err)
        self.write_input_file("", "work")
        self.cluster.start_worker(kinds={"work": "cat >/dev/null"})
        self.assertEqual(self.muster("submit", "work", "--wait").err, "")
        (self.cluster.folder / "rows.ndjson").chmod(0o755)
        self.assertEqual(self.muster("submit", "rows.ndjson").err, "")

    def test_errors_are_capped(self):
        """The text shows the first errors, and the JSON shows more. Both count all of them."""
        path = self.write_input_file(to_ndjson([{"to": n} for n in range(11000)]))
        told = self.muster("submit", "work", "--file", path, status=1)
        self.assertEqual(told.out, "0 submitted, 0 duplicates, 11000 refused\n")
        self.assertIn('line 1: unknown key "to"; use `muster import`, or put the job\'s data '
                      'under args: '
                      '{"args":{"to":0}}\n', told.err)
        self.assertTrue(told.err.endswith("muster: 10980 more lines were refused\n"), told.err)
        told = self.muster("--json", "submit", "work", "--file", path, status=1)
        self.assertEqual(len(told.err.splitlines()), 10001)
        self.assertEqual(told.error(), {"note": "1000 more lines were refused"})


class LineKeys(Files):
    """Tests the lines' idempotency keys when a refused line is removed from the file instead of
    corrected."""

    def submit_broken_then_fixed(self, *words):
        rows = [json.dumps({"kind": "work", "args": n}) + "\n" for n in range(6)]
        words = ["submit", "--file", "jobs.json", "--idempotency-key", "k", *words]
        self.write_input_file("".join(rows[:2]) + "{broken\n" + "".join(rows[2:]))
        first = self.muster(*words, status=1)
        self.write_input_file("".join(rows))
        return first, self.cluster.muster(*words)

    def test_by_place(self):
        first, second = self.submit_broken_then_fixed()
        self.assertIn("fix the refused lines in place", first.err)
        self.assertEqual(second.status, 1)
        self.assertEqual(second.out, "1 submitted, 2 duplicates, 3 refused\n")
        self.assertRegex(second.err, r"^muster: line 4 and 2 more refused: .*k/4.*"
                                     r"--key-by content from the start.*\n$")

    def test_by_content(self):
        first, second = self.submit_broken_then_fixed("--key-by", "content")
        self.assertNotIn("mend", first.err)
        self.assertEqual((second.status, second.out), (0, "0 submitted, 6 duplicates, 0 refused\n"))
        # Identical lines are separate jobs, in whatever order they come.
        same = to_ndjson([ROWS[0], ROWS[1], ROWS[0]])
        words = ["submit", "--file", "-", "--idempotency-key", "s", "--key-by", "content"]
        self.assertEqual(self.json(*words, stdin=same)["submitted"], 3)
        again = self.json(*words, stdin=to_ndjson([ROWS[1], ROWS[0], ROWS[0], ROWS[0]]))
        self.assertEqual((again["submitted"], again["duplicates"]), (1, 3))

    def test_options(self):
        path = self.write_input_file(to_ndjson(ROWS))
        for words in (["--file", path, "--key-by", "content"], ["work", "--ids"],
                      ["--file", path, "--idempotency-key", "k", "--key-by", "hash"],
                      ["--file", path, "--idempotency-key", "k" * 219, "--key-by", "content"]):
            self.muster("submit", *words, status=2)
        self.muster("submit", "--file", path, "--idempotency-key", "k" * 218, "--key-by", "content")


class Followed(Files):
    def test_ids(self):
        """IDs are printed in the order of the lines, although the answers come in another order. A
        refused line gets no ID."""
        rows = [{"kind": f"k{n % 7}", "args": n, "priority": n % 10} for n in range(3000)]
        rows[5] = {"kind": "no kind"}
        told = self.muster("submit", "--file", self.write_input_file(to_ndjson(rows)), "--ids",
                           status=1)
        self.assertIn("2999 submitted, 0 duplicates, 1 refused\n", told.err)
        by_id = {job["id"]: job["args"] for job in self.cluster.client().all_jobs()}
        self.assertEqual([by_id.get(one) for one in told.out.splitlines()],
                         [row.get("args") for row in rows])
        told = self.json("submit", "--file", "-", "--ids", stdin=to_ndjson(rows[4:7]), status=1)
        self.assertEqual(list(told), ["ids", "submitted", "duplicates", "refused"])
        self.assertEqual([one is None for one in told["ids"]], [False, True, False])

    def test_ids_of_a_stream(self):
        """When reading a pipe, a line's ID is printed before the next line arrives."""
        reader, writer = os.pipe()
        program = self.cluster.start_muster("stream", "submit", "--file", "-", "--ids",
                                            stdin=reader)
        os.close(reader)
        for count in (1, 2):
            os.write(writer, b'{"kind": "work"}\n')
            wait_for(lambda: program.out().count("\n") == count, "an id")
        os.close(writer)
        self.assertEqual(program.wait(), 0, program.log())

    def test_wait(self):
        """The exit status is the same as for `muster wait`, and jobs that did not complete are
        named."""
        self.cluster.start_worker(kinds={"work": "cat", "bad": "exit 65"})
        good = self.write_input_file(to_ndjson(ROWS))
        told = self.muster("submit", "--file", good, "--wait", "--idempotency-key", "k")
        self.assertEqual(told.out, "2 submitted, 0 duplicates, 0 refused, 2 completed\n")
        # --wait also covers jobs that existed already, and two that expire without a run.
        self.muster("defaults", "set", "--kind", "late", "--expires-in", "100ms")
        rows = ROWS + [{"kind": "bad"}, {"kind": "nobody", "expires_in": "100ms"}, {"kind": "late"}]
        told = self.muster("--json", "submit", "--file", "-", "--wait", "--ids",
                           "--idempotency-key", "k", stdin=to_ndjson(rows), status=1)
        sums = told.json()
        self.assertEqual(len(sums.pop("ids")), 5)
        self.assertEqual(sums, {"submitted": 3, "duplicates": 2, "refused": 0, "completed": 2,
                                "parked": 1, "cancelled": 0, "expired": 2})
        self.assertEqual(sorted(json.loads(line)["code"] for line in told.err.splitlines()),
                         ["expired", "expired", "parked"])
        self.muster_soon("1 of 1 jobs have not finished", "submit", "nobody", "--file", "-",
                         "--wait", stdin="{}")


if __name__ == "__main__":
    main()
