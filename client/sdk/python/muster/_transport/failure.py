"""What a failed request means for its jobs. proto/vectors/submit_answers.txt has the rules."""
import re

from .._errors import MusterError

# muster will never take the job.
REFUSED_CODES = {"invalid", "too_big", "key_conflict", "batch_ended", "too_few_members",
                 "batch_cycle", "batch_conflict"}
# A limit or the token forbids the job, and the application should learn that at once.
_FORBIDDEN_CODES = {"denied", "too_many_lanes", "queue_full"}
PERMANENT_CODES = REFUSED_CODES | _FORBIDDEN_CODES
# muster may take this job later, and others now.
_HELD_CODES = _FORBIDDEN_CODES | {"parked_full", "shard_away", "unknown_field", "unknown_type"}
_OUTAGE_CODES = {"unreachable", "no_broker", "handshake", "disk_reserve", "disk_full"}
# muster web gives these three without asking a broker.
_BROKER_CODES = (REFUSED_CODES | _HELD_CODES) - {"invalid", "too_big", "denied"}
# The broker does not understand what muster web has asked of it.
_PROTOCOL_CODES = {"unknown_type", "unknown_field", "version", "malformed"}
_WRONG_TOKEN_OR_HOST = 401, 421
_TRY_LATER = 408, 429
_BAD_GATEWAY = 502  # some firewalls refuse a body with 500 or 501
# The part of muster's message that says whether one request stored the job. It is removed, because
# a SubmitError says that about all tries together.
_STORED_CLAUSE = re.compile(r"^the job was not stored: |; the job (was not|may have been) stored.*")


class Failure(MusterError):
    """The failure of one request."""

    def __init__(self, message: str, code: str, *, temporary: bool, in_doubt: bool,
                 may_spool: bool = True, is_held: bool = False, status: int | None = None) -> None:
        super().__init__(message, code)
        self.temporary = temporary  # the request is retried
        self.in_doubt = in_doubt  # the request may have taken effect
        self.may_spool = may_spool
        self.is_held = is_held  # a spooled job waits while others pass it
        self.status = status  # None unless muster web itself has answered

        self.is_refused = code in REFUSED_CODES
        self.is_outage = in_doubt or code in _OUTAGE_CODES
        self.is_from_proxy = code == "bad_answer"
        self.ends_outage = code in _BROKER_CODES
        # A step's call retries without a time limit, so it must not wait out a protocol error.
        self.is_worth_waiting = temporary and code not in _PROTOCOL_CODES

    def to_error(self) -> MusterError:
        """Returns the error that the application sees."""
        error = MusterError(str(self), self.code)
        error.is_worth_waiting = self.is_worth_waiting
        return error

    @property
    def concerns_all_jobs(self) -> bool:
        return not (self.is_held or self.is_refused)


def failure_from_error(code: str, message: str, status: int = 500) -> Failure:
    """Builds the Failure for an error that muster web has reported."""
    if code == "too_big":
        names_the_limit = "max-" in message or message.startswith("step ")
        if not names_the_limit:
            message = "the job's args exceed the broker's max-payload limit"

    may_spool = status >= 500 and code not in PERMANENT_CODES
    needs_operator = code == "parked_full"
    return Failure(
        _STORED_CLAUSE.sub("", message),
        code,
        status=status,
        may_spool=may_spool,
        temporary=may_spool and not needs_operator,
        in_doubt=code == "timeout",
        is_held=code in _HELD_CODES and status not in _WRONG_TOKEN_OR_HOST,
    )


def bad_answer_failure(url: str, status: int) -> Failure:
    """Builds the Failure for an answer that is not muster web's, such as a proxy's error page."""
    in_doubt = not 300 <= status < 500
    says_try_later = status in _TRY_LATER
    return Failure(
        f"unexpected response from {url} (status {status}); "
        "check that the URL points to muster web",
        "bad_answer",
        temporary=in_doubt or says_try_later,
        in_doubt=in_doubt,
        is_held=status < _BAD_GATEWAY and not says_try_later,
    )
