"""A pass over the spool: sends its lines in bulk and in order, and deletes what muster has."""
import io
from collections.abc import Iterator
from contextlib import contextmanager

from .._http import HELD_CODES, REFUSED_CODES, Call, Failure
from .._outbox import BYTES_MAX, LINES_MAX, Answer, send_lines
from .folder import Folder
from .line import Line


class _File:
    def __init__(self, name: str) -> None:
        self.name, self.size = name, 0
        self.held, self.refused = bytearray(), bytearray()
        self.reasons: list[str] = []

    def refuse(self, text: bytes, error: Exception) -> None:
        self.refused += text
        self.reasons.append(f"{getattr(error, 'code', 'invalid')}: {error}")


def _ends_pass(failure: Failure) -> bool:
    """Whether other lines would fail in the same way, as with a wrong token (401) or Host (421)."""
    return failure.status in (401, 421) or (
        failure.code not in REFUSED_CODES | HELD_CODES and failure.proxy_status != 413)


def _send(bodies: list[bytes], call: Call) -> list[Answer]:
    answers = send_lines(call, bodies, bulk=True, temporary_key=False)
    if isinstance(last := answers[-1], Failure):
        if len(bodies) > 1 and (last.status in (400, 413) or last.proxy_status == 413):
            return [_send([body], Call())[0] for body in bodies]  # one line may be to blame
        if _ends_pass(last) and call.fail_over():
            return _send(bodies, call)
    return answers


class Pass:
    def __init__(self, folder: Folder) -> None:
        self._folder, self._is_complete = folder, True
        self._held_tags: set[str] = set()
        self._begin_request()

    def _begin_request(self) -> None:
        self._lines: list[tuple[_File, Line]] = []
        self._tags: set[str] = set()
        self._bytes = 0  # also of unsent lines, which are in memory until the flush
        self._read_files: list[_File] = []  # those that wait only for this request

    def deliver(self, newest: str) -> bool:
        """Returns False if lines are held, and raises a failure that concerns all lines."""
        if not newest:
            return True
        # A listing can miss a file and see a later one, so `newest` is from an earlier listing.
        for name in filter(self._folder.owns, sorted(self._folder.names())):
            if name <= newest and (data := self._read_or_refuse(name)):
                file = _File(name)
                for text in filter(bytes.strip, io.BytesIO(data)):
                    self._add_line(file, text)
                self._read_files.append(file)
        self._flush()
        return self._is_complete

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
            self._is_complete = False
            self._folder.report(f"jobs wait in {self._folder.path}", error)

    def _add_line(self, file: _File, text: bytes) -> None:
        if len(self._lines) == LINES_MAX or self._bytes + len(text) > BYTES_MAX:
            self._flush()
        try:
            line = Line(file.name, text)
        except Exception as error:  # no damaged line may end the pass
            file.refuse(text, error)
        else:
            if line.follows and line.tags & self._tags:
                self._flush()
            if line.follows and line.tags & self._held_tags:
                self._hold(file, line)
            else:
                self._lines.append((file, line))
                self._tags |= line.tags
        self._bytes += len(text)
        file.size += len(text)

    def _hold(self, file: _File, line: Line) -> None:
        file.held += line.text
        self._held_tags |= line.tags
        self._is_complete = False

    def _flush(self) -> None:
        answers = _send([line.body for _, line in self._lines], Call()) if self._lines else []
        for (file, line), answer in zip(self._lines, answers):
            if isinstance(answer, Failure):
                self._refuse_or_hold(file, line, answer)
        for file in self._read_files:
            with self._hold_on_file_error():
                self._finish(file)
        self._begin_request()

    def _finish(self, file: _File) -> None:
        if file.refused:
            with self._hold_on_file_error():
                self._folder.refuse(file.name, file.reasons, file.refused)
                file.refused.clear()
        if not (left := file.refused + file.held):
            self._folder.delete(file.name)
        elif len(left) < file.size:
            self._folder.write(file.name, left, sync=True)

    def _refuse_or_hold(self, file: _File, line: Line, failure: Failure) -> None:
        if _ends_pass(failure):
            raise failure
        if failure.code in REFUSED_CODES:
            file.refuse(line.text, failure)
        else:
            self._hold(file, line)
            self._folder.report(f"jobs wait in {self._folder.path}: {failure.code}", failure)
