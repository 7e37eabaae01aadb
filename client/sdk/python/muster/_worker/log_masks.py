"""Applies the filters and formatters of the application's log handlers to what muster stores.

Applications mask secrets there, and a job's log has other readers than their own.
"""
import copy
import json
import logging
import re
import threading
from collections.abc import Hashable, Iterator
from logging.handlers import MemoryHandler, QueueHandler, QueueListener
from typing import Any
from weakref import WeakKeyDictionary

# A handler that writes records, preceded by those that only pass them on to it.
_Route = tuple[logging.Handler, ...]

_FRAMEWORKS = "logging", "celery", "django", "muster"  # their filters and formatters mask nothing
_COLOUR = re.compile(r"\x1b\[[\d;]*m")
_MARK, _GAP = "~muster~", " \n"  # a pattern for a word or for a line ends at the gap

_filter = logging.Filterer.filter
_verdicts = WeakKeyDictionary[logging.LogRecord, dict[int, Any]]()  # by the handler's id()
_failure_loggers: set[str] = set()


class CopyingHandler(logging.Handler):
    """The base of the handlers that write to a job's log."""

    def format_as_application(self, record: logging.LogRecord) -> str | None:
        """Returns the record as one of its logger's handlers writes it, or None if all drop it."""
        routes = _choose_routes(record)
        if not routes:
            return self.format(self.prepare(record))
        try:
            for route in routes:
                if passed := self._pass_along(route, record):
                    return _COLOUR.sub("", route[-1].format(passed))
        except Exception as error:
            return _describe_omission(error)
        return None

    def prepare(self, record: logging.LogRecord) -> logging.LogRecord:
        """Returns a copy of the record, which filters and formatters may change."""
        return copy.copy(record)

    def _pass_along(self, route: _Route, original: logging.LogRecord) -> logging.LogRecord | None:
        record = self.prepare(original)
        for handler in route:
            verdict = _verdicts.get(original, {}).get(id(handler))
            if verdict is None:
                verdict = handler.filter(record)
            if not verdict:
                return None
            if isinstance(verdict, logging.LogRecord) and verdict is not record:  # Python 3.12
                record = self.prepare(verdict)
            if isinstance(handler, QueueHandler) and handler is not route[-1]:
                record = handler.prepare(record)
        return record


class DefaultConsole(logging.StreamHandler):  # type: ignore[type-arg]
    """The handler that a worker gives the root logger if the application has not."""

    def filter(self, record: logging.LogRecord) -> Any:
        """Leaves a record to the application's own handlers if they may mask it."""
        return not any(_may_mask(route) for route in _routes_of_logger(record.name)
                       if route[0] is not self) and super().filter(record)

    def format(self, record: logging.LogRecord) -> str:
        """Masks the line like a failure, since the application has no masks for its logger."""
        text = super().format(record)
        return text if _MARK in text else mask_failure(text)


def observe_filters() -> None:
    """Notes what handlers' filters decide. Asked twice, one that counts would drop other lines."""
    logging.Handler.filter = _filter_and_note  # type: ignore[assignment]


def _filter_and_note(handler: logging.Handler, record: logging.LogRecord) -> Any:
    verdict: Any = _filter(handler, record)
    if handler.filters and isinstance(record, Hashable):
        # An entry that referred to its own record would never be freed.
        noted = True if verdict is record else verdict
        _verdicts.setdefault(record, {}).setdefault(id(handler), noted)
    return verdict


def _choose_routes(record: logging.LogRecord) -> list[_Route]:
    """Returns the routes that may format the record, first those that may mask it."""
    routes = list(_routes_of_logger(record.name))
    masking = set(filter(_may_mask, routes))
    if masking:
        routes = [route for route in routes
                  if route in masking or not isinstance(route[0], DefaultConsole)]
    # A job's log is as verbose as the logger, even if no handler is.
    level = max(record.levelno or 0, min(map(_level_of, routes), default=0))
    return sorted((route for route in routes if _level_of(route) <= level),
                  key=lambda route: (route not in masking, _level_of(route)))


def _level_of(route: _Route) -> int:
    return max(handler.level for handler in route)


def _may_mask(route: _Route) -> bool:
    parts = (part for handler in route
             for part in (handler.formatter, type(handler).format, *handler.filters) if part)
    return any(str(getattr(part, "__module__", "")).partition(".")[0] not in _FRAMEWORKS
               for part in parts)


def _routes_of_logger(name: str) -> Iterator[_Route]:
    """Does without getLogger(), which takes a global lock and would create the logger."""
    loggers = logging.root.manager.loggerDict
    while name and not isinstance(loggers.get(name), logging.Logger):
        name = name.rpartition(".")[0]
    logger: Any = loggers[name] if name else logging.root
    while logger:
        for handler in logger.handlers:
            yield from _routes_of_handler(handler)
        logger = logger.propagate and logger.parent


def _routes_of_handler(handler: logging.Handler) -> list[_Route]:
    if isinstance(handler, (CopyingHandler, logging.NullHandler)):
        return []
    onward = [(handler, *route) for target in _targets_of(handler)
              for route in _routes_of_handler(target)]
    return onward or [(handler,)]


def _targets_of(handler: logging.Handler) -> tuple[logging.Handler, ...]:
    if isinstance(handler, MemoryHandler) and handler.target:
        return (handler.target,)
    if not isinstance(handler, QueueHandler):
        return ()
    if listener := getattr(handler, "listener", None):  # only dictConfig() sets this
        return tuple(listener.handlers)
    for thread in threading.enumerate():
        owner = getattr(getattr(thread, "_target", None), "__self__", None)
        if isinstance(owner, QueueListener) and owner.queue is handler.queue:
            return owner.handlers
    return ()


def _describe_omission(error: Exception) -> str:
    """The error's message might quote the secret."""
    return f"[not stored: a log filter or formatter raised {type(error).__name__}]"


# ---- failures ----

def mask_failures_like(*logger_names: str) -> None:
    """From now on, mask_failure() uses the filters and handlers of these loggers."""
    _failure_loggers.update(logger_names)


def mask_failure(text: str) -> str:
    """Masks an error's message or traceback, without adding a formatter's time, level or JSON."""
    routes = {route: None for name in sorted(_failure_loggers) for route in _routes_of_logger(name)}
    try:
        for logger in _loggers_with_filters():
            text = _extract(_filtered_record(logger, text).getMessage(), default=text)
        for route in filter(_may_mask, routes):
            for handler in route:
                text = _mask_with(handler, text)
    except Exception as error:
        return _describe_omission(error)
    return text


class _Fields(dict[str, Any]):
    """A format may name fields that the application's own records get from `extra`."""

    def __missing__(self, key: str) -> int:
        return 0


def _loggers_with_filters() -> list[logging.Logger]:
    loggers = logging.root, *map(logging.root.manager.loggerDict.get, sorted(_failure_loggers))
    return [logger for logger in loggers if isinstance(logger, logging.Logger) and logger.filters]


def _filtered_record(filterer: logging.Filterer, text: str) -> logging.LogRecord:
    """A filter may change a failure, but not drop it."""
    record = logging.root.makeRecord("muster", logging.ERROR, "", 0, _enclose(text), (), None)
    record.__dict__ = _Fields(vars(record))
    verdict: Any = filterer.filter(record)
    return verdict if isinstance(verdict, logging.LogRecord) else record


def _mask_with(handler: logging.Handler, text: str) -> str:
    formatted = handler.format(_filtered_record(handler, text))
    text = _extract(formatted, default=formatted)
    if handler.formatter:  # some formatters mask only exceptions
        error = Exception(_enclose(text))
        text = _extract(str(handler.formatter.formatException((Exception, error, None))), text)
    return text


def _enclose(text: str) -> str:
    return f"{_MARK}{_GAP}{text}{_GAP}{_MARK}"


def _extract(formatted: str, default: str) -> str:
    parts = formatted.split(_MARK)
    if len(parts) < 3:
        return default
    text = parts[1]
    if "\n" not in text:  # the formatter escapes line breaks
        try:
            text = json.loads(f'"{text}"')
        except ValueError:
            text = text.replace("\\n", "\n")
    return text.removeprefix(_GAP).removesuffix(_GAP)
