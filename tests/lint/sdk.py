"""Strict types for the TypeScript library. Biome checks it, the code that uses it, and the page."""
import re
import urllib.parse

import page
from sources import Finding, output

FOLDER = "client/sdk/typescript"
CHECKED = (FOLDER, "docs/examples/nextjs", "tests/integration/sdk", "client/web/page")
UNFORMATTED = f"is not formatted: npm run format --prefix {FOLDER} -- \"$PWD/FILE\""
FAULT = re.compile(r"^::\w+ title=(.*?),file=(.*?),line=(\d+).*?::(.*)", re.M)


def check_types(tree):
    return page.check_types(tree, FOLDER)


def run_biome(tree):
    program = page.find_npm_tool_or_skip(tree, "biome", FOLDER)
    files = [tree.root / path for path in tree.named(".ts", ".tsx", ".js", ".mjs", ".cjs")
             if path.startswith(CHECKED) and "/vendor/" not in path]
    status, text = output("env", "-C", FOLDER, program, "ci", "--reporter=github",
                          "--error-on-warnings", "--diagnostic-level=warn", *files)
    found = [Finding(urllib.parse.unquote(path).removeprefix(f"{tree.root}/"), int(line),
                     UNFORMATTED if rule == "format" else f"{fault} ({rule})")
             for rule, path, line, fault in FAULT.findall(text)]
    yield from found or ([Finding(FOLDER, 1, f"biome: {text}")] if status else [])
