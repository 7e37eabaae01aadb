"""muster.configure(): checks the application's settings and applies them."""
from __future__ import annotations

import os

from ._config import config
from ._errors import InvalidError
from ._options import Duration, SpoolMode, normalize_options, to_milliseconds
from ._transport.spool import get_spool


def configure(*, url: str | None = None, token: str | None = None,
              timeout: Duration = None, fail_fast: bool | None = None,
              spool_dir: str | os.PathLike[str] | None = None, spool: SpoolMode | None = None,
              spool_max_files: int | None = None, spool_max_bytes: int | None = None) -> None:
    """Overrides the MUSTER_ variables, and sets what calls do while muster is unreachable."""
    if timeout is not None:
        seconds = to_milliseconds(timeout, "timeout") / 1000
        if not 0 < seconds <= 300:  # the broker forgets a generated key after ten minutes
            raise InvalidError(f"timeout must be between 1ms and 5m, got {timeout}")
        config.timeout = seconds
    if fail_fast is not None:
        if not isinstance(fail_fast, bool):
            raise InvalidError(f"fail_fast must be True or False, got {fail_fast!r}")
        config.fail_fast = fail_fast
    config.url = url or config.url
    config.token = token or config.token
    _configure_spool(spool_dir, spool, spool_max_files=spool_max_files,
                     spool_max_bytes=spool_max_bytes)


def _configure_spool(folder: object, mode: SpoolMode | None, **limits: int | None) -> None:
    config.spool = normalize_options("configure", {"spool": mode}).get("spool", config.spool)
    for name, limit in limits.items():
        if limit is not None and (type(limit) is not int or limit < 1):
            raise InvalidError(f"{name} must be a positive integer, got {limit!r}")
        setattr(config, name, limit or getattr(config, name))
    if folder is not None:
        if not isinstance(folder, (str, os.PathLike)) or "\0" in str(folder):
            raise InvalidError(f"spool_dir must be a directory path, got {folder!r}")
        config.spool_dir = os.path.abspath(folder) if folder else ""
        get_spool()
