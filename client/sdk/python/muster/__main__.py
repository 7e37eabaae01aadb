"""The process of the handlers, which `muster work` starts: python -m muster MODULE..."""
import importlib
import sys
import traceback

from . import MusterError, work

for name in sys.argv[1:]:
    try:
        importlib.import_module(name.removesuffix(".py").removeprefix("./").replace("/", "."))
    except Exception as error:
        trace = traceback.TracebackException.from_exception(error)
        trace.stack[:] = [frame for frame in trace.stack[1:] if "importlib" not in frame.filename]
        sys.exit(f"muster: cannot import {name}\n{''.join(trace.format())}".rstrip())
try:
    work()
except MusterError as error:
    sys.exit(f"muster: {error}")
