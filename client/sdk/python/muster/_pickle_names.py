"""Keeps the names under which applications have pickled the library's values, such as in a cache.

A pickle names the module of each class. With these aliases, old and new versions of the library can
read each other's pickles.
"""
import sys
from types import ModuleType

from ._send_signal import Signalled
from ._steps.runner import Signal
from ._transport import spool
from ._transport.spool.folder import SpoolStatus

_RELEASED_MODULES: dict[type, str] = {
    Signal: "muster._step_runner",
    Signalled: "muster._rows",
    SpoolStatus: "muster._spool.folder",
}
# Where releases before 0.4.0 had these public names. New pickles name the current modules.
_FORMER_MODULES = {
    "muster._client": ["abatch_results", "acancel", "aget_batch", "aget_job", "batch_results",
                       "get_batch"],
    "muster._config": ["configure"],
    "muster._run": ["Run", "current"],
    "muster._steps": ["AsyncSteps", "Steps"],
    "muster._worker": ["work"],
}


def install_aliases(exports: dict[str, object]) -> None:
    sys.modules["muster._spool"] = spool  # pickle imports the parent of a module first
    for cls, name in _RELEASED_MODULES.items():
        sys.modules[name] = sys.modules[cls.__module__]
        cls.__module__ = name

    for name, members in _FORMER_MODULES.items():
        module = sys.modules.setdefault(name, ModuleType(name))
        for member in members:
            setattr(module, member, exports[member])
