"""Tests the end of `./run test`, with reports that the real ctest has written."""
import pathlib
import subprocess
import sys
import tempfile
import unittest

SUMMARY = pathlib.Path(__file__).with_name("summary.py")
PARTLY_SKIPPED = '''import unittest
class Case(unittest.TestCase):
    def test_runs(self): pass
    def test_skips(self): self.skipTest("this machine's Python lacks pip")
class Whole(Case):
    @classmethod
    def setUpClass(cls): raise unittest.SkipTest("no Ruby")
unittest.main(verbosity=2)'''


class Summary(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def summarize(self, report, *options):
        done = subprocess.run([sys.executable, SUMMARY, self.folder / report, *options], text=True,
                              stdout=subprocess.PIPE, check=False)
        return done.returncode, done.stdout

    def summarize_ctest(self, more="", **scripts):
        (self.folder / "CTestTestfile.cmake").write_text("".join(
            f'add_test({name} "{sys.executable}" -c [[{script}]])\n'
            f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n"
            for name, script in scripts.items()) + more)
        subprocess.run(["ctest", "--output-junit", "report.xml"], cwd=self.folder,
                       capture_output=True, check=False)
        return self.summarize("report.xml")

    def summarize_lint(self, text):
        (self.folder / "lint.log").write_text(text)
        return self.summarize("lint.log")

    def test_each_skip_has_its_reason(self):
        self.assertEqual(
            self.summarize_ctest(a="print('skipped: no Ruby'); exit(77)", b=PARTLY_SKIPPED),
            (0, "\nSkipped: no Ruby\n  a, part of b\n"
                "\nSkipped: this machine's Python lacks pip\n  part of b\n"
                "\n1 passed, 0 failed, 1 skipped\n"))

    def test_a_file_whose_cases_all_skip_is_skipped(self):
        script = PARTLY_SKIPPED.replace("unittest.main(verbosity=2)", f"""import sys
sys.dont_write_bytecode = True
sys.path.insert(0, {str(SUMMARY.parents[1] / "integration")!r})
from lib.main import main
sys.argv += [".", "CLASS"]
main()
sys.exit("main() has returned")""")
        _, out = self.summarize_ctest(
            **{name: script.replace("CLASS", name) for name in ("Case", "Whole", "Missing")})
        self.assertIn("Skipped: no Ruby\n  Whole\n", out)
        self.assertEqual(out.splitlines()[-1], "1 passed, 1 failed, 1 skipped")

    def test_a_missing_tool_fails_a_strict_run(self):
        self.summarize_ctest(a="print('skipped: npm ci has not been done'); exit(77)",
                             b=PARTLY_SKIPPED, c="exit(77)", d="pass")
        self.summarize_lint("lint.e: skipped: no clang\nlint: 0 passed, 0 failed, 1 skipped\n")
        status, out = self.summarize("report.xml", self.folder / "lint.log", "--strict")
        self.assertEqual((status, out.splitlines()[-1]), (1, "1 passed, 4 failed, 0 skipped"))
        self.assertRegex(out, "Failed: b\n.*: no Ruby; this machine's Python lacks pip\n")

    def test_a_limit_of_the_machine_passes_a_strict_run(self):
        self.summarize_ctest(a="print('skipped: nothing may be mounted here'); exit(77)")
        status, out = self.summarize("report.xml", "--strict")
        self.assertEqual((status, out.splitlines()[-1]), (0, "0 passed, 0 failed, 1 skipped"))

    def test_a_failure_is_repeated_whatever_it_printed(self):
        status, out = self.summarize_ctest(
            a=r"import os; os.write(1, b'\xff\x1b<&\nwhy\n'); exit(1)")
        self.assertEqual(status, 1)
        self.assertRegex(out, r"Failed: a\n.*<&\nwhy\n\n0 passed, 1 failed, 0 skipped\n$")

    def test_the_last_lines_have_the_cause_of_every_failure(self):
        script = """import unittest
class Case(unittest.TestCase):
    def test_it(self):
        'unittest prints this line too.'
        with self.subTest(seed=7): self.fail('why' + '\\ndetail' * 100)
unittest.main()"""
        _, out = self.summarize_ctest(a=script, b=script)
        self.assertRegex(out, r"\na: test_it .*seed=7\)\n  AssertionError: why\n"
                              r"\nb: test_it .*seed=7\)\n  AssertionError: why\n\n0 passed.*\n$")

    def test_a_test_that_could_not_start_has_failed(self):
        status, out = self.summarize_ctest(
            "add_test(c ./missing)\nset_tests_properties(a PROPERTIES FIXTURES_SETUP f)\n"
            "set_tests_properties(b PROPERTIES FIXTURES_REQUIRED f)", a="exit(1)", b="pass")
        self.assertEqual((status, out.splitlines()[-1]), (1, "0 passed, 3 failed, 0 skipped"))

    def test_lint_counts_by_its_checks(self):
        self.assertEqual(
            self.summarize_lint("lint.a: ok (0.1 s)\nx.c:1: too long\nlint.b: 1 faults (0.2 s)\n"
                                "lint.c: skipped: no clang\nlint: 1 passed, 1 failed, 1 skipped\n"),
            (1, "\nSkipped: no clang\n  lint.c\n\nFailed: lint.b\nx.c:1: too long\n"
                "1 faults (0.2 s)\n\n1 passed, 1 failed, 1 skipped\n"))

    def test_an_incomplete_report_is_a_failure(self):
        for status, out in (self.summarize("missing.xml"),
                            self.summarize_lint("lint.a: ok (0.1 s)\nTraceback\n")):
            self.assertEqual(status, 1)
            self.assertIn(" 1 failed", out)


if __name__ == "__main__":
    unittest.main(verbosity=2)
