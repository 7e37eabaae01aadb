"""Lint checks of the layers: the order of the folders, and, from the object files, calls against
that order and circles of calls."""
import collections
import functools
import os
import re

from sources import Finding, output

# A layer is a folder with those of its subfolders that are not named here. It includes and calls
# only what stands to its left, in any line.
ORDER = """
proto/base < proto/base/text < proto/model < proto/wire < proto/json, proto/conn < proto/settings
proto/base/text < proto/base/os < proto/wire
proto/model < broker/model < broker/core/jobs < broker/core/inspect
broker/core/inspect < broker/core/workers < broker/core/clients
broker/core/clients < broker/core/schedules < broker/core/requests < broker/core
broker/model, proto/base/os < broker/store/engine < broker/store/lmdb < broker/store
broker/store < broker/store/backup < broker/store/salvage, broker/store/pg
proto/settings < broker/net
broker/core, broker/store/salvage, broker/store/pg, broker/net < broker/run < broker
proto/settings, client/include < worker/lib/handler < worker/lib/session < worker/lib
worker/lib < worker/process < worker/job_io < worker/exec, worker/serve, worker/app < worker
proto/settings, client/include < client/lib < client/input, client/cron, client/feed
client/input, client/cron, client/feed < client/schedules < client/scheduler, client/web/auth
client/web/auth < client/web/celery < client/web
client/schedules < client/alerts/rules < client/alerts/send < client/alerts/watch
client/alerts/watch < client/alerts/find < client/alerts
client/scheduler, client/web/auth < client/cli
broker, worker, client/web, client/alerts, client/cli < tests
docs/examples
"""
# For a folder, the layers that it may use in addition to those that ORDER allows.
ALSO = {
    "client/cli/bench": {"worker/lib", "worker/lib/handler"},
}
# Folders whose headers their subfolders may include: those headers hold the shared state.
SHARE_HEADERS = ("broker/core",)
# This header declares the only calls that go upward.
HOOKS = "broker/core/hooks.h"
# The tables of commands and routes: they call down into the subfolders, which use their parent.
TABLES = ("client/cli/commands.c", "client/web/routes.c")
# Other programs that call these functions get them from the C library.
REPLACES_LIBC = "broker/accept.c"


def lower_layers_by_layer():
    """Returns, for each layer, all layers to its left in ORDER."""
    left = collections.defaultdict(set)
    for line in ORDER.strip().splitlines():
        below = set()
        for step in line.split(" < "):
            for layer in step.split(", "):
                left[layer] |= below
            below = set(step.split(", "))
    return {layer: reachable_nodes(left, layer) for layer in left}


def reachable_nodes(graph, start):
    seen, queue = set(), [start]
    while queue:
        found = set(graph.get(queue.pop(), ())) - seen
        seen |= found
        queue += found
    return seen


LAYERS = lower_layers_by_layer()


def layer_of(path):
    return max((layer for layer in LAYERS if path.startswith(layer + "/")), key=len, default=None)


def may_use(path, target):
    layer, folder, home = layer_of(path), os.path.dirname(path), os.path.dirname(target)
    if target.endswith((".h", ".def")) and home in SHARE_HEADERS and folder.startswith(home + "/"):
        return True
    return layer_of(target) in LAYERS[layer] | {layer} | ALSO.get(folder, set())


def object_files_by_source(tree):
    """source -> its newest object. CMake puts it at FOLDER/CMakeFiles/TARGET.dir/SOURCE.o."""
    sources = {path for path in tree.named(".c")
               if layer_of(path) not in (None, "tests", "docs/examples")}
    found = {}
    # Some tests compile a source again, with other names for its functions.
    for path in sorted(tree.build.glob("*/**/*.c.o"), key=lambda path: (
            path.relative_to(tree.build).parts[0] != "tests", path.stat().st_mtime)):
        name = re.sub(r"CMakeFiles/[^/]+\.dir/", "", str(path.relative_to(tree.build)))
        found[os.path.normpath(name.replace("__/", "../")).removesuffix(".o")] = str(path)
    return {source: path for source, path in found.items() if source in sources}


@functools.lru_cache(maxsize=None)
def call_graph(tree):
    """source -> source -> the symbols that the first takes from the second, without the hooks."""
    source_of = {path: source for source, path in object_files_by_source(tree).items()}
    if not source_of:
        raise SystemExit(f"lint: no objects are below {tree.build}: build first (./run lint does)")
    hooks = re.findall(r"^\w.*?(\w+)\(", tree.text(HOOKS), re.M) if HOOKS in tree.files else []
    homes, wanted = collections.defaultdict(list), []
    _, text = output("nm", "-A", "-P", "-g", *source_of)
    for path, symbol, kind in re.findall(r"^(.+\.o): (\w+) (\w)", text, re.M):
        is_defined = kind not in "Uwv"
        if is_defined and source_of[path] != REPLACES_LIBC:
            homes[symbol].append(source_of[path])
        elif not is_defined and symbol not in hooks:
            wanted.append((source_of[path], symbol))
    graph = collections.defaultdict(dict)
    for source, symbol in wanted:
        if homes[symbol]:
            # Programs may each have a function of one name: the nearest is meant.
            home = max(homes[symbol], key=lambda other: len(os.path.commonpath([source, other])))
            graph[source].setdefault(home, []).append(symbol)
    return dict(graph)


def find_forbidden_calls(tree):
    for source, targets in call_graph(tree).items():
        for target, symbols in targets.items():
            if not may_use(source, target):
                yield Finding(source, 1, f"{layer_of(source)} must not call {target} "
                                         f"({', '.join(symbols)}); see tests/lint/layers.py")


def cycle_edges_across_folders(edges):
    """Returns the (caller, called) edges that leave their folder and are part of a circle."""
    graph = collections.defaultdict(list)
    for source, target in edges:
        graph[source].append(target)
    reach = {source: reachable_nodes(graph, source) for source in graph}
    return {(source, target) for source, target in edges if source in reach.get(target, ())
            and os.path.dirname(source) != os.path.dirname(target)}


def find_cycles_across_folders(tree):
    """Files that call each other in a circle are one part, so they lie in one folder."""
    graph = call_graph(tree)
    edges = {(source, target) for source in graph for target in graph[source]
             if source not in TABLES
             or not os.path.dirname(target).startswith(os.path.dirname(source) + "/")}
    for source, target in cycle_edges_across_folders(edges):
        yield Finding(source, 1, f"calls {target} ({', '.join(graph[source][target])}), which "
                                 "leads back here: a circle must stay in one folder")
