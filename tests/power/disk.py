"""What a power cut can leave of files, if a filesystem keeps only the promises of POSIX.

A change is safe once its own file or directory has been synced. A synced file may still lack its
name, and a synced directory its own. Of the other changes any may be lost, whatever their order; a
write may be torn between any two sectors, and its bytes and the new size arrive independently.
A rename within a directory is atomic. Moments are positions in the recording."""
import dataclasses
import math
import os
import pathlib
import random
from collections.abc import Callable, Iterator

SECTOR = 512
BLOCK = 4096  # files are held in pieces of this size, without those that are all zeros
ZEROS = bytes(BLOCK)


@dataclasses.dataclass
class File:
    size: int = 0
    blocks: dict[int, bytes] = dataclasses.field(default_factory=dict)

    def write_blocks(self, offset: int, data: bytes) -> None:
        """Writes the data into the blocks, without changing the file's size."""
        for number in range(offset // BLOCK, -(-(offset + len(data)) // BLOCK)):
            start = number * BLOCK - offset
            block = data[max(start, 0):start + BLOCK]
            if len(block) < BLOCK:
                old, skip = self.blocks.get(number, ZEROS), max(-start, 0)
                block = old[:skip] + block + old[skip + len(block):]
            if block == ZEROS:
                self.blocks.pop(number, None)
            else:
                self.blocks[number] = block

    def truncate(self, size: int) -> None:
        self.size = size
        self.blocks = {n: block for n, block in self.blocks.items() if n * BLOCK < size}
        self.write_blocks(size, bytes(-size % BLOCK))

    def digest(self) -> int:
        return hash((self.size, frozenset(self.blocks.items())))


Image = dict[str, File | None]  # by path, parents first; None is a directory
Entries = dict[str, "Node"]


@dataclasses.dataclass(kw_only=True)
class Change:
    moment: int
    safe_from: float = math.inf


@dataclasses.dataclass
class Write(Change):
    offset: int
    data: bytes

    def apply(self, file: File) -> None:
        file.write_blocks(self.offset, self.data)
        file.size = max(file.size, self.offset + len(self.data))

    def apply_torn(self, file: File, rng: random.Random) -> None:
        end = self.offset + len(self.data)
        edges = [self.offset, *range(self.offset // SECTOR * SECTOR + SECTOR, end, SECTOR), end]
        count = len(edges) - 1
        split = rng.randint(0, count)
        for n in rng.choice((range(split), range(split, count), rng.sample(range(count), split))):
            file.write_blocks(edges[n],
                              self.data[edges[n] - self.offset:edges[n + 1] - self.offset])
        file.size = max(file.size, rng.choice((0, end, end, rng.choice(edges))))


@dataclasses.dataclass
class Resize(Change):
    size: int
    may_shrink: bool

    def apply(self, file: File) -> None:
        if self.may_shrink:
            file.truncate(self.size)
        file.size = max(file.size, self.size)


@dataclasses.dataclass
class Relink(Change):
    names: dict[str, "Node | None"]  # None removes the name

    def apply(self, entries: Entries) -> None:
        for name, node in self.names.items():
            if node:
                entries[name] = node
            else:
                entries.pop(name, None)


@dataclasses.dataclass(eq=False)
class Node:
    """A file or directory, as the list of its changes."""
    is_directory: bool
    path: str  # its latest path
    changes: list = dataclasses.field(default_factory=list)
    synced: bool = False  # it has been synced at least once
    mapped: bool = False  # written through memory, which no recording sees


# Of a node's unsafe changes, returns those that reach the disk, and those of them that are torn.
Fate = Callable[[int], tuple[set[int], set[int]]]


def make_random_loss_picker(rng: random.Random) -> Fate:
    def pick_kept_and_torn(count: int) -> tuple[set[int], set[int]]:
        every, one = range(count), rng.randrange(count)
        kept = set(rng.choice(((), (), every, every, every[:one], every[one:], (one,),
                               set(every) - {one}, rng.sample(every, one))))
        return kept, rng.choice((set(), {one}, set(rng.sample(every, one + 1))))
    return pick_kept_and_torn


def keep_all_changes(count: int) -> tuple[set[int], set[int]]:
    return set(range(count)), set()


def rebuild_after_cut(node: Node, moment: int, fate: Fate, rng: random.Random) -> File | Entries:
    changes = [change for change in node.changes if change.moment < moment]
    unsafe = sum(change.safe_from >= moment for change in changes)
    kept, torn = fate(unsafe) if unsafe else (set(), set())
    state: File | Entries = {} if node.is_directory else File()
    number = -1
    for change in changes:
        safe = change.safe_from < moment
        number += not safe
        if not safe and number in torn and isinstance(change, Write):
            change.apply_torn(state, rng)
        elif safe or number in kept:
            change.apply(state)
    if isinstance(state, File):
        state.truncate(state.size)
    return state


def simulate_cut(root: Node, moment: int,
                 rng: random.Random | None) -> dict[str, tuple[Node, File | None]]:
    """What is left if the power fails just before `moment`. Without `rng`, nothing is lost."""
    file_fate = make_random_loss_picker(rng) if rng else keep_all_changes
    # Half of the cuts lose no name, since a lost directory hides what has happened to its files.
    directory_fate = file_fate if rng and rng.random() < 0.5 else keep_all_changes
    states: dict[Node, File | Entries] = {}  # all names of a file have the same contents

    def walk(node: Node, path: str) -> Iterator[tuple[str, tuple[Node, File | None]]]:
        if node not in states:
            fate = directory_fate if node.is_directory else file_fate
            states[node] = rebuild_after_cut(node, moment, fate, rng or random.Random(0))
        state = states[node]
        yield path, (node, state if isinstance(state, File) else None)
        if isinstance(state, dict):
            for name in sorted(state):
                yield from walk(state[name], os.path.join(path, name))
    return dict(walk(root, ""))


def write_image(image: Image, folder: pathlib.Path) -> None:
    """Writes the image into the folder as sparse files."""
    for path, file in image.items():
        if file is None:
            (folder / path).mkdir()
            continue
        with open(folder / path, "wb", buffering=0) as out:
            for number, block in file.blocks.items():
                os.pwrite(out.fileno(), block, number * BLOCK)
            out.truncate(file.size)


def read_image(folder: pathlib.Path) -> Image:
    image: Image = {"": None}
    for path in sorted(folder.rglob("*")):
        file = None if path.is_dir() else File(path.stat().st_size)
        if file:
            file.write_blocks(0, path.read_bytes())
        image[str(path.relative_to(folder))] = file
    return image
