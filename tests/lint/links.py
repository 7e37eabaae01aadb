"""Links of the pages lead to a file that is there, and to a heading that it has. Pages that the
Debian packages install refer to nothing that they lack."""
import posixpath
import re

from sources import Finding

LINK = re.compile(r"\]\(([^)\s]+)\)")
FENCE = re.compile(r"^```.*?^```$", re.M | re.S)
# The files that client/package/debian.cmake installs.
INSTALLED = re.compile(r"(README|CHANGELOG)\.md$|LICENSE$|docs/|compose/|"
                       r"proto/(PROTOCOL|CHANNEL|vectors)")


def strip_code(text):
    """Returns the text without its code blocks and spans. Lines keep their numbers."""
    return re.sub(r"`[^`\n]*`", "", FENCE.sub(lambda code: "\n" * code[0].count("\n"), text))


def heading_anchors(text):
    """Returns the anchors of the text's headings, as sites such as GitHub make them."""
    headings = re.findall(r"^#+ +(.*)", FENCE.sub("", text), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def link_problem(tree, page, target, folders):
    """What is wrong with a link, or None."""
    path, _, anchor = target.partition("#")
    path = posixpath.normpath(posixpath.join(posixpath.dirname(page), path)) if path else page
    if path not in tree.files and path not in folders:
        return f"links to {path}, which is not there"
    if anchor and anchor not in heading_anchors(tree.text(path)):
        return f"links to {path}#{anchor}, a heading that is not there"
    if INSTALLED.match(page) and not INSTALLED.match(path):
        return f"links to {path}, which no package installs: name it in backticks instead"
    return None


def find_broken_links(tree):
    folders = {posixpath.dirname(path) for path in tree.files}
    for page in tree.named(".md"):
        for number, line in enumerate(strip_code(tree.text(page)).splitlines(), 1):
            for target in LINK.findall(line):
                wrong = ":" not in target and link_problem(tree, page, target, folders)
                if wrong:
                    yield Finding(page, number, wrong)
