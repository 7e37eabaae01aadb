"""Checks that run a compiler on each C file. They take minutes, so all clones remember the files
that passed, in ~/.cache/muster/lint."""
import concurrent.futures
import contextlib
import hashlib
import os
import pathlib
import platform
import re
import shutil

from includes import ROOTS, translation_unit
from sources import Finding, Skip, output
from tools import need_major

SOURCES = ("broker", "client", "proto", "worker")
PACKAGES = ("libzmq", "lmdb", "yaml-0.1", "jansson", "libpq", "msgpack-c", "msgpack", "cmocka")
# These need no flags, and those of libcurl would add a folder of glibc's headers.
OTHER_PACKAGES = ("libczmq", "libsodium", "zlib", "libmicrohttpd", "libcurl")
CLANG_WARNINGS = ["-Wall", "-Wextra", "-Wshadow", "-Wconversion", "-Wstrict-prototypes", "-Wvla",
                  "-Wformat=2"]
COMPILE = ["-std=c17", "-D_GNU_SOURCE", '-DMUSTER_VERSION="lint"', '-DSOURCE_DIR=""']


def ask_pkg_config(option, packages):
    """Its answers for those packages that are installed, as words."""
    return [word for package in packages
            for word in output("pkg-config", "--silence-errors", option, package)[1].split()]


def compile_flags():
    """Where the folders' and the libraries' headers are."""
    return [f"-I{root}" for root in ROOTS] + ask_pkg_config("--cflags", PACKAGES)


def digest(*values):
    return hashlib.sha256(repr(values).encode()).hexdigest()


def find_complaints(tree, files, *command):
    """Runs a command for each file, which takes the place of None. Returns (file, output) of the
    runs that failed or warned. A file that has passed is left out until it changes, or what it
    includes, the command, the rules, or the version of the compiler or a library."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                         "muster/lint")
    setup = digest(output(command[0], "--version"), platform.libc_ver(),
                   ask_pkg_config("--modversion", PACKAGES + OTHER_PACKAGES),
                   *map(tree.text, tree.named(".clang-tidy")))

    def check(path):
        passed = cache / digest(command, path)
        inputs = digest(setup, *map(tree.text, translation_unit(tree, path))).encode()
        with contextlib.suppress(OSError):
            if passed.read_bytes() == inputs:
                return None
        status, text = output(*[path if word is None else word for word in command])
        if status or parse_diagnostics(tree, text):
            return path, text
        with contextlib.suppress(OSError):  # Without a cache, the next run is only slower.
            cache.mkdir(parents=True, exist_ok=True)
            passed.write_bytes(inputs)
        return None

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return list(filter(None, pool.map(check, files)))


def parse_diagnostics(tree, text):
    """A compiler's warnings and errors, except those in the system's headers."""
    pattern = (rf"^(?:{re.escape(str(tree.root))}/)?([^/:\n][^:\n]*):(\d+):\d+: "
               r"(?:fatal )?(?:warning|error): (.*)")
    return [Finding(file, int(line), words)
            for file, line, words in re.findall(pattern, text, re.M)]


def run_clang(tree, files, *command):
    for path, text in find_complaints(tree, files, *command):
        beginning = " ".join(text.split())[:300]
        yield from parse_diagnostics(tree, text) or [Finding(path, 1, f"{command[0]}: {beginning}")]


def musl(tree):
    """The second compiler with the second C library: clang looks at the programs and the library,
    with the headers of musl, and makes no code. One pass does both, since each takes its time."""
    machine = platform.machine()
    headers = f"/usr/include/{machine}-linux-musl"
    if not shutil.which("clang") or not os.path.isdir(headers):
        raise Skip("it needs Debian's packages clang and musl-dev")
    # The headers of the kernel and of other libraries lie among glibc's, which do not compile here.
    folders = ["-nostdlibinc", "-isystem", headers, "-idirafter", "/usr/include",
               "-idirafter", f"/usr/include/{machine}-linux-gnu"]
    files = [path for path in tree.named(".c") if path.split("/")[0] in SOURCES]
    return run_clang(tree, files, "clang", *COMPILE, *CLANG_WARNINGS, "-fsyntax-only",
                     "-Werror=implicit-function-declaration", *folders, *compile_flags(), None)


def clang_tidy(tree):
    """.clang-tidy has the checks, and why."""
    need_major("clang-tidy")
    return run_clang(tree, tree.newer(".c", ".h"), "clang-tidy", "--quiet", None, "--", *COMPILE,
                     *compile_flags())


def headers_compile_alone(tree):
    """Each is included by an empty file, as the first line of a .c file would include it."""
    for path, text in find_complaints(
            tree, tree.named(".h"), "gcc", *COMPILE, "-Wall", "-Wextra", "-Werror", "-fsyntax-only",
            "-x", "c", *compile_flags(), "-include", None, "/dev/null"):
        why, *_ = parse_diagnostics(tree, text) or [text.strip()]
        yield Finding(path, 1, f"does not compile alone; include what it needs. {why}")
