"""Converts Python values to JSON and back, guided by their annotations."""
from .convert import dump, dump_lossless, dump_result, load, load_result, to_json

__all__ = ["dump", "dump_lossless", "dump_result", "load", "load_result", "to_json"]
