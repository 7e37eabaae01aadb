"""`describe` writes the names and parameters of a library's public functions and classes.
`check` reads them with another version, and prints what no longer works."""
import inspect
import pickle
import sys
from importlib import import_module
from importlib.util import find_spec
from pkgutil import resolve_name

PACKAGES = ["muster", "muster.testing"]
if find_spec("django"):
    import_module("django.conf").settings.configure()
    PACKAGES.append("muster.django")


def public_names():
    for package in map(import_module, PACKAGES):
        for name in package.__all__:
            value = getattr(package, name)
            yield f"{package.__name__}:{name}", value
            for member, method in inspect.getmembers(value, inspect.isfunction):
                if member == "__init__" or not member.startswith("_"):
                    yield f"{package.__name__}:{name}.{member}", method


def parameters_of(value):
    """Returns the names that a caller can pass by position, and those that it can pass by name."""
    if not inspect.isfunction(value):
        return [], set()
    public = [p for p in inspect.signature(value).parameters.values() if p.name[0] != "_"]
    return ([p.name for p in public if p.kind <= p.POSITIONAL_OR_KEYWORD],
            {p.name for p in public if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)})


def describe():
    for name, value in public_names():
        yield name, *parameters_of(value)


def check(name, old_positions, old_keywords):
    value = resolve_name(name)
    if value.__name__ == "call_in_thread":  # it passes everything on to its synchronous twin
        value = inspect.getclosurevars(value).nonlocals["function"]

    positions, keywords = parameters_of(value)
    assert old_keywords <= keywords, f"it lacks {old_keywords - keywords}"
    assert len(old_positions) <= len(positions), "it has fewer positional parameters"
    for old, new in zip(old_positions, positions):
        assert old == new or old not in positions, f"{old} has moved"


if sys.argv[1] == "describe":
    pickle.dump(list(describe()), sys.stdout.buffer)
else:
    for description in pickle.load(sys.stdin.buffer):
        try:
            check(*description)
        except Exception as error:
            print(f"{description[0]}: {error}")
