"""Inserts jobs with muster.submit(), through whichever PostgreSQL driver the application uses."""
import re
import sys
from inspect import isawaitable, iscoroutinefunction
from itertools import groupby, islice
from typing import Any

from .._errors import InvalidError
from .._options import Duration, Options
from .._values import to_json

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
    if name == "at":
        return "(job->>'at')::timestamptz"
    cast = _CASTS.get(Options.__annotations__.get(name), "text")
    return f"(job->>'{name}')::{cast}"


def _statement_text(package: str, names: list[str]) -> str:
    arguments = ", ".join(f"{name} => {_argument(name)}" for name in names)
    placeholder = _PLACEHOLDERS.get(package, "%s")
    return (f"SELECT muster.submit({arguments}) "
            f"FROM jsonb_array_elements(({placeholder})::text::jsonb) job")


def _build_statements(package: str, jobs: list[dict[str, Any]]) -> list[tuple[Any, Any]]:
    """Jobs that set the same options share a statement, whose only parameter is their JSON."""
    statements: list[tuple[Any, Any]] = []
    for (kind, names), alike in groupby(jobs, lambda job: (job["kind"], list(job))):
        text = _statement_text(package, names)
        while part := list(islice(alike, _JOBS_PER_STATEMENT)):
            data = to_json(part)
            if _NUL.search(data):
                raise InvalidError(f"{kind}: the job contains a NUL character, "
                                   "which PostgreSQL cannot store")
            if package == "sqlalchemy":
                statements.append((sys.modules[package].text(text), {"jobs": data}))
            else:
                statements.append((text, [data]))
    return statements


def _key_from_row(row: Any) -> str:
    if isinstance(row, str):
        return row
    if isinstance(row, dict):
        return str(row["submit"])
    return str(row[0])


def _fetch_rows(database: Any, result: Any) -> Any:
    """A cursor has the rows itself, while a connection or a session returns an object with them."""
    return (database if hasattr(database, "fetchall") else result).fetchall()


async def _resolve(value: Any) -> Any:
    return await value if isawaitable(value) else value


def insert_jobs(database: Any, jobs: list[dict[str, Any]]) -> list[str]:
    if iscoroutinefunction(database.execute):
        raise TypeError(f"this {type(database).__name__} is async; "
                        "use `await asubmit_sql()` instead")
    package = _package_of(database)
    rows = []
    for statement in _build_statements(package, jobs):
        rows += _fetch_rows(database, database.execute(*statement))
    return [*map(_key_from_row, rows)]


async def ainsert_jobs(database: Any, jobs: list[dict[str, Any]]) -> list[str]:
    package = _package_of(database)
    rows = []
    for text, values in _build_statements(package, jobs):
        if package == "asyncpg":
            rows += await database.fetch(text, *values)
        else:
            result = await _resolve(database.execute(text, values))
            rows += await _resolve(_fetch_rows(database, result))
    return [*map(_key_from_row, rows)]
