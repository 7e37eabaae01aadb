"""Keeps the names under which applications have pickled the library's values, such as in a cache.

A pickle names the module of each class. With these aliases, old and new versions of the library can
read each other's pickles.
"""
import sys

from ._send_signal import Signalled
from ._steps.runner import Signal
from ._transport import spool
from ._transport.spool.folder import SpoolStatus

_RELEASED_MODULES: dict[type, str] = {
    Signal: "muster._step_runner",
    Signalled: "muster._rows",
    SpoolStatus: "muster._spool.folder",
}


def install_aliases() -> None:
    sys.modules["muster._spool"] = spool  # pickle imports the parent of a module first
    for cls, name in _RELEASED_MODULES.items():
        sys.modules[name] = sys.modules[cls.__module__]
        cls.__module__ = name
