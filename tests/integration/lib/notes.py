"""Reads what the applications of Sidekiq, Celery and BullMQ write down as their jobs run."""
import json
import pathlib
from typing import Any

from lib.programs import wait_for


class Notes:
    """A mixin for a case whose application runs in `folder`."""

    notes_timeout = 90.0

    def notes(self, topic: str, folder: pathlib.Path | None = None) -> list[list[Any]]:
        """Returns what the application has noted on a topic."""
        lines = ((folder or self.folder) / "notes").read_bytes().split(b"\n")[:-1]
        return [note[1:] for note in map(json.loads, lines) if note[0] == topic]

    def await_notes(self, topic: str, count: int = 1) -> list[list[Any]]:
        wait_for(lambda: len(self.notes(topic)) >= count,
                 lambda: f"{count} notes on {topic}: {self.notes(topic)[-20:]}", self.notes_timeout)
        return self.notes(topic)
