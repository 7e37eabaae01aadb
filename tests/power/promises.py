"""What peers have requested and what the broker has acknowledged, which decides what a broker may
show after a power cut."""
import dataclasses
import math
import reprlib
from typing import Any

from recording import BEFORE

Key = tuple[str, Any]  # such as ("job", 7) or ("paused", "mail")
State = dict[Key, Any]  # what does not exist is left out


class Broken(Exception):
    """The broker has not kept a promise."""


@dataclasses.dataclass
class Promise:
    """A request to the broker. Between `asked` and `acknowledged` it may have been carried out, and
    afterwards it must have been."""
    asked: int
    values: State = dataclasses.field(default_factory=dict)  # None: deleted
    acknowledged: float = math.inf


@dataclasses.dataclass
class Promises:
    changes: list[Promise] = dataclasses.field(default_factory=list)  # in the order of asking
    epochs: list[tuple[int, int]] = dataclasses.field(default_factory=list)  # moment, epoch
    backups: dict[str, Promise] = dataclasses.field(default_factory=dict)  # by path
    restore: Promise | None = None

    def ack_moments(self) -> list[int]:
        """Returns the moments at which something was acknowledged."""
        every = [*self.changes, *self.backups.values(), *filter(None, [self.restore])]
        return [int(one.acknowledged) for one in every if one.acknowledged < math.inf] + [
            moment for moment, _ in self.epochs]

    def epoch_before(self, moment: int) -> int:
        """Returns the highest epoch that a peer has seen before the moment; 0 if no broker has
        served yet."""
        return max((epoch for told, epoch in self.epochs if told < moment), default=0)

    def allowed_values(self, earliest: float, latest: float) -> dict[Key, list[Any]]:
        """The values that each key may have in a state from between these moments."""
        allowed: dict[Key, list[Any]] = {}
        for change in self.changes:
            for key, value in change.values.items():
                if change.acknowledged < earliest:
                    allowed[key] = [value]
                elif change.asked < latest:
                    allowed.setdefault(key, [None]).append(value)
        return allowed

    def check_state_allowed(self, state: State, earliest: float, latest: float) -> None:
        allowed = self.allowed_values(earliest, latest)
        for key in {**allowed, **state}:
            values = allowed.get(key, [None])
            if state.get(key) not in values:
                raise Broken(f"{key[0]} {key[1]} is ({format_value(state.get(key))}), but must be "
                             + " or ".join(f"({format_value(value)})" for value in values))

    def still_valid_after_cut(self, moment: int) -> "Promises":
        """Returns the promises that still hold in a new recording that begins with the files of a
        cut at this moment."""
        return Promises(
            [Promise(BEFORE, one.values, BEFORE if one.acknowledged < moment else math.inf)
             for one in self.changes if one.asked < moment], [(BEFORE, self.epoch_before(moment))])


def format_value(value: Any) -> str:
    if isinstance(value, tuple):
        return ", ".join(f"{name}={reprlib.repr(part)}" for name, part in value._asdict().items())
    return "missing" if value is None else str(value)
