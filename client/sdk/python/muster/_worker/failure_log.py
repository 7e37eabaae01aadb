"""Formats the end of a failed attempt's log: the traceback, and then a summary.

muster shows and keeps the end of a log, where a traceback often has only a library's frames. The
rules for the summary are the same in every language; see client/sdk/README.md.
"""
import contextlib
import os
import re
import traceback
from typing import NamedTuple

from .._errors import group_members
from .limits import error_message
from .log_masks import mask_failure

_CHAIN_MAX = 100
_FRAMES_MAX = 2
_HEADLINE_BYTES = 220
_FRAME_BYTES = 110
_LOCATION_BYTES = 80
_ELLIPSIS = "..."

_OWN_FILES = os.path.dirname(os.path.dirname(__file__)) + os.sep, contextlib.__file__
_STANDARD_LIBRARY = os.path.dirname(traceback.__file__) + os.sep
_INSTALLED_PACKAGE = re.compile("/(site|dist)-packages/")
_SUMMARY = re.compile(r"^failed with .*\n((  at|caused by) .*\n){0,5}\Z", re.M)


class _Frame(NamedTuple):
    path: str
    line: int
    function: str


def format_traceback(error: BaseException) -> str:
    """Leaves out the frames through which muster has called the handler."""
    try:
        trace = traceback.TracebackException.from_exception(error)
        while trace.stack and trace.stack[0].filename.startswith(_OWN_FILES):
            del trace.stack[0]
        lines = list(trace.format())
    except Exception:  # for example, the error's __getattr__() raises a KeyError for __notes__
        lines = traceback.format_tb(error.__traceback__)
    return mask_failure("".join(lines).rstrip())


def format_summary(error: BaseException) -> str:
    """Names the error and its deepest cause, and says where each was raised."""
    chain = _with_causes(error)
    lines = _describe_deepest("failed with", [error])
    if len(chain) > 1:
        lines += _describe_deepest("caused by", chain)
    return "\n".join(lines)


def without_summary(log: str) -> str:
    """Also removes the earlier copy that an interrupted job may have logged."""
    found = _SUMMARY.search(log)
    return log.replace(found[0], "") if found else log


def _with_causes(error: BaseException) -> list[BaseException]:
    chain = [error]
    with contextlib.suppress(Exception):  # a class can override any attribute
        while len(chain) < _CHAIN_MAX:
            cause = cause_of(chain[-1])
            if not isinstance(cause, BaseException) or any(cause is seen for seen in chain):
                break
            chain.append(cause)
    return chain


def cause_of(error: BaseException) -> BaseException | None:
    if members := group_members(error):
        return members[0]
    return error.__cause__ if error.__suppress_context__ else error.__context__


def _describe_deepest(prefix: str, chain: list[BaseException]) -> list[str]:
    error = chain[-1]
    headline = f"{prefix} {_class_name(error)}"
    if message := error_message(error, ""):
        headline += f": {message}"
    frames = _choose_frames(chain)[:_FRAMES_MAX]
    return [_to_one_line(headline, _HEADLINE_BYTES), *map(_format_frame, frames)]


def _class_name(error: BaseException) -> str:
    """Includes the module where a traceback would. Django's TaskError needs it."""
    module, name = type(error).__module__, type(error).__qualname__
    return name if module in ("builtins", "__main__") else f"{module}.{name}"


def _choose_frames(chain: list[BaseException]) -> list[_Frame]:
    """Returns the application's frames from the deepest error that has any, innermost first."""
    for error in reversed(chain):
        if frames := [frame for frame in _frames_of(error) if _is_in_application(frame.path)]:
            return frames
    return _frames_of(chain[-1])


def _frames_of(error: BaseException) -> list[_Frame]:
    frames = [_Frame(frame.f_code.co_filename, line, frame.f_code.co_name)
              for frame, line in traceback.walk_tb(error.__traceback__)]
    return [frame for frame in reversed(frames) if not frame.path.startswith(_OWN_FILES)]


def _is_in_application(path: str) -> bool:
    if not os.path.isabs(path):  # generated code, or an extension that was built with Cython
        return False
    return not path.startswith(_STANDARD_LIBRARY) and not _INSTALLED_PACKAGE.search(path)


def _format_frame(frame: _Frame) -> str:
    location = f"{frame.path}:{frame.line}"
    with contextlib.suppress(OSError):  # a deploy may have deleted the working directory
        location = location.removeprefix(os.getcwd() + os.sep)

    encoded = location.encode(errors="replace")
    if len(encoded) > _LOCATION_BYTES:
        location = _ELLIPSIS + encoded[-_LOCATION_BYTES:].decode(errors="ignore")
    return "  " + _to_one_line(f"at {location} in {frame.function}", _FRAME_BYTES)


def _to_one_line(text: str, max_bytes: int) -> str:
    words = text.split(maxsplit=max_bytes)  # further words cannot fit
    encoded = " ".join(words).encode(errors="replace")
    if len(encoded) <= max_bytes:
        return encoded.decode()
    return encoded[:max_bytes - len(_ELLIPSIS)].decode(errors="ignore") + _ELLIPSIS
