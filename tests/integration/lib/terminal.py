"""Runs `muster` in a pseudo-terminal of a given width."""
import contextlib
import fcntl
import os
import pty
import re
import struct
import subprocess
import termios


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
