"""The scripts of muster web's page: their types, which tsc reads from JSDoc, and eslint's rules."""
import json
import re
import shutil

from sources import Finding, Skip, output

FOLDER = "tests/page"
FAULT = re.compile(r"^(\S[^(\n]*)\((\d+),\d+\): error (.*)", re.M)


def find_npm_tool_or_skip(tree, name, folder=FOLDER):
    if not shutil.which("node"):
        raise Skip("node is not installed")
    program = tree.root / folder / "node_modules/.bin" / name
    if not program.exists():
        raise Skip(f"{name} is not there: npm ci --prefix {folder}")
    return program


def check_types(tree, folder=FOLDER):
    status, text = output(find_npm_tool_or_skip(tree, "tsc", folder), "--pretty", "false", "-p",
                          folder)
    found = [Finding(match[1], int(match[2]), match[3]) for match in FAULT.finditer(text)]
    yield from found or ([Finding(folder, 1, f"tsc: {text}")] if status else [])


def run_eslint(tree):
    program = find_npm_tool_or_skip(tree, "eslint")
    status, text = output(program, "-c", f"{FOLDER}/eslint.config.js", "--format", "json",
                          "client/web/page", f"{FOLDER}/*.js")
    if status not in (0, 1):
        yield Finding(FOLDER, 1, f"eslint: {text}")
        return
    for file in json.loads(text):
        for fault in file["messages"]:
            yield Finding(file["filePath"].removeprefix(f"{tree.root}/"), fault.get("line", 1),
                          f"{fault['message']} ({fault['ruleId']})")
