"""Reads what record_files.c has written, into the nodes of disk.py."""
import dataclasses
import enum
import math
import os
import pathlib
import struct
from collections.abc import Iterator

import disk
from disk import Node, Relink, Resize, Write

HEAD = struct.Struct("=5Q")
Kind = enum.IntEnum("Kind", "WRITE SYNCED_WRITE ZERO MAP TRUNCATE EXTEND SYNC LINK MKDIR UNLINK "
                    "RENAME SENT", start=0)
BEFORE = -1  # the moment of what was there when the recording began
NOISE = b"\xa5"  # stands for whatever is written through a memory map


def parse_records(log: bytes) -> Iterator[tuple[int, int, int, int, int, bytes]]:
    """Yields moment, kind, inode, two numbers and data."""
    start = 0
    while start + HEAD.size <= len(log):
        *fields, length = HEAD.unpack_from(log, start)
        yield start, *fields, log[start + HEAD.size:start + HEAD.size + length]
        start += HEAD.size + length


@dataclasses.dataclass
class Sync:
    moment: int
    sort: str  # in words: how, and of what
    node: Node
    covered: list[disk.Change]


class Recording:
    """The changes to the files below a folder. The folder's initial contents count as synced."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.nodes: dict[int, Node] = {}  # by inode
        self.entries: dict[Node, disk.Entries] = {}  # of each directory, as programs see them
        self.syncs: list[Sync] = []
        self.end = 0
        self.root = self.add_node(folder.stat().st_ino, "", is_directory=True)
        for path, file in list(disk.read_image(folder).items())[1:]:
            real = folder / path
            self.link(BEFORE, self.nodes[real.parent.stat().st_ino], real.name,
                      self.add_node(real.stat().st_ino, path, is_directory=file is None))
            if file:
                self.nodes[real.stat().st_ino].changes += [
                    *(Write(number * disk.BLOCK, block, moment=BEFORE)
                      for number, block in file.blocks.items()),
                    Resize(file.size, True, moment=BEFORE)]
        for node in self.nodes.values():
            for change in node.changes:
                change.safe_from = BEFORE

    def add_node(self, inode: int, path: str, is_directory: bool) -> Node:
        node = self.nodes[inode] = Node(is_directory, path)
        self.entries[node] = {}
        return node

    def change_entries(self, moment: int, directory: Node, names: dict[str, Node | None]) -> None:
        directory.changes.append(Relink(names, moment=moment))
        directory.changes[-1].apply(self.entries[directory])

    def link(self, moment: int, directory: Node, name: str, node: Node) -> None:
        node.path = os.path.join(directory.path, name)
        self.change_entries(moment, directory, {name: node})

    def load_records(self, log: bytes) -> None:
        for moment, kind, inode, a, b, data in parse_records(log):
            node = self.nodes.get(inode)
            if node is None:
                continue  # a frame, or outside of the folder
            if kind == Kind.SYNC:
                sort = "directory" if node.is_directory else "file"
                self.syncs.append(Sync(moment, f"syncs of the {sort} /{node.path}", node,
                                       [change for change in node.changes if change.moment < a]))
            elif node.is_directory:
                self.add_directory_change(moment, kind, node, a, data.decode())
            else:
                self.add_file_change(moment, kind, node, a, b, data)
        for sync in self.syncs:
            sync.node.synced = True
        self.end = len(log)
        self.mark_safe_changes(self.syncs)

    def add_file_change(self, moment: int, kind: int, file: Node, a: int, b: int,
                        data: bytes) -> None:
        if kind in (Kind.TRUNCATE, Kind.EXTEND):
            file.changes.append(Resize(a, kind == Kind.TRUNCATE, moment=moment))
            return
        file.mapped |= kind == Kind.MAP
        write = Write(a, data or (NOISE if kind == Kind.MAP else b"\0") * b, moment=moment)
        file.changes.append(write)
        if kind == Kind.SYNCED_WRITE:  # the power may still fail before the call returns
            self.syncs.append(Sync(moment + 1, f"O_DSYNC of /{file.path}", file, [write]))

    def add_directory_change(self, moment: int, kind: int, directory: Node, a: int,
                             name: str) -> None:
        if kind == Kind.UNLINK:
            self.change_entries(moment, directory, {name: None})
        elif kind == Kind.RENAME:
            old, new = name.split("/")
            node, target = self.entries[directory][old], self.nodes[a]
            self.link(moment, target, new, node)
            if target is directory:  # in one step
                self.change_entries(moment, directory, {old: None, **directory.changes.pop().names})
            else:
                self.change_entries(moment, directory, {old: None})
        else:
            node = self.nodes.get(a)
            if not any(node in entries.values() for entries in self.entries.values()):
                node = self.add_node(a, name, kind == Kind.MKDIR)  # inode numbers are reused
            self.link(moment, directory, name, node)

    def mark_safe_changes(self, syncs: list[Sync]) -> None:
        """Works out from when each change is safe, if only these syncs took place."""
        for sync in self.syncs:
            for change in sync.covered:
                change.safe_from = BEFORE if change.moment == BEFORE else math.inf
        for sync in syncs:
            for change in sync.covered:
                change.safe_from = min(change.safe_from, sync.moment)

    def differing_paths(self, folder: pathlib.Path) -> list[str]:
        """The paths in which the whole recording, replayed, differs from the real files."""
        real, replayed = disk.read_image(folder), disk.simulate_cut(self.root, self.end, None)
        return sorted(real.keys() ^ replayed.keys()) or [
            path for path, (node, file) in replayed.items()
            if file != real[path] and not node.mapped]
