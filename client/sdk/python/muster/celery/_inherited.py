"""Lets the pool's processes write to the worker's sockets.

A task carries only a socket's key. In a process that has not inherited the socket, the number of
its descriptor could belong to one of the application's files.
"""
import io
import os
import socket
from typing import Any
from uuid import uuid4

from billiard import current_process
from billiard.connection import Connection


def _inheritance() -> Any:
    """billiard passes this dictionary to each child. A spawned child also gets the descriptor of
    each Connection in it."""
    return current_process()._config


def share(writer: socket.socket) -> str:
    """Passes the socket on to the children that start from now on, and returns its key."""
    key = f"muster-{uuid4()}"
    fd = os.dup(writer.fileno())
    _inheritance()[key] = Connection(fd, readable=False), os.fstat(fd)
    return key


def unshare(key: str) -> None:
    _inheritance().pop(key, None)  # the Connection closes itself


def send(key: str, datagram: bytes) -> bool:
    """Returns False if this process does not have the socket, or if the socket has no room."""
    connection, identity = _inheritance().get(key, (None, None))
    # The application may have closed the descriptor, and reused its number.
    if not connection or not os.path.samestat(os.fstat(connection.fileno()), identity):
        return False

    # eventlet's os.write() would wait, and fails if two tasks call it at the same time.
    with io.FileIO(connection.fileno(), "w", closefd=False) as writer:
        return bool(writer.write(datagram))
