"""Unusual cases of the summary that ends a failed attempt's log."""
import os

import pytest

import muster
from muster.testing import Fake


def summary_of(source, path="app.py"):
    code = compile(source, os.path.abspath(path), "exec")
    with Fake([muster.Job(lambda: exec(code, {}), "job")]) as fake:
        muster.prepare("job", {}).submit()
        [job] = fake.run()
    log = job.attempts[0].log
    return log[log.rindex("failed with"):]


@pytest.mark.parametrize("ending, has_cause", [("", True), (" from None", False)])
def test_from_none_hides_the_cause(ending, has_cause):
    summary = summary_of(f"try: 1 / 0\nexcept Exception: raise ValueError('no'){ending}")
    assert summary.startswith("failed with ValueError: no\n  at app.py:2 in <module>\n")
    assert ("caused by ZeroDivisionError: division by zero\n  at app.py:1" in summary) == has_cause


def test_an_installed_application_gets_its_innermost_frames():
    names = {}
    exec(compile("def bill(): 1 / 0", "/venv/site-packages/shop.py", "exec"), names)
    with Fake([muster.Job(names["bill"], "job")]) as fake:
        muster.prepare("job", {}).submit()
        [job] = fake.run()
    assert job.attempts[0].log.endswith("zero\n  at /venv/site-packages/shop.py:1 in bill\n")


def test_long_names_are_cut_without_losing_the_line():
    name = "é" * 200
    source = (f"def {name}(n):\n"
              f"    if n: {name}(n - 1)\n"
              "    raise ValueError('€' * 500) from KeyError('€' * 500)\n"
              f"{name}(2)")
    summary = summary_of(source, f"{'€' * 70}/app.py")
    assert len(summary.encode()) <= 900 and summary.count("\n") == 6
    assert summary.count("€/app.py:3 in é") == 2


@pytest.mark.parametrize("member", [
    "__getattr__ = lambda self, name: {}[name]", "__len__ = lambda self: 0",
    "__str__ = lambda self: str(self)", "__str__ = lambda self: '\\ud800'",
    "__context__ = property(lambda self: 1 / 0)", "exceptions = ('secret',)",
])
def test_an_odd_error_is_summarized(member):
    summary = summary_of(f"class Odd(Exception): {member}\nraise Odd()")
    assert summary.startswith("failed with Odd") and "\n  at app.py:2" in summary
    assert "caused by" not in summary
