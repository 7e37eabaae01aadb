"""The inputs that a fuzzer starts from. As a program, `corpus.py PROGRAM` replays them, followed
by random mutations of them. The mutations are the same each time, unless MUSTER_SEED is set.

Each file in corpus/NAME/ is one input, except that each line of a *.lines file is one. Lines take
Python's escapes (\\n, \\x00, \\\\), so binary inputs stay readable; those that begin with "# " are
comments. The fuzzer `wire` also gets the frames of proto/vectors/. Routes and job options come from
their tables, so that new ones are fuzzed without a change here.
"""
import codecs
import json
import os
import random
import re
import struct
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MUTATIONS = 10_000
MUTATIONS_OF_SLOW_FUZZERS = {"files": 200, "inbox": 2000, "store": 200}
ANNOUNCEMENT = "Running: "  # replay.c prints this and its number before each input


def unescape(line: bytes) -> bytes:
    return codecs.decode(line, "unicode_escape").encode("latin-1")


def escape(content: bytes) -> str:
    return content.decode("latin-1").encode("unicode_escape").decode()


def read_table(path: str, row_pattern: str) -> list[tuple[str, ...]]:
    rows = [row.groups() for row in re.finditer(row_pattern, (ROOT / path).read_text())]
    if not rows:
        sys.exit(f"no row of {path} matches {row_pattern}; update tests/fuzz/corpus.py")
    return rows


def make_requests_for_routes() -> Iterator[tuple[str, bytes]]:
    """For each route, a request without parameters, and one for each parameter."""
    routes = read_table("client/web/routes.def", r'ROUTE\((\w+), (\w+), "(.*?)", .*"(.*)"\)')
    for route, method, template, parameters in routes:
        path = template.format(ID="0000000000k80", NAME="mail")
        queries = ["", *(f"?{parameter}=1" for parameter in parameters.split())]
        for number, query in enumerate(queries):
            yield f"route.{route}.{number}", f"o{method} {path}{query}\nHost: localhost".encode()


def read_inputs_of_fuzzer(name: str) -> Iterator[tuple[str, bytes]]:
    """Each input, with a file name that tells where it comes from."""
    for path in sorted((HERE / "corpus" / name).glob("*")):
        if path.suffix != ".lines":
            yield path.name, path.read_bytes()
            continue
        for number, line in enumerate(path.read_bytes().splitlines(), 1):
            if line and not line.startswith(b"# "):
                yield f"{path.name}.{number}", unescape(line)
    if name == "http":
        yield from make_requests_for_routes()
    if name == "wire":
        for path in sorted((ROOT / "proto/vectors").glob("*.jsonl")):
            for number, line in enumerate(path.read_bytes().splitlines(), 1):
                yield f"{path.name}.{number}", bytes.fromhex("".join(json.loads(line)["frames"]))


def write_inputs_to_folder(name: str, folder: Path) -> None:
    """Writes each input to a file of its own."""
    folder.mkdir(parents=True, exist_ok=True)
    for file_name, content in read_inputs_of_fuzzer(name):
        (folder / file_name).write_bytes(content)


def read_dictionary(name: str) -> list[bytes]:
    """The words that mutations insert."""
    path = HERE / "corpus" / f"{name}.dict"
    lines = path.read_bytes().splitlines() if path.exists() else []
    words = [unescape(line[1:-1]) for line in lines if line.startswith(b'"')]
    if name in ("http", "inbox", "rows", "settings"):
        options = read_table("proto/model/job_options.def", r'JOB_OPTION\((\w+), "')
        words += [f'"{option}":'.encode() for (option,) in options]
    return words


def write_dictionary(name: str, path: Path) -> None:
    """Writes the words in libFuzzer's format, which does not allow an empty file."""
    words = ("".join(f"\\x{byte:02x}" for byte in word) for word in read_dictionary(name))
    path.write_text(f"# {name}\n" + "".join(f'"{word}"\n' for word in words))


def mutate(rng: random.Random, inputs: list[bytes], words: list[bytes]) -> bytes:
    """Returns one of the inputs with a few bytes replaced, inserted or removed."""
    content = bytearray(rng.choice(inputs))
    for _ in range(rng.randint(1, 3)):
        other = rng.choice(inputs)
        excerpt = other[rng.randint(0, len(other)):][:rng.randint(1, 16)]
        inserted = rng.choice([b"", rng.randbytes(1), excerpt, rng.choice(words or inputs)])
        removed = rng.choice([0, 1, len(inserted)])
        at = rng.randint(0, len(content))
        content[at:at + removed] = inserted
    return bytes(content)


def make_mutations(name: str, inputs: list[bytes]) -> Iterator[tuple[str, bytes]]:
    rng = random.Random(os.environ.get("MUSTER_SEED", "1"))
    words = read_dictionary(name)
    for number in range(MUTATIONS_OF_SLOW_FUZZERS.get(name, MUTATIONS)):
        yield f"mutation.{number}", mutate(rng, inputs, words)


def print_failure(output: str, inputs: list[tuple[str, bytes]]) -> None:
    """Prints the last input, and what the program wrote after it began with that input."""
    if ANNOUNCEMENT in output:
        number, _, output = output.rpartition(ANNOUNCEMENT)[2].partition("\n")
        origin, content = inputs[int(number)]
        print(f"The last input was {origin}. As a line for a .lines file:")
        print(escape(content))
    print(output)


def run_program_on_corpus(program: Path) -> int:
    name = program.name.removeprefix("fuzz_")
    inputs = list(read_inputs_of_fuzzer(name))
    if not inputs:
        sys.exit(f"tests/fuzz/corpus/{name}/ has no input")
    inputs += make_mutations(name, [content for _, content in inputs])
    # A file for each input would cost more than the test: some disks take milliseconds to free one.
    stream = b"".join(struct.pack("I", len(content)) + content for _, content in inputs)
    done = subprocess.run([program], input=stream, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE)
    output = done.stderr.decode(errors="replace")
    if done.returncode or f"{ANNOUNCEMENT}{len(inputs) - 1}\n" not in output:
        print_failure(output, inputs)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(run_program_on_corpus(Path(sys.argv[1])))
