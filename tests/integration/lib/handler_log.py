"""Reads a log to which handlers append, and in which they may be killed at any moment.

Linux copies a write page by page, and stops between two pages if the writer was killed. So a line
that crosses a multiple of 4096 bytes can lose its end, and the next line then follows without a
line break. Such a piece counts as not written: its handler died a moment earlier."""
import pathlib

PAGE = 4096
FIRST_WORDS = (b"start ", b"step ", b"end ", b"beside ")  # of the lines of handlers that are killed


def read_log(path: pathlib.Path) -> list[list[str]]:
    """The complete lines, as lists of words."""
    data = path.read_bytes()
    for page in reversed(range(PAGE, len(data), PAGE)):
        if data.startswith(FIRST_WORDS, page):
            data = data[:data.rfind(b"\n", 0, page) + 1] + data[page:]
    return [line.split() for line in data.decode().split("\n")[:-1]]
