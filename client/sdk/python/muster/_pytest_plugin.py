"""The fixture that pytest finds wherever the library is installed."""
from collections.abc import Iterator

import pytest

from .testing.fake import Fake


@pytest.fixture
def muster_jobs() -> Iterator[Fake]:
    """Keeps the jobs that a test submits in memory."""
    with Fake() as fake:
        yield fake
