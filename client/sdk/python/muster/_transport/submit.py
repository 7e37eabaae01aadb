"""Gives each new job its idempotency key, and hands it to the spool or the outbox."""
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from typing import Any

from .._config import config
from .._options import SpoolMode
from .outbox import Entry, Patience, get_outbox
from .spool import get_spool


class NewJob:
    """A job on its way to a backend. `fields` is its JSON form in muster's API."""

    spool_key: str | None = None  # replaces a generated key if the job may be spooled
    spooled_meta: str | None = None  # replaces the meta if the job is spooled

    def __init__(self, fields: dict[str, Any], spool: SpoolMode) -> None:
        self.fields = fields
        self.spool = spool


def send_or_spool(jobs: list[NewJob], block: bool) -> tuple[list[Entry], Iterable[Future[None]]]:
    """Returns the entries, and the futures to wait for in turn until all have an outcome."""
    in_worker = config.is_worker  # none of its threads spools or fails fast
    spool = None if in_worker else get_spool()
    outbox = get_outbox()
    entries = [_to_entry(job, outbox.keys, spool is not None) for job in jobs]
    if spool:
        return entries, spool.submit(entries, block)

    patience: Patience = "timeout" if in_worker else "fail_fast"
    return entries, [outbox.send(entries, patience, block=block)]


def _to_entry(job: NewJob, generated_keys: Iterator[str], has_spool: bool) -> Entry:
    own_key = job.fields.get("idempotency_key")
    if not (has_spool and job.spool):
        return Entry(job.fields, own_key or next(generated_keys))

    entry = Entry(job.fields, own_key or job.spool_key or next(generated_keys), job.spool)
    entry.spooled_meta = job.spooled_meta
    return entry
