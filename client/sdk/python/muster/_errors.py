"""What the library raises, and what a handler raises to end its job."""
from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal

if TYPE_CHECKING:
    from ._client import Submitted
    from ._info import JobFailure, JobInfo
    from ._options import Duration


class MusterError(Exception):
    """Something was refused or did not work. `code` is one of muster's error codes."""

    is_worth_waiting = False  # internal: a Failure decides this, and errors that wrap it copy it

    def __init__(self, message: str, code: str = "invalid") -> None:
        super().__init__(message)
        self.code = code

    def __reduce__(self) -> tuple[Any, ...]:
        """Lets pickle copy the error between processes, whatever a subclass's parameters are."""
        return Exception.__new__, (type(self), *self.args), vars(self)


class InvalidError(MusterError, ValueError):
    """The library has refused a value, and has sent nothing."""


class ArgsError(MusterError):
    """A job's args do not fit its function. They may fit newer code, so the job is retried."""


class SubmitError(MusterError):
    """A submit was not confirmed. Unless `may_exist`, the job was certainly not stored."""

    def __init__(self, reason: MusterError, may_exist: bool, idempotency_key: str | None) -> None:
        fate = "may have been" if may_exist else "was not"
        super().__init__(f"the job {fate} stored: {reason}", reason.code)
        self.is_worth_waiting = reason.is_worth_waiting
        self.may_exist = may_exist
        self.idempotency_key = idempotency_key


class SubmitManyError(MusterError):
    """Some submits were not confirmed. `results` has the job or the error of each, in order."""

    def __init__(self, results: list[Submitted[Any] | SubmitError]) -> None:
        errors = [result for result in results if isinstance(result, SubmitError)]
        super().__init__(f"{len(errors)} of {len(results)} submissions failed; first error at "
                         f"index {results.index(errors[0])}: {errors[0]}", errors[0].code)
        self.is_worth_waiting = errors[0].is_worth_waiting
        self.results = results


class JobFailedError(MusterError):
    """A job has no result. `code` is its state: parked, cancelled or expired."""

    def __init__(self, job: JobInfo) -> None:
        why = f": {job.error['message']}" if job.error and job.error.get("message") else ""
        super().__init__(f"job {job.id} ({job.kind}) is {job.state}{why}", job.state)
        self.job = job


class StepError(MusterError):
    """The step named `step` has failed for good, and raises this in every run.

    `code` is that of its last error, such as the name of the class. `child` is a call's failed job.
    """

    def __init__(self, step: str, code: str, message: str, child: JobFailure | None = None) -> None:
        super().__init__(f"step {step}: {message}", code)
        self.step, self.child = step, child

    def to_park(self) -> Park:
        """Returns a Park to raise in its place, since a retry would only replay this error."""
        park = Park(str(self), self.code)
        park.__cause__ = self
        return park


class Park(Exception):
    """Retrying cannot help: the job is parked for somebody to retry or delete."""

    def __init__(self, message: str, code: str = "parked") -> None:
        super().__init__(message)
        self.code = code


class Snooze(Exception):
    """Run again after `delay`, or after the base delay of the backoff. This is no failure."""

    def __init__(self, delay: Duration | None = None) -> None:
        super().__init__(delay)  # for pickle, so that it can come from a process pool
        self.delay = delay


class Hold(Snooze):
    """Snoozes the job, and starts no other job of `scope` during the delay.

    For a job without a group, the scope "group" means its kind.
    """

    def __init__(self, delay: Duration, scope: Literal["group", "kind", "queue"] = "group") -> None:
        if scope not in ("group", "kind", "queue"):
            raise InvalidError(f"the Hold scope must be 'group', 'kind' or 'queue', got {scope!r}")
        super().__init__(delay)
        self.scope = scope


class Release(Snooze):
    """Hands the job back, so that it runs again at once in another process."""


class Discard(Exception):
    """The job is no longer wanted, and ends as cancelled."""


class Stopped(BaseException):
    """The job has to stop. Like asyncio.CancelledError, it passes `except Exception`."""


class EndOfRun(BaseException):
    """A step has ended the run, to wait or because it has failed. Catching this changes nothing."""


def group_members(error: BaseException) -> tuple[BaseException, ...]:
    """Returns the errors in an exception group, and nothing for any other error."""
    try:
        members = getattr(error, "exceptions", None)  # Python 3.10 has groups only from a package
    except Exception:  # from the error's own __getattr__()
        return ()
    return members if isinstance(members, tuple) else ()


def unwrap_control_error(error: BaseException) -> BaseException:
    """Returns the Park, Hold, Snooze or Discard in an exception group, in this order of precedence.

    Without one, it returns the error itself.
    """
    inner = [*map(unwrap_control_error, group_members(error))]
    return next((one for cls in (Park, Hold, Snooze, Discard) for one in inner
                 if isinstance(one, cls)), error)
