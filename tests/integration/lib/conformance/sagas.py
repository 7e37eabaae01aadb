"""Cases for the kind `steps` in which something fails, is given up, or has several outcomes."""
import functools
import unittest
from typing import Any

from lib.conformance.cases import Has
from lib.conformance.scripts import (DECLINED, HANG, NOT_JSON, ONCE, ON_PURPOSE, THROW, YES, Action,
                                     Case, call, call_many, catch, completed, first_times, give_up,
                                     in_turn, misuse_outcome, nap, note, run, value, wait)
from lib.rails import ruby_environment_or_skip

DATE = {"do": "date"}
ENDED_WELL = {"state": "completed"}
FAILS_ONCE = first_times(1, THROW, label="work")
REPLAY = nap("replay", "50ms")
ADA = YES["value"]


@functools.cache
def can_give_up(language: str) -> bool:
    if language == "ruby":
        try:
            ruby_environment_or_skip("activejob")
        except unittest.SkipTest as reason:
            print(f"skipped: giving up {reason}", flush=True)
            return False
    return language != "typescript"


def read(action: Action) -> Action:
    return {"do": "read", "action": action}


def truthy(action: Action) -> Action:
    return {"do": "truthy", "action": action}


def wait_any(name: str, *signals: str, **more: str) -> Action:
    return {"do": "wait_any", "name": name, "signals": list(signals), **more}


def sleep_until(name: str, ms: int) -> Action:
    return {"do": "sleep", "name": name, "until_ms": ms}


def child_failed(step: str, **child: Any) -> dict[str, Any]:
    return {"step": step, "code": "child_failed", "child": {"id": Has(""), **child}}


GIVING_UP = {
    **{f"a step stays given up after {what}": Case(
        [run("charge"), give_up("ship", FAILS_ONCE, in_turn(then, run("tell")))], ENDED_WELL,
        ["charge", "ship", *begun, "tell"])
       for what, then, begun in [
           ("a sleep", REPLAY, []),
           ("a call", call("refund", "echo", 1), []),
           ("an error of the handler", in_turn(run("refund"), first_times(1, THROW)), ["refund"]),
           ("an error of the next step", run("refund", first_times(1, THROW)), ["refund"] * 2)]},
    "without a new step, nothing is given up": Case(
        [run("charge"), give_up("ship", FAILS_ONCE, THROW)], ENDED_WELL,
        ["charge", "ship", "ship"]),
}

VALUES = {
    "a time becomes text, even in the first run": Case(
        [note("row", run("row", DATE)), REPLAY],
        completed({"at": Has("2026-01-02T03:04:05")}, None), ["row"]),
    "a placeholder is truthy, and its step is not repeated": Case(
        [note("charge", truthy(run("charge", NOT_JSON))), REPLAY, run("ship")],
        completed(True, None, "ship"), ["charge", "ship"], options=ONCE),
    "a placeholder is no StepError": Case(
        [catch(truthy(run("charge", NOT_JSON, attempts=2))), REPLAY], completed(True, None),
        ["charge"]),
    "a handler may return a placeholder": Case([run("charge", NOT_JSON)], ENDED_WELL, ["charge"]),
    "reading a placeholder": Case(
        [read(run("charge", NOT_JSON))], misuse_outcome("charge"), ["charge"]),
    "reading a replayed placeholder": Case(
        [first_times(1, run("charge", NOT_JSON), read(run("charge"))), first_times(2, THROW)],
        misuse_outcome("charge"), ["charge"]),
}

ATTEMPTS = {
    "a step gets all of its attempts": Case(
        [run("charge", first_times(2, THROW, value(7)), attempts=3)], completed(7), ["charge"] * 3),
    "a step gets no more than its attempts": Case(
        [note("charge", catch(run("charge", THROW, attempts=3), then=run("undo"))), REPLAY],
        completed(DECLINED, None), [*["charge"] * 3, "undo"], caught=True),
    "max_attempts ends the job first": Case(
        [catch(run("charge", THROW, attempts=5))], {"state": "parked"}, ["charge"] * 2,
        options={"max_attempts": 2}),
    "a StepError that is let through is retried": Case(
        [run("charge", THROW, attempts=1)],
        {"state": "parked", "failures": 3, "error": {"message": ON_PURPOSE}}, ["charge"],
        options={"max_attempts": 3}),
}

RETRY_ONLY = {
    "an error that is not retried is the last try": Case(
        [catch(run("charge", THROW, attempts=3), then=run("undo"))], completed(DECLINED),
        ["charge", "undo"], caught=True, options={"kind": "picky_steps"}),
    "without attempts, an error that is not retried parks the job": Case(
        [catch(run("charge", THROW))], {"state": "parked", "error": {"message": ON_PURPOSE}},
        ["charge"], options={"kind": "picky_steps"}),
}

OPTIONS = {
    "to_park parks at once": Case(
        [catch(run("charge", THROW, attempts=1), then=run("undo"), park=True)],
        {"state": "parked", "error": {"message": ON_PURPOSE}, "attempts": [{}]},
        ["charge", "undo"], caught=True),

    "a call throws when its child has failed for good": Case(
        [note("ship", catch(call("ship", "fail", {"times": 1}, if_failed="throw", **ONCE))),
         REPLAY], completed(child_failed("ship", message=ON_PURPOSE), None), [], caught=True),
    "a call throws when its child is discarded": Case(
        [catch(call("ship", "discard", {}, if_failed="throw"))], completed(child_failed("ship")),
        [], caught=True),
    "a call throws when its child stays parked": Case(
        [catch(call("ship", "park", {}, if_failed="throw", discard_failed=False))],
        completed(child_failed("ship", message="parked on purpose")), [], caught=True),
    "a call does not throw while its child is retried": Case(
        [call("ship", "fail", {"times": 1}, if_failed="throw", timeout="1h", backoff="fixed:1ms")],
        completed(2), []),
    "a call throws for the first failed child of the list": Case(
        [catch(call_many("all", "guarded", [{"how": "error"}, {"how": "park"}], if_failed="throw",
                         max_attempts=2, backoff="fixed:20ms"))],
        completed(child_failed("all", message=Has("last attempt 2"))), [], caught=True),
    "a call returns the outcome of each child": Case(
        [note("all", call_many("all", "fail", [{"times": 0}, {"times": 1}, {"times": 0}],
                               if_failed="return", **ONCE)), REPLAY],
        completed([1, child_failed("all", message=ON_PURPOSE), 1], None), []),
    "a result that looks like a failure stays a result": Case(
        [call("one", "echo", {"muster.error": {"code": "child_failed", "message": "no"}})],
        completed({"muster.error": {"message": "no"}}), []),
    "a call times out": Case(
        [note("ship", catch(call("ship", "park", {}, timeout="100ms"), then=run("refund"))),
         REPLAY], completed({"step": "ship", "code": "timeout"}, None), ["refund"], caught=True,
        options=ONCE),
    "an unknown if_failed": Case(
        [catch(call("ship", "echo", 1, if_failed="ignore"))], misuse_outcome("ship"), []),
    "a call with an invalid timeout": Case(
        [catch(call("ship", "echo", 1, timeout="soon"))], misuse_outcome("ship"), []),
    "children of different kinds": Case(
        [{"do": "call_all", "name": "all",
          "jobs": [{"kind": "echo", "args": "a"}, {"kind": "fail", "args": {"times": 0}}]}],
        completed(["a", 1]), []),

    "a wait names its signal": Case(
        [note("first", wait("first", signal="approved")), REPLAY], completed(ADA, None), [], YES),
    "a wait's signal may be its own name": Case(
        [wait("approved", signal="approved")], completed(ADA), [], YES),
    "a wait for its own name among others": Case(
        [wait_any("approved", "rejected", "approved")],
        completed({"signal": "approved", "value": ADA}), [], YES),
    "a wait for one of several signals": Case(
        [note("answer", wait_any("answer", "rejected", "approved")), REPLAY],
        completed({"signal": "approved", "value": ADA}, None), [], YES),
    "a wait for several signals times out": Case(
        [wait_any("answer", "rejected", "approved", timeout="5ms")], completed(None), []),
    "a signal that another wait has taken": Case(
        [wait("first", signal="approved"), wait("second", signal="approved")],
        misuse_outcome("second"), [], YES),
    "a wait for the name of a run": Case(
        [run("charge"), wait("answer", signal="charge")], misuse_outcome("answer"), ["charge"]),
    **{f"a wait for {what}": Case([catch(wait_any("answer", *names))], misuse_outcome("answer"), [])
       for what, names in [("no signal", []), ("a signal without a name", [""]),
                           ("17 signals", list("abcdefghijklmnopq"))]},
    "a sleep until a time that has passed": Case(
        [sleep_until("then", 1000), run("ship")], completed(None, "ship"), ["ship"]),
}


def cases_for(language: str) -> dict[str, Case]:
    """Returns the cases that run both with the real programs and with the library's fake."""
    return (VALUES | ATTEMPTS | OPTIONS | (GIVING_UP if can_give_up(language) else {})
            | (RETRY_ONLY if language == "python" else {}))


# ---- only with the real programs, since no time passes in a fake ----

TIME_LIMITS = {
    "a step that hangs uses up its attempts": Case(
        [catch(run("charge", HANG, attempts=2), then=run("undo"))],
        completed({"step": "charge", "code": "timeout"},
                  steps=[{"state": "failed", "tries": 2}, {}]),
        ["charge", "charge", "undo"], caught=True, options={"run_timeout": "1s"}),
    "total_timeout ends the job first": Case(
        [catch(run("charge", HANG, attempts=1), then=run("undo"))],
        {"error": {"code": "total_timeout"}}, ["charge"], options={"total_timeout": "2s"}),
}
