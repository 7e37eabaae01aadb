"""The link between a Celery worker and muster-worker, which is either its parent or its child."""
import os
import select
import socket
import subprocess
from collections.abc import Iterator
from contextlib import suppress

from .._worker.channel import Channel, Line
from ..cli import find_program
from . import _inherited
from ._publish import LONGEST_RUN
from ._run import REPORT_MAX

DRAINING = {"draining": True}
_ECHO_TIMEOUT = 5  # seconds


class Link:
    """Open it before the pool forks, so that no child keeps the channel open."""

    def __init__(self, worker_name: str) -> None:
        self._name = worker_name
        self._child: subprocess.Popen[bytes] | None = None
        if "MUSTER_CHANNEL" in os.environ:
            self.channel = Channel()
        else:
            self.channel = self._start_child()

        # Running tasks report to the worker's main process through this pair.
        self.reports, writer = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.reports.setblocking(False)
        with writer:
            writer.setblocking(False)
            self.report_key = _inherited.share(writer)
        self._is_draining = False  # muster-worker has said that no more jobs come

    @property
    def has_child(self) -> bool:
        return self._child is not None

    @property
    def can_change_queues(self) -> bool:
        """Whether muster-worker would serve the queues of another hello."""
        return self.has_child or "MUSTER_CHANNEL_UPDATES" in os.environ

    def _start_child(self) -> Channel:
        ours, theirs = socket.socketpair()
        command = [
            find_program("muster-worker"),
            f"--app-fd={theirs.fileno()}",
            f"--name={self._name}",
            f"--drain-timeout={LONGEST_RUN}",  # Celery decides how long a shutdown takes
        ]
        with theirs:
            self._child = subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                           pass_fds=[theirs.fileno()], start_new_session=True)
        return Channel(ours)

    def replace_killed_child(self) -> bool:
        """Call this when the channel has closed. A child that has exited would only do so again."""
        if not self._child:
            return False
        was_killed = self._child.wait() < 0
        if not was_killed:
            return False

        self.channel.close()
        self.channel = self._start_child()
        return True

    def receive(self) -> list[Line] | None:
        """Reads once. Returns None if the channel has closed."""
        lines = self.channel.receive()
        if lines and DRAINING in lines:
            self._is_draining = True
        return lines

    def take_reports(self) -> Iterator[list[str]]:
        """Yields the topic, the job's token and the text of each report that has arrived."""
        with suppress(BlockingIOError):
            while True:
                report = self.reports.recv(REPORT_MAX)
                if not report:
                    return
                yield report.decode(errors="replace").split(" ", 2)

    def answer(self, token: str, line: Line) -> None:
        self.channel.buffer_answer({"token": token, **line, "handled": True})
        self.channel.flush()

    def stop_receiving(self) -> list[Line]:
        """Asks for no more jobs, and returns the lines that were on their way."""
        self.channel.buffer_drain_notice()
        self.channel.flush()

        lines: list[Line] = []
        while not self._is_draining:
            readable, _, _ = select.select([self.channel], [], [], _ECHO_TIMEOUT)
            if not readable:
                break
            more = self.receive()
            if more is None:
                break
            lines += more
        return lines

    def close(self) -> None:
        """Waits for the child, which holds the last answers until a broker has stored them."""
        self.channel.close()
        self.reports.close()
        _inherited.unshare(self.report_key)
        if self._child:
            self._child.wait()
