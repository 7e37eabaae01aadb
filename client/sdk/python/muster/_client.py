"""Submitting jobs, and asking about them. A function that begins with `a` is the async twin."""
from __future__ import annotations

import asyncio
import logging
import math
import re
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, ClassVar, Generic, ParamSpec, TypeVar
from urllib.parse import quote

from ._config import config
from ._errors import InvalidError, JobFailedError, MusterError, SubmitError, SubmitManyError
from ._info import BatchInfo, JobInfo, parse_batch, parse_job
from ._options import (
    LOCAL_OPTIONS, Duration, Options, check_name, normalize_options, to_milliseconds,
)
from ._transport.http import request
from ._transport.outbox import Entry, get_outbox
from ._transport.spool import get_spool
from ._values import dump_lossless, load_result
from ._worker.run import running

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from .testing.fake import Fake, FakeJob

P = ParamSpec("P")
R = TypeVar("R", covariant=True)

_LONG_POLL = 30  # seconds
_SLOT_WARNING_AFTER = 10  # seconds
_CUT_NOTE = re.compile(r"\[cut: the \w+ had \d+ bytes\]$")
_NOT_STORED_NOTE = re.compile(r"\[not stored: (.*)\]", re.DOTALL)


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
            raise MusterError(f"a job that is submitted through SQL has no {name}; submit it with "
                              "sql=False if you need that", "wrong_state")
        raise MusterError(f"the job is safe in the spool, and has no {name} yet; submit it with "
                          "spool=False where you need its ID or result", "spooled")


def check_result_stored(id: str, result: Any) -> Any:
    """Returns the result, or raises if muster kept only a note that it was cut or not stored."""
    if isinstance(result, str) and (note := _NOT_STORED_NOTE.fullmatch(result)):
        raise MusterError(f"the result of job {id} was not stored: {note[1]}", "invalid_result")
    if isinstance(result, str) and _CUT_NOTE.search(result):
        raise MusterError(f"the result of job {id} was cut at the broker's max-payload", "too_big")
    return result


def prepare(kind: str, args: Any, /, **options: Unpack[Options]) -> Submission[Any]:
    """Builds a submission of any kind, such as one that another language runs.

    `args` is plain JSON.
    """
    check_name(kind, "the kind")
    data = dump_lossless(args, Any, f"{kind}: args")
    return Submission(kind, data, evaluate_options(kind, options, lambda: args))


def evaluate_options(kind: str, options: Any, arguments: Callable[[], Any]) -> dict[str, Any]:
    """Checks the options, and calls those that are functions of the arguments."""
    return normalize_options(kind, {name: value(arguments()) if callable(value) else value
                                    for name, value in options.items()})


@contextmanager
def _enter_submit_hooks(submissions: list[Submission[R]]) -> Iterator[list[Submission[R]]]:
    with ExitStack() as hooks:
        if config.hooks:  # hooks change copies, since a submission may be submitted again
            submissions = [replace(each, options=dict(each.options)) for each in submissions]
            for hook in config.hooks:
                hooks.enter_context(hook.submit(submissions))
            for each in submissions:
                each.options = normalize_options(each.kind, each.options)
        yield submissions


def _to_job(submission: Submission[R]) -> dict[str, Any]:
    # muster cannot tell, since a job without a key is sent with a generated one.
    if "idempotency_until" in submission.options and "idempotency_key" not in submission.options:
        raise InvalidError(f"{submission.kind}: idempotency_until needs idempotency_key")
    job = {"kind": submission.kind, **submission._defaults, **submission.options,
           "args": submission.args}
    for name in LOCAL_OPTIONS:
        job.pop(name, None)
    return job


@contextmanager
def jobs_within_submit_hooks(submissions: list[Submission[R]]) -> Iterator[list[dict[str, Any]]]:
    """Enters the submit hooks, and yields the jobs in the JSON form of muster's API."""
    with _enter_submit_hooks(submissions) as hooked:
        yield [*map(_to_job, hooked)]


def _to_entry(submission: Submission[R], keys: Iterator[str], has_spool: bool) -> Entry:
    job = _to_job(submission)
    mode = has_spool and submission.options.get("spool", config.spool)
    # The early ID is the key, so the job is found even if the first try stored it without the meta.
    early_id = submission._early_id if mode else None
    entry = Entry(job, job.get("idempotency_key") or early_id or next(keys), mode)
    if early_id and "meta" not in submission.options:
        entry.spooled_meta = f"{early_id} {job['meta']}" if "meta" in job else early_id
    return entry


def _send_or_spool(submissions: list[Submission[R]],
                   block: bool) -> tuple[list[Entry], Iterable[Future[None]]]:
    """Returns the entries, and the futures to wait for in turn until all have an outcome."""
    in_worker = config.is_worker  # none of its threads spools or fails fast
    spool = None if in_worker else get_spool()
    outbox = get_outbox()
    entries = [_to_entry(each, outbox.keys, spool is not None) for each in submissions]
    if spool:
        return entries, spool.submit(entries, block)
    return entries, [outbox.send(entries, "timeout" if in_worker else "fail_fast", block=block)]


def _submit(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    if config.sql_database or any(each._after_commit for each in submissions):
        from .django._commit import join_transaction  # only such jobs need Django
        if joined := join_transaction(submissions):
            return joined
    return submit_now(submissions, alone)


def submit_now(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    if fake := config.fake:
        sent, due = _submit_to_fake(fake, submissions, alone)
        for job in due:
            fake._run_attempt(job)
        return sent
    with _enter_submit_hooks(submissions) if config.hooks else nullcontext(submissions) as hooked:
        entries, futures = _send_or_spool(hooked, block=True)
        for future in futures:
            future.result()
        return _to_submitted_or_raise(submissions, entries, alone)


async def _asubmit(submissions: list[Submission[R]], alone: bool = False) -> list[Submitted[R]]:
    if config.sql_database or any(each._after_commit for each in submissions):
        from .django._commit import join_transaction
        if joined := await config.sync_to_async(join_transaction)(submissions):
            return list(joined)
    if fake := config.fake:
        sent, due = _submit_to_fake(fake, submissions, alone)
        for job in due:
            await fake._arun_attempt(job)
        return sent
    with _enter_submit_hooks(submissions) as hooked:
        entries, futures = _send_or_spool(hooked, block=False)
        for future in futures:
            await asyncio.wrap_future(future)
        return _to_submitted_or_raise(submissions, entries, alone)


def _submit_to_fake(fake: Fake, submissions: list[Submission[R]],
                    alone: bool) -> tuple[list[Submitted[R]], Iterable[FakeJob]]:
    """Stores the jobs in the fake. Also returns the jobs that must now run inline."""
    due = fake._yield_inline_jobs_then_raise(set(fake._jobs)) if fake.inline else ()
    with jobs_within_submit_hooks(submissions) as jobs:
        return _to_submitted_or_raise(submissions, fake._store_jobs(jobs), alone), due


def _to_submitted_or_raise(submissions: list[Submission[R]], entries: list[Entry],
                           alone: bool) -> list[Submitted[R]]:
    """Turns outcomes into results, or raises SubmitError (if `alone`) or SubmitManyError."""
    results: list[Submitted[R] | SubmitError] = []
    for submission, entry in zip(submissions, entries):
        if isinstance(outcome := entry.outcome, MusterError):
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


def _add_numbered_keys(submissions: Iterable[Submission[R]],
                       key: str | None) -> list[Submission[R]]:
    if key is None:
        return list(submissions)
    normalize_options("submit_many", {"idempotency_key": key})
    return [replace(each, options={**each.options, "idempotency_key": f"{key}/{n}"})
            for n, each in enumerate(submissions, 1)]


def submit_many(submissions: Iterable[Submission[R]], *,
                idempotency_key: str | None = None) -> list[Submitted[R]]:
    """Submits jobs of any kinds, in order. Job n gets the key KEY/n. Raises SubmitManyError."""
    return _submit(_add_numbered_keys(submissions, idempotency_key))


async def asubmit_many(submissions: Iterable[Submission[R]], *,
                       idempotency_key: str | None = None) -> list[Submitted[R]]:
    return await _asubmit(_add_numbered_keys(submissions, idempotency_key))


async def _run_in_thread(function: Callable[..., R], *args: object) -> R:
    """Runs a blocking call in the library's threads.

    An outage of muster would fill the event loop's own executor.
    """
    return await asyncio.wrap_future(get_outbox().threads.submit(function, *args))


def make_async_twin(function: Callable[P, R]) -> Callable[P, Coroutine[Any, Any, R]]:
    async def call_in_thread(*args: P.args, **kwargs: P.kwargs) -> R:
        return await _run_in_thread(lambda: function(*args, **kwargs))
    return call_in_thread


def _job_path(id: str) -> str:
    """Checks the ID, since it may come from an end user and must not lead to another route."""
    if isinstance(id, str) and re.fullmatch("[0-9a-zA-Z]{13}", id):
        return f"/v1/jobs/{id}"
    raise InvalidError(f"{id!r} is not the ID of a job, which has 13 letters and digits")


def get_job(id: str) -> JobInfo:
    """Returns the job.

    Raises MusterError with the code `not_found`, or `gone` if the job is no longer kept.
    """
    return config.fake._copy_job(id) if config.fake else request("GET", _job_path(id), parse_job)


def cancel(id: str) -> JobInfo:
    """Cancels the job, and stops it if it is running.

    Raises MusterError with the code `wrong_state` if it has completed.
    """
    if config.fake:
        return config.fake._cancel(id)
    return request("POST", f"{_job_path(id)}/cancel", parse_job)


def _yield_seconds_left(id: str, timeout: Duration) -> Iterator[float]:
    """Yields the seconds left until the timeout, then 0 once, and then raises."""
    left = math.inf if timeout is None else to_milliseconds(timeout, "timeout") / 1000
    end = time.monotonic() + left
    while (left := end - time.monotonic()) > 0:
        yield left
    yield 0
    raise MusterError(f"job {id} has not ended after {timeout}", "timeout")


def _poll_job(id: str, wait: float, left: float) -> JobInfo:
    # 1 s more, so that the last answer can arrive.
    return request("GET", _job_path(id), parse_job, wait, limit=left + 1)


class _SlotWarning:
    """Warns once if a handler waits for a job that gets no slot.

    Waiting handlers may hold all slots, which is a deadlock.
    """

    def __init__(self) -> None:
        self._ready_since = time.monotonic()

    def warn_if_starved(self, job: JobInfo) -> None:
        if job.state != "ready":
            self._ready_since = max(self._ready_since, time.monotonic())
            return
        run = running.get(None)
        if run and time.monotonic() - self._ready_since >= _SLOT_WARNING_AFTER:
            self._ready_since = math.inf
            logging.getLogger("muster").warning(
                "job %s (%s) waits for job %s (%s), which has been ready in the queue %s for %d s. "
                "If waiting jobs hold all slots, give those that they wait for another queue with "
                "slots of its own: --queue-slots QUEUE=N, or queue_slots",
                run.id, run.kind, job.id, job.kind, job.queue, _SLOT_WARNING_AFTER)


def wait_for(id: str, timeout: Duration = None) -> JobInfo:
    """Returns the job when it has ended or is parked.

    A timeout raises MusterError with the code `timeout`, and does not affect the job.
    """
    if config.fake:
        return config.fake._run_to_end(id)
    countdown, warning = _yield_seconds_left(id, timeout), _SlotWarning()
    wait = _SLOT_WARNING_AFTER / 5 if running.get(None) else _LONG_POLL
    while True:
        left = next(countdown)
        if (job := _poll_job(id, min(left, wait), left)).ended:
            return job
        warning.warn_if_starved(job)


async def await_for(id: str, timeout: Duration = None) -> JobInfo:
    """As wait_for(), but polls, so that waiting tasks do not need a thread each."""
    if config.fake:
        return await config.fake._arun_to_end(id)
    countdown, warning, pause = _yield_seconds_left(id, timeout), _SlotWarning(), 0.005
    while True:
        left = next(countdown)
        if (job := await _run_in_thread(_poll_job, id, 0, left)).ended:
            return job
        warning.warn_if_starved(job)
        pause = min(1.5 * pause, 1)
        await asyncio.sleep(min(left, pause))


def _batch_path(name: str) -> str:
    return f"/v1/batches/{quote(check_name(name, 'the batch'), safe='')}"


def get_batch(name: str) -> BatchInfo:
    """Returns the batch, or raises MusterError with the code `not_found`."""
    if config.fake:
        return config.fake._get_batch(name)
    return request("GET", _batch_path(name), parse_batch)


aget_job, acancel = make_async_twin(get_job), make_async_twin(cancel)
aget_batch = make_async_twin(get_batch)


def _fetch_result_pages(name: str) -> Iterator[list[tuple[str, Any]]]:
    if config.fake:
        yield config.fake._batch_results(name)
        return
    after = ""
    while after is not None:
        query = f"?after={after}" if after else ""
        page, after = request("GET", f"{_batch_path(name)}/results{query}", lambda answer: (
            [(kept["id"], kept["result"]) for kept in answer["results"]], answer["next"]))
        yield page


def batch_results(name: str) -> Iterator[tuple[str, Any]]:
    """Yields the ID and the result, as JSON, of each completed member with `keep_result`."""
    for page in _fetch_result_pages(name):
        for id, result in page:
            yield id, check_result_stored(id, result)


async def abatch_results(name: str) -> AsyncIterator[tuple[str, Any]]:
    pages = _fetch_result_pages(name)
    while (page := await _run_in_thread(lambda: next(pages, None))) is not None:
        for id, result in page:
            yield id, check_result_stored(id, result)
