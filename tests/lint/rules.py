"""Lengths, and functions that we do not use."""
import ast
import json
import re

from sources import Finding, blank, output

FUNCTION_LINES = 70
FILE_LINES = 600
COLUMNS = 100

# function: what to use instead
BANNED = {
    "strcpy": "memcpy with a length, or buf_*", "strcat": "buf_*", "sprintf": "snprintf",
    "vsprintf": "vsnprintf", "gets": "fgets or read", "strtok": "the functions of base/text/text.h",
    "atoi": "the parsers of base/text/text.h", "atol": "the parsers of base/text/text.h",
    "atoll": "the parsers of base/text/text.h", "rand": "base/rng.h", "srand": "base/rng.h",
    "fts_open": "opendir, since musl has no fts (only Debian adds it)",
    "alloca": "a fixed buffer or malloc",
    "sleep": "a wait on the condition, with a deadline",
    "usleep": "a wait on the condition, with a deadline",
}
BANNED_CALL = re.compile(r"(?<![\w.>])(" + "|".join(BANNED) + r")\s*\(")
# A tick of less than 0.1 s is the poll of a wait with a deadline; more is a guess.
BANNED_PYTHON = re.compile(r"\btime\.sleep\s*\((?!0\.0\d+\))|^\s*from time import .*\bsleep\b")
CLOCK = re.compile(r"(.*\.)?((time|monotonic|perf_counter)(_ns)?|quiet_time|now|utcnow)")
ARITHMETIC = {"abs", "float", "int", "max", "min", "round"}
INSTEAD_OF_SLEEP = "wait on the condition instead, or use let_time_pass() with a reason"


def lengths(tree):
    for path in tree.named(".c", ".h", ".py", ".sh", "/run") + ["run"]:
        lines = tree.text(path).splitlines()
        if len(lines) > FILE_LINES and not tree.excepted("file-length", path):
            yield Finding(path, FILE_LINES, f"has {len(lines)} lines, {FILE_LINES} are the limit: "
                                            "give a noun of it a file of its own")
        for number, line in enumerate(lines, 1):
            if len(line.expandtabs(8)) > COLUMNS and not tree.excepted("columns", path):
                yield Finding(path, number, f"is {len(line)} columns wide, {COLUMNS} are the limit")
    yield from function_lengths(tree)


def function_lengths(tree):
    sources = tree.named(".c", ".h")
    _, text = output("ctags", "--options=NONE", "--languages=C", "--langmap=C:.c.h", "--kinds-C=f",
                     "--fields=+ne", "--output-format=json", "-f", "-", *sources)
    seen = 0
    for line in text.splitlines():
        tag = json.loads(line) if line.startswith("{") else {}
        if tag.get("_type") != "tag" or "end" not in tag:
            continue
        seen += 1
        count = tag["end"] - tag["line"] + 1
        name = f"{tag['path']}:{tag['name']}"
        if count > FUNCTION_LINES and not tree.excepted("function-length", name):
            yield Finding(tag["path"], tag["line"], f"{tag['name']} has {count} lines, "
                          f"{FUNCTION_LINES} are the limit: split it, or list it with its reason "
                          "in tests/lint/exceptions.txt")
    if not seen:
        yield Finding("tests/lint/rules.py", 1, "ctags found no function; is it universal-ctags? "
                                               + text[:200])


def banned_functions(tree):
    for path in tree.named(".c", ".h"):
        for number, line in enumerate(blank(tree.text(path)).splitlines(), 1):
            for match in BANNED_CALL.finditer(line):
                if not tree.excepted("banned", f"{path}:{match[1]}"):
                    yield Finding(path, number, f"{match[1]}() is not used here; "
                                                f"instead: {BANNED[match[1]]}")
    for path in tree.named(".py"):
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            if BANNED_PYTHON.search(line) and not tree.excepted("banned", f"{path}:sleep"):
                yield Finding(path, number, f"a sleep is a guess; {INSTEAD_OF_SLEEP}")
        yield from disguised_sleeps(path, tree.text(path))


def calls_in(node):
    return [one for one in ast.walk(node) if isinstance(one, ast.Call)]


def disguised_sleeps(path, text):
    """Finds waits whose condition, a lambda or a function of this file, calls only clocks."""
    try:
        module = ast.parse(text)
    except SyntaxError as error:
        yield Finding(path, error.lineno, f"cannot be parsed: {error.msg}")
        return
    functions = {one.name: one for one in ast.walk(module) if isinstance(one, ast.FunctionDef)}
    for call in calls_in(module):
        if not (call.args and ast.unparse(call.func).endswith(("wait_for", "wait_until"))):
            continue
        condition = functions.get(ast.unparse(call.args[0]).removeprefix("self."), call.args[0])
        called = {ast.unparse(one.func) for one in calls_in(condition)} - ARITHMETIC
        if called and all(map(CLOCK.fullmatch, called)):
            yield Finding(path, call.lineno, f"a wait for the clock is a sleep; {INSTEAD_OF_SLEEP}")
