"""Scripts for the kind `steps` (see README.md), and the expected outcomes of their jobs."""
from typing import Any, NamedTuple

from lib.conformance.cases import VALUES, Has

Action = dict[str, Any]
THROW, PARK, NOT_JSON = {"do": "throw"}, {"do": "park"}, {"do": "not_json"}
RETURNED = {"do": "returned"}
HANG = {"do": "hold", "file": "a file that never exists"}


def value(what: Any) -> Action:
    return {"do": "value", "value": what}


def run(name: str, work: Action | None = None, **more: Any) -> Action:
    """Returns the action for a step that runs `work`. Without `work`, the step's value is its
    name."""
    return {"do": "run", "name": name, "work": work or value(name), **more}


def nap(name: str, time: str = "5ms") -> Action:
    return {"do": "sleep", "name": name, "time": time}


def wait(name: str, **more: str) -> Action:
    return {"do": "wait", "name": name, **more}


def call(name: str, kind: str, args: Any, **options: Any) -> Action:
    return {"do": "call", "name": name, "kind": kind, "args": args, "options": options}


def call_many(name: str, kind: str, args: list[Any], **options: Any) -> Action:
    return {**call(name, kind, args, **options), "do": "call_many"}


def together(*actions: Action) -> Action:
    return {"do": "together", "actions": list(actions)}


def joined(*actions: Action) -> Action:
    """As together(), but an error is thrown only once all threads have ended."""
    return {**together(*actions), "join": True}


def in_turn(*actions: Action) -> Action:
    return {"do": "all", "actions": list(actions)}


def note(label: str, action: Action | None = None) -> Action:
    return {"do": "note", "label": label, "action": action or value(None)}


def pause(ms: int) -> Action:
    return {"do": "pause", "ms": ms}


def give_up(name: str, work: Action, then: Action) -> Action:
    return {"do": "give_up", "name": name, "work": work, "then": then}


def catch(action: Action, **more: Any) -> Action:
    return {"do": "try", "action": action, **more}


def first_times(times: int, then: Action, otherwise: Action | None = None, **more: str) -> Action:
    return {"do": "first", "times": times, "then": then, "else": otherwise or value(None), **more}


def await_file(file: object) -> Action:
    return {"do": "hold", "file": str(file)}


class Case(NamedTuple):
    script: list[Action]
    job: dict[str, Any]  # the expected job when it has ended
    begun: list[str]  # the steps whose work has begun, in order
    signal: dict[str, Any] | None = None  # a signal to send when the job waits for it
    caught: bool | None = False  # whether a `try` catches anything; None if both are allowed
    options: dict[str, Any] = {}


def completed(*result: Any, **more: Any) -> dict[str, Any]:
    return {"state": "completed", "result": list(result), **more}


def misuse_outcome(word: str) -> dict[str, Any]:
    """Returns the expected outcome of a misuse of steps, which parks the job at once."""
    return {"state": "parked", "error": {"code": "invalid_step", "message": Has(word)}}


def expected_attempts(*names: str) -> list[dict[str, str]]:
    return [{"outcome": name} for name in names]


ONCE = {"max_attempts": 1}
ORDERED = {"group_key": "own", "ordered": True, "skip_parked": True}
YES = {"name": "approved", "value": {"by": "ada"}}
ON_PURPOSE = Has("failed on purpose")
LONGEST = "é" * 64
DECLINED = {"step": "charge", "message": ON_PURPOSE}

# ---- with the real programs and with the fake ----

CASES = {
    "a replay gives what the first run got": Case(
        [run("values", value(VALUES)), run("nothing", value(None)), run(LONGEST),
         first_times(1, THROW)],
        completed(VALUES, None, LONGEST, None, attempts=expected_attempts("failed", "completed")),
        ["values", "nothing", LONGEST]),
    "the first run": Case(
        [run("values", value(VALUES))],
        completed(VALUES, steps=[{"name": "values", "type": "run", "state": "done", "tries": 1,
                                  "result": VALUES, "error": None}],
                  attempts=[{"log": Has("values")}]), ["values"]),
    "waits use no attempt": Case(
        [run("charge"), nap("cool-off"), wait("approved", timeout="1d"), run("ship")],
        completed("charge", None, {"by": "ada"}, "ship", failures=0),
        ["charge", "ship"], YES, options=ONCE),
    "a signal without a value": Case([wait("go")], completed(True), [], {"name": "go"}),
    "a signal that is false": Case([wait("go")], completed(False), [],
                                   {"name": "go", "value": False}),
    "a wait times out": Case(
        [wait("approved", timeout="5ms"), run("refund")],
        completed(None, "refund", steps=[{"type": "wait", "state": "timeout"}, {"state": "done"}]),
        ["refund"], options=ONCE),
    "no catch sees a wait": Case(
        [catch(nap("cool-off")), catch(wait("approved")), catch(call("ship", "echo", 1))],
        completed(None, {"by": "ada"}, 1), [], YES),
    "a swallowed wait stops later steps": Case(
        [catch(wait("approved"), everything=True), run("ship")],
        completed({"by": "ada"}, "ship"), ["ship"], YES, caught=None),
    "a swallowed wait stays the answer": Case(
        [catch(wait("approved"), everything=True)], completed({"by": "ada"}), [], YES, caught=None),
    "a step that throws fails the attempt, unseen": Case(
        [run("before"), catch(run("charge", first_times(2, THROW, value(7))))],
        completed("before", 7, steps=[{"tries": 1}, {"tries": 3, "state": "done"}],
                  attempts=[*[{"outcome": "failed", "message": ON_PURPOSE}] * 2, {}]),
        ["before", "charge", "charge", "charge"]),
    "a step keeps its last error": Case(
        [run("charge", THROW)],
        {"state": "parked", "error": {"message": ON_PURPOSE},
         "steps": [{"state": "open", "tries": 2, "error": {"message": ON_PURPOSE}}]},
        ["charge", "charge"], options={"max_attempts": 2}),
    "the last of its attempts is a StepError in every run": Case(
        [catch(run("charge", THROW, attempts=2)), run("undo"), first_times(1, THROW)],
        completed(DECLINED, "undo", None, steps=[{"state": "failed", "tries": 2}, {}]),
        ["charge", "charge", "undo"], caught=True),
    "a step parks its job": Case(
        [catch(run("charge", PARK))],
        {"state": "parked", "error": {"message": "parked on purpose"}}, ["charge"]),
    "with attempts, a Park is the last try": Case(
        [catch(run("charge", PARK, attempts=3))],
        completed({"step": "charge", "message": Has("parked on purpose")},
                  steps=[{"state": "failed", "tries": 1}]), ["charge"], caught=True),
    "new code runs new steps, and ignores removed ones": Case(
        [run("kept"), first_times(1, run("removed"), run("new")), first_times(2, THROW)],
        completed("kept", "new", None), ["kept", "removed", "new"]),
    "a call": Case(
        [call("one", "echo", VALUES), call_many("none", "echo", []),
         call("options", "describe", {}, meta="é")],
        completed(VALUES, [], {"meta": "é"}, failures=0), [], options=ONCE),
    "a call without jobs is stored": Case(
        [first_times(1, call_many("all", "echo", []), call_many("all", "echo", [1])),
         first_times(2, THROW)],
        completed([], None, steps=[{"type": "call", "state": "done", "result": []}]), []),
    "results are in the order of the list": Case(
        [call_many("all", "fail", [{"times": 2}, {"times": 0}, {"times": 1}], backoff="fixed:1ms")],
        completed([3, 1, 2]), []),
    "a child that snoozes": Case(
        [call("late", "snooze", {"delay": "1ms"})], completed("awake"), []),
    "a child that is cancelled": Case(
        [catch(call("ship", "discard", {}))],
        completed({"step": "ship", "code": "batch_failed"}), [], caught=True),
    "a child whose result was not stored": Case(
        [catch(call("ship", "unstorable", {}))],
        completed({"step": "ship", "message": Has("not stored")}), [], caught=True),
    "an ordered job calls into another group": Case(
        [call("ship", "echo", 1, group_key="other", ordered=True)], completed(1), [],
        options={**ORDERED, "group_key": "caller"}),

    # Misuses of steps, which no `try` can hide.
    "a call into the caller's own ordered group": Case(
        [catch(call("ship", "echo", 1, **ORDERED))], misuse_outcome("ship"), [], options=ORDERED),
    "a name used twice": Case(
        [run("charge"), catch(run("charge"))], misuse_outcome("charge"), ["charge"]),
    "a step in a step": Case([run("outer", run("inner"))], misuse_outcome("inner"), ["outer"]),
    "a wait in a step": Case([run("outer", catch(wait("inner")))], misuse_outcome("inner"),
                             ["outer"], caught=None),
    "a changed type": Case(
        [first_times(1, run("charge"), nap("charge")), first_times(2, THROW)],
        misuse_outcome("charge"), ["charge"]),
    "a time that is none": Case([nap("cool-off", "soon")], misuse_outcome("cool-off"), []),
    **{f"the name {name!r}": Case([run(name)], misuse_outcome("name"), [])
       for name in ("", "a\nb", LONGEST + "x")},
}

# ---- only with the real programs, where muster web has --hide=secret ----

REAL_CASES = {
    "--hide makes a call fail": Case(
        [catch(call("ship", "echo", [{"secret": 4711}]))],
        completed({"step": "ship", "code": "hidden_result", "message": Has("--hide")}), [],
        caught=True),
    "results that are too large together": Case(
        [catch(call_many("all", "describe", [{}] * 250, meta="x" * 1000))],
        completed({"step": "all", "code": "too_big"}), [], caught=True),
    "a thousand and one steps": Case(
        [run(f"n{n}") for n in range(1, 1002)], misuse_outcome("n1001"),
        [f"n{n}" for n in range(1, 1001)]),
}
