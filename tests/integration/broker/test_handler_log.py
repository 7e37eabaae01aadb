"""The handlers' log: a line that a kill has cut off hides no other line, and invents none."""
import pathlib
import tempfile
import unittest

from lib.handler_log import PAGE, read_log
from lib.main import main

LINES = ("start a a.1 1 w1 7\n", "end b b.2 65 w18 4711\n", "step c.1 9 1.5\n", "beside d d.1\n")


class ReadLog(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "handlers"

    def read_at_page_end(self, before, after, pages=1):
        """Reads a log in which each of some pages ends between `before` and `after`."""
        text = ""
        for _ in range(pages):
            text += "-" * (PAGE - len(text) % PAGE - len(before) - 1) + "\n" + before + after
        self.path.write_text(text)
        return [words for words in read_log(self.path) if words[0].strip("-")]

    def test_cut_line_is_dropped_and_the_next_is_kept(self):
        for killed in LINES:
            for cut in range(len(killed)):
                for line in LINES:
                    self.assertEqual(self.read_at_page_end(killed[:cut], line, pages=3),
                                     [line.split()] * 3, killed[:cut])

    def test_whole_line_across_pages_is_kept(self):
        for line in LINES:
            for cut in range(len(line) + 1):
                self.assertEqual(self.read_at_page_end(line[:cut], line[cut:]), [line.split()])

    def test_line_that_is_being_written_is_not_read_yet(self):
        self.assertEqual(self.read_at_page_end(LINES[0] + LINES[1][:-3], ""), [LINES[0].split()])


if __name__ == "__main__":
    main()
