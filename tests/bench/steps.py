"""./run bench --steps: what durable steps cost in each library, and what sleeping jobs cost the
broker. One experiment gives several figures, each of which is a run of the benchmark."""
import dataclasses
import json
import pathlib
import shutil
import statistics
import time
import urllib.request
from collections.abc import Callable
from typing import Any

import flow
import on_library
import packages
import servers

HERE = pathlib.Path(__file__).resolve().parent
SCRIPTS = {"node": "node_steps.mjs", "ruby": "ruby_steps.rb", "python": "python_steps.py"}
STEPS_MAX = 1000
REPEATS = 3  # within one experiment
LOOK_S = 0.05  # seldom, so that looking does not disturb what is measured

Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Figure:
    experiment: Callable[[Any, str, pathlib.Path, int, int], Figures]
    subject: str  # a language, or how jobs wait
    name: str  # the figure's key in what the experiment returns


class Web:
    """Runs one job at a time in the default queue."""

    def __init__(self, url: str) -> None:
        self.url, self.completed = url, 0
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(self, path: str, body: Any = None) -> Any:
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        with self.opener.open(request, timeout=on_library.RUN_S) as answer:
            return json.load(answer)

    def await_count(self, state: str, count: int, job: str) -> None:
        def reached() -> bool:
            [queue] = [one for one in self.call("/v1/queues") if one["queue"] == "default"]
            if queue["failed"] or queue["parked"]:
                raise servers.Failed(str(self.call(f"/v1/jobs/{job}")["error"]))
            return bool(queue[state] == count)
        flow.wait_until(reached, f"a job does not become {state}", LOOK_S)

    def submit(self, kind: str, count: int) -> str:
        return str(self.call("/v1/jobs", {"kind": kind, "args": {"count": count}})["id"])

    def await_result(self, job: str) -> Any:
        self.completed += 1
        self.await_count("completed", self.completed, job)
        return self.call(f"/v1/jobs/{job}")["result"]

    def time_steps_job(self, count: int) -> dict[str, Any]:
        """The seconds of each of `count` steps, of their replay, and from the signal on."""
        job = self.submit("steps", count)
        self.await_count("scheduled", 1, job)
        self.call(f"/v1/jobs/{job}/signals", {"name": "go"})
        acknowledged = time.time()
        result = self.await_result(job)
        return {**result, "signal": result["woke_at"] - acknowledged}


def time_submits_and_steps(web: Web, steps: int) -> Figures:
    """Returns the median times of a library's submits and steps, in microseconds. A job's last step
    is its wait."""
    count, submits, jobs = max(1, min(steps, STEPS_MAX) - 1), [], []
    for _ in range(1 + REPEATS):
        submits.append(web.await_result(web.submit("submits", count)))
        jobs.append(web.time_steps_job(count))
    del submits[0], jobs[0]  # the first round loads and compiles code
    edge = max(1, count // 20)
    seconds = {"submit": [one for times in submits for one in times],
               "step": [one for job in jobs for one in job["steps"]],
               "first": [one for job in jobs for one in job["steps"][:edge]],
               "last": [one for job in jobs for one in job["steps"][-edge:]],
               "replay": [job["replay"] for job in jobs],
               "signal": [web.time_steps_job(0)["signal"] for _ in range(max(1, count // 50))]}
    return {name: statistics.median(times) * 1e6 for name, times in seconds.items()}


def measure_library_latencies(bench: Any, name: str, folder: pathlib.Path, steps: int,
                              _payload: int) -> Figures:
    usual = on_library.LANGUAGES[name]
    language = dataclasses.replace(usual, script=(*usual.script[:-1], str(HERE / SCRIPTS[name])))
    if not shutil.which(language.script[0]):
        raise packages.Unavailable(f"{language.script[0]} is not installed")
    settings = {"system": "muster", "postgres": False, "rails": False}
    try:
        with on_library.Stage(bench, folder, settings, bench.programs, on_library.SDK) as stage:
            language.prepare(stage)
            on_library.start_broker_web_and_worker(stage, language)
            return time_submits_and_steps(Web(stage.environment["MUSTER_URL"]), steps)
    except (AssertionError, OSError) as why:
        raise servers.Failed(str(why))


def measure_beside_waiting(bench: Any, how: str, folder: pathlib.Path, jobs: int,
                           payload: int) -> Figures:
    """The broker's memory with jobs that are `sleeping` or `delayed`, and how fast it is then."""
    broker = flow.Broker(bench, bench.programs, folder, payload)
    with broker.stack:
        broker.restart()
        servers.call([on_library.PYTHON, "-B", str(HERE / "waiting_jobs.py"), how, str(jobs),
                      str(payload)], flow.RUN_S, broker.env)
        filled = broker.memory_mb()
        broker.restart()
        broker.start_noop_workers()
        restarted, rates = broker.memory_mb(), []
        for number in range(1, REPEATS + 1):
            begun = time.monotonic()
            broker.submit(jobs)
            broker.run_load("completed", number * jobs)
            rates.append(jobs / (time.monotonic() - begun))
    return {"memory": filled, "restarted": restarted, "speed": statistics.median(rates)}


def get_or_measure_figure(bench: Any, run: Any, folder: pathlib.Path, payload: int) -> float:
    """Returns one figure of an experiment. The first run of a round that needs the experiment
    performs it, and later runs use its other figures."""
    figure = run.steps
    unused = bench.unused_figures[figure.subject]
    if figure.name not in unused:
        unused.update(figure.experiment(bench, figure.subject, folder, bench.jobs(run), payload))
    return float(unused.pop(figure.name))
