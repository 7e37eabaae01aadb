"""A fake for unit tests: jobs stay in memory, and run when the test says so."""
from .fake import Fake
from .job import FakeJob

__all__ = ["Fake", "FakeJob"]
