"""Keeps the values and error messages of a run within the sizes that muster accepts."""
from contextlib import suppress
from typing import Any

from .._errors import ArgsError, InvalidError, Park
from .._values import to_json
from .log_masks import mask_failure

TEXT_MAX = 1 << 16  # muster keeps no more of a log
REASON_MAX = 240  # characters; this fits the smallest max-payload
VALUE_MAX = 15 << 20  # the worker would end the process for a much longer line


def error_code_and_message(error: BaseException) -> dict[str, str]:
    code = str(error.code) if isinstance(error, (Park, ArgsError)) else type(error).__name__
    return {"code": code[:256], "message": error_message(error, code)[:TEXT_MAX]}


def error_message(error: BaseException, default: str) -> str:
    """Returns the message as the application's log would show it."""
    with suppress(Exception):
        return mask_failure(str(error)) or default
    return default


def check_fits_channel(data: Any, what: str) -> Any:
    if isinstance(data, (str, list, dict)) and len(to_json(data).encode()) > VALUE_MAX:
        raise InvalidError(f"{what} is too large; store the data elsewhere "
                           "and pass a reference to it")
    return data
