"""Runs a release's conformance suite, with its own driver, cases and subjects, against either the
current programs or the current libraries."""
import os
import pathlib
import subprocess
import sys
import unittest
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from lib.main import main
from lib.programs import bin_folder
from lib.released import (FIFTH, FOURTH, SIXTH, THIRD, build_release, copy_library_tests,
                          is_selected, repeat_for_later_releases)

JOBS = ("test_conformance.Real.test_each_language_submits_to_each",
        "test_conformance.Real.test_drain")
SUPERVISION = "test_conformance.Real.test_a_job_harms_no_neighbour"
SCRIPTED = "test_conformance.Scripted"
STEPS = "test_conformance_steps.Real.test_cases"
FAKE_STEPS = "test_conformance_steps.Fake"
SAGAS = "test_conformance_sagas.Real.test_cases"
FAKE_SAGAS = "test_conformance_sagas.Fake"
SPOOL = ("test_conformance_spool.Submits.test_an_outage_from_beginning_to_end",
         "test_conformance_spool.Submits.test_always_and_never")
FAKE_ORDER = "test_conformance_step_order.Fake"
ANSWERS = "test_conformance_answers.Answers.test_delivery"
# These depend on both the libraries and the programs, so they run in both directions.
REAL_OF_SIXTH = (
    *JOBS, SUPERVISION, STEPS, SAGAS, *SPOOL,
    "test_conformance_step_order.Real.test_order_and_changed_code",
    "test_conformance_step_outage.Calls.test_the_children",
    "test_conformance_spool_expiry.Expiry.test_with_other_options_and_an_idle_worker",
    "test_conformance_spool_stuck.Exit.test_it_waits_for_a_broker")
SCRIPTED_OF_SIXTH = SCRIPTED, FAKE_STEPS, FAKE_SAGAS, FAKE_ORDER, ANSWERS
# The fourth release parked a job after a step had returned a time or an object, and a retry
# repeated the work. The current libraries store that step, so its case expects another outcome.
STORED_STEP = """
CASES["a value that is not JSON"] = CASES["a value that is not JSON"]._replace(
    job={"state": "completed"})
"""


def crash_without_sigkill(folder: pathlib.Path) -> None:
    """The released cases expect a crashing job to fail while its neighbour still runs. After a
    SIGKILL, the two now take turns in one extra process, so the job uses another signal."""
    for name in "python/subject.py", "ruby/subject.rb", "typescript/subject.ts":
        subject = folder / "sdk/conformance" / name
        text = subject.read_text(encoding="utf-8")
        subject.write_text(text.replace("SIGKILL", "SIGPROF").replace(":KILL", ":PROF"),
                           encoding="utf-8")


class Conformance(unittest.TestCase):
    def run_released_suites(self, tests: dict[str, Sequence[str]], todays_libraries: bool,
                            **environment: str) -> None:
        """Runs these tests of each release. The releases run at once, since they mostly wait."""
        def run(commit: str) -> "subprocess.CompletedProcess[str]":
            programs = build_release(commit) / "build/bin" if todays_libraries else bin_folder()
            folder = copy_library_tests(commit, todays_libraries) / "tests/integration"
            if not todays_libraries:
                crash_without_sigkill(folder)
            [driver] = folder.glob("sdk/**/test_conformance.py")
            return subprocess.run(
                [sys.executable, "-B", "-m", "unittest", "-v", *tests[commit]], cwd=driver.parent,
                env={**os.environ, "PYTHONPATH": str(folder), "MUSTER_BIN": str(programs),
                     **environment},
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        with ThreadPoolExecutor() as pool:
            runs = {commit: pool.submit(run, commit) for commit in tests}
            for commit, running in runs.items():
                with self.subTest(release=commit):
                    done = running.result()
                    print(f"release {commit}:\n{done.stdout}", flush=True)
                    self.assertEqual(done.returncode, 0)


class OldLibraries(Conformance):
    def test_old_libraries_with_new_programs(self) -> None:
        """Some of these cases exceed the max-payload that was the default then."""
        self.run_released_suites({THIRD: JOBS, FOURTH: [*JOBS, STEPS],
                                  FIFTH: [*JOBS, STEPS, SAGAS, *SPOOL]}, todays_libraries=False,
                                 MUSTERD_MAX_PAYLOAD="256KiB")

    def test_old_libraries_under_new_supervision(self) -> None:
        """These cases wait for the end of a job that ignores a stop while another job runs. The
        current worker allows that for the drain timeout, so the timeout is short here."""
        self.run_released_suites(dict.fromkeys((THIRD, FOURTH, FIFTH), [SUPERVISION]),
                                 todays_libraries=False, MUSTER_DRAIN_TIMEOUT="100ms")


@repeat_for_later_releases("LibrariesOf{}")
class LibrariesOfSixth(Conformance):
    commit = SIXTH

    def test_with_new_programs_and_their_default_settings(self) -> None:
        self.run_released_suites({self.commit: REAL_OF_SIXTH}, todays_libraries=False)


class NewLibraries(Conformance):
    @classmethod
    def setUpClass(cls) -> None:
        if not is_selected(FOURTH):
            return
        scripts = copy_library_tests(FOURTH, True) / "tests/integration/sdk/conformance/scripts.py"
        scripts.write_text(scripts.read_text(encoding="utf-8") + STORED_STEP, encoding="utf-8")

    def test_new_libraries_with_old_programs(self) -> None:
        self.run_released_suites({THIRD: [*JOBS, SUPERVISION], FOURTH: [*JOBS, SUPERVISION, STEPS],
                                  FIFTH: [*JOBS, STEPS, SAGAS, *SPOOL]},
                                 todays_libraries=True)

    def test_new_libraries_with_old_scripted_peers(self) -> None:
        self.run_released_suites({THIRD: [SCRIPTED], FOURTH: [SCRIPTED, FAKE_STEPS],
                                  FIFTH: [SCRIPTED, FAKE_STEPS, FAKE_SAGAS]},
                                 todays_libraries=True)


@repeat_for_later_releases("ProgramsOf{}")
class ProgramsOfSixth(Conformance):
    commit = SIXTH

    def test_with_new_libraries(self) -> None:
        self.run_released_suites({self.commit: REAL_OF_SIXTH}, todays_libraries=True)

    def test_scripted_peers_with_new_libraries(self) -> None:
        self.run_released_suites({self.commit: SCRIPTED_OF_SIXTH}, todays_libraries=True)


if __name__ == "__main__":
    main()
