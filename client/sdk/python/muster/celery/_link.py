"""The link between a Celery worker and muster-worker, which is either its parent or its child."""
import os
import select
import socket
import subprocess
import threading
from contextlib import suppress

from .._channel import Channel
from .._run import Line
from ..cli import find_program
from ._publish import LONGEST_RUN
from ._run import LOG_PART_MAX

_ECHO_TIMEOUT = 5  # seconds


class Link:
    """Open it before the pool forks, so that no child keeps the channel open."""

    def __init__(self, worker_name: str) -> None:
        self._name = worker_name
        self._child: subprocess.Popen[bytes] | None = None
        self.channel = Channel() if "MUSTER_CHANNEL" in os.environ else self._start_child()
        self.logs, self.log_writer = socket.socketpair(type=socket.SOCK_DGRAM)
        self.logs.setblocking(False)
        self.log_writer.setblocking(False)
        self._is_draining = False  # muster-worker has said that no more jobs come
        self._lock = threading.RLock()  # keeps a job's log ahead of its answer

    @property
    def has_child(self) -> bool:
        return self._child is not None

    def _start_child(self) -> Channel:
        ours, theirs = socket.socketpair()
        command = [find_program("muster-worker"), f"--app-fd={theirs.fileno()}",
                   f"--name={self._name}", f"--drain-timeout={LONGEST_RUN}"]  # Celery decides
        with theirs:
            self._child = subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                           pass_fds=[theirs.fileno()], start_new_session=True)
        return Channel(ours)

    def replace_killed_child(self) -> bool:
        """Call this when the channel has closed. A child that has exited would only do so again."""
        if not self._child or self._child.wait() >= 0:
            return False
        self.channel.close()
        self.channel = self._start_child()
        return True

    def receive(self) -> list[Line] | None:
        """Reads once. Returns None if the channel has closed."""
        lines = self.channel.receive()
        self._is_draining |= {"draining": True} in (lines or ())
        return lines

    def forward_logs(self) -> None:
        with self._lock, suppress(BlockingIOError):
            while True:
                token, _, text = self.logs.recv(2 * LOG_PART_MAX).partition(b" ")
                self.channel.send_report({"token": token.decode(),
                                          "log": text.decode(errors="replace")})

    def answer(self, token: str, line: Line) -> None:
        with self._lock:
            self.forward_logs()
            self.channel.buffer_answer({"token": token, **line, "handled": True})
            self.channel.flush()

    def stop_receiving(self) -> list[Line]:
        """Asks for no more jobs, and returns the lines that were on their way."""
        self.channel.buffer_drain_notice()
        self.channel.flush()
        lines: list[Line] = []
        while (not self._is_draining and select.select([self.channel], [], [], _ECHO_TIMEOUT)[0]
               and (more := self.receive()) is not None):
            lines += more
        return lines

    def close(self) -> None:
        """Waits for the child, which holds the last answers until a broker has stored them."""
        self.channel.close()
        self.logs.close()
        self.log_writer.close()
        if self._child:
            self._child.wait()
