"""Translates JSON from the keys that Pydantic's models write to the keys that they read."""
from contextlib import suppress
from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from .annotations import aliased_type, hints_of
from .models import ROOT, fields_of, input_paths, output_key


def translate_keys(data: Any, hint: Any) -> Any:
    is_needed = isinstance(data, (list, dict)) and _has_input_keys(hint, [])
    return _translate(data, hint) if is_needed else data


def _has_input_keys(hint: Any, seen: list[Any]) -> bool:
    """Whether the annotation has a model, at any depth, that reads other keys than it writes."""
    new = [one for one in _choices(hint) if one not in seen]
    seen += new
    return any(isinstance(one, type) and input_paths(one)
               or any(_has_input_keys(inner, seen)
                      for inner in (*get_args(one), *_hints_by_key(one).values())) for one in new)


def _translate(data: Any, *hints: Any) -> Any:
    if not isinstance(data, (list, dict)) or not hints:
        return data
    if isinstance(data, dict) and ROOT in data:
        return {**data, ROOT: _translate(data[ROOT], *hints)}
    choices = _choices(*hints)
    inner = [arg for one in choices for arg in get_args(one)]
    if isinstance(data, list):
        return [_translate(item, *inner) for item in data]
    classes = [one for one in choices if _hints_by_key(one)]
    if not classes or any((get_origin(one) or one) is dict for one in choices):
        return {key: _translate(item, *inner) for key, item in data.items()}
    cls = min(classes, key=lambda one: _mismatch(data, one))
    by_key = _hints_by_key(cls)
    paths = {output_key(cls, name): path for name, path in input_paths(cls).items()}
    if any(path[0] in data and path[0] not in by_key for path in paths.values()):
        return data  # a handler has returned the model's input as a dict
    return _nest({paths.get(key, (key,)): _translate(item, by_key.get(key))
                  for key, item in data.items()})


def _choices(*hints: Any) -> list[Any]:
    """The types behind unions, Annotated, `type` statements and root models."""
    found = []
    for hint in hints:
        if get_origin(hint) in (Union, UnionType, Annotated):
            found += _choices(*get_args(hint))
        elif getattr(hint, "__pydantic_root_model__", False):
            found += _choices(fields_of(hint)["root"].annotation)
        elif aliased := aliased_type(hint):
            found += _choices(aliased)
        else:
            found.append(hint)
    return found


def _hints_by_key(cls: Any) -> dict[str, Any]:
    with suppress(NameError, AttributeError, TypeError):  # not a class, or its hints are undefined
        return {output_key(cls, name): field.annotation
                for name, field in fields_of(cls).items()} or hints_of(cls)
    return {}


def _mismatch(data: dict[str, Any], cls: Any) -> tuple[int, ...]:
    """Ranks the classes of a union: the lowest is the likeliest to have written the object."""
    hints = _hints_by_key(cls)
    wrong = sum(key not in hints or get_origin(hints[key]) is Literal
                and item not in get_args(hints[key]) for key, item in data.items())
    return wrong, len(hints), len(input_paths(cls))


def _nest(by_path: dict[tuple[Any, ...], Any]) -> Any:
    """Builds the JSON that has each value at its path of keys and indexes, as in an AliasPath."""
    if () in by_path:
        whole, parts = by_path.pop(()), _nest(by_path)  # another field may read inside this one
        return whole | parts | whole if type(whole) is type(parts) is dict else whole
    groups: dict[Any, Any] = {}
    for path, value in by_path.items():
        groups.setdefault(path[0], {})[path[1:]] = value
    nested = {key: _nest(group) for key, group in groups.items()}
    if all(isinstance(key, str) for key in nested):
        return nested
    return [nested.get(index) for index in (*range(max(nested) + 1), *range(min(nested), 0))]
