"""A pass over the spool: sends its lines in bulk and in order, and deletes what muster has."""
import io
import json
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ._errors import InvalidError, MusterError
from ._http import Call, Failure
from ._options import to_milliseconds
from ._outbox import BATCH_CODES, BYTES_MAX, LINES_MAX, send_lines
from ._spool_folder import Folder, age_of

_REFUSED_CODES = "invalid", "too_big", "key_conflict", *BATCH_CODES
_HELD_CODES = ("queue_full", "parked_full", "too_many_lanes", "shard_away", "denied",
               "unknown_field", "version")
_LONG_LINE = 1 << 16  # only the bulk route is sure to read such a line before it refuses it
_COLON = re.compile(r"\s*:\s*")
_decode_at = json.JSONDecoder().raw_decode


@dataclass
class Held:
    """The files that wait for a retry, and the tags that their lines provide."""

    names: set[str] = field(default_factory=set)
    tags: set[str] = field(default_factory=set)


@dataclass
class _File:
    name: str
    is_changed: bool = False
    held: dict[int, bytes] = field(default_factory=dict)  # by line number
    refused: bytearray = field(default_factory=bytearray)
    reasons: list[str] = field(default_factory=list)

    def refuse(self, number: int, text: bytes, error: Exception) -> None:
        self.is_changed = True
        self.refused += text
        if len(self.reasons) < LINES_MAX:
            self.reasons.append(f"line {number}: {getattr(error, 'code', 'invalid')}: {error}")


class _Line:
    def __init__(self, file: _File, number: int, text: bytes) -> None:
        self.file, self.number, self.text = file, number, text
        job = _parse_job(text)
        self.needs, self.provides = _needed_tags(job), _provided_tags(job)
        self.body = _shorten_times(text.strip(), job, round(age_of(file.name) * 1000))


def _parse_job(text: bytes) -> dict[str, Any]:
    with suppress(ValueError):
        job = json.loads(text.decode())
        if isinstance(job, dict) and job.get("kind") and job.get("idempotency_key"):
            return job
    raise InvalidError("it is not a JSON object in UTF-8 with kind and idempotency_key")


def _tags(prefix: str, keys: object) -> set[str]:
    return {f"{prefix}:{key}" for key in (keys if isinstance(keys, list) else [keys]) if key}


def _ordered_group(job: dict[str, Any]) -> object:
    return job.get("ordered") and (job.get("group_key") or job.get("unique_key"))


def _needed_tags(job: dict[str, Any]) -> set[str]:
    """A job must follow the earlier jobs that provide one of these."""
    return (_tags("group", _ordered_group(job))
            | _tags("unique", job.get("debounce") and job.get("unique_key"))
            | _tags("batch", job.get("after")))


def _provided_tags(job: dict[str, Any]) -> set[str]:
    return (_tags("group", _ordered_group(job))
            | _tags("unique", job.get("unique_key")) | _tags("batch", job.get("batch")))


def _shorten_times(line: bytes, job: dict[str, Any], age_ms: int) -> bytes:
    for name in job.keys() & {"delay", "expires_in"}:
        with suppress(ValueError):  # muster judges other spellings
            given = to_milliseconds(job[name], name)
            if name == "expires_in" and given <= age_ms:
                raise MusterError("the job has expired in the spool", "expired")
            if given:  # 1 ms remains, so that no default delay applies
                line = _replace_value(line.decode(), name, f"{max(1, given - age_ms)}ms").encode()
    return line


def _replace_value(text: str, name: str, value: str) -> str:
    """Changes one member of a JSON object. The others keep their bytes."""
    key, start, end = None, 0, 0
    while key != name:
        key, end = _decode_at(text, text.index('"', end))
        start = next(_COLON.finditer(text, end)).end()
        _, end = _decode_at(text, start)
    return f'{text[:start]}"{value}"{text[end:]}'


def _concerns_only_its_line(failure: Failure) -> bool:
    return failure.proxy_status == 413 or (
        failure.code in _REFUSED_CODES + _HELD_CODES and failure.status not in (401, 421))


def _send_to_any_url(bodies: list[bytes]) -> list[dict[str, Any] | Failure]:
    call, bulk = Call(), len(bodies) > 1 or len(bodies[0]) > _LONG_LINE
    while True:
        answers = send_lines(call, bodies, bulk=bulk, temporary_key=False)
        last = answers[-1]
        if isinstance(last, dict) or _concerns_only_its_line(last) or not call.fail_over():
            return answers


class Pass:
    """`undeletable` has the files that are delivered, but still there."""

    def __init__(self, folder: Folder, held: Held, undeletable: set[str], probe: bool) -> None:
        self._folder, self._held, self._undeletable = folder, held, undeletable
        self._lines_max = 1 if probe else LINES_MAX
        self._begin_request()

    def _begin_request(self) -> None:
        self._lines: list[_Line] = []
        self._tags: set[str] = set()
        self._bytes = 0
        self._read_files: list[_File] = []  # those that wait only for this request

    def deliver(self, names: Iterable[str]) -> None:
        """Raises the first failure that concerns more than its line."""
        for name in filter(self._folder.has, names):
            file = _File(name)
            for number, text in enumerate(io.BytesIO(self._read(file)), 1):
                if not text.isspace():
                    self._add_line(file, number, text.removesuffix(b"\n") + b"\n")
            self._read_files.append(file)
            if len(self._read_files) >= LINES_MAX:
                self._flush()
        self._flush()

    def _read(self, file: _File) -> bytes:
        try:
            return b"" if file.name in self._undeletable else self._folder.read(file.name)
        except FileNotFoundError:
            return b""
        except (ValueError, PermissionError) as error:
            file.reasons.append(str(error))
            return b""

    def _add_line(self, file: _File, number: int, text: bytes) -> None:
        if len(self._lines) >= self._lines_max or self._bytes + len(text) > BYTES_MAX:
            self._flush()
        try:
            line = _Line(file, number, text)
        except Exception as error:  # no damaged line may end the pass
            file.refuse(number, text, error)
        else:
            if line.needs & self._tags:
                self._flush()
            if line.needs & self._held.tags:
                self._hold(line)
            else:
                self._lines.append(line)
                self._tags |= line.provides
        self._bytes += len(text)  # also of unsent lines, which are in memory until the flush

    def _hold(self, line: _Line) -> None:
        line.file.held[line.number] = line.text
        self._held.tags |= line.provides

    def _flush(self) -> None:
        if self._lines:
            self._send(self._lines)
            self._lines_max = LINES_MAX
        for file in self._read_files:
            try:
                self._settle(file)
            except OSError as error:
                self._held.names.add(file.name)
                self._folder.report("cannot delete or change its files", error)
        self._begin_request()

    def _send(self, lines: list[_Line]) -> None:
        answers = _send_to_any_url([line.body for line in lines])
        first, half = answers[0], len(lines) // 2
        if half and isinstance(first, Failure) and (first.status == 400
                                                    or 413 in (first.status, first.proxy_status)):
            self._send(lines[:half])  # the request was refused, perhaps for only one line
            self._send(lines[half:])
        else:
            for line, answer in zip(lines, answers):
                self._record(line, answer)

    def _record(self, line: _Line, answer: dict[str, Any] | Failure) -> None:
        if isinstance(answer, dict):
            line.file.is_changed = True
        elif not _concerns_only_its_line(answer):
            raise answer
        elif answer.code in _REFUSED_CODES:
            line.file.refuse(line.number, line.text, answer)
        else:
            self._hold(line)
            self._folder.report(f"keeps jobs that muster does not take yet ({answer.code})", answer)

    def _settle(self, file: _File) -> None:
        if file.reasons:
            self._folder.refuse(file.name, file.reasons, file.refused or None)
        if file.held:
            self._held.names.add(file.name)
            if file.is_changed:
                self._folder.write(file.name, b"".join(file.held[n] for n in sorted(file.held)))
        else:
            self._undeletable.add(file.name)
            self._folder.delete(file.name)
            self._undeletable.remove(file.name)
