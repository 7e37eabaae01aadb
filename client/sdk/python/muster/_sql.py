"""Submits inside the application's PostgreSQL transaction, with muster.submit()."""
import re
from typing import Any

from ._client import Submission, jobs_within_submit_hooks, submit_now
from ._config import config
from ._errors import InvalidError
from ._values import to_json

_NUL = re.compile(r"(?<!\\)(\\\\)*\\u0000")


def _build_statement(job: dict[str, Any]) -> tuple[str, list[str]]:
    """Builds the call of muster.submit().

    Its values are untyped text, which every driver passes on in the same way.
    """
    if _NUL.search(to_json(job)):
        raise InvalidError(f"{job['kind']}: the job has a NUL, which PostgreSQL cannot store")
    values = [job.pop("kind"), to_json(job.pop("args"))]
    values += [f"{{{to_json(value)[1:-1]}}}" if name == "after" else str(value)
               for name, value in job.items()]
    return f"SELECT muster.submit(%s, %s{''.join(f', {name} => %s' for name in job)})", values


def _key_from_row(row: Any) -> str:
    return str(row["submit"] if isinstance(row, dict) else row[0])


def submit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """Submits with a cursor of psycopg or Django: the jobs exist if its transaction commits.

    They have no IDs before that, so this returns their idempotency keys.
    """
    if config.fake:
        return [each.options.get("idempotency_key", sent.id)
                for each, sent in zip(submissions, submit_now([*submissions]))]
    keys = []
    with jobs_within_submit_hooks([*submissions]) as jobs:
        for statement in [*map(_build_statement, jobs)]:
            cursor.execute(*statement)
            keys.append(_key_from_row(cursor.fetchone()))
    return keys


async def asubmit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """As submit_sql(), with psycopg's AsyncCursor."""
    if config.fake:
        return submit_sql(cursor, *submissions)
    keys = []
    with jobs_within_submit_hooks([*submissions]) as jobs:
        for statement in [*map(_build_statement, jobs)]:
            await cursor.execute(*statement)
            keys.append(_key_from_row(await cursor.fetchone()))
    return keys
