"""Sends a signal to a job that waits for it in a step."""
from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from ._backend import current_backend
from ._config import config
from ._errors import InvalidError
from ._transport.threads import make_async_twin
from ._values import dump

_NAME_MAX = 128  # bytes
_NAME = re.compile("[^\0-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]+")


@dataclass(frozen=True)
class Signalled:
    """A signal that muster has stored. It is a `duplicate` if the job already had it."""

    duplicate: bool


def check_step_name(name: object) -> str:
    if isinstance(name, str) and _NAME.fullmatch(name) and len(name.encode()) <= _NAME_MAX:
        return name
    raise InvalidError(f"invalid step name {name!r}: "
                       f"must be a string of 1 to {_NAME_MAX} bytes with no control characters")


def send_signal(id: str, name: str, value: object = True, *,
                after_commit: bool | None = None) -> Signalled:
    """Gives `value` to the job's `steps.wait(name)`, also before the job has got there.

    Returns when the signal is on disk, and is safe to repeat. Raises MusterError with the code
    `too_late` after the wait's timeout, `key_conflict` if the step has another value, and
    `wrong_state` if the job has ended. With `after_commit`, it waits for Django's transactions.
    """
    signal = {"name": check_step_name(name), "value": dump(value, f"signal {name}: value")}
    if config.integration.defer_signal(id, signal, after_commit):
        return Signalled(duplicate=False)
    return Signalled(duplicate=current_backend().send_signal(id, signal))


async def asend_signal(id: str, name: str, value: object = True, *,
                       after_commit: bool | None = None) -> Signalled:
    to_async: Any = config.integration.begin_async_signal(after_commit) or make_async_twin
    sent: Signalled = await to_async(send_signal)(id, name, value, after_commit=after_commit)
    return sent
