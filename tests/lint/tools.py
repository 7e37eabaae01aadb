"""Checks that other programs make for us."""
import re

from sources import RELEASED, Finding, Skip, output

CLANG_MAJOR = "14"
PYTHON_LIBRARY = "client/sdk/python/"


def need_major(program):
    """Another major version judges differently; then the check says so and is left out."""
    _, version = output(program, "--version")
    major = re.search(r"version (\d+)", version)
    if not major or major.group(1) != CLANG_MAJOR:
        raise Skip(f"it needs {program} {CLANG_MAJOR}, here is: {' '.join(version.split())}")


def clang_format(tree):
    need_major("clang-format")
    files = tree.named(".c", ".h")
    status, text = output("clang-format", "--dry-run", *files)
    if status:
        yield Finding(".clang-format", 1, f"clang-format: {text.strip()[:200]}")
    for file in dict.fromkeys(re.findall(r"^([^:\n]+):\d+:\d+: warning: code should", text, re.M)):
        line = re.search(rf"^{re.escape(file)}:(\d+):", text, re.M)
        yield Finding(file, int(line.group(1)), f"is not formatted: clang-format -i {file}")


def told(tree, tool, text):
    """The findings of a tool that says FILE:LINE: or FILE:LINE:COLUMN: and what is wrong."""
    for line in text.splitlines():
        match = re.match(r"(.+?):(\d+):(?:\d+:)? (.*)", line)
        if match:
            yield Finding(match[1].removeprefix(f"{tree.root}/"), int(match[2]), match[3])
        elif line:
            yield Finding("tests/lint/tools.py", 1, f"{tool}: {line}")


def shellcheck(tree):
    scripts = [path for path in tree.files
               if path.endswith(".sh") or re.match(r"#!.*\b(sh|bash)\b", first_line(tree, path))]
    _, text = output("shellcheck", "--format=gcc", *scripts)
    yield from told(tree, "shellcheck", text)


def released(tree):
    """A file that comes later under a name of the list would go unseen."""
    for path, line in tree.released.items():
        if path not in tree.files:
            yield Finding(RELEASED, line, f"{path} is no more: remove the line")


def flake8(tree):
    files = tree.newer(".py")
    if files:
        _, text = output("flake8", "--isolated", "--max-line-length=100", *files)
        yield from told(tree, "flake8", text)


def mypy_version_option():
    """Debian 12's mypy needs an option for Unpack, and some `type: ignore` comments that newer
    versions can do without. So it alone judges which of those are unused."""
    _, text = output("mypy", "--version")
    version = tuple(map(int, re.search(r"mypy (\d+)\.(\d+)", text).groups()))
    return "--enable-incomplete-feature=Unpack" if version < (1, 7) else "--no-warn-unused-ignores"


def mypy(tree):
    """The library strictly, and the rest one by one: two examples may have modules of one name."""
    runs = [("--check-untyped-defs", path) for path in tree.newer(".py")
            if not path.startswith(("tests/", PYTHON_LIBRARY))]
    if f"{PYTHON_LIBRARY}muster/py.typed" in tree.files:
        # Packages that may be missing here have no types, and neither have their decorators.
        runs.append(("--strict", "--allow-untyped-decorators", "--allow-subclassing-any",
                     "--python-version=3.10", mypy_version_option(),
                     "--no-site-packages", f"{PYTHON_LIBRARY}muster"))
    if not runs:
        print("lint.mypy: all Python but tests is as old as the release: nothing to look at")
    for words in runs:
        _, text = output("mypy", "--ignore-missing-imports", "--follow-imports=silent",
                         f"--cache-dir={tree.build / 'mypy' / words[0].strip('-')}",
                         "--config-file=", "--no-error-summary", "--hide-error-context", *words)
        yield from told(tree, "mypy", text)


def first_line(tree, path):
    with open(tree.root / path, "rb") as file:
        return file.readline(80).decode(errors="replace")
