"""Runs programs with another wall clock, to test clock changes. The monotonic clock stays real, so
timeouts have their normal length."""
import os
import struct
import time

from lib.programs import preload_library, preloaded


class Clock:
    """A fake wall clock that several programs share. Setting it changes the time in all of them."""

    def __init__(self, path, now):
        self.path, self.ahead = path, 0
        self.file = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o644)
        self.set(now)

    def __del__(self):
        os.close(self.file)

    def environment(self):
        library = preload_library("wall_clock")
        return preloaded(str(library), WALL_CLOCK=str(self.path))

    def now(self):
        return time.time() + self.ahead

    def set(self, now):
        """Sets the time, in Unix seconds. The clock continues from there."""
        self.ahead = round(now - time.time())
        os.pwrite(self.file, struct.pack("=q", self.ahead), 0)
