"""Tells `muster dev` which files the application loads."""
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

_INSTALLED = {"site-packages", "dist-packages"}


def report_sources_to_dev() -> None:
    """Reports the application's source files to `muster dev`, which watches them.

    It reports those that are loaded now, and each one that is loaded later.
    """
    if not (listing := os.environ.get("MUSTER_DEV_SOURCES", "")):
        return
    library_folders = {Path(os.__file__).parent, Path(__file__).parent}

    def append_to_source_list(name: object) -> None:
        if not isinstance(name, str) or not name.endswith(".py"):
            return
        path = Path(os.path.abspath(name))
        if library_folders.isdisjoint(path.parents) and _INSTALLED.isdisjoint(path.parts):
            with suppress(OSError), open(listing, "ab", buffering=0) as file:
                file.write(os.fsencode(path) + b"\n")

    def on_audit_event(event: str, args: tuple[Any, ...]) -> None:
        if event == "compile":  # a file with a syntax error never reaches "exec"
            append_to_source_list(args[1])
        elif event == "exec":
            append_to_source_list(getattr(args[0], "co_filename", None))
    for module in [*sys.modules.values()]:
        append_to_source_list(getattr(module, "__dict__", {}).get("__file__"))
    sys.addaudithook(on_audit_event)
