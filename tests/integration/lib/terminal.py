"""Runs `muster` in a pseudo-terminal of a given width."""
import fcntl
import os
import pty
import re
import struct
import subprocess
import termios


def run_in_terminal(cluster, width, *words, stderr=subprocess.DEVNULL):
    """Runs a `muster` command that must succeed. Returns its raw output, and its lines without
    colors."""
    parent, child = pty.openpty()
    fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("HHHH", 50, width, 0, 0))
    running = subprocess.Popen(cluster.muster_command(*words), stdin=child, stdout=child,
                               stderr=stderr, cwd=cluster.folder,
                               env={**os.environ, **cluster.environment})
    os.close(child)
    text = b""
    try:
        while chunk := os.read(parent, 65536):
            text += chunk
    except OSError:
        pass  # end of file on a terminal
    os.close(parent)
    status = running.wait(30)
    assert status == 0, f"{words}: status {status}"
    coloured = text.decode()
    return coloured, re.sub(r"\x1b\[\d*m", "", coloured).split("\r\n")[:-1]
