"""Finds the modules of the installed apps that define tasks, without importing the others."""
import ast
import functools
import importlib
import logging
import os
import re
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

from django.apps import AppConfig, apps
from django.utils.module_loading import autodiscover_modules

_DECORATORS = {"django.tasks.task", "django.tasks.base.task", "muster.job"}
_MENTION = re.compile(rb"django\.tasks|muster|django import .*tasks")
_SKIPPED = re.compile(r"tests?|test_.*|.*_test|conftest|migrations|node_modules|__(?!init__).*")


@functools.cache
def find_and_import_task_modules() -> list[ModuleType]:
    """Imports each app's `tasks`. Also imports, and returns, every module that defines a task."""
    autodiscover_modules("tasks")
    modules = []
    for app in apps.get_app_configs():
        for name, path in () if app.name.startswith("django.") else _walk_modules(app):
            try:
                if _defines_task(path):
                    modules.append(importlib.import_module(name))
            except (Exception, SystemExit):  # one broken module must not stop the other tasks
                logging.getLogger("muster").exception("cannot import %s, "
                                                      "so its tasks will stay queued", name)
    return modules


def _walk_modules(app: AppConfig) -> Iterator[tuple[str, Path]]:
    """Yields the name and the file of each module of the app."""
    for folder, folders, files in os.walk(app.path) if hasattr(app.module, "__path__") else ():
        folders[:] = sorted(name for name in folders if _name_may_hold_tasks(name)
                            and not Path(folder, name, "pyvenv.cfg").exists())
        package = ".".join([app.name, *Path(folder).relative_to(app.path).parts])
        for path in (Path(folder, name) for name in sorted(files)):
            if path.suffix == ".py" and _name_may_hold_tasks(path.stem):
                yield f"{package}.{path.stem}".removesuffix(".__init__"), path


def _name_may_hold_tasks(name: str) -> bool:
    return name.isidentifier() and not _SKIPPED.fullmatch(name)


def _defines_task(path: Path) -> bool:
    """Whether the source uses one of the decorators, under any name that it has imported."""
    if not _MENTION.search(source := path.read_bytes()):
        return False
    nodes = [*ast.walk(ast.parse(source, path))]
    imported = {alias.asname or alias.name:
                f"{node.module}.{alias.name}" if isinstance(node, ast.ImportFrom) else alias.name
                for node in nodes if isinstance(node, (ast.Import, ast.ImportFrom))
                for alias in node.names}
    used = [one for node in nodes for one in getattr(node, "decorator_list", ())]
    used += [node.func for node in nodes if isinstance(node, ast.Call)]
    names = (ast.unparse(one).partition(".") for one in used)
    return any(imported.get(first, first) + dot + rest in _DECORATORS for first, dot, rest in names)
