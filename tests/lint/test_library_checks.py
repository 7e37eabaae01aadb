"""The checks of the libraries find each way to write their fault, and nothing else."""
import pathlib
import tempfile
import unittest

from library_layers import PYTHON, TYPESCRIPT, find_import_cycles, find_upward_imports
from python_style import find_imported_tests, find_nested_conditionals, find_private_access
from sources import Tree


def faulty_files(check, library, files):
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        for name, text in files.items():
            path = root / library / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return {finding.file.removeprefix(library) for finding in check(Tree(root, root))}


class Libraries(unittest.TestCase):
    def assert_verdicts(self, check, library, file, others, faults, allowed):
        for text in faults + allowed:
            with self.subTest(text):
                found = faulty_files(check, library, {file: text, **others})
                self.assertEqual(found, {file} if text in faults else set())

    def test_python_layers(self):
        self.assert_verdicts(
            find_upward_imports, PYTHON, "_transport/http.py",
            dict.fromkeys(["__init__.py", "_errors.py", "testing/__init__.py"], ""),
            faults=["from ..testing import Fake", "from .. import testing", "from .. import job",
                    "import muster.testing", "def f():\n from muster.testing import Fake",
                    "if not TYPE_CHECKING:\n import muster"],
            allowed=["from .. import _errors", "import testing",
                     "if TYPE_CHECKING:\n from ..testing import Fake"])

    def test_typescript_layers(self):
        self.assert_verdicts(
            find_upward_imports, TYPESCRIPT, "transport/http.ts", {},
            faults=['import {\n  type A,\n  b,\n} from "../job.js";', 'import "../job.js";',
                    'export * from "../testing/fake.js";', 'await import("../job.js");'],
            allowed=['import { a } from "../errors.js";', 'import type { A } from "../job.js";',
                     'import { a } from "node:fs";\nexport type { A } from "../job.js";'])

    def test_a_file_needs_a_layer(self):
        self.assertEqual(faulty_files(find_upward_imports, PYTHON, {"_new.py": ""}), {"_new.py"})

    def test_cycles(self):
        imports = {"a": "b", "b": "c", "c": "a", "outside": "a"}
        for library, ending, form in ((PYTHON, ".py", "def f():\n from .{} import g"),
                                      (TYPESCRIPT, ".ts", 'import g from "./{}.js";')):
            files = {name + ending: form.format(target) for name, target in imports.items()}
            self.assertEqual(faulty_files(find_import_cycles, library, files),
                             {name + ending for name in "abc"})

    def test_private_names(self):
        self.assert_verdicts(
            find_private_access, PYTHON, "a.py", {"b.py": "def _f(self):\n self._x = 1"},
            faults=["from .b import _f", "b._f()", "run._x = 2"],
            allowed=["self._x", "super()._f()", "os._f()", "app._other", "_x = other._x"])

    def test_nested_conditionals(self):
        self.assert_verdicts(
            find_nested_conditionals, PYTHON, "a.py", {},
            faults=["a if b else c if d else e", "f(a if b else c) if d else e"],
            allowed=["f(a if b else c, d if e else g)"])

    def test_imported_tests(self):
        self.assert_verdicts(
            find_imported_tests, "tests/integration/", "web/test_a.py", {},
            faults=["import test_b", "from test_b import Case", "from jobs.test_b import Case",
                    "from jobs import test_b as b", "def f():\n from . import test_b"],
            allowed=["from lib.web import WebCase", "import unittest", "'import test_b'"])


if __name__ == "__main__":
    unittest.main()
