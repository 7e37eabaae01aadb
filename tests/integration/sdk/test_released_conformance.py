"""Runs the third release's conformance suite, with its own driver, cases and subjects, against
either the current programs or the current libraries."""
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib.main import main
from lib.programs import bin_folder
from lib.released import THIRD, build_release, copy_release_source

JOBS = ("Real.test_each_language_submits_to_each", "Real.test_drain")
SUPERVISION = "Real.test_a_job_harms_no_neighbour"


class Conformance(unittest.TestCase):
    def run_released_suite(self, *tests: str, todays_libraries: bool, **environment: str) -> None:
        programs = build_release(THIRD) / "build/bin" if todays_libraries else bin_folder()
        with tempfile.TemporaryDirectory(prefix="muster-released-") as folder:
            source = copy_release_source(THIRD, pathlib.Path(folder, "source"), todays_libraries)
            driver = source / "tests/integration/sdk/test_conformance.py"
            done = subprocess.run(
                [sys.executable, "-B", driver, programs, *tests], text=True, check=False,
                env={**os.environ, "PYTHONPATH": str(driver.parents[1]), **environment},
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print(done.stdout, flush=True)
        self.assertEqual(done.returncode, 0)

    def test_old_libraries_with_new_programs(self) -> None:
        self.run_released_suite(*JOBS, todays_libraries=False)

    def test_old_libraries_under_new_supervision(self) -> None:
        """These cases wait for the end of a job that ignores a stop while another job runs. The
        current worker allows that for the drain timeout, so the timeout is short here."""
        self.run_released_suite(SUPERVISION, todays_libraries=False, MUSTER_DRAIN_TIMEOUT="100ms")

    def test_new_libraries_with_old_programs(self) -> None:
        self.run_released_suite(*JOBS, SUPERVISION, todays_libraries=True)

    def test_new_libraries_with_old_scripted_peers(self) -> None:
        self.run_released_suite("Scripted", todays_libraries=True)


if __name__ == "__main__":
    main()
