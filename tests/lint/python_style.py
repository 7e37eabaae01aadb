"""Lint checks of the Python library and the tests that flake8 does not have."""
import ast
import sys

from library_layers import PYTHON
from sources import Finding


def library_modules(tree):
    return {path: ast.parse(tree.text(path)) for path in tree.named(".py")
            if path.startswith(PYTHON)}


def is_private(name):
    return name.startswith("_") and not name.startswith("__")


def is_on_self(attribute):
    return ast.unparse(attribute.value) in ("self", "cls", "super()")


def defined_names(module):
    for node in ast.walk(module):
        is_assigned = isinstance(getattr(node, "ctx", None), ast.Store)
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            yield node.name
        elif isinstance(node, ast.Name) and is_assigned:
            yield node.id
        elif isinstance(node, ast.Attribute) and is_assigned and is_on_self(node):
            yield node.attr


def borrowed_names(module):
    """Yields the line and the name of what the module takes from other objects and modules."""
    for node in ast.walk(module):
        if isinstance(node, ast.Attribute) and not is_on_self(node):
            if ast.unparse(node.value) not in sys.stdlib_module_names:
                yield node.lineno, node.attr
        elif isinstance(node, ast.ImportFrom) and node.module:
            for alias in node.names:
                yield node.lineno, alias.name


def find_private_access(tree):
    """Only the library's own names count, since Django and Celery often leave no other way."""
    modules = library_modules(tree)
    private = {path: set(filter(is_private, defined_names(module)))
               for path, module in modules.items()}
    all_private = set().union(*private.values())
    for path, module in modules.items():
        foreign = all_private - private[path]
        for line, name in borrowed_names(module):
            if name in foreign:
                yield Finding(path, line, f"{name} is private to another module; use or add a "
                                          "public name")


def find_nested_conditionals(tree):
    for path, module in library_modules(tree).items():
        for node in ast.walk(module):
            if not isinstance(node, ast.IfExp):
                continue
            if sum(isinstance(inner, ast.IfExp) for inner in ast.walk(node)) > 1:
                yield Finding(path, node.lineno, "nested conditional expression; use `if`")


def imported_names(node):
    """Returns each part of the names in an import statement."""
    names = [getattr(node, "module", None) or "", *(alias.name for alias in node.names)]
    return ".".join(names).split(".")


def find_imported_tests(tree):
    for path in tree.named(".py"):
        if not path.startswith("tests/") or "test_" not in tree.text(path):
            continue
        for node in ast.walk(ast.parse(tree.text(path))):
            if isinstance(node, (ast.Import, ast.ImportFrom)) and any(
                    name.startswith("test_") for name in imported_names(node)):
                yield Finding(path, node.lineno, "imports a test file; move what they share into "
                                                 "a module such as those in tests/integration/lib")
