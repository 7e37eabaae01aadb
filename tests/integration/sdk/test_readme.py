"""The README's job in TypeScript works as it stands there."""
import re
import unittest

from lib.main import main
from lib.pages import FENCED, TOP, Reader
from lib.programs import wait_for


class Readme(unittest.TestCase):
    def test_job_succeeds_at_the_second_attempt(self):
        text = (TOP / "README.md").read_text(encoding="utf-8")
        reader = Reader()
        self.addCleanup(lambda: self.assertFalse(reader.close()))
        for language, code in FENCED.findall(text):
            if language == "ts":
                reader.save(re.match("// (.*)", code)[1], code)
        reader.start_with_library(text)
        submit = re.search(r"^npx tsx (\S+)", text, re.M)[1]
        self.assertEqual(reader.run(f"node --import tsx {submit}"), "Hello, Ada\n")
        wait_for(lambda: re.search("completed greet.*attempt 2", reader.programs[-1].out()),
                 "the second attempt")


if __name__ == "__main__":
    main()
