"""What arrives at a job's function, and what is refused on the way."""
from __future__ import annotations

import enum
import functools
import pickle
import random
import re
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, NewType, Optional, Sequence
from uuid import UUID

import pydantic
import pytest

import muster
from muster._values import convert
from muster.testing import Fake

if TYPE_CHECKING:
    from fractions import Fraction

NOON = datetime(2030, 1, 31, 12, tzinfo=timezone.utc)
CIRCLE = []
CIRCLE.append(CIRCLE)


class Color(enum.Enum):
    RED = "red"


@dataclass(frozen=True)
class Tree:
    planted: date
    branches: list[Tree] = field(default_factory=list)


class Oak(Tree):
    pass


class Pair(NamedTuple):
    left: int


class Order(pydantic.BaseModel):
    number: int = pydantic.Field(alias="Number", gt=0)
    placed: datetime = NOON


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


def make_echo_job(hint):
    def function(value):
        function.got = value
        return value
    function.__annotations__ = {"value": hint, "return": hint}
    return muster.Job(function, "take")


@pytest.mark.parametrize("hint, value", [
    (Any, {"a": [None, True, 2**64 - 1, 0.1, "é\0"]}), (float, 1), (datetime, NOON),
    (Color, Color.RED), (Literal[Color.RED], Color.RED), (Optional[UUID], UUID(int=1)),
    (Optional[UUID], None), (NewType("Price", Decimal), Decimal("0.10")), (set[int], {2, 1}),
    (tuple[int, Path], (1, Path("/a"))), (tuple[date, ...], ()), (Sequence[str], "text"),
    (dict[str, Tree], {"a": Tree(date.min, [Tree(date.max)])}), (int | Tree, Tree(date.min)),
    (Order, Order(Number=1)), (list[Order], [Order(Number=2)]),
])
def test_arrives_as_it_was_sent(hint, value):
    job = make_echo_job(hint)
    with Fake([job]):
        result = job.submit(value).result()
    assert repr(result) == repr(job.function.got) and result == value
    assert type(result) is type(value)


@pytest.mark.parametrize("hint, value, told", [
    (Any, {"a": [float("nan")]}, "value.a[0] is nan"),
    (Any, 2**64, "value does not fit in 64 bits"),
    (Any, ["\ud83d"], "value[0] contains a lone surrogate"), (Any, {1: 2}, "value has an "
                                                              "invalid key 1"),
    (bytes, b"", "value is of type bytes"), (Any, CIRCLE, "contains a circular reference"),
    (Any, [NOON], "value[0] is of type datetime but would be deserialized as str"),
    (Any, {1}, "value is of type set"), (Any, Order(Number=1), "value is of type Order"),
    (str | UUID, UUID(int=1), "value is of type UUID"), (Tree, Oak(date.min), "of type Oak"),
    (Pair, Pair(1), "value is of type Pair"), (int, "1", "value is not a valid int"),
    (Optional[int], "1", "value is not a valid int"), (tuple[int, int], (1,), "not a valid tuple"),
    (Tree, Tree(date.min, [Tree(1)]), "value.branches[0].planted is not a valid date"),
    (Order, {"Number": 0}, "value is not a valid Order"),
    (Login, Login(password="secret"), "value.password is of type SecretStr"),
])
def test_is_refused_by_name(hint, value, told):
    with pytest.raises(muster.InvalidError, match=f"^take: .*{re.escape(told)}"):
        make_echo_job(hint).prepare(value)


def repr_all_parameter_kinds(a, /, b: date, *more: Color, c: Fraction = 3, **rest: UUID):
    return repr((a, b, more, c, rest))


def test_every_sort_of_parameter():
    job = muster.Job(repr_all_parameter_kinds, "every")
    args, kwargs = (1, date.min, Color.RED), {"self": UUID(int=0)}
    with Fake([job]) as fake:
        assert job.submit(*args, **kwargs).result() == job(*args, **kwargs)
        assert [*fake.args_of(job)[0]] == ["a", "b", "more", "self"]
        with pytest.raises(TypeError, match="'b'"):
            job.submit(1)


@pytest.mark.parametrize("hint, args, told", [
    (int, {}, "missing required arguments: value"), (int, {"value": 1, "x": 1}, "unexpected "
                                                     "arguments: x"),
    (int, {"value": None}, "not a valid int"), (Color, {"value": "blue"}, "not a valid Color"),
    (Tree, {"value": {"planted": "2030-01-31", "height": 1}}, "not a valid Tree"),
    (Order, {"value": {"Number": 0}}, "not a valid Order"),
])
def test_args_that_may_fit_newer_code_are_an_ordinary_failure(hint, args, told):
    with Fake([make_echo_job(hint)]) as fake:
        muster.prepare("take", args).submit()
        [job] = fake.run()
    assert (job.state, job.error["code"]) == ("scheduled", "invalid_args")
    assert told in job.error["message"]


def test_args_that_are_no_object_park_the_job():
    with Fake([make_echo_job(int)]), pytest.raises(muster.JobFailedError, match="object") as raised:
        muster.prepare("take", [1]).submit().result()
    error = pickle.loads(pickle.dumps(raised.value))
    assert (error.job.error["code"], error.job.failures) == ("invalid_args", 1)
    assert str(error) == str(raised.value)


def job_with_supplied_arguments(*first, **named):
    def decorate(function):
        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            return function(*first, *args, **named, **kwargs)
        return muster.Job(wrapper, "take")
    return decorate


@job_with_supplied_arguments("client")
def echo_supplied_by_position(client: str, order: int, on: date | None = None):
    return repr((client, order, on))


@job_with_supplied_arguments(client="client")
def echo_supplied_by_keyword(order: int, on: date | None = None, client: str = ""):
    return repr((client, order, on))


@pytest.mark.parametrize("job", [echo_supplied_by_position, echo_supplied_by_keyword])
def test_a_decorator_may_supply_an_argument(job):
    with Fake([job]):
        assert job.submit(7).result() == job(7)
        assert job.submit(7, on=date.min).result() == job(7, date.min)
        assert job.submit(order=7).result() == job(7)
        assert muster.prepare("take", {"order": 7}).submit().result() == job(7)


class Text(str):
    pass


def nest_in_lists(depth: int, innermost: Any) -> Any:
    return [nest_in_lists(depth - 1, innermost)] if depth else innermost


def random_value(seeded: random.Random, depth: int = 0) -> Any:
    """Mostly ordinary values, with odd ones anywhere within."""
    def choose_odd_or_usual(seldom: list[Any], usual: list[Any]) -> Any:
        return seeded.choice(seldom if seeded.random() < 0.25 else usual)

    texts = ["", "a", "red", "planted", "2030-01-31"]
    odd_texts = ["é😀", "\0", "\ud83d", Text("a"), Color.RED, 1, None]
    if depth == 3 or seeded.random() < 0.3:
        deep = [nest_in_lists(levels, innermost) for levels in (29, 30, 31)
                for innermost in ([], {})]
        return choose_odd_or_usual([*odd_texts, *deep, 2**64 - 1, 2**64, -2**63, -2**63 - 1,
                                    float("nan"),
                                    float("inf"), (1,), {1}, b"a", NOON],
                                   [*texts, 0, -7, 0.1, -0.0, True, None])
    items = [random_value(seeded, depth + 1) for _ in range(seeded.randrange(4))]
    return items if seeded.random() < 0.5 else {choose_odd_or_usual(odd_texts, texts): item
                                                for item in items}


def test_the_quick_way_gives_what_the_careful_way_gives(monkeypatch):
    def dump_or_error(value: Any, hint: Any, depth: int) -> str:
        try:
            return convert.to_json(convert.dump_lossless(value, hint, "args", depth))
        except muster.InvalidError as error:
            return str(error)

    def raise_needs_dump(*_: object) -> None:
        raise convert._NeedsDump

    seeded = random.Random(1)
    hints = [Any, Any, Any, dict, dict[str, Any], list[Any], set[int], tuple[Any, ...], float,
             Optional[date], Color, Tree]
    cases = [(random_value(seeded), seeded.choice(hints), seeded.randrange(2)) for _ in range(5000)]
    quick = [dump_or_error(*case) for case in cases]
    monkeypatch.setattr(convert, "_copy_plain_json", raise_needs_dump)
    assert quick == [dump_or_error(*case) for case in cases]


def test_options():
    job = muster.Job(lambda user, n=2: 0, "job", {"delay": "1m", "group_key": lambda a: a["n"]})
    assert job.using(at=NOON, stall=timedelta(microseconds=1), queue=None).prepare(1).options == {
        "at": "2030-01-31T12:00:00+00:00", "stall": "1ms", "group_key": "2"}
    assert job.prepare(1, 3).options == {"delay": "60000ms", "group_key": "3"}
    with pytest.raises(TypeError, match="unsupported option batch"):
        muster.job(batch="b")(repr_all_parameter_kinds)


@pytest.mark.parametrize("name, value", [
    ("delay", 5), ("delay", "1.5s"), ("delay", timedelta(-1)), ("at", datetime(2030, 1, 1)),
    ("queue", "_q"), ("after", ["a b"]), ("unique_key", ""), ("group_key", object()),
])
def test_wrong_option(name, value):
    with pytest.raises(muster.InvalidError, match=f"^take: the {name} option "):
        make_echo_job(int).using(**{name: value})
