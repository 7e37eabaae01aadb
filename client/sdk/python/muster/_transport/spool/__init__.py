"""The spool: a submit that muster cannot take becomes a file, and is delivered later."""
from .folder import SpoolStatus
from .spool import get_spool, spool_status

__all__ = ["SpoolStatus", "get_spool", "spool_status"]
