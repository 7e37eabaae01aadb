"""The inputs that a fuzzer starts from. As a program, `corpus.py PROGRAM` replays them.

Each file in corpus/NAME/ is one input, except that each line of a *.lines file is one. Lines take
Python's escapes (\\n, \\x00, \\\\), so binary inputs stay readable; those that begin with "# " are
comments. The fuzzer `wire` also gets the frames of proto/vectors/.
"""
import codecs
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]


def read_inputs_of_fuzzer(name: str) -> Iterator[tuple[str, bytes]]:
    """Each input, with a file name that tells where it comes from."""
    for path in sorted((HERE / "corpus" / name).glob("*")):
        if path.suffix != ".lines":
            yield path.name, path.read_bytes()
            continue
        for number, line in enumerate(path.read_bytes().splitlines(), 1):
            if line and not line.startswith(b"# "):
                content = codecs.decode(line, "unicode_escape").encode("latin-1")
                yield f"{path.name}.{number}", content
    if name == "wire":
        for path in sorted((ROOT / "proto/vectors").glob("*.jsonl")):
            for number, line in enumerate(path.read_bytes().splitlines(), 1):
                yield f"{path.name}.{number}", bytes.fromhex("".join(json.loads(line)["frames"]))


def write_inputs_to_folder(name: str, folder: Path) -> list[Path]:
    """Writes each input to a file of its own."""
    folder.mkdir(parents=True, exist_ok=True)
    paths = []
    for file_name, content in read_inputs_of_fuzzer(name):
        paths.append(folder / file_name)
        paths[-1].write_bytes(content)
    return paths


def run_program_on_corpus(program: Path) -> int:
    name = program.name.removeprefix("fuzz_")
    with tempfile.TemporaryDirectory() as folder:
        paths = write_inputs_to_folder(name, Path(folder))
        if not paths:
            sys.exit(f"tests/fuzz/corpus/{name}/ has no input")
        return subprocess.run([program, *paths]).returncode


if __name__ == "__main__":
    sys.exit(run_program_on_corpus(Path(sys.argv[1])))
