"""The spool's folder, which several processes share: its files, its lock, and refused/."""
import errno
import logging
import math
import os
import re
import stat
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace

from ..._config import config

_FILE_BYTES_MAX = 64 << 20
_FILE_LINES_MAX = 10_000
_NAME = re.compile(r"\d{16}-[\da-f]{8}-\d+\.jsonl", re.ASCII)  # TIME-WRITER-BYTES.jsonl
_HIDDEN_AGE_MAX = 3600  # seconds, after which a file's writer must have died
_LOG_PAUSE = 60  # seconds
_CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_BINARY", 0)


@dataclass
class SpoolStatus:
    """The undelivered files of all processes, and the number of files in refused/."""

    files: int = 0
    bytes: int = 0
    oldest_age_s: float = 0
    refused: int = 0


def stamp_of(name: str) -> int:
    return int(name[:16])


def age_of(name: str) -> float:
    return max(0, time.time() - stamp_of(name) / 1e6)


def log(level: int, message: str) -> None:
    """Errors also go to Django's logger, which by default mails the admins but prints nothing."""
    admin_logger = config.integration.admin_logger() if level == logging.ERROR else None
    with suppress(Exception):  # a broken handler must not end a submit or the delivery
        if not (admin_logger and logging.root.handlers):  # those would get it twice
            logging.getLogger("muster").log(level, "muster: %s", message)
        if admin_logger:
            logging.getLogger(admin_logger).error("muster: %s", message)


def _list_folder(path: str) -> Iterator[str]:
    with suppress(FileNotFoundError, NotADirectoryError), os.scandir(path) as entries:
        yield from (entry.name for entry in entries)


def _write_file(path: str, data: bytes, sync: bool) -> None:
    try:
        file = os.open(path, _CREATE, 0o600)
    except FileNotFoundError:
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        file = os.open(path, _CREATE, 0o600)
    try:
        while data:
            data = data[os.write(file, data):]
        if sync:
            os.fsync(file)
    finally:
        os.close(file)


class Folder:
    def __init__(self, path: str) -> None:
        self.path, self._writer = path, os.urandom(4).hex()
        self._last_stamp, self._stamp_lock = 0, threading.Lock()
        self._first_stamp, self._has_adopted = time.time() * 1e6, False
        self._added = SpoolStatus()  # all that this process has written
        # The last survey, less `_added` at its start, since a listing can miss newer files.
        self._baseline: SpoolStatus | None = None
        self._logged_at: dict[str, float] = {}
        self._lock_file: int | None = None

    def report(self, condition: str, detail: object, level: int = logging.ERROR,
               topic: str = "") -> None:
        """Logs at most once a minute for each `topic`, which defaults to the condition."""
        topic = topic or condition
        if time.monotonic() - self._logged_at.get(topic, -math.inf) >= _LOG_PAUSE:
            self._logged_at[topic] = time.monotonic()
            log(level, f"{condition}: {detail}")

    def ensure_writable(self) -> None:
        os.makedirs(self.path, 0o700, exist_ok=True)
        if not os.access(self.path, os.W_OK):
            raise OSError("the folder is not writable")

    def owns(self, name: str) -> bool:
        """Whether this is the name of a regular file of our user."""
        if not name:
            return False
        with suppress(OSError):
            found = os.lstat(f"{self.path}/{name}")
            if stat.S_ISREG(found.st_mode) and (os.name == "nt" or found.st_uid == os.geteuid()):
                return True
            self.report(f"a file in {self.path} is not delivered", f"{name} belongs to "
                        "another user, or is not a regular file", logging.WARNING)
        return False

    def adopt_newer_files(self) -> None:
        """From now on, all files that were written during this process's life count as its own."""
        self._has_adopted = True

    def has_written(self, name: str) -> bool:
        """Whether the file is from this process."""
        is_adopted = self._has_adopted and stamp_of(name) >= self._first_stamp
        return is_adopted or name.split("-")[1] == self._writer

    def names(self) -> Iterator[str]:
        """Yields the spool's files in no order, and deletes those that were left half written."""
        for name in _list_folder(self.path):
            if _NAME.fullmatch(name):
                yield name
            elif name[0] == "." and _NAME.fullmatch(name, 1) and self.owns(name):
                with suppress(OSError):
                    if time.time() - os.path.getmtime(f"{self.path}/{name}") > _HIDDEN_AGE_MAX:
                        os.unlink(f"{self.path}/{name}")

    def has_files(self, before: float = math.inf) -> bool:
        with suppress(OSError):
            return any(stamp_of(name) < before and self.owns(name) for name in self.names())
        return False

    def survey(self) -> tuple[SpoolStatus, str, str]:
        """Counts the files. Also returns the oldest name and the newest."""
        usage, added, oldest, newest = SpoolStatus(), replace(self._added), "", ""
        for name in self.names():
            usage.files += 1
            usage.bytes += int(name.rpartition("-")[2].removesuffix(".jsonl"))
            oldest, newest = min(oldest or name, name), max(newest, name)
        usage.oldest_age_s = age_of(oldest) if oldest else 0
        self._baseline = SpoolStatus(usage.files - added.files, usage.bytes - added.bytes)
        return usage, oldest, newest

    def status(self) -> SpoolStatus:
        refused = sum(name.endswith(".jsonl") for name in _list_folder(f"{self.path}/refused"))
        return replace(self.survey()[0], refused=refused)

    def next_stamp(self, moment: float) -> int:
        """Returns the moment in microseconds, or a later one, so that our names keep rising."""
        with self._stamp_lock:
            self._last_stamp = max(int(moment * 1e6), self._last_stamp + 1)
            return self._last_stamp

    def add(self, data: bytes, began: float, sync: bool) -> str:
        """Writes a new file if the limits allow it, and returns its name."""
        baseline, size = self._baseline or self.survey()[0], len(data)
        usage = SpoolStatus(baseline.files + self._added.files, baseline.bytes + self._added.bytes)
        if size > _FILE_BYTES_MAX:
            raise OSError("the job is larger than 64 MiB")
        if usage.files >= config.spool_max_files or usage.bytes + size > config.spool_max_bytes:
            unit = "files" if usage.files >= config.spool_max_files else "bytes"
            raise OSError(f"it is at its limit; raise spool_max_{unit}")
        name = f"{self.next_stamp(began):016}-{self._writer}-{size}.jsonl"
        self.write(name, data, sync)
        self._added.files += 1
        self._added.bytes += size
        return name

    def write(self, name: str, data: bytes, sync: bool) -> None:
        """Creates or replaces a file atomically. No other process uses the same hidden name."""
        stamp = name.removeprefix("refused/")[:16]
        hidden = f"{self.path}/.{stamp}-{self._writer}-{len(data)}.jsonl"
        try:
            _write_file(hidden, data, sync)
            os.replace(hidden, f"{self.path}/{name}")
        except BaseException:
            with suppress(OSError):
                os.unlink(hidden)
            raise
        if sync:
            self.sync(".")

    def sync(self, *names: str) -> None:
        for name in names:
            try:
                file = os.open(f"{self.path}/{name}", os.O_RDWR if os.name == "nt" else os.O_RDONLY)
                try:
                    os.fsync(file)
                finally:
                    os.close(file)
            except OSError as error:  # a file may be gone, and some systems cannot sync a folder
                if error.errno not in (errno.ENOENT, errno.EINVAL, errno.EACCES):
                    self.report(f"the spool {self.path} cannot be synced", error)

    def read(self, name: str) -> bytes:
        """Returns the file's lines, or none if it is gone. Raises ValueError if it is unfit."""
        with suppress(FileNotFoundError), open(f"{self.path}/{name}", "rb", 0) as file:
            data = file.readall() if os.fstat(file.fileno()).st_size <= _FILE_BYTES_MAX else b""
            if not data or data.count(b"\n") > _FILE_LINES_MAX:
                raise ValueError("the file is empty, or has over 64 MiB or 10,000 lines")
            return data.removeprefix(b"\xef\xbb\xbf") + b"\n"
        return b""

    def delete(self, name: str) -> None:
        with suppress(FileNotFoundError):
            os.unlink(f"{self.path}/{name}")

    def refuse(self, name: str, reasons: list[str], lines: bytes | None = None) -> None:
        """Keeps these lines in refused/, or else the whole file."""
        target, text = f"{self.path}/refused/{name}", "\n".join(reasons) + "\n"
        os.makedirs(f"{self.path}/refused", 0o700, exist_ok=True)
        self._append_once(f"refused/{name}.txt", text.encode(errors="replace"))
        if lines is None:
            os.replace(f"{self.path}/{name}", target)
        else:
            self._append_once(f"refused/{name}", lines)
        self.sync("refused")
        log(logging.ERROR, f"spooled jobs were moved to {target}: {reasons[0]}")

    def _append_once(self, name: str, data: bytes) -> None:
        """A refusal that failed halfway is repeated, and must leave no fragment or second copy."""
        old = b""
        with suppress(FileNotFoundError), open(f"{self.path}/{name}", "rb") as file:
            old = file.read()
        if not old.endswith(data):
            self.write(name, old + data, sync=True)

    @contextmanager
    def try_lock(self) -> Iterator[bool]:
        """Yields False if another process delivers. Where there are no locks, all may."""
        is_free = True
        try:
            import fcntl
            self._lock_file = os.open(self.path, os.O_RDONLY)
            fcntl.flock(self._lock_file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except (ImportError, OSError) as error:
            is_free = not isinstance(error, BlockingIOError)
        try:
            yield is_free
        finally:
            if self._lock_file is not None:
                with suppress(OSError):  # a child that was forked by C code still has the file
                    fcntl.flock(self._lock_file, fcntl.LOCK_UN)
            self.close_lock_file()

    def close_lock_file(self) -> None:
        file, self._lock_file = self._lock_file, None
        if file is not None:
            os.close(file)
