"""Reads annotations, which may name what the application imports only under TYPE_CHECKING."""
import functools
import inspect
import sys
from contextlib import suppress
from typing import Any, get_type_hints

if sys.version_info >= (3, 14):  # its annotations are lazy, and may name what is not defined
    from annotationlib import Format
    signature_of = functools.partial(inspect.signature, annotation_format=Format.FORWARDREF)
    _type_hints = functools.partial(get_type_hints, format=Format.FORWARDREF)
else:
    signature_of, _type_hints = inspect.signature, get_type_hints


@functools.lru_cache(maxsize=4096)
def hints_of(annotated: Any) -> dict[str, Any]:
    """Returns the annotations. A name that only the type checker knows counts as Any."""
    unknown: dict[str, Any] = {}
    while True:
        try:
            return _type_hints(annotated, localns=unknown or None)
        except (NameError, AttributeError, TypeError) as error:
            name = getattr(error, "name", None)
            if not isinstance(error, NameError) or not name or name in unknown:
                return {}
            unknown[name] = Any


def return_hint_of(work: Any) -> Any:
    function = work.func if isinstance(work, functools.partial) else work
    with suppress(NameError):  # hints_of() can handle that, but is slower
        if not hasattr(function, "__annotations__"):  # Python 3.14's wraps() does not copy them
            function = inspect.unwrap(function)
        if "return" not in getattr(function, "__annotations__", ()):
            return Any
    return hints_of.__wrapped__(function).get("return", Any)  # the cache would keep closures


def aliased_type(hint: Any) -> Any:
    """Returns the type behind a `type` statement, or None for any other hint."""
    try:
        return getattr(hint, "__value__", None)
    except NameError:
        return Any
