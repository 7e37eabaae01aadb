"""Jobs that expire on their way to the broker, in a spool or in the inbox, beside live ones."""
from collections.abc import Callable
from typing import Any

from lib.cluster import Case
from lib.programs import wait_for

Json = dict[str, Any]
AGE_S = 3600  # how long the jobs must seem to have waited
EXPIRED = {"expires_in": "30m"}
HANDLED = {**EXPIRED, "on_failure": "undo", "handle_cancelled": True}
ORDERED = {"group_key": "g", "ordered": True}
MERGING: dict[str, Json] = {
    "debounced": {"debounce": "200ms", "debounce_max": "1h"},
    "unique": {"ordered": True, "skip_parked": True},
    "until-ended": {"unique_until": "ended", "group_key": "own"},
}


def late_jobs(queue: str) -> Json:
    """Returns the options of jobs by their args, whose first word is the state to end in."""
    jobs: Json = {}
    # A job can only start within 1 ms if its commit is small. Ordered jobs split the requests.
    for number in range(50):
        jobs[f"expired {number}"] = EXPIRED
        jobs[f"completed {number}"] = ORDERED
    jobs |= {
        "expired with a handler": HANDLED,
        "expired without handle_cancelled": {**EXPIRED, "on_failure": "undo"},
        **{f"expired after {delay}": {**HANDLED, "delay": delay} for delay in ("0s", "1s", "9h")},
        **{f"expired in {year}": {**HANDLED, "at": f"{year}-01-31T09:00:00Z"}
           for year in (2020, 2090)},
        "expired leader": {**HANDLED, **ORDERED},
        "completed follower": ORDERED,
        "completed member": {"batch": queue, "expires_in": "2h"},
        "expired member": {**HANDLED, "batch": queue, "keep_result": True},
        "expired callback": {**HANDLED, "after": [queue], "run_if": "ended"},
        "cancelled report": {"after": [queue], "expect": 2},
        "completed alarm": {"after": [queue], "run_if": "failed"},
    }
    for key, options in MERGING.items():
        unique = {**options, "unique_key": key}
        jobs[f"expired before {key}"] = {**HANDLED, **unique}
        jobs[f"completed {key}"] = unique
        jobs[f"expired behind {key}"] = {**HANDLED, **unique}
    jobs["expired behind debounced"]["debounce"] = "1h"
    for until in "ended", "deleted":
        tied = {"idempotency_key": until, "idempotency_until": until}
        jobs[f"expired with a key until {until}"] = {**HANDLED, **tied}
        jobs[f"completed with a key until {until}"] = tied
    return jobs


def check_late_jobs(case: Case, queue: str, jobs: Json, deliver: Callable[[], None]) -> None:
    """Calls `deliver` while a worker is idle, and checks what runs and how each job ends."""
    log = case.cluster.folder / f"ran-{queue}"
    log.touch()
    kinds = {kind: f'echo "{kind} $(cat)" >>{log}' for kind in ("echo", "undo")}
    case.cluster.start_worker(name=f"worker-{queue}", queues=[queue], kinds=kinds)
    deliver()

    # The broker must notice the expiries unasked, so nothing lists the jobs before this.
    runs = [f'echo "{args}"' for args in jobs if args.startswith("completed")]
    runs += [f'undo "{args}"' for args, options in jobs.items() if "handle_cancelled" in options]
    wait_for(lambda: set(runs) <= set(log.read_text().splitlines()),
             lambda: f"runs of {set(runs) - set(log.read_text().splitlines())}")

    client = case.cluster.client()

    def differences() -> set[tuple[str, str]]:
        found = {(job["args"], job["state"]) for job in client.all_jobs(queue=queue, kind="echo")}
        return found ^ {(args, args.split()[0]) for args in jobs}
    wait_for(lambda: not differences(), lambda: f"the states: {differences()}")
    case.assertCountEqual(log.read_text().splitlines(), runs)
