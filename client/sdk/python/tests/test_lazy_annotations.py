"""Annotations that are evaluated lazily may name what only the type checker has imported."""
import dataclasses
import functools
import sys
from datetime import date
from typing import TYPE_CHECKING
from unittest.mock import ANY

import pytest
from test_steps import run_to_end, steps

import muster
from muster.testing import Fake

if TYPE_CHECKING:
    import decimal
    from collections.abc import Sequence

if sys.version_info < (3, 14):
    pytest.skip("it needs Python 3.14", allow_module_level=True)

DAY = date(2030, 1, 31)


@dataclasses.dataclass
class Bill:
    prices: Sequence[int]
    day: date

    def copy(self, key: Sequence[str]) -> "Bill":
        return self

    def __call__(self, key: Sequence[str]) -> Sequence[int]:
        return self.prices


def make_bill(key: Sequence[str], tax: decimal.Decimal | None = None) -> Bill:
    return Bill([2], DAY)


def list_prices(key: str) -> Sequence[int] | None:
    return [2]


BILL = make_bill("")


@pytest.mark.parametrize("work, expected", [
    (make_bill, BILL), (functools.partial(make_bill, tax=None), BILL), (BILL.copy, BILL),
    (functools.wraps(make_bill)(lambda key: BILL), BILL), (functools.cache(make_bill), BILL),
    (BILL, [2]), (list_prices, [2]),
    (functools.partial(Bill, [2]), {"prices": [2], "day": ANY})])
def test_a_step_restores_the_types_that_are_known(work, expected):
    job = run_to_end(lambda: steps().run("x", work) == expected, max_attempts=1)
    assert job.result is True, job.error


def test_a_call_and_a_failure_handler():
    def pay(bill: Bill, tips: Sequence[int]) -> Sequence[int]:
        seen.append(steps().call("x", child, "key"))
        raise muster.Park("declined")
    seen, job, child = [], muster.Job(pay, "pay"), muster.Job(make_bill, "child")
    job.on_failure(lambda failure, bill, tips: seen.append(bill))
    with Fake([job, child]) as fake:
        job.submit(BILL, [1])
        fake.run()
    assert seen == [BILL] * 2


def test_a_type_statement():
    exec("type Prices = Sequence[int]", names := {})  # older versions cannot parse this
    alias = names["Prices"]

    def echo(prices: alias) -> alias:
        return prices
    with Fake([job := muster.Job(echo, "echo")]):
        assert job.submit([2]).result() == [2]


def test_a_model_with_aliases_in_a_dataclass():
    pydantic = pytest.importorskip("pydantic", minversion="2")

    class Customer(pydantic.BaseModel):
        name: str = pydantic.Field(serialization_alias="fullName")

    @dataclasses.dataclass
    class Order:
        prices: Sequence[int]
        customer: Customer

    def place() -> Order:
        return Order([2], Customer(name="Ada"))
    with Fake([job := muster.Job(place, "place")]):
        assert job.submit().result() == place()
