"""The backend for Django's tests that enter no fake."""
from typing import Any

from .backend import FakeBackend
from .broker import FakeBroker
from .job import FakeJob


class _SinkBroker(FakeBroker):
    """All tests share it, so it drops the options by which a job could affect a later one."""

    def store_one(self, id: str, kind: str, args: Any, **options: Any) -> FakeJob:
        own = options.keys() - {"idempotency_key", "unique_key", "ordered", "after"}
        return super().store_one(id, kind, args, **{name: options[name] for name in own})


sink = FakeBackend(_SinkBroker())
