"""The README's job in TypeScript works as it stands there."""
import re
import unittest

from lib.main import main
from lib.pages import FENCED, TOP, Reader


class Readme(unittest.TestCase):
    def test_job_succeeds_at_the_second_attempt(self):
        text = (TOP / "README.md").read_text(encoding="utf-8")
        reader = Reader()
        self.addCleanup(lambda: self.assertFalse(reader.close()))
        reader.save("jobs.ts", dict(FENCED.findall(text))["ts"])
        submit = re.search("`(await .*?)`", text)[1]
        reader.save("submit.mts", 'import { greet } from "./jobs";\n'
                    f"const sent = {submit};\n"
                    "console.log(await sent.result(), (await sent.get()).attempts.length);")
        reader.start_with_library(text)
        self.assertEqual(reader.run("node --import tsx submit.mts"), "Hello, Ada 2\n")


if __name__ == "__main__":
    main()
