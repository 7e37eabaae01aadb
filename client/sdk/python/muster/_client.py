"""Submits jobs: enters the hooks, calls the backend, and returns what it has stored.

A function whose name begins with `a` is the async twin.
"""
from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, ClassVar, Generic, TypeVar

from ._backend import Backend, current_backend
from ._config import config
from ._errors import InvalidError, JobFailedError, MusterError, SubmitError, SubmitManyError
from ._info import JobInfo
from ._options import LOCAL_OPTIONS, Duration, Options, check_name, normalize_options
from ._queries import await_for, cancel, check_result_stored, get_job, wait_for
from ._transport.outbox import Entry
from ._transport.submit import NewJob
from ._values import dump_lossless, load_result

if TYPE_CHECKING:
    from typing_extensions import Unpack

R = TypeVar("R", covariant=True)


@dataclass
class Submission(Generic[R]):
    """A job that is checked, but not yet submitted. `args` is plain JSON."""

    kind: str
    args: Any
    options: dict[str, Any]
    result_type: Any = field(default=Any, repr=False)
    # Options that apply unless the caller or a hook sets them.
    _defaults: dict[str, Any] = field(default_factory=dict, repr=False)
    _after_commit: bool = field(default=False, repr=False)
    _early_id: str | None = field(default=None, repr=False)  # for Django's result, if it spools

    def submit(self) -> Submitted[R]:
        """Returns when the job is on the broker's disk or in the spool, or raises SubmitError."""
        return _submit([self], alone=True)[0]

    async def asubmit(self) -> Submitted[R]:
        return (await _asubmit([self], alone=True))[0]


@dataclass(frozen=True)
class Submitted(Generic[R]):
    """A job that muster has stored. The watch tokens let a browser follow it, and its batch."""

    id: str
    duplicate: bool
    watch_token: str = field(repr=False)
    batch_watch_token: str | None = field(repr=False)
    _result_type: Any = field(repr=False)
    spooled: ClassVar[bool] = False
    idempotency_key: ClassVar[str | None] = None  # only a job without an ID has it

    def result(self, timeout: Duration = None) -> R:
        """Waits through all retries. Raises JobFailedError unless the job completes."""
        return self._load_result(wait_for(self.id, timeout))

    async def aresult(self, timeout: Duration = None) -> R:
        return self._load_result(await await_for(self.id, timeout))

    def get(self) -> JobInfo:
        return get_job(self.id)

    def cancel(self) -> JobInfo:
        return cancel(self.id)

    def _load_result(self, job: JobInfo) -> R:
        if job.state != "completed":
            raise JobFailedError(job)
        where = f"the result of job {job.id}"
        result: R = load_result(check_result_stored(job.id, job.result), self._result_type, where)
        return result


@dataclass(frozen=True)
class _KeyFields:
    idempotency_key: str | None
    spooled: bool


class WithoutId(_KeyFields, Submitted[R]):
    """A job in the spool or in SQL. Its own fields let it be printed, compared and copied."""

    duplicate = False

    def __getattr__(self, name: str) -> Any:
        if name not in ("id", "watch_token", "batch_watch_token"):
            raise AttributeError(name)
        if not self.spooled:
            raise MusterError(f"a job submitted through SQL has no {name}; "
                              "submit it with sql=False if you need one", "wrong_state")
        raise MusterError(f"the job was saved to the spool and has no {name} yet; "
                          "submit it with spool=False if you need its ID or result", "spooled")


def prepare(kind: str, args: Any, /, **options: Unpack[Options]) -> Submission[Any]:
    """Builds a submission of any kind, such as one that another language runs.

    `args` is plain JSON.
    """
    check_name(kind, "the job kind")
    data = dump_lossless(args, Any, f"{kind}: args")
    return Submission(kind, data, evaluate_options(kind, options, lambda: args))


def evaluate_options(kind: str, options: Any, arguments: Callable[[], Any]) -> dict[str, Any]:
    """Checks the options, and calls those that are functions of the arguments."""
    return normalize_options(kind, {name: value(arguments()) if callable(value) else value
                                    for name, value in options.items()})


def waits_for_commit(submission: Submission[R]) -> bool:
    return submission._after_commit


def with_defaults(submission: Submission[R], defaults: dict[str, Any],
                  early_id: str | None = None) -> Submission[R]:
    """Returns a copy with default options, and with an ID that finds the job if it is spooled."""
    return replace(submission, _defaults=defaults, _early_id=early_id)


def submit_many(submissions: Iterable[Submission[R]], *,
                idempotency_key: str | None = None) -> list[Submitted[R]]:
    """Submits jobs of any kinds, in order. Job n gets the key KEY/n. Raises SubmitManyError."""
    return _submit(_add_numbered_keys(submissions, idempotency_key))


async def asubmit_many(submissions: Iterable[Submission[R]], *,
                       idempotency_key: str | None = None) -> list[Submitted[R]]:
    return await _asubmit(_add_numbered_keys(submissions, idempotency_key))


def _add_numbered_keys(submissions: Iterable[Submission[R]],
                       key: str | None) -> list[Submission[R]]:
    if key is None:
        return list(submissions)
    normalize_options("submit_many", {"idempotency_key": key})
    return [replace(each, options={**each.options, "idempotency_key": f"{key}/{n}"})
            for n, each in enumerate(submissions, 1)]


def _submit(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    return config.integration.join_transaction(submissions) or submit_now(submissions, alone)


def submit_now(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    """Submits the jobs regardless of open transactions."""
    backend = current_backend()
    with backend.around_submit():
        return store(backend, submissions, alone)


def store(backend: Backend, submissions: list[Submission[R]],
          alone: bool = False) -> list[Submitted[R]]:
    """As submit_now(), but an inline fake does not run the jobs."""
    with _submit_hooks(submissions) as hooked:
        entries = backend.submit([_to_new_job(each) for each in hooked])
        return _to_submitted_or_raise(submissions, entries, alone)


async def _asubmit(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    joined = await config.integration.ajoin_transaction(submissions)
    if joined:
        return joined

    backend = current_backend()
    async with backend.around_asubmit():
        with _submit_hooks(submissions) as hooked:
            entries = await backend.asubmit([_to_new_job(each) for each in hooked])
            return _to_submitted_or_raise(submissions, entries, alone)


def _submit_hooks(submissions: list[Submission[R]]) -> AbstractContextManager[list[Submission[R]]]:
    return _enter_hooks(submissions) if config.hooks else nullcontext(submissions)


@contextmanager
def _enter_hooks(submissions: list[Submission[R]]) -> Iterator[list[Submission[R]]]:
    """The hooks change copies, since a submission may be submitted again."""
    copies = [replace(each, options=dict(each.options)) for each in submissions]
    with ExitStack() as hooks:
        for hook in config.hooks:
            hooks.enter_context(hook.submit(copies))
        for each in copies:
            each.options = normalize_options(each.kind, each.options)
        yield copies


@contextmanager
def jobs_within_submit_hooks(submissions: list[Submission[R]]) -> Iterator[list[dict[str, Any]]]:
    """Enters the submit hooks, and yields the jobs in the JSON form of muster's API."""
    with _submit_hooks(submissions) as hooked:
        yield [_to_fields(each) for each in hooked]


def _to_fields(submission: Submission[R]) -> dict[str, Any]:
    options = submission.options
    # muster cannot tell, since a job without a key is sent with a generated one.
    if "idempotency_until" in options and "idempotency_key" not in options:
        raise InvalidError(f"{submission.kind}: "
                           "the idempotency_until option requires idempotency_key")

    fields = {"kind": submission.kind, **submission._defaults, **options, "args": submission.args}
    for name in LOCAL_OPTIONS:
        fields.pop(name, None)
    return fields


def _to_new_job(submission: Submission[R]) -> NewJob:
    fields = _to_fields(submission)
    job = NewJob(fields, submission.options.get("spool", config.spool))
    early_id = submission._early_id
    if early_id:
        # The key finds the job even if the first try has stored it without the meta.
        job.spool_key = early_id
        if "meta" not in submission.options:
            job.spooled_meta = f"{early_id} {fields['meta']}" if "meta" in fields else early_id
    return job


def _to_submitted_or_raise(submissions: list[Submission[R]], entries: list[Entry],
                           alone: bool) -> list[Submitted[R]]:
    """Turns outcomes into results, or raises SubmitError (if `alone`) or SubmitManyError."""
    results: list[Submitted[R] | SubmitError] = []
    for submission, entry in zip(submissions, entries):
        outcome = entry.outcome
        if isinstance(outcome, MusterError):
            error = SubmitError(outcome, entry.may_exist, entry.key)
            results.append(error)
            if alone:
                raise error from outcome.__cause__
        elif "spooled" in outcome:
            results.append(WithoutId(entry.key, spooled=True))
        else:
            results.append(Submitted(outcome["id"], outcome["duplicate"], outcome["watch_token"],
                                     outcome.get("batch_watch_token"), submission.result_type))

    stored = [result for result in results if isinstance(result, Submitted)]
    if len(stored) < len(results):
        raise SubmitManyError(results)
    return stored
