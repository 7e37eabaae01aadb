"""Models of Pydantic 1 and 2 as JSON, and back again. This does not import Pydantic."""
import dataclasses
import functools
import json
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum, auto
from typing import Any

_UNSET = "muster:unset"  # the paths of the fields that have a value in the JSON, but are not set
_ROOT = "muster:root"  # the JSON of a model that is no object, and so has no place for _UNSET
_FIELD_TABLES = "__pydantic_fields__", "model_fields", "__fields__"  # from new Pydantic to old
_COLLECTIONS = list, tuple, deque, set, frozenset


class Form(Enum):
    """How a model is written."""

    OUTPUT = auto()  # as it writes itself, with serialization aliases
    INPUT = auto()  # with the keys that it reads, which are its validation aliases
    MENDED = auto()  # as it has arrived, but as INPUT for the fields that the model has missed
    BOTH = auto()  # with the keys of both
    MARKED = auto()  # as INPUT, and with _UNSET
    SPARSE = auto()  # as MARKED, but without unset fields that are None, which it may not accept


def is_model(cls: type) -> bool:
    return hasattr(cls, "model_validate") or hasattr(cls, "parse_obj")


def field_values_of(value: Any) -> dict[str, Any] | None:
    if dataclasses.is_dataclass(type(value)):
        return {f.name: getattr(value, f.name) for f in dataclasses.fields(value) if f.init}
    return dict(value) if isinstance(value, dict) or is_model(type(value)) else None


def dump_model(model: Any, form: Form) -> Any:
    data = (model.model_dump(mode="json", by_alias=True, round_trip=True)
            if hasattr(model, "model_dump") else json.loads(model.json(by_alias=True)))
    if form is not Form.OUTPUT:
        data = _rewrite(data, model, form)
    if form in (Form.MARKED, Form.SPARSE):
        if unset := _find_lost_unset(model, load_model(data, type(model))):
            return {**(data if isinstance(data, dict) else {_ROOT: data}), _UNSET: unset}
    return data


def load_model(data: Any, cls: Any) -> Any:
    if isinstance(data, dict) and _UNSET in data:
        data = dict(data)
        unset = set(data.pop(_UNSET))
        model = load_model(data.get(_ROOT, data), cls)
        for path, owner, name in _walk_fields(model):
            if path in unset:
                _fields_set(owner).discard(name)
        return model
    if not hasattr(cls, "model_validate_json"):
        return cls.parse_obj(data)
    model = cls.model_validate_json(json.dumps(data))
    # A model silently takes the default for a field that is under its serialization alias.
    if _has_aliases(cls) and (mended := _rewrite(data, model, Form.MENDED)) != data:
        with suppress(ValueError):
            return load_model(mended, cls)
    return model


@functools.lru_cache(maxsize=4096)
def _has_aliases(cls: Any) -> bool:
    schema = repr(getattr(cls, "__pydantic_core_schema__", None))  # includes nested models
    return "validation_alias" in schema or "serialization_alias" in schema


def _fields_set(model: Any) -> Any:
    return model.model_fields_set if hasattr(model, "model_dump") else model.__fields_set__


def _find_lost_unset(sent: Any, arrived: Any) -> list[str]:
    """Returns the paths of unset fields that arrive as set. Raises if a set one arrives changed."""
    owners, lost = {path: owner for path, owner, _ in _walk_fields(arrived)}, []
    for path, owner, name in _walk_fields(sent):
        value, other = getattr(owner, name, None), owners.get(path, owner)
        if name in _fields_set(owner):
            if type(value) in (str, int, float) and value != getattr(other, name, None):
                raise ValueError(f"{path[1:]} would arrive changed; do not exclude it, and let "
                                 "its validators keep a value that is valid")
        elif name in _fields_set(other):
            lost.append(path)
    return sorted(lost)


def _walk_fields(value: Any, path: str = "") -> Iterator[tuple[str, Any, str]]:
    """Yields the path, the model and the name of each field, at any depth."""
    if isinstance(value, _COLLECTIONS):  # a set has another order in each process
        is_set = isinstance(value, (set, frozenset))
        value = dict(enumerate(sorted(value, key=repr) if is_set else value))
    for key, item in (field_values_of(value) or {}).items():
        inner = f"{path}[{key}]" if isinstance(value, dict) else f"{path}.{key}"
        if is_model(type(value)):
            yield inner, value, key
        yield from _walk_fields(item, inner)


def _rewrite(data: Any, value: Any, form: Form) -> Any:
    """Turns the value's OUTPUT into another form. What a serializer has reshaped stays as it is."""
    if getattr(value, "__pydantic_root_model__", False):
        return _rewrite(data, value.root, form)
    if isinstance(data, list) and isinstance(value, _COLLECTIONS) and len(data) == len(value):
        return [_rewrite(one, item, form) for one, item in zip(data, value)]
    if isinstance(data, dict) and isinstance(value, dict) and len(data) == len(value):
        return {key: _rewrite(data[key], item, form) for key, item in zip(data, value.values())}
    return _rewrite_fields(data, value, form) if isinstance(data, dict) else data


def _rewrite_fields(data: dict[str, Any], owner: Any, form: Form) -> dict[str, Any]:
    cls = type(owner)
    fields: Any = next((getattr(cls, name) for name in _FIELD_TABLES if hasattr(cls, name)), {})
    items = field_values_of(owner) or {}
    paths = {name: _input_path(cls, fields.get(name)) or (name,) for name in items}
    input_keys = {path[0] for name, path in paths.items() if name in fields}
    rest, by_path = dict(data), {}
    for name, item in items.items():
        field, path = fields.get(name), paths[name]
        key = _alias(field, "serialization_alias") or name
        is_set = name in _fields_set(owner) if is_model(cls) else path[0] in data
        if form is Form.MENDED and (is_set or path[0] in data):
            key = path[0] if path[0] in data else key
            path = (key,)
        elif form is Form.MENDED and key in input_keys:  # it belongs to another field
            continue
        if key in rest:
            by_path[path] = _rewrite(rest.pop(key), item, form)
            if (form is Form.SPARSE and item is None and is_model(cls) and not is_set
                    and field and not field.default_factory):
                del by_path[path]
    return {**(data if form is Form.BOTH else rest), **_nest(by_path)}


def _input_path(cls: type, field: Any) -> tuple[Any, ...]:
    """The keys and indexes of the field's first validation alias, if the class reads one."""
    alias = _alias(field, "validation_alias")
    if not alias or not getattr(cls, "model_config", {}).get("validate_by_alias", True):
        return ()
    first = getattr(alias, "choices", [alias])[0]
    return tuple(getattr(first, "path", [first]))


def _alias(field: Any, kind: str) -> Any:
    return getattr(field, kind, getattr(field, "alias", None))  # Pydantic 1 has only the latter


def _nest(by_path: dict[tuple[Any, ...], Any]) -> Any:
    """Builds the JSON that has each value at its path of keys and indexes, as in an AliasPath."""
    if () in by_path:
        return by_path[()]
    groups: dict[Any, Any] = {}
    for path, value in by_path.items():
        groups.setdefault(path[0], {})[path[1:]] = value
    nested = {key: _nest(group) for key, group in groups.items()}
    if all(isinstance(key, str) for key in nested):
        return nested
    return [nested.get(index) for index in (*range(max(nested) + 1), *range(min(nested), 0))]
