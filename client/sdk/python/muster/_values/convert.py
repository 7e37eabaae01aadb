"""From Python's values to JSON, and back again by their annotations.

`where` names a value for errors, such as "image.resize: sizes[2].width".
"""
import json
import math
import re
from collections import abc
from contextlib import suppress
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin
from uuid import UUID

from .._errors import InvalidError
from .aliases import translate_keys
from .annotations import aliased_type, hints_of
from .models import (
    dump_model, dump_with_unset, field_values_of, input_paths, is_model, load_model, walk_fields,
)

_DEPTH_MAX = 31  # muster allows 32, and the line around the value is one of them
_SURROGATE = re.compile("[\ud800-\udfff]")
_AS_TEXT = UUID, Decimal, PurePath
_SEQUENCES = list, tuple, set, frozenset
_Writer = abc.Callable[[Any], Any]  # turns a model into JSON
# The second is for a union that needs all keys to tell its models apart.
_UNSET_WRITERS: list[_Writer] = [dump_with_unset, lambda model: dump_with_unset(model, False)]

to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), check_circular=False).encode


def dump(value: Any, where: str, depth: int = 0, write: _Writer = dump_model) -> Any:
    """Returns a copy that has only JSON's types."""
    if isinstance(value, Enum):
        return dump(value.value, where, depth)
    if isinstance(value, str) and not value.isascii() and _SURROGATE.search(value):
        raise InvalidError(f"{where} contains a lone surrogate, which cannot be encoded as UTF-8")
    if isinstance(value, int) and not -2**63 <= value < 2**64:
        raise InvalidError(f"{where} does not fit in 64 bits; use a string")
    if isinstance(value, float) and not math.isfinite(value):
        raise InvalidError(f"{where} is {value}, which is not JSON serializable")
    if value is None or isinstance(value, (str, int, float)):
        return value
    if isinstance(value, (date, time, *_AS_TEXT)):
        return dump(value.isoformat() if isinstance(value, (date, time)) else str(value), where)
    if depth >= _DEPTH_MAX:
        raise InvalidError(f"{where} contains a circular reference "
                           f"or is nested more than {_DEPTH_MAX} levels deep")
    if isinstance(value, _SEQUENCES):
        items = [dump(item, f"{where}[{i}]", depth + 1, write) for i, item in enumerate(value)]
        # Sets are sorted, since an idempotency key needs the same args in every process.
        return sorted(items, key=to_json) if isinstance(value, abc.Set) else items
    if is_model(type(value)):
        return dump(_dump_model(value, where, write), where, depth)
    if (fields := field_values_of(value)) is None:
        raise InvalidError(f"{where} is of type {type(value).__name__}, "
                           "which is not JSON serializable")
    for key in fields:
        if not isinstance(key, str) or "\0" in key:
            raise InvalidError(f"{where} has an invalid key {key!r}; "
                               "keys must be strings without NUL characters")
    return {dump(key, where): dump(item, f"{where}.{key}", depth + 1, write)
            for key, item in fields.items()}


def _dump_model(model: Any, where: str, write: _Writer) -> Any:
    try:
        return write(model)
    except (TypeError, ValueError) as error:
        raise InvalidError(f"{where} cannot be serialized to JSON: {error}") from error


def load(data: Any, hint: Any, where: str) -> Any:
    """Checks JSON against an annotation, and converts it.

    An unsupported annotation leaves the value as it is.
    """
    if hint is Any or type(data) is hint:
        return data
    origin, inner = get_origin(hint) or hint, get_args(hint)
    if origin in (Union, UnionType):
        choices = [choice for choice in inner if (choice is NoneType) == (data is None)] or [*inner]
        for choice in choices[:-1]:
            with suppress(InvalidError):
                return load(data, choice, where)
        return load(data, choices[-1], where)
    if underlying := getattr(hint, "__supertype__", None) or aliased_type(hint):
        return load(data, underlying, where)  # the type behind a NewType or a `type` statement
    try:
        return _convert_to_type(data, origin, inner, where)
    except InvalidError:
        raise
    except (TypeError, ValueError, ArithmeticError) as error:
        name = getattr(origin, "__name__", origin)
        raise InvalidError(f"{where} is not a valid {name}: {error}") from error


def _check_type(data: Any, *types: type) -> Any:
    if not isinstance(data, types):
        raise TypeError(f"unexpected type {type(data).__name__}")
    return data


def _convert_to_type(data: Any, cls: Any, inner: tuple[Any, ...], where: str) -> Any:
    if cls is Literal:
        return inner[[dump(choice, where) for choice in inner].index(data)]
    if cls in (NoneType, bool, int, float, str):
        return _check_type(data, int, float) if cls is float else _check_type(data, cls)
    if cls in _SEQUENCES or cls is abc.Sequence and not isinstance(data, str):
        if cls is not tuple or not inner or inner[-1] is ...:
            inner = (inner[0] if inner else Any,) * len(_check_type(data, list))
        items = [load(item, hint, f"{where}[{i}]") for i, (item, hint)
                 in enumerate(zip(_check_type(data, list), inner, strict=True))]
        return items if cls is abc.Sequence else cls(items)
    if cls in (dict, abc.Mapping):
        return {key: load(item, inner[1] if inner else Any, f"{where}.{key}")
                for key, item in _check_type(data, dict).items()}
    return _construct_instance(data, cls, where) if isinstance(cls, type) else data


def _construct_instance(data: Any, cls: Any, where: str) -> Any:
    if is_model(cls):
        return load_model(data, cls)
    if hasattr(cls, "__dataclass_fields__"):
        return cls(**{key: load(item, hints_of(cls).get(key, Any), f"{where}.{key}")
                      for key, item in _check_type(data, dict).items()})
    if issubclass(cls, (date, time)):
        # Python 3.10 cannot parse the Z.
        return cls.fromisoformat(_check_type(data, str).replace("Z", "+00:00"))
    if issubclass(cls, _AS_TEXT):
        return cls(_check_type(data, str))
    return cls(data) if issubclass(cls, Enum) else data


class _NeedsDump(Exception):
    """A value needs dump(), which converts it or says what is wrong with it."""


def _copy_plain_json(value: Any, depth: int) -> Any:
    """Copies a value that has only JSON's own types, faster than dump().

    Raises _NeedsDump otherwise.
    """
    cls = type(value)
    if cls is dict and depth < _DEPTH_MAX:
        copy = {}
        for key, item in value.items():
            if type(key) is not str or not key.isascii() or "\0" in key:
                raise _NeedsDump
            is_ascii = type(item) is str and item.isascii()  # saves most of the calls
            copy[key] = item if is_ascii else _copy_plain_json(item, depth + 1)
        return copy
    if cls is list and depth < _DEPTH_MAX:
        return [_copy_plain_json(item, depth + 1) for item in value]
    if (cls is str and (value.isascii() or not _SURROGATE.search(value))
            or cls is int and -2**63 <= value < 2**64 or cls is float and math.isfinite(value)
            or cls is bool or value is None):
        return value
    raise _NeedsDump


def dump_lossless(value: Any, hint: Any, where: str, depth: int = 0,
                  keep_unset: bool = False) -> Any:
    """As dump(), but refuses what load() would not restore."""
    try:
        data = _copy_plain_json(value, depth)
        if hint is Any or load(data, hint, where) == value:
            return data
    except _NeedsDump:
        pass

    def dump_and_check(write: _Writer) -> Any:
        data = dump(value, where, depth, write)
        _check_round_trip(value, load(data, hint, where), where, keep_unset)
        return data
    # A model's own output is first, since idempotency keys hash the bytes of the args.
    with suppress(InvalidError):
        return dump_and_check(_with_input_keys(_UNSET_WRITERS[0]) if keep_unset else dump_model)
    return dump_and_check(_with_input_keys(_UNSET_WRITERS[1] if keep_unset else dump_model))


def _with_input_keys(write: _Writer) -> _Writer:
    return lambda model: translate_keys(write(model), type(model))


def dump_result(value: Any, hint: Any, keep_unset: bool) -> Any:
    """As dump(). A model keeps the keys that it writes, which other programs may read."""
    if not keep_unset or hint is Any:
        return dump(value, "result")
    classes = {path: type(owner) for path, owner, *_ in walk_fields(value)}
    for write in _UNSET_WRITERS:
        with suppress(Exception):  # a validator may raise anything
            arrived = load_result(data := dump(value, "result", 0, write), hint, "result")
            owners = {path: type(owner) for path, owner, *_ in walk_fields(arrived)}
            if owners and all(issubclass(classes[path], cls) for path, cls in owners.items()):
                return data
    return dump(value, "result")  # the annotation restores no model


def load_result(data: Any, hint: Any, where: str) -> Any:
    with suppress(Exception):  # a validator may expect the keys that its model writes
        return load(translate_keys(data, hint), hint, where)
    return load(data, hint, where)


def _check_round_trip(sent: Any, arrived: Any, where: str, keep_unset: bool,
                      exact: bool = False) -> None:
    """A model may change texts and numbers, but not with `keep_unset` or in input_paths()."""
    if sent is arrived or type(sent) in (str, int, float) and (not exact or sent == arrived):
        return
    if exact and _outline(sent) != _outline(arrived) and sent != arrived:
        raise InvalidError(f"{where} would not survive a JSON round trip through its model; "
                           "check the field's aliases, `exclude`, serializers and validators")
    if type(sent) in (list, tuple) and isinstance(arrived, (list, tuple)):
        for i, (item, other) in enumerate(zip(sent, arrived)):
            _check_round_trip(item, other, f"{where}[{i}]", keep_unset, exact)
    elif (fields := field_values_of(sent)) is None:
        # Dates are compared by type only: in the hour that repeats when summer time ends, a
        # datetime equals none of another zone.
        if sent != arrived and not (isinstance(sent, date) and type(sent) is type(arrived)):
            raise _round_trip_error(sent, arrived, where)
    elif isinstance(sent, dict) or type(sent) is type(arrived):
        others, aliased = field_values_of(arrived) or {}, input_paths(sent.__class__)
        exact = exact or keep_unset and is_model(type(sent))
        for key, item in fields.items():
            _check_round_trip(item, others.get(key), f"{where}.{key}", keep_unset,
                              exact or key in aliased)
    else:
        raise _round_trip_error(sent, arrived, where)


def _outline(value: Any) -> Any:
    """What only an exact check compares: a length, a date, a text or a number."""
    if isinstance(value, (list, tuple, dict)):
        return len(value)
    return str(value) if isinstance(value, (date, str, int, float)) else None


def _round_trip_error(sent: object, arrived: object, where: str) -> InvalidError:
    return InvalidError(f"{where} is of type {type(sent).__name__} but would be deserialized as "
                        f"{type(arrived).__name__}; add a type annotation or convert it")
