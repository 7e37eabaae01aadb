"""Gives an installation from git muster's version, which only CMakeLists.txt has."""
import re
from pathlib import Path

from setuptools import setup  # type: ignore

project = (Path(__file__).resolve().parents[3] / "CMakeLists.txt").read_text(encoding="utf-8")
setup(version=re.findall(r"project\(muster VERSION (\S+)", project)[0])
