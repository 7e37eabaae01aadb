"""Runs billing.py with the Python library."""
import billing
import muster


@muster.job("bill")
def bill(way):
    getattr(billing, way)()
