"""Kinds of jobs: a function, its options, and how its arguments become JSON."""
from __future__ import annotations

import copy
import functools
import inspect
import sys
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from importlib.util import find_spec
from pathlib import Path
from types import GenericAlias
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, ParamSpec, Protocol, TypeVar, overload

from ._client import Submission, Submitted, evaluate_options
from ._current import current
from ._errors import ArgsError, InvalidError, Park
from ._info import parse_failure_meta
from ._options import (
    ExceptionClasses, JobOptions, Options, check_name, normalize_options, normalize_retry_only,
    options_from_celery,
)
from ._values import dump_lossless, dump_result, load
from ._values.annotations import hints_of, signature_of

if TYPE_CHECKING:
    from typing_extensions import Unpack

P = ParamSpec("P")
R = TypeVar("R")
F = TypeVar("F", bound=Callable[..., Any])
J = TypeVar("J", bound="Job[..., Any]")

registry: dict[str, Job[..., Any]] = {}
# The key in a job's args for the positional arguments of a decorator whose parameters are unknown.
_UNNAMED = "*"


class Job(Generic[P, R]):
    """A function that muster can run. Calling it still runs it here and now.

    The job's args are an object with the names of the parameters. A function whose only
    parameter is positional-only gets the args as they are.
    """

    def __init__(self, function: Callable[..., Any], kind: str,
                 options: Mapping[str, Any] | None = None,
                 retry_only: ExceptionClasses | None = None, *, keep_unset: bool = False,
                 after_commit: bool = False) -> None:
        refuse_generator(function, kind)
        if after_commit and not find_spec("django"):
            raise InvalidError(f"{kind}: after_commit requires Django; "
                               "outside Django, use submit_sql()")
        functools.update_wrapper(self, function, updated=())
        self.function = function
        self.kind = check_name(kind, f"the job kind of {function!r}")
        self.options = normalize_options(kind, options or {}, JobOptions.__annotations__)
        self._retry_only = normalize_retry_only(kind, retry_only)
        self._keep_unset, self._after_commit = keep_unset, after_commit
        self._failure_jobs: list[Job[..., Any]] = []  # at most one; shared with using()
        self.is_async = inspect.iscoroutinefunction(function)
        self._is_decorated = hasattr(function, "__wrapped__")
        self._signature = signature_of(function)
        parameters = self._signature.parameters.values()
        self._takes_raw_args = [p.kind for p in parameters] == [inspect.Parameter.POSITIONAL_ONLY]
        self._kwargs_name = next((p.name for p in parameters if p.kind is p.VAR_KEYWORD), None)
        self._has_plain_parameters = all(p.kind is p.POSITIONAL_OR_KEYWORD for p in parameters)
        self._required = {p.name for p in parameters if p.default is p.empty
                          and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)}

    def __repr__(self) -> str:
        return f"<muster job {self.kind}>"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        result: R = self.function(*args, **kwargs)
        return result

    def using(self: J, **options: Unpack[Options]) -> J:
        """Returns a copy of the job with these options. `at` also removes an earlier `delay`."""
        other = copy.copy(self)
        replaced = {"delay": None} if options.get("at") else {}
        other.options = normalize_options(self.kind, {**self.options, **replaced})
        other.options |= normalize_options(self.kind, options)
        return other

    def submit(self, /, *args: P.args, **kwargs: P.kwargs) -> Submitted[R]:
        """Returns when the job is on the broker's disk or in the spool, or raises SubmitError."""
        return self.prepare(*args, **kwargs).submit()

    delay = submit

    def apply_async(self, args: Sequence[Any] | None = None,
                    kwargs: Mapping[str, Any] | None = None, *, countdown: float | None = None,
                    eta: datetime | None = None, expires: float | datetime | None = None,
                    queue: str | None = None) -> Submitted[R]:
        """As in Celery. Other options go into using()."""
        job: Job[..., R] = self.using(queue=queue, **options_from_celery(countdown, eta, expires))
        return job.submit(*args or (), **kwargs or {})

    async def asubmit(self, /, *args: P.args, **kwargs: P.kwargs) -> Submitted[R]:
        """As submit(), without blocking the event loop."""
        return await self.prepare(*args, **kwargs).asubmit()

    def prepare(self, /, *args: P.args, **kwargs: P.kwargs) -> Submission[R]:
        """Checks and copies the arguments, for submit_many() or submit_sql()."""
        named: dict[str, Any] = kwargs
        if bound := bind_arguments(self.function, self._signature, args, named):
            data = self._dump_arguments(bound.arguments)
        else:
            data = {name: dump_lossless(value, self._annotations_by_name.get(name, Any),
                                        f"{self.kind}: {name}", depth=1,
                                        keep_unset=self._keep_unset)
                    for name, value in {_UNNAMED: args, **named}.items()}

        def arguments_with_defaults() -> Mapping[str, Any]:
            if bound:
                bound.apply_defaults()
            return bound.arguments if bound else named
        options = (evaluate_options(self.kind, self.options, arguments_with_defaults)
                   if self.options else {})
        return Submission(self.kind, data, add_on_failure_option(self, options),
                          self._annotations_by_name["return"], _after_commit=self._after_commit)

    def on_failure(self, handler: F) -> F:
        """Runs `handler(failure, *arguments)` as a job when one of these has failed for good."""
        kind = check_name(f"{self.kind}:failed", "the failure handler's job kind")
        refuse_generator(handler, kind)
        other: Job[..., Any] = copy.copy(self)
        other.kind, other.is_async = kind, inspect.iscoroutinefunction(handler)
        other.function = functools.wraps(self.function)(  # for the annotations of the arguments
            lambda *args, **kwargs: handler(parse_failure_meta(current().meta), *args, **kwargs))
        other._retry_only, other._failure_jobs = (BaseException,), []
        self._failure_jobs[:] = [other]
        return handler

    def _dump_arguments(self, arguments: Mapping[str, Any]) -> Any:
        data: Any = {}
        for name, value in arguments.items():
            depth = 0 if self._takes_raw_args or name == self._kwargs_name else 1
            data[name] = dump_lossless(value, self._annotations_by_name[name],
                                       f"{self.kind}: {name}", depth, self._keep_unset)
        if self._takes_raw_args:
            return next(iter(data.values()), {})
        if self._kwargs_name in data:
            data |= data.pop(self._kwargs_name)
        return data

    def _dump_result(self, value: Any) -> Any:
        return dump_result(value, self._annotations_by_name["return"], self._keep_unset)

    @functools.cached_property
    def _annotations_by_name(self) -> dict[str, Any]:
        """The function's annotations, read on first use so that their classes are defined."""
        hints = {"return": Any, **hints_of(self.function)}
        for name, parameter in self._signature.parameters.items():
            hint = hints.setdefault(name, Any)
            if parameter.kind is parameter.VAR_POSITIONAL:
                hints[name] = GenericAlias(tuple, (hint, ...))
            elif parameter.kind is parameter.VAR_KEYWORD:
                hints[name] = GenericAlias(dict, (str, hint))
        return hints

    def _call_with_args(self, data: Any) -> Any:
        """Calls the function with a job's args."""
        if self._is_decorated and isinstance(data, dict) and (
                _UNNAMED in data or not self._takes_raw_args and self._required - data.keys()):
            arguments = self._load_arguments(data)  # the decorator supplies the others
            return self.function(*arguments.pop(_UNNAMED, ()), **arguments)
        arguments = self._load_arguments(self._match_args_to_parameters(data))
        names = self._signature.parameters
        # This shortcut avoids binding, which costs more than an empty job.
        if self._has_plain_parameters and len(arguments) == len(names):
            return self.function(*[arguments[name] for name in names])
        bound = self._signature.bind_partial()
        bound.arguments.update(arguments)
        if not self._is_decorated:  # a decorator may supply a parameter that has a default
            bound.apply_defaults()
        return self.function(*bound.args, **bound.kwargs)

    def _load_arguments(self, data: dict[str, Any]) -> dict[str, Any]:
        try:
            return {name: load(value, self._annotations_by_name.get(name, Any), name)
                    for name, value in data.items()}
        except InvalidError as error:
            raise ArgsError(str(error), "invalid_args") from None

    def _match_args_to_parameters(self, data: Any) -> dict[str, Any]:
        names = self._signature.parameters
        if self._takes_raw_args:
            return dict.fromkeys(names, data)
        if data is None:
            data = {}
        if not isinstance(data, dict):
            raise Park("the args must be an object whose keys match the function's parameters "
                       f"({', '.join(names)})", "invalid_args")
        if missing := self._required - data.keys():
            raise ArgsError(f"missing required arguments: {', '.join(sorted(missing))}",
                            "invalid_args")
        known = {key: value for key, value in data.items()
                 if key in names and key != self._kwargs_name}
        rest = {key: value for key, value in data.items() if key not in known}
        if rest and not self._kwargs_name:
            raise ArgsError(f"unexpected arguments: {', '.join(rest)}; "
                            f"the function accepts ({', '.join(names)})", "invalid_args")
        return {**known, self._kwargs_name: rest} if self._kwargs_name else known


class Handler(NamedTuple):
    """What a worker needs to run the jobs of one kind."""

    call: Callable[[Any], Any]  # takes the job's args as JSON
    dump_result: Callable[[Any], Any]
    is_async: bool
    retry_only: ExceptionClasses
    keep_unset: bool


def handler_of(job: Job[..., Any]) -> Handler:
    return Handler(job._call_with_args, job._dump_result, job.is_async, job._retry_only,
                   job._keep_unset)


def add_on_failure_option(job: Job[..., Any], options: dict[str, Any]) -> dict[str, Any]:
    return {"on_failure": handler.kind for handler in job._failure_jobs} | options


def refuse_generator(function: Callable[..., Any], kind: str) -> None:
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise InvalidError(f"{kind} is a generator function, so calling it would not run its body; "
                           "return a list instead")


def bind_arguments(function: Callable[..., Any], signature: inspect.Signature, args: Sequence[Any],
                   kwargs: Mapping[str, Any]) -> inspect.BoundArguments | None:
    """Binds the arguments to the function's parameters.

    Returns None if they fit only the function's decorator, which may add or remove some.
    """
    try:
        return signature.bind(*args, **kwargs)
    except TypeError:
        if not inspect.isfunction(function) or not hasattr(function, "__wrapped__"):
            raise
    signature_of(function, follow_wrapped=False).bind(*args, **kwargs)
    return None


class AsyncJob(Job[P, R]):
    """The job of an `async def`, which runs on the worker's event loop."""

    if TYPE_CHECKING:
        def __call__(self, /, *args: P.args,  # type: ignore[override]
                     **kwargs: P.kwargs) -> Coroutine[Any, Any, R]: ...


class _Decorator(Protocol):
    @overload
    def __call__(  # type: ignore[misc]
        self, function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncJob[P, R]: ...

    @overload
    def __call__(self, function: Callable[P, R], /) -> Job[P, R]: ...


@overload
def job(function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncJob[P, R]:  # type: ignore[misc]
    ...


@overload
def job(function: Callable[P, R], /) -> Job[P, R]: ...


@overload
def job(kind: str | None = None, /, *, retry_only: ExceptionClasses | None = None,
        keep_unset: bool = False, after_commit: bool = False,
        **options: Unpack[JobOptions]) -> _Decorator: ...


def job(kind: Any = None, /, *, retry_only: ExceptionClasses | None = None,
        keep_unset: bool = False, after_commit: bool = False, **options: Any) -> Any:
    """Registers a function as a kind of job. The default kind is MODULE.FUNCTION.

    With `retry_only`, any other exception parks the job. With `keep_unset`, the unset fields of
    Pydantic's models stay unset. With `after_commit`, a submit waits for Django's transactions.
    """
    if callable(kind):
        return job(None, retry_only=retry_only, keep_unset=keep_unset, after_commit=after_commit,
                   **options)(kind)

    def register(function: Callable[..., Any]) -> Job[..., Any]:
        cls: type[Job[..., Any]] = Job
        if inspect.iscoroutinefunction(function):
            cls = AsyncJob
        new = cls(function, kind or f"{_module_name(function)}.{function.__name__}", options,
                  retry_only, keep_unset=keep_unset, after_commit=after_commit)
        old = registry.get(new.kind)
        # The same function may be registered again, when its module is reloaded.
        if old and _describe_wrapper_chain(old.function) != _describe_wrapper_chain(function):
            raise InvalidError(
                f"job kind {new.kind} is already registered "
                f"by {_describe_wrapper_chain(old.function)}; "
                f'give {_describe_wrapper_chain(function)} a different kind with '
                '@muster.job("KIND")')
        registry[new.kind] = new
        return new
    return register


def _module_name(function: Callable[..., Any]) -> str:
    """The name under which the worker will import the function's module."""
    module = function.__module__
    if module == "__main__":
        spec = getattr(sys.modules[module], "__spec__", None)
        module = spec.name if spec else Path(sys.argv[0]).stem
    return module


def _describe_wrapper_chain(function: Callable[..., Any]) -> str:
    """The function's qualified name, with those of the functions that it wraps.

    Without functools.wraps, a decorator gives all functions the same name.
    """
    found = [function]
    for outer in found:
        for cell in getattr(outer, "__closure__", None) or ():
            with suppress(ValueError):  # the cell is empty
                if inspect.isfunction(inner := cell.cell_contents) and inner not in found:
                    found.append(inner)
    names = (f"{_module_name(one)}.{one.__qualname__.rpartition('<locals>.')[2]}" for one in found
             if one is function or "<locals>" not in one.__qualname__)
    return " wrapping ".join(dict.fromkeys(names))


def registered_jobs() -> list[Job[..., Any]]:
    """Returns the jobs that @job has registered in this process."""
    return list(registry.values())


def index_by_kind(jobs: Iterable[Job[..., Any]]) -> dict[str, Job[..., Any]]:
    """Returns these jobs and their failure handlers, by kind."""
    return {each.kind: each for job in jobs for each in (job, *job._failure_jobs)}
