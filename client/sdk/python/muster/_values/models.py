"""Models of Pydantic 1 and 2 as JSON, and back again. This does not import Pydantic."""
import dataclasses
import functools
import json
from collections import deque
from collections.abc import Iterator
from typing import Any, Literal, get_origin

_UNSET = "muster:unset"  # the paths of the fields that have a value in the JSON, but are not set
ROOT = "muster:root"  # wraps JSON that is not an object, so that _UNSET can be added
_FIELD_TABLES = "__pydantic_fields__", "model_fields", "__fields__"  # from new Pydantic to old


def is_model(cls: type) -> bool:
    return hasattr(cls, "model_validate") or hasattr(cls, "parse_obj")


@functools.lru_cache(maxsize=4096)
def fields_of(cls: Any) -> dict[str, Any]:
    if hasattr(cls, "model_rebuild"):
        cls.model_rebuild(raise_errors=False)  # resolves forward references
    return next((getattr(cls, name) for name in _FIELD_TABLES if hasattr(cls, name)), {})


def field_values_of(value: Any) -> dict[str, Any] | None:
    if hasattr(cls := value.__class__, "model_validate"):
        declared = {name: vars(value)[name] for name in fields_of(cls) if name in vars(value)}
        return {**(getattr(value, "model_extra", None) or {}), **declared}
    if dataclasses.is_dataclass(cls):
        return {f.name: getattr(value, f.name) for f in dataclasses.fields(value) if f.init}
    if isinstance(value, dict):
        return value
    return vars(value) if is_model(cls) else None


def output_key(cls: Any, name: str) -> str:
    field = fields_of(cls).get(name)  # in Pydantic 1, it has only `alias`
    return getattr(field, "serialization_alias", getattr(field, "alias", None)) or name


@functools.lru_cache(maxsize=4096)
def input_paths(cls: Any) -> dict[str, tuple[Any, ...]]:
    """The keys and indexes of each field that the class would not find in its own output."""
    config, paths = getattr(cls, "model_config", {}), {}
    written: dict[Any, str] = {(output_key(cls, name),): name for name in fields_of(cls)}
    for name, field in fields_of(cls).items():
        if hasattr(field, "validation_alias") and not field.exclude:
            alias = config.get("validate_by_alias", True) and field.validation_alias or name
            read = [tuple(getattr(a, "path", [a])) for a in getattr(alias, "choices", [alias])]
            if config.get("validate_by_name", config.get("populate_by_name")):
                read.append((name,))
            if next((written[path] for path in read if path in written), None) != name:
                paths[name] = read[0]
    return paths


def dump_model(model: Any) -> Any:
    return (model.model_dump(mode="json", by_alias=True, round_trip=True)
            if hasattr(model, "model_dump") else json.loads(model.json(by_alias=True)))


def dump_with_unset(model: Any, omit_defaults: bool = True) -> Any:
    """As dump_model(), but each unset field is either left out or listed under _UNSET."""
    data, unset = dump_model(model), []
    for path, owner, name, written in walk_fields(model, data):
        if name not in _fields_set(owner):
            key = output_key(type(owner), name)
            if omit_defaults and key in written and _has_plain_default(owner, name):
                del written[key]
            else:
                unset.append(path)
    marked = {**(data if isinstance(data, dict) else {ROOT: data}), _UNSET: sorted(unset)}
    return marked if unset else data


def load_model(data: Any, cls: Any) -> Any:
    if not isinstance(data, dict) or _UNSET not in data:
        return (cls.model_validate_json(json.dumps(data))
                if hasattr(cls, "model_validate_json") else cls.parse_obj(data))
    data = dict(data)
    unset = set(data.pop(_UNSET))
    model = load_model(data.get(ROOT, data), cls)
    for path, owner, name, _ in walk_fields(model):
        if path in unset:
            _fields_set(owner).discard(name)
    return model


def _fields_set(model: Any) -> Any:
    return model.model_fields_set if hasattr(model, "model_dump") else model.__fields_set__


def _has_plain_default(model: Any, name: str) -> bool:
    """Whether every process would fill in this value. A Literal may be the tag of a union."""
    field, value = fields_of(model.__class__).get(name), vars(model).get(name)
    if not field or value is not None and get_origin(getattr(field, "annotation", 0)) is Literal:
        return False
    factory = field.default_factory
    return bool(factory in (list, dict, set) and not value if factory else value == field.default)


def walk_fields(value: Any, data: Any = None,
                path: str = "") -> Iterator[tuple[str, Any, str, dict[str, Any]]]:
    """Yields the path, model and name of each field at any depth, and the model's part of `data`.

    That part is empty if a serializer has reshaped it.
    """
    if isinstance(value, (dict, list, tuple, deque, set, frozenset)):
        items, parts = ([*one.values()] if isinstance(one, dict) else one for one in (value, data))
        is_aligned = isinstance(parts, list) and len(parts) == len(items)
        pairs = list(zip(items, parts if is_aligned else [None] * len(items)))
        if isinstance(value, (set, frozenset)):  # it has another order in each process
            pairs.sort(key=repr)
        for key, (item, part) in zip(value if items is not value else range(len(pairs)), pairs):
            yield from walk_fields(item, part, f"{path}[{key}]")
    elif fields := field_values_of(value):
        is_root = "__root__" in fields or getattr(value, "__pydantic_root_model__", False)
        written = data if isinstance(data, dict) and not is_root else {}
        for name, item in fields.items():
            if is_model(type(value)):
                yield f"{path}.{name}", value, name, written
            part = data if is_root else written.get(output_key(type(value), name))
            yield from walk_fields(item, part, f"{path}.{name}")
