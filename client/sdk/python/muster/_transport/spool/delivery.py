"""A pass over the spool: sends its lines in bulk and in order, and deletes what muster has."""
import io
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ..failure import Failure
from ..outbox import BYTES_MAX, LINES_MAX, Answer
from .blocked_lines import BlockedLines
from .folder import Folder
from .line import Line
from .sender import find_general_failure, send_spooled

_NAMED_FILES_MAX = 3  # in the log, for each error code
# Requests start small and double in size, so that a pass makes progress on a slow link.
_FIRST_REQUEST_BYTES = 64 << 10


class _File:
    def __init__(self, name: str) -> None:
        self.name = name
        self.size = 0
        self.held = bytearray()  # the lines that stay in the file
        self.held_by: Failure | None = None
        self.refused = bytearray()  # the lines that move to refused/
        self.reasons: list[str] = []

    def refuse(self, text: bytes, error: Exception) -> None:
        code = getattr(error, "code", "invalid")
        self.refused += text
        self.reasons.append(f"{code}: {error}")


class Pass:
    def __init__(self, folder: Folder, blocked: BlockedLines,
                 on_stored: Callable[[str], None]) -> None:
        """`on_stored` gets the name of the file for each job that muster did not have yet."""
        self._folder = folder
        self._blocked = blocked
        self._on_stored = on_stored

        self.has_held_lines = False
        self.is_worth_retrying = False  # a line is held for a reason that may clear up on its own
        self._failure: Failure | None = None
        self._held_files: Counter[str] = Counter()  # by error code
        self._held_tags: set[str] = set()
        self._bytes_max = _FIRST_REQUEST_BYTES
        self._begin_request()

    def _begin_request(self) -> None:
        self._lines: list[tuple[_File, Line]] = []
        self._tags: set[str] = set()
        self._bytes = 0  # also of unsent lines, which are in memory until the flush
        self._read_files: list[_File] = []  # those that wait only for this request

    def deliver(self, newest: str) -> None:
        """Raises a failure that concerns all lines, after it has deleted those that were stored."""
        self._blocked.forget_if_due()

        for name in sorted(self._folder.names()):
            if not self._folder.owns(name):
                continue
            # A listing can miss a file and see a later one, so `newest` is from an earlier listing.
            if self._failure or name > newest:
                break
            self._add_file(name)

        self._flush()
        if self._failure:
            raise self._failure

    def _add_file(self, name: str) -> None:
        data = self._read_or_refuse(name)
        if not data:
            return

        file = _File(name)
        for text in io.BytesIO(data):
            if text.strip():
                self._add_line(file, text)
        self._read_files.append(file)

    def _read_or_refuse(self, name: str) -> bytes:
        try:
            return self._folder.read(name)
        except (ValueError, PermissionError) as error:
            with self._hold_on_file_error():
                self._folder.refuse(name, [str(error)])
            return b""

    @contextmanager
    def _hold_on_file_error(self) -> Iterator[None]:
        """On a full disk, delivering the later files is what makes room."""
        try:
            yield
        except OSError as error:
            self.has_held_lines = True
            self._folder.report(f"cannot deliver spooled jobs in {self._folder.path}", error)

    def _add_line(self, file: _File, text: bytes) -> None:
        is_full = len(self._lines) == LINES_MAX or self._bytes + len(text) > self._bytes_max
        if is_full:
            self._flush()

        try:
            line = Line(file.name, text)
        except Exception as error:  # no damaged line may end the pass
            file.refuse(text, error)
        else:
            self._queue_or_hold(file, line)

        self._bytes += len(text)
        file.size += len(text)

    def _queue_or_hold(self, file: _File, line: Line) -> None:
        follows_unsent_line = line.awaited_tags & self._tags
        if follows_unsent_line:
            self._flush()

        refusal = self._blocked.failure_of(line.text)
        if refusal:
            file.held_by = refusal

        follows_held_line = line.awaited_tags & self._held_tags
        if refusal or self._failure or follows_held_line:
            self._hold(file, line)
        else:
            self._lines.append((file, line))
            self._tags |= line.tags

    def _hold(self, file: _File, line: Line) -> None:
        file.held += line.text
        self._held_tags |= line.tags
        self.has_held_lines = True

    def _flush(self) -> None:
        if self._lines:
            answers = send_spooled([line.body for _, line in self._lines])
            self._failure = find_general_failure(answers)
            self._bytes_max = min(2 * self._bytes_max, BYTES_MAX)
            for (file, line), answer in zip(self._lines, answers):
                self._record(file, line, answer)

        for file in self._read_files:
            with self._hold_on_file_error():
                self._finish(file)
        self._begin_request()

    def _record(self, file: _File, line: Line, answer: Answer) -> None:
        if not isinstance(answer, Failure):
            if not answer.get("duplicate"):
                self._on_stored(file.name)
        elif answer.is_refused:
            file.refuse(line.text, answer)
        else:
            self._hold(file, line)
            if answer.is_held:
                self._note_cause(file, line, answer)

    def _note_cause(self, file: _File, line: Line, failure: Failure) -> None:
        file.held_by = failure
        if failure.is_from_proxy:
            self._blocked.add(line.text, failure)
        elif failure.temporary:
            self.is_worth_retrying = True

    def _finish(self, file: _File) -> None:
        if file.held_by:
            self._report_held(file.name, file.held_by)
        if file.refused:
            with self._hold_on_file_error():
                self._folder.refuse(file.name, file.reasons, file.refused)
                file.refused.clear()

        left = file.refused + file.held
        if not left:
            self._folder.delete(file.name)
        elif len(left) < file.size:
            self._folder.write(file.name, left, sync=True)

    def _report_held(self, name: str, failure: Failure) -> None:
        self._held_files[failure.code] += 1
        count = self._held_files[failure.code]
        if count <= _NAMED_FILES_MAX:
            path = f"{self._folder.path}/{name}"
            self._folder.report(f"cannot deliver spooled jobs in {path}: {failure.code}", failure,
                                topic=f"{failure.code} {count}")
