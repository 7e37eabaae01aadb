"""The connection to muster-worker: lines of JSON on a socket. See proto/CHANNEL.md."""
import json
import os
import socket
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

from .._errors import InvalidError, MusterError
from .._values import to_json
from .fair_lock import FairLock

Line = dict[str, Any]

_PROGRESS_PAUSE = 0.1  # seconds


def _connect(address: str, name: str | None) -> socket.socket:
    if address.startswith("tcp://"):
        parts = urlsplit(address)
        channel = socket.create_connection((parts.hostname, parts.port or 0))
        channel.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return channel
    if name:  # a launcher may have closed the descriptor, and the application reused its number
        with suppress(OSError), socket.socket(fileno=os.dup(int(address))) as inherited:
            if inherited.family == socket.AF_UNIX and not inherited.getpeername():
                name = None
    if not name:
        return socket.socket(fileno=int(address))
    channel = socket.socket(socket.AF_UNIX)
    channel.connect(f"\0{name}")
    return channel


def _connect_to_parent() -> socket.socket:
    # The variables are removed, so that programs that a job starts do not use this channel.
    address = os.environ.pop("MUSTER_CHANNEL", "")
    if not address:
        raise InvalidError("not running under a worker; "
                           "start this process with `muster work MODULE`")
    try:
        return _connect(address, os.environ.pop("MUSTER_CHANNEL_SOCKET", None))
    except (OSError, ValueError) as error:
        raise MusterError(f"cannot connect to the worker at MUSTER_CHANNEL={address}: {error}",
                          "io") from error


class Channel:
    """The socket to the worker. One thread reads from it, and any thread may write to it."""

    def __init__(self, to_child: socket.socket | None = None) -> None:
        self.is_local = bool(to_child) or not os.getenv("MUSTER_CHANNEL", "").startswith("tcp://")
        self._socket = to_child or _connect_to_parent()
        self._socket.set_inheritable(False)
        self._socket.settimeout(None)
        self._pid = os.getpid()
        self._unread = bytearray()
        self._unsent: deque[bytes] = deque()
        # The latest progress by token; None outside of a pause.
        self._held_progress: dict[str, Line] | None = None
        self._progress_lock = threading.RLock()
        self._send_lock = FairLock()
        os.register_at_fork(after_in_child=self._socket.close)

    @property
    def is_forked(self) -> bool:
        return os.getpid() != self._pid

    def send_hello(self, hello: Line) -> None:
        secret = {} if self.is_local else {"token": os.environ.get("MUSTER_CHANNEL_TOKEN")}
        self._buffer_line(hello | secret)
        self.flush()

    def fileno(self) -> int:
        return self._socket.fileno()

    def close(self) -> None:
        self._socket.close()

    def receive(self) -> list[Line] | None:
        """Reads once. Returns the lines now complete, or None if the channel has closed."""
        with suppress(ConnectionError):
            if data := self._socket.recv(1 << 16):  # malloc would map a larger buffer
                self._unread += data
                if b"\n" not in data:
                    return []
                *lines, self._unread = self._unread.split(b"\n")
                return list(json.loads(b"[%b]" % b",".join(filter(None, lines))))
        return None

    def __iter__(self) -> Iterator[list[Line]]:
        """Yields the lines that have arrived together, until the channel closes."""
        return filter(None, iter(self.receive, None))

    def send_report(self, line: Line) -> None:
        """Sends a running job's report at once, since the job may crash next.

        Only progress may be held back.
        """
        if self.is_forked:  # a forked child would write into its parent's lines
            return
        with self._progress_lock:
            if "progress" in line:
                if self._held_progress is not None:
                    self._held_progress[line["token"]] = line
                    return
                self._held_progress = {}
                timer = threading.Timer(_PROGRESS_PAUSE, self._send_held_progress)
                timer.daemon = True
                timer.start()
            self._buffer_line(line)
        self.flush()

    def _send_held_progress(self) -> None:
        with self._progress_lock:
            held, self._held_progress = self._held_progress or {}, None
            for line in held.values():
                self._buffer_line(line)
        self.flush()

    def buffer_answer(self, line: Line) -> None:
        """Buffers a job's last line, with any progress that was held back, until flush()."""
        if self._held_progress is not None:
            with self._progress_lock:
                line = {**(self._held_progress or {}).pop(line["token"], {}), **line}
        self._buffer_line(line)

    def buffer_drain_notice(self) -> None:
        """Tells the worker, at the next flush(), to send no more jobs.

        A signal handler may call this.
        """
        self._buffer_line({"draining": True})

    def _buffer_line(self, line: Line) -> None:
        self._unsent.append(f"{to_json(line)}\n".encode(errors="replace"))

    def flush(self) -> None:
        self._send_lock.call(self._send_unsent)

    def _send_unsent(self) -> None:
        with suppress(ConnectionError):  # the reading thread notices a closed socket
            if count := len(self._unsent):
                self._socket.sendall(b"".join([self._unsent.popleft() for _ in range(count)]))
