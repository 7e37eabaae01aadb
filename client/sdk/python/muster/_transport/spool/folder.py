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
_BYTE_ORDER_MARK = b"\xef\xbb\xbf"


@dataclass
class SpoolStatus:
    """The undelivered files of all processes, and the number of files in refused/."""

    files: int = 0
    bytes: int = 0
    oldest_age_s: float = 0
    refused: int = 0


class Survey:
    """What one listing of the folder has found. Without files, the names are empty."""

    def __init__(self, usage: SpoolStatus, oldest: str, newest: str) -> None:
        self.usage = usage
        self.oldest = oldest
        self.newest = newest


def stamp_of(name: str) -> int:
    return int(name[:16])


def _writer_of(name: str) -> str:
    return name.split("-")[1]


def _size_of(name: str) -> int:
    _, _, size = name.removesuffix(".jsonl").rpartition("-")
    return int(size)


def age_of(name: str) -> float:
    return max(0, time.time() - stamp_of(name) / 1e6)


def log(level: int, message: str) -> None:
    """Errors also go to Django's logger, which by default mails the admins but prints nothing."""
    admin_logger = config.integration.admin_logger() if level == logging.ERROR else None
    with suppress(Exception):  # a broken handler must not end a submit or the delivery
        would_log_twice = bool(admin_logger and logging.root.handlers)
        if not would_log_twice:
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
            written = os.write(file, data)
            data = data[written:]
        if sync:
            os.fsync(file)
    finally:
        os.close(file)


def _sync_path(path: str) -> None:
    flags = os.O_RDWR if os.name == "nt" else os.O_RDONLY
    file = os.open(path, flags)
    try:
        os.fsync(file)
    finally:
        os.close(file)


def _delete_if_abandoned(path: str) -> None:
    with suppress(OSError):
        age = time.time() - os.path.getmtime(path)
        if age > _HIDDEN_AGE_MAX:
            os.unlink(path)


class Folder:
    def __init__(self, path: str) -> None:
        self.path = path
        self._writer = os.urandom(4).hex()
        self._has_adopted = False

        self._first_stamp = time.time() * 1e6
        self._last_stamp = 0
        self._stamp_lock = threading.Lock()

        self._added = SpoolStatus()  # all that this process has written
        # The last survey, less `_added` at its start, since a listing can miss newer files.
        self._baseline: SpoolStatus | None = None
        self._logged_at: dict[str, float] = {}
        self._lock_file: int | None = None

    def report(self, condition: str, detail: object, level: int = logging.ERROR,
               topic: str = "") -> None:
        """Logs at most once a minute for each `topic`, which defaults to the condition."""
        topic = topic or condition
        logged_at = self._logged_at.get(topic, -math.inf)
        if time.monotonic() - logged_at >= _LOG_PAUSE:
            self._logged_at[topic] = time.monotonic()
            log(level, f"{condition}: {detail}")

    def ensure_writable(self) -> None:
        os.makedirs(self.path, 0o700, exist_ok=True)
        if not os.access(self.path, os.W_OK):
            raise OSError("the directory is not writable")

    def owns(self, name: str) -> bool:
        """Whether this is the name of a regular file of our user."""
        if not name:
            return False
        with suppress(OSError):
            found = os.lstat(f"{self.path}/{name}")
            is_ours = os.name == "nt" or found.st_uid == os.geteuid()
            if is_ours and stat.S_ISREG(found.st_mode):
                return True
            self.report(f"skipping a file in {self.path}",
                        f"{name} belongs to another user or is not a regular file", logging.WARNING)
        return False

    def adopt_newer_files(self) -> None:
        """From now on, all files that were written during this process's life count as its own."""
        self._has_adopted = True

    def has_written(self, name: str) -> bool:
        """Whether the file is from this process."""
        is_adopted = self._has_adopted and stamp_of(name) >= self._first_stamp
        return is_adopted or _writer_of(name) == self._writer

    def names(self) -> Iterator[str]:
        """Yields the spool's files in no order, and deletes those that were left half written."""
        for name in _list_folder(self.path):
            if _NAME.fullmatch(name):
                yield name
                continue

            is_hidden = name.startswith(".") and _NAME.fullmatch(name[1:])
            if is_hidden and self.owns(name):
                _delete_if_abandoned(f"{self.path}/{name}")

    def has_files(self, before: float = math.inf) -> bool:
        with suppress(OSError):
            return any(stamp_of(name) < before and self.owns(name) for name in self.names())
        return False

    def survey(self) -> Survey:
        """Counts the files, and finds the oldest and the newest."""
        added = replace(self._added)  # a copy, since other threads go on writing
        usage = SpoolStatus()
        oldest = ""
        newest = ""
        for name in self.names():
            usage.files += 1
            usage.bytes += _size_of(name)
            if not oldest or name < oldest:
                oldest = name
            if name > newest:
                newest = name

        if oldest:
            usage.oldest_age_s = age_of(oldest)
        self._baseline = SpoolStatus(usage.files - added.files, usage.bytes - added.bytes)
        return Survey(usage, oldest, newest)

    def status(self) -> SpoolStatus:
        refused_names = _list_folder(f"{self.path}/refused")
        refused = sum(name.endswith(".jsonl") for name in refused_names)
        return replace(self.survey().usage, refused=refused)

    def next_stamp(self, moment: float) -> int:
        """Returns the moment in microseconds, or a later one, so that our names keep rising."""
        with self._stamp_lock:
            self._last_stamp = max(int(moment * 1e6), self._last_stamp + 1)
            return self._last_stamp

    def add(self, data: bytes, began: float, sync: bool) -> str:
        """Writes a new file if the limits allow it, and returns its name."""
        size = len(data)
        self._check_limits(size)

        name = f"{self.next_stamp(began):016}-{self._writer}-{size}.jsonl"
        self.write(name, data, sync)
        self._added.files += 1
        self._added.bytes += size
        return name

    def _check_limits(self, size: int) -> None:
        baseline = self._baseline or self.survey().usage
        used_files = baseline.files + self._added.files
        used_bytes = baseline.bytes + self._added.bytes

        if size > _FILE_BYTES_MAX:
            raise OSError("the job is larger than 64 MiB")
        if used_files >= config.spool_max_files:
            raise OSError("the spool is full; increase spool_max_files")
        if used_bytes + size > config.spool_max_bytes:
            raise OSError("the spool is full; increase spool_max_bytes")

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
                _sync_path(f"{self.path}/{name}")
            except OSError as error:  # a file may be gone, and some systems cannot sync a folder
                if error.errno not in (errno.ENOENT, errno.EINVAL, errno.EACCES):
                    self.report(f"cannot sync the spool at {self.path} to disk", error)

    def read(self, name: str) -> bytes:
        """Returns the file's lines, or none if it is gone. Raises ValueError if it is unfit."""
        with suppress(FileNotFoundError), open(f"{self.path}/{name}", "rb", buffering=0) as file:
            size = os.fstat(file.fileno()).st_size
            data = file.readall() if size <= _FILE_BYTES_MAX else b""
            if not data or data.count(b"\n") > _FILE_LINES_MAX:
                raise ValueError("the file is empty or too large (limits: 64 MiB, 10,000 lines)")
            return data.removeprefix(_BYTE_ORDER_MARK) + b"\n"
        return b""

    def delete(self, name: str) -> None:
        with suppress(FileNotFoundError):
            os.unlink(f"{self.path}/{name}")

    def refuse(self, name: str, reasons: list[str], lines: bytes | None = None) -> None:
        """Keeps these lines in refused/, or else the whole file."""
        text = "\n".join(reasons) + "\n"
        os.makedirs(f"{self.path}/refused", 0o700, exist_ok=True)
        self._append_once(f"refused/{name}.txt", text.encode(errors="replace"))

        target = f"{self.path}/refused/{name}"
        if lines is None:
            os.replace(f"{self.path}/{name}", target)
        else:
            self._append_once(f"refused/{name}", lines)
        self.sync("refused")
        log(logging.ERROR, f"undeliverable spooled jobs were moved to {target}: {reasons[0]}")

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
        file = self._lock_file
        self._lock_file = None
        if file is not None:
            os.close(file)
