"""The conformance cases, as data. An expected dict names only the keys that matter. Has(x) matches
a text that contains x, and Lacks(x) one that does not."""


class Has(str):
    pass


class Lacks(str):
    pass


TEXT = "é \u2028 😀 \" \\ \n \u0000"
TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
VALUES = [None, True, -1, 2**53 - 1, 0.1, 1e300, "", TEXT, [[]], {"__proto__": {"": 1}}]
# Commands must not contain these integers, because a subject parses commands as plain JSON.
WIDE = [2**53 + 1, -2**63, 2**64 - 1]

# ---- the library's worker, against a scripted muster-worker ----
# The steps: "send" writes a line, byte by byte if "split" is set. "bytes" writes raw bytes.
# "expect" waits until the reports for a token match. "open" creates the file "gate". "terminate"
# sends SIGTERM, and waits until the process asks to be drained. At the end, no job may have had a
# second answer, and the process must exit when the channel closes.


def step_sending_job(token, kind, args=None, **more):
    return {"send": {"id": token.split(".")[0], "kind": kind, "queue": "default", "attempt": 1,
                     "token": token, "run_timeout_ms": 60000, "args": args, "reports": 1, **more}}


def step_sending_stop(token, reason):
    return {"send": {"stop": reason, "token": token}}


def step_expecting_report(token, **said):
    return {"expect": token, "said": said}


A, A2, B = "6h09ty3a00000.1", "6h09ty3a00000.2", "6h09ty3a00080.1"
GATE = {"file": "gate"}
NOT_STORABLE = Has("[not stored: result.at ")
HELD = {"done": 0, "total": 1}
ABOUT = {"queue": "mail", "attempt": 3, "meta": "é", "traceparent": TRACEPARENT,
         "schedule": "daily", "group_key": "é 1", "checkpoint": {"page": 7},
         "batch": "a/1", "after": ["b", "c"]}

CHANNEL = {
    "values": [step_sending_job(A, "echo", VALUES + WIDE),
               step_expecting_report(A, ok=VALUES + WIDE)],
    "a line split everywhere": [{**step_sending_job(A, "echo", TEXT), "split": True},
                                step_expecting_report(A, ok=TEXT)],
    "a long line": [step_sending_job(A, "echo", "😀" * 60000),
                    step_expecting_report(A, ok="😀" * 60000)],
    "what a handler knows": [
        step_sending_job(A, "describe", nominal_time="2026-03-29T01:00:00Z", **ABOUT),
        step_expecting_report(A, ok={"id": A[:13], "kind": "describe", **ABOUT})],
    "unknown keys and lines": [
        {"send": {"news": 1}}, {"send": {"news": 1, "token": B}},
        step_sending_job(A, "echo", 1, news={"stop": "cancel"}), step_expecting_report(A, ok=1)],
    "a kind without a handler": [step_sending_job(A, "constructor"),
                                 step_expecting_report(A, error={})],
    "answers": [
        step_sending_job(A, "fail", {"times": 1}),
        step_expecting_report(A, error={"message": "failed on purpose"}),
        step_sending_job(A2, "park"),
        step_expecting_report(A2, park={"message": "parked on purpose"}),
        step_sending_job(B, "discard"), step_expecting_report(B, discard=True)],
    "a hold": [
        step_sending_job(A, "throttled", {"delay": "1ms"}), step_expecting_report(A, hold="1ms"),
        step_sending_job(B, "throttled", {"delay": "1ms", "scope": "queue"}),
        step_expecting_report(B, hold="1ms", scope="queue")],
    "reports come before the answer": [
        step_sending_job(A, "checkpoint", {"steps": 50}, checkpoint=7),
        step_expecting_report(A, ok=7, checkpoint=50, progress={"done": 50, "total": 50})],
    "each job has its log": [
        step_sending_job(A, "log", {"text": "one"}), step_sending_job(B, "log", {"text": TEXT}),
        step_expecting_report(A, ok=None, log="one\n"),
        step_expecting_report(B, ok=None, log=TEXT + "\n")],
    "a short job passes a long one": [
        step_sending_job(A, "hold", GATE), step_sending_job(B, "echo", 1),
        step_expecting_report(B, ok=1), {"open": True},
        step_expecting_report(A, ok=None)],
    **{f"{reason} stops one of two runs of a job": [
        step_sending_job(A, "hold", GATE), step_sending_job(A2, "hold", GATE),
        step_expecting_report(A, progress=HELD),
        step_sending_stop(A, reason), step_expecting_report(A, answered=True), {"open": True},
        step_expecting_report(A2, ok=None)]
       for reason in ("timeout", "cancel", "abandon", "a_new_reason")},
    "drain releases": [
        step_sending_job(A, "checkpoint", {"steps": 9, **GATE}),
        step_expecting_report(A, checkpoint=1),
        step_sending_stop(A, "drain"), step_sending_stop(A, "drain"),
        step_expecting_report(A, release=True, checkpoint=1)],
    "a stop right behind its job": [
        step_sending_job(A, "hold", GATE), step_sending_stop(A, "drain"),
        step_expecting_report(A, release=True)],
    "a stop after the answer, and for no job": [
        step_sending_job(A, "echo", 1), step_expecting_report(A, ok=1),
        step_sending_stop(A, "cancel"), step_sending_stop(B, "timeout"),
        step_sending_job(A2, "sleep", {"ms": 1}), step_expecting_report(A2, ok={"ms": 1})],
    "draining stops no job": [
        step_sending_job(A, "hold", GATE), {"send": {"draining": True}},
        step_expecting_report(A, progress=HELD),
        {"open": True}, step_expecting_report(A, ok=None)],
    "SIGTERM stops no job": [
        step_sending_job(A, "hold", GATE), step_expecting_report(A, progress=HELD),
        {"terminate": True},
        step_sending_job(B, "echo", 1), step_expecting_report(B, ok=1), {"open": True},
        step_expecting_report(A, ok=None)],
    "a result that cannot be stored": [
        step_sending_job(A, "unstorable", {}),
        step_expecting_report(A, ok=NOT_STORABLE, log=Has(".at "))],
    "a stopped run stays so, whatever it returns": [
        step_sending_job(A, "unstorable", GATE), step_expecting_report(A, progress=HELD),
        step_sending_stop(A, "drain"),
        step_expecting_report(A, release=True)],
    "the log has an error's causes, and not what is attached": [
        step_sending_job(A, "fail_with_cause", {"secret": "Bearer 4711"}),
        step_expecting_report(A, error={"message": Has("failed on purpose")}, log=Has("the cause")),
        step_expecting_report(A, log=Lacks("Bearer 4711"))],
    "the channel closes under jobs, within a line": [
        step_sending_job(A, "ignore_stop"), step_sending_job(B, "hold", GATE),
        step_expecting_report(B, progress=HELD),
        {"bytes": b'{"id":"6h'}],
}

# ---- the library's client, against a scripted muster web ----
# "replies" says what happens to each request in turn (see peers.Web); the last one repeats.
# "submits" has the args of each submit; a list is one submit of many jobs. "told" is what the
# caller learns about each job, and "stored" the args that the server has in the end. "requests" is
# the most requests allowed. In every case, each job must have a temporary key and no option that
# was not set, a retry must send the same line, and the caller must learn the right ID.

STORED = {"duplicate": False, "watch_token": Has("watch-")}
NOT_STORED = {"thrown": {"may_exist": False}}
UNSURE = {"thrown": {"may_exist": True}}
INVALID = {"thrown": {"code": "invalid", "may_exist": False, "message": Has("refused on purpose")}}


def case_that_recovers(*replies):
    """Returns a case in which a single submit and a bulk submit each get these bad replies, and
    then succeed."""
    return {"replies": [*replies, "store_and_reply", *replies, "store_and_reply"],
            "submits": [0, [1, 2, 3]], "told": [STORED] * 4, "stored": [0, 1, 2, 3]}


def case_that_gives_up(replies, told, stored):
    return {"replies": replies, "submits": [0], "told": [told], "stored": stored,
            "timeout": "1s", "requests": 20}


WEB = {
    "one connection": {**case_that_recovers(), "requests": 2, "connections": 1},
    "503": case_that_recovers("reply_busy", "reply_busy"),
    "a lost answer": case_that_recovers("store_and_hang_up"),
    "an answer that is cut off": case_that_recovers("store_and_cut_reply"),
    "the broker did not answer": case_that_recovers("store_and_reply_timeout"),
    "a proxy's error page": case_that_recovers("store_and_reply_502"),
    "a connection that is closed when it is used": case_that_recovers("store_and_reply", "hang_up"),
    "a connection that was closed meanwhile": case_that_recovers("store_reply_and_close"),
    "a connection that has died in silence": {
        "replies": ["store_and_reply", "store_and_stall", "store_and_reply"], "submits": [0, 1],
        "told": [STORED] * 2, "stored": [0, 1], "timeout": "6s"},
    "the token's first name wins": {
        **case_that_recovers(), "environment": {"MUSTER_API_TOKEN": "secret", "MUSTER_TOKEN": A}},
    "an empty token is none": {
        **case_that_recovers(), "environment": {"MUSTER_API_TOKEN": "", "MUSTER_TOKEN": "secret"}},
    "chunks of one byte": {**case_that_recovers(), "replies": ["store_and_reply_chunked"],
                           "requests": 2},
    "a dead address before a good one": {**case_that_recovers(), "dead_first": True},
    "a refused job is not sent again": {
        "replies": ["store_and_reply"], "submits": ["invalid"], "told": [INVALID], "stored": [],
        "requests": 1},
    "a refused line harms no other": {
        "replies": ["store_and_reply"], "submits": [[1, "invalid", 3]],
        "told": [STORED, INVALID, STORED], "stored": [1, 3], "requests": 1},
    "the rest of a bulk was not taken": {
        "replies": ["store_only_first", "store_and_reply"], "submits": [[1, 2, 3]],
        "told": [STORED] * 3, "stored": [1, 2, 3]},
    "a wrong token": {**case_that_gives_up(["reply_denied"], {"thrown": {"code": "denied"}}, []),
                      "requests": 1},
    "many jobs take few small requests": {
        "replies": ["store_and_reply"], "submits": [[f"{n:600}" for n in range(2500)]],
        "told": [STORED] * 2500, "stored": [f"{n:600}" for n in range(2500)], "requests": 10},
    "nobody listens": case_that_gives_up([], NOT_STORED, []),
    "503 until the timeout": case_that_gives_up(["reply_busy"], NOT_STORED, []),
    "a lost answer, then 503": case_that_gives_up(["store_and_hang_up", "reply_busy"], UNSURE, [0]),
    "silence": case_that_gives_up(["store_and_stall"], UNSURE, [0]),
}

# ---- outcomes, with the real programs and with the fake ----
# kind, args, options, and the job when it has ended.

SOON = {"backoff": "fixed:1ms"}
OUTCOMES = [
    ("echo", VALUES, {}, {"state": "completed", "result": VALUES, "failures": 0, "error": None}),
    ("describe", {}, {"meta": "é", "traceparent": TRACEPARENT},
     {"result": {"kind": "describe", "queue": "default", "attempt": 1, "meta": "é",
                 "traceparent": TRACEPARENT, "schedule": None, "checkpoint": None,
                 "group_key": None, "batch": None, "after": None}}),
    ("describe", {}, {"group_key": "é 1"}, {"result": {"group_key": "é 1"}}),
    ("describe", {}, {"unique_key": "doc:1"}, {"result": {"group_key": "doc:1"}}),
    ("throttled", {"delay": "1ms"}, {"max_attempts": 1, "group_key": "api"},
     {"state": "completed", "result": "let through", "failures": 0}),
    ("log", {"text": "a line"}, {},
     {"state": "completed", "result": None, "attempts": [{"log": "a line\n"}]}),
    ("fail", {"times": 2}, SOON,
     {"state": "completed", "result": 3, "failures": 2,
      "attempts": [{"outcome": "failed"}, {"outcome": "failed"}, {"outcome": "completed"}]}),
    ("fail", {"times": 2}, {**SOON, "max_attempts": 2},
     {"state": "parked", "failures": 2, "error": {"message": "failed on purpose"}}),
    ("park", {}, {}, {"state": "parked", "failures": 1, "error": {"message": "parked on purpose"}}),
    ("discard", {}, {}, {"state": "cancelled", "failures": 0}),
    ("unstorable", {}, {}, {"state": "completed", "failures": 0, "result": NOT_STORABLE}),
    ("snooze", {"delay": "1ms"}, {"max_attempts": 1},
     {"state": "completed", "result": "awake", "failures": 0}),
    ("checkpoint", {"steps": 3}, {},
     {"state": "completed", "result": 0, "progress": {"done": 3, "total": 3, "percent": 100}}),
    ("submit", {"kind": "echo", "args": 1}, {}, {"state": "completed", "failures": 0}),
]

# ---- submits with one unique key, with the real programs and with the fake ----
# The options of two submits with the args 1 and 2, and the args that the one job then has.

MERGES = [({"delay": "1h"}, 1), ({"delay": "1h", "unique_until": "ended"}, 1),
          ({"debounce": "1h"}, 2)]

# ---- keys that are tied to their job, with the real programs and with the fake ----
# The job's kind, `idempotency_until` and `retain_for`, and whether it holds its key after its end.

TIED_KEYS = [("echo", "ended", "1h", False), ("echo", "deleted", "1h", True),
             ("echo", "deleted", "0s", False), ("park", "ended", "0s", True),
             ("discard", "deleted", "1h", False)]

# ---- batches, with the real programs and with the fake ----
# The kind of the last member, the batch's state, and how the waiters of each `run_if` end.

BATCHES = [("echo", "completed", {"completed": None, "ended": None, "failed": "not_needed"}),
           ("discard", "failed", {"completed": "batch_failed", "ended": None, "failed": None}),
           ("park", "parked", {"ended": None, "failed": None})]

# ---- what only a worker can do ----
# The same, but each runs beside another job, which must complete without a failure.

ONCE = {"max_attempts": 1}
SUPERVISED = [
    ("sleep", {"ms": 60000}, {**ONCE, "run_timeout": "50ms"},
     {"state": "parked", "error": {"code": "timeout"}}),
    ("ignore_stop", {}, {**ONCE, "run_timeout": "50ms"},
     {"state": "parked", "error": {"code": "timeout"}}),
    ("crash", {}, ONCE, {"state": "parked", "failures": 1, "error": {"code": "process_died"}}),
    # This job blocks for longer than the lease.
    ("block", {"ms": 2500}, ONCE, {"state": "completed", "attempts": [{"outcome": "completed"}]}),
]

# A value for each KIND of job_options.def.
OPTION_VALUES = {"NAME": "other", "NUMBER": 7, "DURATION": "90s", "TIME": "2090-01-31T09:00:00Z",
                 "BACKOFF": "linear:5s:10m", "KEY": "order-é", "META": "a note",
                 "TRACE": TRACEPARENT, "FLAG": True, "UNTIL": "ended", "RUN_IF": "ended",
                 "BATCH": "options", "BATCHES": ["full"], "HANDLER": "idle:failed",
                 "KEY_UNTIL": "deleted"}
# The other options that some options require.
BESIDE = {"ordered": {"group_key": "g"}, "skip_parked": {"group_key": "g", "ordered": True},
          "unique_until": {"unique_key": "until"}, "debounce": {"unique_key": "debounce"},
          "debounce_max": {"unique_key": "max", "debounce": "1m"},
          "run_if": {"after": "full"}, "expect": {"after": "full"},
          "keep_result": {"batch": "kept"}, "idempotency_until": {"idempotency_key": "tied"}}

# ---- failure handlers ----
# The args and options of a `guarded` job, its state in the end, and the failure that its one
# handler gets, or None if it has no handler job. The fake has only the first list.

FAILURES = [
    ({"how": "error"}, {**SOON, "max_attempts": 2}, "parked", {"message": "last attempt 2"}),
    ({"how": "park"}, {}, "parked", {"code": "parked", "message": "parked on purpose"}),
    ({"how": "error"}, {**ONCE, "discard_failed": True}, "cancelled",
     {"message": "last attempt 1"}),
    ({"how": "discard"}, {}, "cancelled", None),
]
SUPERVISED_FAILURES = [
    ({"how": "sleep"}, {**ONCE, "run_timeout": "50ms"}, "parked", {"code": "timeout"}),
    ({"how": "crash"}, ONCE, "parked", {"code": "process_died"}),
]

# ---- start and stop hooks ----
# What each hook does at its start and its stop, what they write, and whether there is a hello.

HOOKS = {
    "in order, and back": (["return return"] * 2, "start 1,start 2,stop 2,stop 1", True),
    "a stop that throws skips no other": (
        ["return return", "return throw"], "start 1,start 2,stop 2,stop 1", True),
    "a start that throws stops those before it": (
        ["return return", "throw return", "return return"], "start 1,start 2,stop 1", False),
}

# ---- schedules ----

NIGHTLY = {"job": "report", "cron": "0 3 1 1 *", "timezone": "Europe/Berlin", "args": {"days": 14}}
YEARLY = {"job": "report", "cron": "0 0 1 1 *", "args": {}, "priority": 7}
STORED_NIGHTLY = {"kind": "report", "queue": "reports", "priority": 2, "max_attempts": 3,
                  "cron": "0 3 1 1 *", "timezone": "Europe/Berlin", "args": {"days": 14}}
# Schedule entries that muster refuses, each with a word of the error message.
WRONG_ENTRIES = [({**NIGHTLY, "cron": "61 * * * *"}, "cron"),
                 ({**NIGHTLY, "timezone": "Mars/Olympus"}, "timezone")]

# ---- the page's proxy, and a muster web that records ----
# A request is a GET by USER unless it says otherwise. "sent" is what muster web gets; without it,
# nothing may arrive. "reply" is what muster web answers, and "status" what the browser gets,
# with the headers in "answer".

USER = "Zoë 山\r\n100%"
OWN = {"sec-fetch-site": "same-origin", "origin": "http://shop.example"}
PAUSE = {"method": "POST", "path": "/v1/queues/a~b/pause"}
JOB = f"/v1/jobs/{A[:13]}"
EVENTS = f"{JOB}/events"


def spellings(path):
    """Returns paths that muster web, with --base-path or behind a proxy, may take for this one."""
    start, _, end = path.rpartition("/")
    return [path, f"{path}/", f"{path}//", f"/muster{path}", f"{start}//{end}", f"{start}%2F{end}",
            f"{start}/%{ord(end[0]):x}{end[1:]}"]


def case_that_is_forwarded(**request):
    return {**request, "status": 200,
            "sent": {key: request[key] for key in request.keys() & {"method", "path", "body"}}}


PAGE = {
    "a query": case_that_is_forwarded(path="/v1/jobs?text=a%26b%20wait%3D1&limit=5"),
    "a file": case_that_is_forwarded(path="/page/1a2b/main.js"),
    "the session": case_that_is_forwarded(path="/v1/session"),
    "a command": case_that_is_forwarded(**PAUSE, headers=OWN),
    "a body": case_that_is_forwarded(method="PUT", path="/v1/limits", body='{"group_key":"é"}',
                                     headers=OWN),
    "a browser without Sec-Fetch-Site": case_that_is_forwarded(**PAUSE,
                                                               headers={"origin": OWN["origin"]}),
    "a page that keeps its address secret": case_that_is_forwarded(**PAUSE,
                                                                   headers={**OWN,
                                                                            "origin": "null"}),
    **{f"behind a proxy that sends {headers}":
       case_that_is_forwarded(**PAUSE, headers={**OWN, **headers}) for headers in (
           {"origin": "https://shop.example:8443"}, {"host": "web:3000"},
           {"host": "web:3000", "x-forwarded-host": "shop.example, shop.example"})},
    "a final slash": {"path": "/v1/jobs/?limit=5", "status": 200,
                      "sent": {"path": "/v1/jobs?limit=5"}},
    "a command with a final slash": {**PAUSE, "path": f"{PAUSE['path']}/", "headers": OWN,
                                     "status": 200, "sent": PAUSE},
    "metrics with a final slash": {"path": "/metrics/", "status": 200,
                                   "sent": {"path": "/metrics"}},
    "a job's events with a final slash": {"path": f"{EVENTS}/", "status": 200,
                                          "sent": {"path": f"{EVENTS}?brief=true"}},
    "a view with a final slash": {"path": "/job/?id=1", "status": 302,
                                  "answer": {"location": "../?view=job&id=1"}},
    "the start view": case_that_is_forwarded(path="/"),
    "a signal": case_that_is_forwarded(method="POST", path=f"{JOB}/signals", headers=OWN),
    "a schedule named like a route": case_that_is_forwarded(path="/v1/schedules/replay"),
    "a link from another site": case_that_is_forwarded(path="/home",
                                                       headers={"sec-fetch-site": "cross-site"}),
    "a submit's key": {"method": "POST", "path": "/v1/jobs", "body": "{}", "status": 200,
                       "headers": {**OWN, "idempotency-key": "k"},
                       "sent": {"headers": {"idempotency-key": "k"}}},
    "a job's events are brief": {
        "path": f"{EVENTS}?log=true", "headers": {"last-event-id": "7"}, "status": 200,
        "sent": {"path": f"{EVENTS}?log=true&brief=true", "headers": {"last-event-id": "7"}}},
    "all events": {"path": "/v1/events?topic=job", "status": 204},
    **{path: {"path": path, "status": 204} for path in ("/v1/events/", "/muster/v1/events")},
    "a refusal": {"path": "/v1/jobs", "reply": (403, {}), "sent": {}, "status": 403},
    "a wrong token": {"path": "/v1/session", "reply": (401, {}), "sent": {}, "status": 502},
    "a lost answer": {**PAUSE, "headers": OWN, "reply": None, "sent": {}, "status": 502},
    **{f"{user!r} at {path}": {"user": user, "path": path, "status": 404}
       for user in (None, "") for path in ("/home", "/v1/events")},
    **{f"from {headers}": {**PAUSE, "headers": headers, "status": 403} for headers in (
        {}, {"origin": "null"}, {"origin": "http://other.example"},
        {"origin": "http://shop.example:81"}, {**OWN, "sec-fetch-site": "same-site"},
        {"sec-fetch-site": "cross-site"}, {**OWN, "sec-fetch-site": "cross-site"},
        {"sec-fetch-site": "none", "origin": "http://other.example"})},
    # A plain ".." is left to each library's tests, because a URL object resolves it.
    **{path: {"path": path, "status": 400} for path in (
        "/v1/..%2Fmetrics", "/v1/%2e%2E%2fmetrics", "/v1/..%5Cmetrics",
        f"/v1/jobs/{A[:13]}?wait=1h", "/v1/batches/a?token=1&w%61it=1h")},
    **{path: {"method": "POST", "path": path, "headers": OWN, "body": "{}", "status": 400}
       for path in spellings("/v1/jobs/bulk")},
    **{path: {"method": "POST", "path": path, "headers": OWN, "status": 403}
       for route in ("/v1/session", f"{JOB}/replay", f"{JOB}/steps") for path in spellings(route)},
    "a large body": {"method": "POST", "path": "/v1/jobs", "headers": OWN,
                     "body": "x" * (2**24 + 1), "status": 413},
}
