"""Reads the table of answers to a submit."""
from typing import NamedTuple

from lib.pages import TOP

RULES = {"retried", "in-doubt", "outage", "spooled", "held", "refused"}


class Row(NamedTuple):
    status: str
    code: str
    rules: frozenset[str]


def read_rows() -> list[Row]:
    text = (TOP / "proto/vectors/submit_answers.txt").read_text(encoding="utf-8")
    lines = [line.split() for line in text.splitlines() if line and line[0] != "#"]
    rows = [Row(status, code, frozenset(rules)) for status, code, *rules in lines]
    assert set().union(*(row.rules for row in rows)) == RULES
    return rows


ROWS = read_rows()
