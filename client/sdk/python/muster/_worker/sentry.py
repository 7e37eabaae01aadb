"""Gives each job its own copy of Sentry's scopes, which live in context variables."""
import sys
from contextvars import Context, copy_context
from typing import Any


def _find_scope_class() -> Any:
    """Sentry's class Scope if the application has loaded version 2 or later, or else None."""
    scope_class = getattr(sys.modules.get("sentry_sdk"), "Scope", None)
    return scope_class if hasattr(scope_class, "fork") else None


def _fork_scopes(source: Context, target: Context, only: object = None) -> None:
    scope_class = _find_scope_class()
    for variable, value in source.items():
        if isinstance(value, scope_class) and only in (None, value):
            target.run(variable.set, value.fork())


def new_job_context(at_start: Context) -> Context:
    """Returns a context with nothing but the scopes of the process's start, in a new trace."""
    context = Context()
    if scope_class := _find_scope_class():
        _fork_scopes(at_start, context)
        scope = context.run(scope_class.get_isolation_scope)
        scope.set_new_propagation_context()
        scope.clear_breadcrumbs()
    return context


def copy_context_with_span() -> Context:
    """Returns a copy of this context that keeps Sentry's span when a hook ends it."""
    context = copy_context()
    if scope_class := _find_scope_class():
        _fork_scopes(context, context, only=scope_class.get_current_scope())
    return context
