"""The worker of `./run bench --steps` in Python. Its jobs time themselves, in seconds; see
steps.py."""
import time
from collections.abc import Callable
from typing import Any

import muster

RUNS: list[list[float]] = []  # the step times of each run of the current job


def time_each(count: int, action: Callable[[int], Any]) -> list[float]:
    times = []
    for n in range(count):
        began = time.perf_counter()
        action(n)
        times.append(time.perf_counter() - began)
    return times


@muster.job("idle", queue="idle")
def idle(n: int) -> None:
    pass


@muster.job("submits")
def time_submits(count: int) -> list[float]:
    return time_each(count, idle.submit)


@muster.job("steps")
def time_steps(count: int) -> dict[str, Any]:
    began, steps = time.time(), muster.current().steps
    RUNS.append(time_each(count, lambda n: steps.run(f"step-{n}", lambda _key: {"n": n})))
    steps.wait("go")
    result = {"steps": RUNS[0], "replay": time.time() - began, "woke_at": time.time()}
    RUNS.clear()
    return result


if __name__ == "__main__":
    print("working", flush=True)
    muster.work([time_submits, time_steps])
