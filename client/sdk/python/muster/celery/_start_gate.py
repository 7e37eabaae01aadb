"""Decides whether a task that is on its way to a prefork child starts, or goes back to muster.

A child sends the job's token before it starts the task. Once the gate is shut, the kernel refuses
further tokens. So a task whose token has not arrived by then will never start.
"""
import socket
from collections.abc import Iterator
from contextlib import suppress

from . import _inherited

_TOKEN_MAX = 64  # bytes


class StartGate:
    """Open it before the pool forks."""

    def __init__(self) -> None:
        self._reader, self._writer = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._reader.setblocking(False)
        self.key = _inherited.share(self._writer)

    def take_tokens(self) -> Iterator[str]:
        """Yields the tokens of the jobs that have passed since the last call."""
        with suppress(BlockingIOError):
            while True:
                token = self._reader.recv(_TOKEN_MAX)
                if not token:
                    return
                yield token.decode()

    def shut(self) -> None:
        """The descriptors stay open, since the pool may still fork a child that needs to know."""
        self._writer.shutdown(socket.SHUT_WR)  # this also applies to the children's copies

    def close(self) -> None:
        _inherited.unshare(self.key)
        self._reader.close()
        self._writer.close()


def pass_gate(key: str, token: str) -> bool:
    """Returns whether this child may start the task."""
    try:
        _inherited.send(key, token.encode())
    except OSError as error:  # the application may also have closed the descriptor
        return not isinstance(error, BrokenPipeError)
    return True
