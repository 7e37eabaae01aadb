"""Submits inside the application's PostgreSQL transaction, with muster.submit()."""
from typing import Any

from ._backend import current_backend
from ._client import Submission, jobs_within_submit_hooks, submit_now
from ._transport.sql import ainsert_jobs, insert_jobs


def submit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """Submits with a cursor of psycopg or Django, or a session or connection of SQLAlchemy.

    The jobs exist if its transaction commits. They have no IDs before that, so this returns their
    idempotency keys.
    """
    if not current_backend().supports_sql:
        return [each.options.get("idempotency_key", sent.id)
                for each, sent in zip(submissions, submit_now([*submissions]))]
    with jobs_within_submit_hooks([*submissions]) as jobs:
        return insert_jobs(cursor, jobs)


async def asubmit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """As submit_sql(), with the async classes of psycopg and SQLAlchemy, or with asyncpg."""
    if not current_backend().supports_sql:
        return submit_sql(cursor, *submissions)
    with jobs_within_submit_hooks([*submissions]) as jobs:
        return await ainsert_jobs(cursor, jobs)
