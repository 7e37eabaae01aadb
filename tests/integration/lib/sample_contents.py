"""What the script that writes the samples and the tests that open them must agree on. Existing
samples keep the values with which they were written."""
import datetime
from typing import Any

from lib.alerts import Alerts
from lib.cluster import Case
from lib.programs import Program
from lib.web import WebCase

HANDLERS = {"work": "cat", "fail": "echo a line >&2; exit 3",
            "long": """{ echo 'progress 1/2'; echo 'checkpoint 7'; } >&3
                       echo "${MUSTER_CHECKPOINT?}" """}
KEYED = "submit", "work", "--idempotency-key=k", "--queue=paused", "--meta=m", "--priority=2"
KEYED_ARGS = '{"to": "Ada", "order": 7.0}'
DEBOUNCED = "submit work --unique=u --debounce=1h"
SAGA = ("submit saga --delay=1h --on-failure=undo --handle-cancelled --retain-for=9h"
        " --idempotency-key=saga --idempotency-until=ended")
# It misses its first time while a sample is written. The second comes after the sample is opened.
GROUP_SCHEDULE = ("schedule", "put", "twice", "--cron=1,30 12 * * *", "--catch-up-window=1m",
                  "--kind=fail", "--queue=retries", "--group=g", "--backoff=fixed:9h")
VERSIONED = "submit fail --queue=retries --unique=u --backoff=fixed:9h"

ROWS = 2500
# A thousand of these rows exceed half of 4 MiB, so each max-payload gives other slices.
CSV = "n,text\n" + "".join(f"{n},{'x' * 2200}\n" for n in range(ROWS))
# The interrupted imports, by the kind of their jobs.
IMPORTS = {"plain": [], "again": ["--again"], "each": ["--each"], "named": ["--batch=b"]}

WEEK_MS = 7 * 86_400_000
MONDAY_MS = 1578301200_000  # 2020-01-06T09:00:00Z
UPSERT_WEEKLY = f"""await queue.upsertJobScheduler("weekly",
    {{ every: {WEEK_MS}, startDate: {MONDAY_MS} }}, {{ name: "week", data: 5 }});"""
ASK_BULLMQ = """return { jobs: await queue.getJobs(["waiting", "prioritized", "delayed"]),
                         schedulers: await queue.getJobSchedulers() };"""
SIDEKIQ_APPLICATION = """
    require "jobs"
    class Flaky < Echo
      sidekiq_retry_in { 3600 }
      def perform = note("try", jid) && notes("try").one? && raise(IOError, "busy", ["app.rb:1"])
    end
    class NotesRetries
      def call(_, job, _)
        note("retry", job["retry_count"]) if job["retry_count"]
        yield
      end
    end
    Sidekiq.configure_server { |config| config.server_middleware { _1.add(NotesRetries) } }"""


def import_command(kind: str) -> tuple[str, ...]:
    return "import", f"--kind={kind}", f"--then={kind}.done", "--max-rejected=2", *IMPORTS[kind]


def import_input(is_limit_4_mib: bool) -> str:
    """The former max-payload rejects a long row, which changes the name of the batch."""
    return f"{CSV}short\n" if is_limit_4_mib else f"{CSV}{ROWS},{'x' * 300_000}\nshort\n"


def start_alerts_with_broker(alerts: Alerts) -> Program:
    """The alerts' state knows a broker by its endpoint, so that is a relative path."""
    cluster = alerts.cluster
    cluster.start_broker(frontend="ipc://frontend")
    cluster.endpoints["frontend"] = f"ipc://{cluster.folder}/frontend"
    return alerts.start(broker="ipc://frontend")


def ask_broker(case: Case, questions: Any) -> dict[str, Any]:
    """Returns the answers to these commands, without what depends on the moment of asking."""
    answers = {words: case.json(*words.split()) for words in questions}
    for limit in answers.get("limit list", []):
        limit["held_until"] = bool(limit["held_until"])  # computed from two clocks
    # The queue `inbox` gets its jobs from PostgreSQL as the broker starts.
    answers["list"] = [job for job in answers["list"] if job["queue"] != "inbox"]
    if "queues" in answers:
        answers["queues"] = {
            queue["queue"]: [queue[key] for key in ("paused", "ready", "scheduled", "parked")]
            for queue in answers["queues"] if queue["queue"] != "inbox"}
    return answers


def read_history(case: WebCase, path: str) -> dict[str, float]:
    """Returns each known value in the history of one queue or kind, by its figure and its time."""
    told = case.get(path)
    begin = datetime.datetime.fromisoformat(told["begin"]).timestamp()
    series = {}
    for row in told.get("queues") or told.get("kinds", []):
        for figure, value in row.items():
            parts = value if isinstance(value, dict) else {"": value}
            series.update({figure + part: values for part, values in parts.items()})
    return {f"{name} {begin + at * told['step_s']:.0f}": value
            for name, values in series.items() if isinstance(values, list)
            for at, value in enumerate(values) if value is not None}
