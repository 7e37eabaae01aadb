"""Submits inside the application's PostgreSQL transaction, with muster.submit()."""
import re
import sys
from inspect import isawaitable, iscoroutinefunction
from itertools import groupby, islice
from typing import Any

from ._client import Submission, jobs_within_submit_hooks, submit_now
from ._config import config
from ._errors import InvalidError
from ._options import Duration, Options
from ._values import to_json

_NUL = re.compile(r"(?<!\\)(\\\\)*\\u0000")
_CASTS = {int | None: "int4", bool | None: "boolean", Duration: "interval"}
_PLACEHOLDERS = {"sqlalchemy": ":jobs", "asyncpg": "$1"}  # by package; a cursor has %s
_JOBS_PER_STATEMENT = 1000


def _package_of(database: Any) -> str:
    """Recognizes SQLAlchemy's and asyncpg's classes and their subclasses, without an import."""
    packages = (base.__module__.partition(".")[0] for base in database.__class__.__mro__)
    return next((name for name in packages if name in _PLACEHOLDERS), "")


def _argument(name: str) -> str:
    if name == "args":
        return "job->'args'"
    if name == "after":
        return "ARRAY(SELECT jsonb_array_elements_text(job->'after'))"
    cast = "timestamptz" if name == "at" else _CASTS.get(Options.__annotations__.get(name), "text")
    return f"(job->>'{name}')::{cast}"


def _build_statements(package: str, jobs: list[dict[str, Any]]) -> list[tuple[Any, Any]]:
    """Jobs that set the same options share a statement, whose only parameter is their JSON."""
    statements: list[tuple[Any, Any]] = []
    for (kind, *names), alike in groupby(jobs, lambda job: (job["kind"], *job)):
        text = (f"SELECT muster.submit({', '.join(f'{one} => {_argument(one)}' for one in names)}) "
                f"FROM jsonb_array_elements(({_PLACEHOLDERS.get(package, '%s')})::text::jsonb) job")
        while part := [*islice(alike, _JOBS_PER_STATEMENT)]:
            if _NUL.search(data := to_json(part)):
                raise InvalidError(f"{kind}: the job has a NUL, which PostgreSQL cannot store")
            statements.append((sys.modules[package].text(text), {"jobs": data})
                              if package == "sqlalchemy" else (text, [data]))
    return statements


def _key_from_row(row: Any) -> str:
    return row if isinstance(row, str) else str(row["submit" if isinstance(row, dict) else 0])


def _fetch_rows(database: Any, result: Any) -> Any:
    """A cursor has the rows itself, while a connection or a session returns an object with them."""
    return (database if hasattr(database, "fetchall") else result).fetchall()


async def _resolve(value: Any) -> Any:
    return await value if isawaitable(value) else value


def insert_jobs(database: Any, jobs: list[dict[str, Any]]) -> list[str]:
    if iscoroutinefunction(database.execute):
        raise TypeError(f"this {type(database).__name__} is async; use await asubmit_sql()")
    package, rows = _package_of(database), []
    for statement in _build_statements(package, jobs):
        rows += _fetch_rows(database, database.execute(*statement))
    return [*map(_key_from_row, rows)]


def submit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """Submits with a cursor of psycopg or Django, or a session or connection of SQLAlchemy.

    The jobs exist if its transaction commits. They have no IDs before that, so this returns their
    idempotency keys.
    """
    if config.fake:
        return [each.options.get("idempotency_key", sent.id)
                for each, sent in zip(submissions, submit_now([*submissions]))]
    with jobs_within_submit_hooks([*submissions]) as jobs:
        return insert_jobs(cursor, jobs)


async def asubmit_sql(cursor: Any, *submissions: Submission[Any]) -> list[str]:
    """As submit_sql(), with the async classes of psycopg and SQLAlchemy, or with asyncpg."""
    if config.fake:
        return submit_sql(cursor, *submissions)
    package, rows = _package_of(cursor), []
    with jobs_within_submit_hooks([*submissions]) as jobs:
        for text, values in _build_statements(package, jobs):
            if package == "asyncpg":
                rows += await cursor.fetch(text, *values)
            else:
                result = await _resolve(cursor.execute(text, values))
                rows += await _resolve(_fetch_rows(cursor, result))
    return [*map(_key_from_row, rows)]
