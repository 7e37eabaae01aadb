"""Lint checks of the imports in the Python and TypeScript libraries: their direction and cycles.

Imports inside functions count too. Imports that only the type checker sees do not.
client/sdk/README.md explains the layers.
"""
import ast
import functools
import os
import re

from layers import reachable_nodes
from sources import Finding

PYTHON = "client/sdk/python/muster/"
TYPESCRIPT = "client/sdk/typescript/src/"

# The files and folders of each layer, from the bottom up. A file may import its own layer and
# those below it.
LAYERS = {
    PYTHON: {
        "base": "_concurrency _config _current _dev_sources _errors _info _integration "
                "_option_rules _options _values/",
        "transport": "_backend _transport/",
        "client": "_api _client _configure _job _page _queries _schedules _send_signal _sql",
        "worker": "_steps/ _worker/",
        "testing": "testing/",
        "integrations": "_django_integration _pytest_plugin celery/ cli django/ otel",
        "entry points": "__init__ __main__",
    },
    TYPESCRIPT: {
        "base": "bare-error duration errors handler hooks info json options result schema state "
                "utf8",
        "transport": "backend transport/",
        "client": "api client job page schedules",
        "worker": "steps/ worker/",
        "testing": "testing/",
        "entry points": "browser index node testing worker",
        "integrations": "bullmq/ cli/ otel react",
    },
}

TYPESCRIPT_IMPORT = re.compile(r"""
    (?: ^(?:import|export)\ (?!type\b) (?:[\w\s{},*]+\ from\ )?  # a declaration
      | (?<!typeof\ )\bimport\(\s*                               # a call
    ) "(\.[^"]*)\.js" """, re.M | re.X)


def runtime_nodes(node):
    """Yields the nodes of a Python syntax tree, except those under `if TYPE_CHECKING`."""
    yield node
    is_for_types = isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
    for child in node.orelse if is_for_types else ast.iter_child_nodes(node):
        yield from runtime_nodes(child)


def find_python_module(tree, folder, dotted_name):
    stem = os.path.normpath(os.path.join(folder, *dotted_name.split(".")))
    candidates = f"{stem}.py", f"{stem}/__init__.py"
    return next((path for path in candidates if path in tree.files), None)


def python_imports(tree, path):
    """Yields the line and the file of each import. The file is None outside the library."""
    top = PYTHON + ".."
    for node in runtime_nodes(ast.parse(tree.text(path))):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield node.lineno, find_python_module(tree, top, alias.name)
        elif isinstance(node, ast.ImportFrom):
            folder = path + "/.." * node.level if node.level else top
            module = node.module or ""
            for alias in node.names:
                submodule = find_python_module(tree, folder, f"{module}.{alias.name}")
                yield node.lineno, submodule or find_python_module(tree, folder, module)


def typescript_imports(tree, path):
    text = tree.text(path)
    for match in TYPESCRIPT_IMPORT.finditer(text):
        line = text.count("\n", 0, match.start()) + 1
        yield line, os.path.normpath(f"{path}/../{match[1]}.ts")


@functools.lru_cache(maxsize=None)
def import_graph(tree, library):
    """file -> each file that it imports -> the line of that import."""
    imports_of = python_imports if library == PYTHON else typescript_imports
    return {path: {target: line for line, target in imports_of(tree, path) if target}
            for path in tree.named(".py", ".ts") if path.startswith(library)}


def layer_of(library, path):
    file_or_folder = re.match(r"[^./]+/?", path.removeprefix(library))[0]
    for layer, members in LAYERS[library].items():
        if file_or_folder in members.split():
            return layer
    return None


def find_upward_imports(tree):
    for library, layers in LAYERS.items():
        order = list(layers)
        for path, targets in import_graph(tree, library).items():
            layer = layer_of(library, path)
            if not layer:
                yield Finding(path, 1, "belongs to no layer; see tests/lint/library_layers.py")
                continue
            higher_layers = order[order.index(layer) + 1:]
            for target, line in targets.items():
                if layer_of(library, target) in higher_layers:
                    yield Finding(path, line, f"the {layer} layer must not import {target}; "
                                              "see client/sdk/README.md")


def find_import_cycles(tree):
    for library in LAYERS:
        graph = import_graph(tree, library)
        for path, targets in graph.items():
            for target, line in targets.items():
                if path in reachable_nodes(graph, target):
                    yield Finding(path, line, f"importing {target} creates a cycle; move the "
                                              "shared code to a file that both can import")
