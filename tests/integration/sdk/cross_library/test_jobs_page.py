"""The examples of docs/jobs.md do the same in TypeScript, Ruby and Python."""
import json
import shutil
import unittest

from lib.main import main
from lib.pages import FENCED, TOP, Reader
from lib.programs import wait_for

BLOCKS = FENCED.findall((TOP / "docs/jobs.md").read_text(encoding="utf-8"))

# The guides' first jobs, without their deliberate failure.
TYPESCRIPT_JOB = """import { job } from "muster-jobs";
export const greet = job("greet", { run: async ({ name }: { name: string }) => `Hello, ${name}` });
"""
RUBY_JOB = """require "muster"
class GreetJob
  include Muster::Job
  def perform(name) = "Hello, #{name}"
end
"""
PYTHON_JOB = """import muster
@muster.job("greet")
def greet(name: str) -> str:
    return f"Hello, {name}"
"""


def script(language, imports):
    """Returns the page's examples as one script. The last one, with the idempotency key, is
    repeated."""
    examples = [code for one, code in BLOCKS if one == language]
    return "\n".join([imports, *examples, examples[-1]])


class Examples(unittest.TestCase):
    def setUp(self):
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))

    def jobs_for(self, name):
        return json.loads(self.reader.run_in_shell(f"muster list --json --text {name}"))

    def assert_effects(self, output):
        self.assertEqual(output, "Hello, Edsger\n")
        delayed, timed = self.jobs_for("Ada")
        self.assertEqual(delayed["state"], "scheduled")
        self.assertTrue(timed["run_at"].startswith("2030-01-31T09:00:00"), timed)
        self.assertEqual([job["priority"] for job in self.jobs_for("Grace")], [0])
        self.assertEqual([job["state"] for job in self.jobs_for("Alan")], ["cancelled"])
        wait_for(lambda: [job["state"] for job in self.jobs_for("Barbara")] == ["completed"],
                 "one job for the idempotency key")

    def test_typescript(self):
        self.reader.save_file("jobs.ts", TYPESCRIPT_JOB)
        self.reader.save_file("page.mts", script("ts", 'import { greet } from "./jobs.js";'))
        self.reader.install_library_and_start("npx --no muster dev jobs.ts")
        self.assert_effects(self.reader.run_in_shell("node --import tsx page.mts"))

    @unittest.skipUnless(shutil.which("ruby"), "ruby is not installed")
    def test_ruby(self):
        self.reader.save_file("jobs.rb", RUBY_JOB)
        self.reader.save_file("page.rb", script("ruby", 'require_relative "jobs"'))
        self.assert_effects(
            self.reader.run_with_source_library("Ruby", "muster dev jobs.rb", "ruby page.rb"))

    def test_python(self):
        self.reader.save_file("jobs.py", PYTHON_JOB)
        self.reader.save_file("page.py", script("python", "import muster\nfrom jobs import greet"))
        self.assert_effects(
            self.reader.run_with_source_library("Python", "muster dev jobs", "python3 page.py"))


if __name__ == "__main__":
    main()
