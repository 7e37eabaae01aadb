"""Runs the commands of the pages as a reader would type them, and compares their output.

test_tutorial.py BIN_FOLDER [--write]

--write puts what the commands say now into the pages.
"""
import os
import pathlib
import re
import sys
import unittest

from lib.main import main
from lib.pages import Reader, matches_page

TOP = pathlib.Path(__file__).resolve().parents[3]
PAGES = ("docs/tutorial.md", "docs/jobs.md", "docs/queues.md", "docs/exec.md", "docs/scheduler.md",
         "docs/security.md", "docs/operations.md", "docs/http.md", "docs/web.md", "docs/limits.md",
         "docs/batches.md", "docs/import.md", "docs/install.md", "docs/scaling.md",
         "docs/retries.md", "docs/progress.md", "docs/backups.md", "docs/troubleshooting.md",
         "docs/pipeline.md", "docs/reference/exec.md", "docs/reference/schedules.md",
         "docs/reference/security.md", "docs/reference/recovery.md",
         "docs/examples/nested-batches/README.md", "docs/man/muster.1.md",
         "docs/man/muster-worker.1.md", "docs/man/musterd.8.md", "proto/CHANNEL.md")


def yield_page_command_outputs(page):
    reader = Reader()
    try:
        yield from reader.run_page(TOP / page)
    finally:
        wrong = reader.close()
        if wrong:
            raise AssertionError("\n".join(wrong))


def update_page_outputs(page):
    text = (TOP / page).read_text(encoding="utf-8")
    for command, expected, output in yield_page_command_outputs(page):
        if not matches_page(expected, output):
            text = text.replace(f"$ {command}\n{expected}", f"$ {command}\n{output}", 1)
    (TOP / page).write_text(text, encoding="utf-8")


class Pages(unittest.TestCase):
    def test_commands_say_what_stands_there(self):
        for page in PAGES:
            count = 0
            with self.subTest(page):
                for command, expected, output in yield_page_command_outputs(page):
                    count += 1
                    if not matches_page(expected, output):
                        self.assertEqual(output, expected, f"{page}: {command}")
                self.assertGreaterEqual(count, 1, page)

    def test_troubleshooting_explains_every_reason_for_waiting(self):
        source = (TOP / "broker/core/inspect/view.c").read_text(encoding="utf-8")
        page = (TOP / "docs/troubleshooting.md").read_text(encoding="utf-8")
        table = re.search(r"^\| reason \|.*?\n\n", page, re.M | re.S)[0]
        first_column = "".join(re.findall(r"^\|[^|]*", table, re.M))
        self.assertCountEqual(re.findall(r"`(\w+)`", first_column),
                              re.findall(r'\[WAITS_\w+\] = "(\w+)"', source))


if __name__ == "__main__":
    if sys.argv[2:] == ["--write"]:
        os.environ["MUSTER_BIN"] = sys.argv[1]
        for each in PAGES:
            update_page_outputs(each)
    else:
        main()
