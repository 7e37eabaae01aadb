"""Turns a handler's result or exception into the answer that muster-worker gets."""
from .._errors import Discard, Hold, InvalidError, Park, Release, Snooze, unwrap_control_error
from .._options import to_milliseconds
from .channel import Line
from .failure_log import format_summary, format_traceback
from .limits import REASON_MAX, check_fits_channel, error_code_and_message, error_message
from .state import RunState


def answer_for_result(state: RunState) -> Line:
    try:
        assert state.handler
        return {"ok": check_fits_channel(state.handler.dump_result(state.result), "the result")}
    except BaseException as error:  # the work is done, and must not be repeated for this
        return {"ok": note_result_not_stored(state, error)}


def note_result_not_stored(state: RunState, error: BaseException) -> str:
    """Logs why the result cannot be stored, and returns the note that takes its place."""
    reason = error_message(error, type(error).__name__)[:REASON_MAX]
    state.log(f"the result was not stored: {reason}")
    return f"[not stored: {reason}]"


def answer_for_error(state: RunState, raised: BaseException) -> Line:
    if state.is_interrupted:  # the hang is logged, and the worker decides the outcome
        if state.hang_summary and state.last_logged != state.hang_summary:
            state.log(state.hang_summary)  # again, so that it follows the lines of the cleanup
        return {"release": True}
    error = unwrap_control_error(raised)
    if error is not raised:  # the exception group may also hold real errors
        state.log(format_traceback(raised))
    if isinstance(error, Discard):
        return {"discard": True}
    if isinstance(error, Snooze):
        try:
            return _answer_for_snooze(error)
        except InvalidError as invalid:
            error = raised = invalid
    if state.stop_reason == "drain" and not isinstance(error, Park):
        return {"release": True}
    if error is raised:
        state.log(format_traceback(error))
    if state.is_failure(error):
        state.failure = raised
        state.log(format_summary(raised))
    return {"park" if state.is_parked_by(error) else "error": error_code_and_message(error)}


def _answer_for_snooze(snooze: Snooze) -> Line:
    if isinstance(snooze, Release):
        return {"release": True}
    if not isinstance(snooze, Hold) and snooze.delay is None:
        return {"snooze": True}
    delay = f"{to_milliseconds(snooze.delay, f'the {type(snooze).__name__} delay')}ms"
    if not isinstance(snooze, Hold):
        return {"snooze": delay}
    return {"hold": delay} if snooze.scope == "group" else {"hold": delay, "scope": snooze.scope}
