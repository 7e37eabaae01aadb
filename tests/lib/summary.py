"""Prints the end of `./run test`: the failures again, each skip with its reason, and the counts.

A report is ctest's JUnit file (*.xml), or the output of lint. The exit status is 1 if a test has
failed, or if a report is missing or incomplete. With --strict, a skip counts as a failure unless
its reason is in ALLOWED_SKIPS.
"""
import argparse
import collections
import dataclasses
import pathlib
import re
import sys
import textwrap
from collections.abc import Iterator
from xml.etree import ElementTree

FAILURE_LINES = 40
CAUSE_WIDTH = 400
# unittest's heading of a failed case, and the first line of the exception after its traceback.
FAILED_CASE = re.compile(r"(?m)^(?:FAIL|ERROR): (.+)\n(?:.*\n)?-+\nTraceback.*\n(?: .*\n)*(.+)")
# A test that skips itself or a part prints the first form. unittest prints the second.
SKIP = re.compile(r"""(?:^|\.\.\. )skipped(?:: (.+)| ['"](.+)['"])$""", re.M)
LINT_CHECK = re.compile(r"(?ms)(.*?)^(lint\.[\w-]+): (ok|\d+ faults|skipped: )([^\n]*)\n")
# A skip is allowed if its reason contains one of these phrases. A few of them could also mean that
# a Debian package is missing, but ./run stops before the tests if apt fails.
ALLOWED_SKIPS = (
    # By design.
    "Celery's own signal handler fails", "PostgreSQL 13 has no", "needs the system's Ruby",
    # The Python library's unit tests run in several environments, and these cases in only some.
    "it needs Python 3.14", "it evaluates annotations at once", "Pydantic 1 has one kind of alias",
    "could not import 'opentelemetry",
    # The user's rights, the kernel and the disk.
    "only root", "namespace", "be mounted here", "no hosts on this machine", "no privileged ports",
    "this kernel does not", "a kernel that has it", "vm.mmap_rnd_bits", "systemd does not run",
    "benchmarks need a disk",
    # What .ci/run does not fetch.
    "this clone is shallow", "needs kubectl",
)


@dataclasses.dataclass
class Result:
    name: str
    outcome: str  # passed, failed or skipped
    output: str

    def skip_reasons(self) -> set[str]:
        """Why the test, or parts of it, did not run."""
        reasons = {ours or unittests for ours, unittests in SKIP.findall(self.output)}
        if self.outcome == "skipped" and not reasons:
            return {"no reason given"}
        return reasons


def read_ctest(text: str) -> Iterator[Result]:
    for case in ElementTree.fromstring(text).iter("testcase"):
        outcome = "passed" if case.get("status") == "run" else "failed"
        # ctest also says "skipped" if the program is missing or a fixture has failed.
        if case.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None:
            outcome = "skipped"
        yield Result(case.attrib["name"], outcome, case.findtext("system-out", ""))


def read_lint(text: str) -> Iterator[Result]:
    for findings, name, verdict, reason in LINT_CHECK.findall(text):
        outcome = {"ok": "passed", "skipped: ": "skipped"}.get(verdict, "failed")
        yield Result(name, outcome, findings + verdict + reason)
    if not re.search(r"^lint: \d+ passed", text, re.M):
        yield Result("lint", "failed", text)


def read_report(path: pathlib.Path) -> list[Result]:
    read = read_ctest if path.suffix == ".xml" else read_lint
    try:
        return list(read(path.read_text(encoding="utf-8", errors="replace")))
    except (OSError, ElementTree.ParseError) as error:
        return [Result(str(path), "failed", f"this report cannot be read: {error}")]


def fail_if_tool_is_missing(result: Result) -> Result:
    reasons = sorted(reason for reason in result.skip_reasons()
                     if not any(allowed in reason for allowed in ALLOWED_SKIPS))
    if not reasons or result.outcome == "failed":
        return result
    return Result(result.name, "failed",
                  f"CI does not allow this skip: {'; '.join(reasons)}\n"
                  "Install what is missing, or see ALLOWED_SKIPS in tests/lib/summary.py.")


def print_failures(results: list[Result]) -> None:
    for result in results:
        if result.outcome == "failed":
            print(f"\nFailed: {result.name}", *result.output.splitlines()[-FAILURE_LINES:],
                  sep="\n")


def print_causes(results: list[Result]) -> None:
    """Names the first failed case of each test, so that even the end of a log has all of them."""
    for result in results:
        if result.outcome == "failed" and (found := FAILED_CASE.search(result.output)):
            print(f"\n{result.name}: {found[1]}\n  {found[2][:CAUSE_WIDTH]}")


def print_skips(results: list[Result]) -> None:
    names_by_reason = collections.defaultdict(list)
    for result in results:
        name = result.name if result.outcome == "skipped" else f"part of {result.name}"
        for reason in result.skip_reasons():
            names_by_reason[reason].append(name)
    for reason, names in sorted(names_by_reason.items()):
        print(f"\nSkipped: {reason}")
        print(textwrap.indent(textwrap.fill(", ".join(sorted(names)), 78), "  "))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("reports", nargs="+", type=pathlib.Path, metavar="REPORT")
    parser.add_argument("--skipped", nargs=2, action="append", default=[],
                        metavar=("NAME", "REASON"), help="tests that were not even built")
    parser.add_argument("--strict", action="store_true", help="a skip for a missing tool fails")
    options = parser.parse_args()
    results = [result for path in options.reports for result in read_report(path)]
    results += [Result(name, "skipped", f"skipped: {reason}") for name, reason in options.skipped]
    if options.strict:
        results = [fail_if_tool_is_missing(result) for result in results]
    print_skips(results)
    print_failures(results)
    print_causes(results)
    counts = collections.Counter(result.outcome for result in results)
    print(f"\n{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
