"""The tests that run only on the runtimes of lib/runtimes.py, with CURRENT_RUNTIMES=1."""
import pathlib

from lib import runtimes, sdk
from lib.cluster import Case
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.peers import Worker
from lib.main import main


class Runtimes(Case):
    broker_first = False

    def test_the_conformance_subjects_use_them(self) -> None:
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                worker = Worker(self.cluster, [subject, "work", "1"])
                self.assertIn("hello", worker.hello)
                interpreter = pathlib.Path(f"/proc/{worker.program.pid}/exe").resolve()
                worker.program.kill()
                self.assertEqual(interpreter.parent, runtimes.BIN.resolve())

    def test_python_units(self) -> None:
        library = sdk.TOP / "client/sdk/python"
        print(sdk.run_for_stdout("env", f"PYTHONPATH={library}", "python3", "-Bm", "pytest",
                                 "-p", "no:cacheprovider", "-Werror::DeprecationWarning",
                                 library / "tests"))


if __name__ == "__main__":
    main()
