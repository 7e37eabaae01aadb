"""The fake's schedules. They are stored for the test to inspect, and never fire."""
from collections.abc import Iterable
from typing import Any

from .._errors import MusterError


class FakeSchedules:
    def __init__(self) -> None:
        self.entries: dict[str, dict[str, Any]] = {}  # by name
        self._sources: dict[str, str] = {}  # the source of each schedule

    def put(self, name: str, entry: dict[str, Any]) -> None:
        self._update("app", {name: entry})

    def delete(self, name: str) -> bool:
        if name not in self.entries:
            return False
        self._update("app", {}, deleted=[name])
        return True

    def sync(self, source: str, entries: dict[str, Any], allow_empty: bool) -> list[str]:
        rest = [name for name, of in self._sources.items() if of == source and name not in entries]
        if rest and not entries and not allow_empty:
            raise MusterError("syncing an empty set would delete all schedules from source "
                              f"{source}; pass allow_empty=True to confirm")
        self._update(source, entries, rest)
        return rest

    def _update(self, source: str, entries: dict[str, Any], deleted: Iterable[str] = ()) -> None:
        for name in {*entries, *deleted}:
            if (owner := self._sources.get(name, source)) != source:
                raise MusterError(f"schedule {name} belongs to another source ({owner})", "owned")
        self.entries |= entries
        self._sources |= dict.fromkeys(entries, source)
        for name in deleted:
            del self.entries[name], self._sources[name]
