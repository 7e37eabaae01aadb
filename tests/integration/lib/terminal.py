"""Runs `muster` in a pseudo-terminal of a given width."""
import contextlib
import fcntl
import os
import pty
import re
import struct
import subprocess
import termios

from lib.programs import wait_for


def read_terminal(descriptor):
    """Reads until the terminal is closed or, if it is non-blocking, empty. A single read can miss
    the end of the output, even after the command has exited."""
    data = b""
    with contextlib.suppress(OSError):
        while chunk := os.read(descriptor, 65536):
            data += chunk
    return data.decode()


def run_in_terminal(cluster, width, *words, stderr=subprocess.DEVNULL):
    """Runs a `muster` command that must succeed. Returns its raw output, and its lines without
    colors."""
    parent, child = pty.openpty()
    fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("HHHH", 50, width, 0, 0))
    running = subprocess.Popen(cluster.muster_command(*words), stdin=child, stdout=child,
                               stderr=stderr, cwd=cluster.folder,
                               env={**os.environ, **cluster.environment})
    os.close(child)
    coloured = read_terminal(parent)
    os.close(parent)
    status = running.wait(30)
    assert status == 0, f"{words}: status {status}"
    return coloured, re.sub(r"\x1b\[\d*m", "", coloured).split("\r\n")[:-1]


class LiveTerminal:
    """Runs a `muster` command that repaints a whole screen, such as `top`."""

    FRAME = re.compile(r"\x1b\[H\x1b\[J((?:(?!\x1b\[H\x1b\[J).)*?)\x1b\[\?2026l", re.S)

    def __init__(self, cluster, *words, lines=24, columns=80, environment=None):
        self.parent, self.child = pty.openpty()
        os.set_blocking(self.parent, False)
        self.resize(lines, columns)
        self.mode_before = self.mode()
        self.bytes = b""
        self.process = subprocess.Popen(
            cluster.muster_command(*words), stdin=self.child, stdout=self.child, stderr=self.child,
            cwd=cluster.folder, env={**os.environ, **cluster.environment, **(environment or {})},
            process_group=0)  # An orphaned group would ignore SIGTSTP.

    def resize(self, lines, columns):
        fcntl.ioctl(self.child, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))

    def mode(self):
        return termios.tcgetattr(self.child)

    def type(self, keys):
        os.write(self.parent, keys.encode())

    def output(self):
        with contextlib.suppress(OSError):
            while chunk := os.read(self.parent, 65536):
                self.bytes += chunk
        return self.bytes.decode(errors="replace")

    def screen(self):
        """Returns the lines of the last frame, without colors and the move to its last line."""
        frames = self.FRAME.findall(self.output()[-100000:]) or [""]
        return re.sub(r"\x1b\[(\d*m|\d+;1H|\?7h|\?25h)", "", frames[-1]).split("\r\n")

    def wait_for_screen(self, pattern, present=True):
        """Waits until a frame matches, or does not, and returns its lines."""
        def matching():
            lines = self.screen()
            return bool(re.search(pattern, "\n".join(lines), re.M)) == present and lines
        return wait_for(matching, lambda: "\n".join([pattern, *self.screen()]))

    def wait_for_exit(self):
        def has_exited():
            self.output()
            return self.process.poll() is not None
        wait_for(has_exited, "the command exits")
        return self.process.returncode

    def is_restored(self):
        """Whether the terminal has its first mode, and shows its normal screen."""
        output = self.output()
        return (self.mode() == self.mode_before and
                output.rfind("\x1b[?1049l") > output.rfind("\x1b[?1049h"))

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.parent)
        os.close(self.child)
