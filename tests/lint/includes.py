"""Who includes whom, and who may."""
import functools
import os
import re

from layers import layer_of, may_use
from sources import Finding, blank

# Includes are written from the top, except those of the public headers.
ROOTS = (".", "client/include")

# Headers of other libraries: the only files that may include them.
LIBRARIES = {
    "msgpack.h": r"proto/wire/wire[a-z_]*\.[ch]",
    "jansson.h": r"proto/json/json[a-z_]*\.[ch]|client/cli/.*|client/feed/.*",
    "libpq-fe.h": r"broker/store/pg/db\.h",
    "sodium.h": r"client/web/auth/(signed_token|tokens)\.c|"
                r"client/alerts/(rules/secret|send/webhook)\.c",
    "curl/curl.h": r"client/alerts/send/webhook\.c",
    "lmdb.h": r"broker/store/lmdb/store_lmdb[a-z_]*\.[ch]",
    "yaml.h": r"proto/settings/yaml/yaml_tree\.c",
    "zlib.h": r"client/input/decoder\.c",
    "microhttpd.h": r"client/web/http/http\.c",
    "czmq.h": r"client/web/loop\.c",
    "zmq.h": r"proto/conn/.*|broker/(net|run)/.*|broker/main\.c|"
             r"worker/.*|client/.*",
}
# The core knows the language and memory, and nothing of the world.
CORE_SYSTEM = {"assert.h", "inttypes.h", "limits.h", "stdalign.h", "stdarg.h", "stdbool.h",
               "stddef.h", "stdint.h", "stdio.h", "stdlib.h", "string.h"}

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', re.M)


def includes_of(tree, path):
    """(line, whether in quotes, name) of each include; comments do not count."""
    text = blank(tree.text(path), keep_strings=True)
    for match in INCLUDE.finditer(text):
        yield text.count("\n", 0, match.start(2)) + 1, match[1] == '"', match[2]


def resolve(tree, path, name):
    """The project's file that this include means, or None."""
    for folder in ROOTS:
        candidate = os.path.normpath(os.path.join(folder, name))
        if candidate in tree.files:
            return candidate
    return None


@functools.lru_cache(maxsize=None)
def direct_includes(tree, path):
    """The project's files that this one includes."""
    return [target for _, _, name in includes_of(tree, path)
            if (target := resolve(tree, path, name))]


def translation_unit(tree, path):
    """A file, and those of the project that it includes, directly or not."""
    files = [path]
    for file in files:
        files += [target for target in direct_includes(tree, file) if target not in files]
    return files


def c_files(tree):
    return [path for path in tree.named(".c", ".h", ".def") if layer_of(path)]


def direction(tree):
    for path in c_files(tree):
        layer = layer_of(path)
        for line, quoted, name in includes_of(tree, path):
            target = resolve(tree, path, name)
            if quoted and target:
                if not may_use(path, target):
                    yield Finding(path, line, f"{layer} must not include {target}; "
                                              "see tests/lint/layers.py")
            elif quoted:
                yield Finding(path, line, f'"{name}" is not found below {", ".join(ROOTS)}')
            elif name in LIBRARIES and layer != "tests" and not re.fullmatch(LIBRARIES[name], path):
                yield Finding(path, line, f"only {LIBRARIES[name]} may include {name}")
            elif path.startswith("broker/core/") and name not in CORE_SYSTEM:
                yield Finding(path, line, f"the core must not include <{name}>: what it needs of "
                              "the world comes in an event, what it wants done goes in an action")
    for path in tree.named(".c", ".h"):
        if not layer_of(path):
            yield Finding(path, 1, "lies outside every layer: tests/lint/layers.py has the table")


def cycles(tree):
    """Headers that include each other in a circle cannot be read one after the other."""
    graph = {path: direct_includes(tree, path) for path in c_files(tree)}
    done = set()

    def visit(path, trail):
        if path in trail:
            circle = trail[trail.index(path):] + [path]
            return [Finding(circle[0], 1, "include circle: " + " -> ".join(circle))]
        if path in done:
            return []
        found = [finding for target in graph.get(path, ())
                 for finding in visit(target, trail + [path])]
        done.add(path)
        return found

    for path in graph:
        yield from visit(path, [])
