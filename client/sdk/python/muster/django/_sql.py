"""With MUSTER_SQL_DATABASE, submits go through muster.submit() on Django's own connection."""
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, connections

from .._backend import current_backend
from .._client import Submission, Submitted, WithoutId, jobs_within_submit_hooks
from .._config import config
from .._errors import InvalidError
from .._option_rules import find_option_fault
from .._transport.sql import insert_jobs

_NOT_SET_UP = "3F000", "42883", "42501"  # SQLSTATE: no schema, no such function, no right


def wants_sql(submission: Submission[Any]) -> bool:
    """Whether the setting applies. It does not in a TestCase, which never commits."""
    if not config.integration.sql_database or submission.options.get("sql") is False:
        return False
    return not any(block._from_testcase for one in connections.all(initialized_only=True)
                   for block in one.atomic_blocks)


def _needs_broker(options: dict[str, Any]) -> bool:
    """A batch may end when a handler returns, so the broker must have its members by then."""
    return config.is_worker and ("batch" in options or "after" in options)


def try_insert(submissions: list[Submission[Any]], transactions: list[Any]) -> list[Submitted[Any]]:
    """Inserts the jobs, unless one cannot go this way, or all must wait for another database."""
    if not current_backend().supports_sql:
        return []
    if any(not wants_sql(one) or _needs_broker(one.options) for one in submissions):
        return []
    alias = config.integration.sql_database
    if alias not in connections or connections[alias].vendor != "postgresql":
        raise ImproperlyConfigured("MUSTER_SQL_DATABASE must be the DATABASES alias of the "
                                   f"PostgreSQL database that stores muster's jobs, got {alias!r}")
    if transactions and connections[alias].get_autocommit():
        return []
    with jobs_within_submit_hooks(submissions) as jobs, connections[alias].cursor() as cursor:
        if any(map(_needs_broker, jobs)):  # a hook has set the batch
            return []
        for job in jobs:  # an error in SQL would abort the transaction
            if fault := find_option_fault(job):
                raise InvalidError(f"{job['kind']}: {fault}")
        try:
            return [WithoutId(key, spooled=False) for key in insert_jobs(cursor, jobs)]
        except DatabaseError as error:
            report = getattr(error.__cause__, "diag", None)
            if not report or report.sqlstate not in _NOT_SET_UP:
                raise
            raise ImproperlyConfigured(
                f"cannot submit to MUSTER_SQL_DATABASE {alias!r}: {report.message_primary}; "
                "run `musterd --migrate` on that database, "
                "and give your database role access with `GRANT USAGE ON SCHEMA muster`"
            ) from error
