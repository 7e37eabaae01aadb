"""What is stored of a step's value, and the placeholder for one that cannot be stored."""
from contextlib import suppress
from typing import Any, NoReturn

from .._client import Submitted
from .._config import config
from .._errors import InvalidError, Park
from .._values import dump, dump_lossless, load
from .._values.models import field_values_of, is_model
from .._worker.limits import check_fits_channel, error_message


class Unstored:
    """Stands for a value that was not stored. Reading it parks the job."""

    def __init__(self, step: str, reason: str) -> None:
        self._message = f"step {step}: the return value was not stored: {reason}"

    def __repr__(self) -> str:
        return f"<{self._message}>"

    def __bool__(self) -> bool:
        return True

    def __getattr__(self, name: str) -> NoReturn:
        if name.startswith("_"):  # copy, debuggers and error trackers probe for such names
            raise AttributeError(name)
        self._park()

    def _park(self, *_: object) -> NoReturn:
        raise Park(self._message, "invalid_step")

    __getitem__ = __iter__ = __len__ = __call__ = __index__ = __eq__ = __lt__ = __le__ = _park
    __gt__ = __ge__ = __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = _park
    __str__ = __format__ = _park  # or its description could end up in a mail


def dump_step_value(value: object, hint: object, keep_unset: bool) -> object:
    """Returns JSON that fits the annotation, or raises InvalidError."""
    where = "the value"
    try:
        with suppress(InvalidError):  # a value keeps its type if the annotation can restore it
            return check_fits_channel(dump_lossless(value, hint, where, 0, keep_unset), where)
        data = check_fits_channel(dump(_replace_records(value), where), where)
        load(data, hint, where)  # what no replay could load must not be stored
        return data
    except Exception as error:  # a validator or a property may raise anything
        raise InvalidError(error_message(error, type(error).__name__)) from error


def _replace_records(value: Any) -> Any:
    """Reduces database records and submitted jobs to their IDs, since the rest may be secret."""
    if config.integration.is_record(value):
        return value.pk
    if isinstance(value, Submitted):
        return {"id": value.id, "duplicate": value.duplicate}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [*map(_replace_records, value)]
    fields = None if is_model(type(value)) else field_values_of(value)
    return {key: _replace_records(item) for key, item in fields.items()} if fields else value
