"""Performs one run, for the worker or the fake: enters the hooks and calls the handler."""
import asyncio
import inspect
from collections.abc import Coroutine, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import copy_context
from functools import partial
from threading import current_thread, main_thread
from typing import Any

from .._concurrency import get_thread
from .._config import config
from .._current import running
from .._errors import Snooze
from .._steps.async_runner import AsyncStepRunner
from .._steps.calls import COLLECTOR_KIND
from .._steps.journal import Journal
from .answers import answer_for_error, answer_for_result
from .channel import Line
from .run import Run, state_of
from .sentry import copy_context_with_span
from .state import POLL_PAUSE, RunState


def perform(run: Run) -> Line:
    """Runs the job in this thread, and returns the answer."""
    state = state_of(run)
    with _enter_hooks_and_set_answer(run, state):
        state.result = run_if_coroutine(state, call_handler(state))
    return state.answer


async def aperform(run: Run) -> Line:
    """Runs the job in this task, which a stop cancels."""
    state = state_of(run)
    with _enter_hooks_and_set_answer(run, state):
        state.result = await await_handler(state, call_handler(state))
    return state.answer


def run_if_coroutine(state: RunState, value: Any) -> Any:
    """Returns the value, or runs it to its end if it is a coroutine.

    An `async def` under a plain decorator returns one.
    """
    if not inspect.iscoroutine(value):
        return value
    if state.run_on_loop:
        return state.run_on_loop(await_handler(state, value))
    return config.integration.async_to_sync(await_handler)(state, value)


def call_handler(state: RunState) -> Any:
    if not state.handler:
        raise LookupError(f"this process has no handler for job kind {state.kind}")
    return state.handler.call(state.args)


async def await_handler(state: RunState, coroutine: Coroutine[Any, Any, Any]) -> Any:
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task
    state.task, state.thread = task, get_thread()
    cancel_task = partial(loop.call_soon_threadsafe, _cancel_once, state, task)
    with closing(coroutine), state.with_stop_callback(cancel_task):
        async with config.integration.around_coroutine():
            try:
                return await coroutine
            except Snooze as snooze:
                if state.journal:
                    await AsyncStepRunner(state, state.journal).reopen_handled_step(snooze)
                raise
            finally:
                if state.journal:
                    await AsyncStepRunner(state, state.journal).join_steps()
                # A cancel does not end threads, and the next attempt must not overlap them.
                while state.stop_reason and state.executor_threads:
                    with suppress(asyncio.CancelledError):
                        await asyncio.sleep(POLL_PAUSE)


def _cancel_once(state: RunState, task: asyncio.Task[Any]) -> None:
    if not state.is_unwinding:
        state.is_unwinding = True
        task.cancel()


@contextmanager
def _enter_hooks_and_set_answer(run: Run, state: RunState) -> Iterator[None]:
    """Enters the run hooks, and turns the handler's result or exception into the answer."""
    before = running.set(run)
    state.thread = get_thread()
    try:
        with ExitStack() as hooks:
            for hook in config.hooks if state.kind != COLLECTOR_KIND else ():
                hooks.enter_context(hook.run(run))
            state.context = copy_context()
            hooks.push(partial(_keep_context_of_error, state))
            try:
                yield
            except BaseException as error:
                state.exit_if_forked(error)
                raise
            else:
                state.exit_if_forked(None)
            finally:
                if state.journal:
                    _join_steps_and_raise_ending(state.journal)
            # A handler that has seen `stopping` may have left its work half done, and a result
            # does not undo a timeout.
            if state.stop_reason == "timeout":
                state.raise_stopped(state.stack_at_timeout)
            if state.has_seen_stop:
                state.raise_if_stopped()
        # A hook may have swallowed the interrupt.
        answer = {"release": True} if state.is_interrupted else answer_for_result(state)
    except BaseException as error:  # sys.exit() in a job ends only that job
        if type(error) is KeyboardInterrupt and current_thread() is main_thread():
            raise  # Ctrl-C
        answer = answer_for_error(state, error)
    finally:
        running.reset(before)
        state.task = state.stack_at_timeout = None
    state.answer = {"token": state.token, **answer}


def _keep_context_of_error(state: RunState, error_class: object, *_: object) -> None:
    state.context = copy_context_with_span() if error_class else None


def _join_steps_and_raise_ending(journal: Journal) -> None:
    """Waits until the running steps are stored. If one has ended the run, raises its reason."""
    journal.is_closed = True
    # On an event loop, await_handler() has waited.
    if not asyncio._get_running_loop():
        journal.idle.result()
    if (ending := journal.ending) is not None:
        context = ending.__context__
        try:
            raise ending
        finally:
            ending.__context__ = context  # not the EndOfRun that the handler has raised
