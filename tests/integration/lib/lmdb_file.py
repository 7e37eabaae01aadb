"""The layout of an LMDB file, as far as tests need it to damage a chosen page."""
import os
import struct
from typing import NamedTuple

PAGE = os.sysconf("SC_PAGESIZE")


class Meta(NamedTuple):
    root: int  # the page that leads to all trees
    last_page: int
    transaction: int


def parse_newer_meta_page(content: bytes) -> Meta:
    """Returns the newer of the file's two meta pages."""
    both = (Meta(*struct.unpack_from("3Q", content, page * PAGE + 128)) for page in (0, 1))
    return max(both, key=lambda meta: meta.transaction)
