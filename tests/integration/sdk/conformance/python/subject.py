"""The program through which the conformance suite drives the Python library: see ../README.md. It
mixes `def` and `async def`."""
import asyncio
import contextvars
import dataclasses
import io
import json
import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from pathlib import Path
from urllib.parse import unquote

import muster
from muster._page import forward
from muster.testing import Fake

ROLE = sys.argv[1]
met = []
printing = threading.Lock()


@muster.job("echo")
def echo(args, /):
    return args


@muster.job("describe")
def describe_run():
    names = "id kind queue group_key batch after attempt meta traceparent schedule checkpoint"
    return {name: getattr(muster.current(), name) or None for name in names.split()}


@muster.job("log")
async def write_to_job_log(text: str):
    muster.current().log(text)
    if ROLE == "work":
        os.write(1, b"noise\n")


@muster.job("fail")
def fail_first_attempts(times: int):
    if muster.current().attempt <= times:
        raise RuntimeError("failed on purpose")
    return muster.current().attempt


@muster.job("fail_with_cause")
def fail_with_cause(secret):
    error, cause = RuntimeError("failed on purpose"), OSError("the cause")
    error.secret = cause.secret = secret
    raise error from cause


@muster.job("park")
async def park():
    raise muster.Park("parked on purpose")


@muster.job("discard")
def discard():
    raise muster.Discard


def raise_on_first_run(exception):
    if not muster.current().checkpoint:
        muster.current().save_checkpoint(True)
        raise exception


@muster.job("snooze")
def snooze_once(delay: str):
    raise_on_first_run(muster.Snooze(delay))
    return "awake"


@muster.job("throttled")
def raise_hold_once(delay: str, scope: str = "group"):
    raise_on_first_run(muster.Hold(delay, scope))
    return "let through"


@muster.job("sleep")
async def sleep(args, /):
    await asyncio.sleep(args["ms"] / 1000)
    return args


@muster.job("hold")
async def hold_until_file(file: Path):
    muster.current().progress(0, 1)
    while not file.exists():
        await asyncio.sleep(0.02)


@muster.job("unstorable")
async def return_unstorable(file: Path | None = None):
    if file:
        await hold_until_file(file)
    return {"at": object()}


@muster.job("meet")
def wait_for_others(count: int):
    met.append(everybody := threading.Event())
    if len(met) >= count:
        for event in met:
            event.set()
    everybody.wait()


@muster.job("checkpoint")
def count_with_checkpoints(steps: int, file: Path | None = None):
    run = muster.current()
    began = run.checkpoint or 0
    for done in range(began + 1, steps + 1):
        run.save_checkpoint(done)
        run.progress(done, steps)
        while file and not file.exists():
            run.sleep(0.02)
    return began


@muster.job("submit")
async def submit_other_job(kind: str, args):
    return (await muster.prepare(kind, args, idempotency_key=muster.current().id).asubmit()).id


@muster.job("block")
async def block_event_loop(ms: int):
    threading.Event().wait(ms / 1000)


@muster.job("ignore_stop")
def hang_ignoring_stop():
    threading.Event().wait()


@muster.job("crash")
def crash():
    os.kill(os.getpid(), signal.SIGPROF)


@muster.job("guarded")
def fail_as_asked(args, /):
    run = muster.current()
    if args["how"] == "error":
        raise RuntimeError(f"{'last ' * run.last_attempt}attempt {run.attempt}")
    if args["how"] == "sleep":
        run.sleep(60)
    return {"park": park, "discard": discard, "crash": crash}[args["how"]]()


@fail_as_asked.on_failure
async def echo_failure_and_args(failure, args):
    if args.get("handler") == "park":
        await park()
    return {"args": args, "failure": failure}


@muster.job("report", queue="reports", priority=2, max_attempts=3)
def echo_in_reports_queue(args, /):
    return args


@muster.job("remind", queue="reports", unique_key=lambda args: args["args"]["order"],
            unique_until="ended")
def noop_with_unique_key(args, /):
    pass


@muster.job("invoice", queue="reports", group_key=lambda args: args["args"]["tenant"],
            ordered=True, skip_parked=True)
def noop_with_group(args, /):
    pass


def step_error_as_value(value):
    if not isinstance(value, muster.StepError):
        return value
    child = {"child": vars(value.child)} if getattr(value, "child", None) else {}
    return {"step": value.step, "code": value.code, "message": str(value), **child}


def split_call_options(options):
    """Returns the options of the call itself, and those of its children."""
    own = {name: options[name] for name in options.keys() & {"timeout", "if_failed"}}
    return own, {name: options[name] for name in options.keys() - own.keys()}


@dataclasses.dataclass
class Script:
    """Runs the script of a `steps` job, with one method for each type of action."""

    run: muster.Run
    file: Path
    returned: list = dataclasses.field(default_factory=list)

    def perform(self, action):
        return getattr(self, f"do_{action['do']}")(**action)

    def append_note(self, line):
        with self.file.open("ab", buffering=0) as file:
            file.write(f"{line}\n".encode())

    def do_run(self, name, work, attempts=None, **_):
        def perform(key):
            self.append_note(f"begin {key}")
            return self.perform(work)
        value = self.run.steps.run(name, perform, attempts=attempts)
        self.returned.append(name)
        self.append_note(f"end {self.run.id}/{name}")
        return value

    def do_give_up(self, name, work, then, **_):
        async def perform_or_hang(key):
            self.append_note(f"begin {key}")
            try:
                return self.perform(work)
            except RuntimeError:
                await asyncio.Event().wait()

        async def run_or_give_up():
            try:
                await asyncio.wait_for(self.run.asteps.run(name, perform_or_hang), 0.3)
                self.append_note(f"end {self.run.id}/{name}")
            except asyncio.TimeoutError as error:
                self.append_note(f"gave_up {name} {type(error).__name__}")
                await asyncio.to_thread(self.perform, then)
        asyncio.run(run_or_give_up())

    def do_sleep(self, name, time=None, until_ms=None, **_):
        self.run.steps.sleep(name, time or datetime.fromtimestamp(until_ms / 1000, timezone.utc))

    def do_wait(self, do, name, **options):
        return self.run.steps.wait(name, **options)

    def do_wait_any(self, name, signals, timeout=None, **_):
        first = self.run.steps.wait_any(name, signals, timeout=timeout)
        return first and first._asdict()

    def do_call(self, name, kind, args, options={}, **_):
        own, options = split_call_options(options)
        job = muster.prepare(kind, args, **options)
        return step_error_as_value(self.run.steps.call(name, job, **own))

    def do_call_many(self, name, kind, args, options={}, **_):
        return self.do_call_all(name, [{"kind": kind, "args": one} for one in args], options)

    def do_call_all(self, name, jobs, options={}, **_):
        own, options = split_call_options(options)
        jobs = (muster.prepare(job["kind"], job["args"], **options) for job in jobs)
        return [*map(step_error_as_value, self.run.steps.call_many(name, jobs, **own))]

    def do_all(self, actions, **_):
        return [*map(self.perform, actions)]

    def do_note(self, label, action, **_):
        value = self.perform(action)
        self.append_note(f"saw {label} {json.dumps(value)}")
        return value

    def do_together(self, actions, join=False, **_):
        # There is no `with` here, because the library itself has to wait for the steps.
        pool = ThreadPoolExecutor(len(actions))
        futures = [pool.submit(contextvars.copy_context().run, self.perform, action)
                   for action in actions]
        pool.shutdown(wait=join)
        return [future.result() for future in futures]

    def do_try(self, action, everything=False, then=None, park=False, **_):
        try:
            return self.perform(action)
        except BaseException if everything else Exception as error:
            self.append_note("caught")
            if then:
                self.perform(then)
            if park:
                raise error.to_park()
            return step_error_as_value(error) if isinstance(error, muster.StepError) else "other"

    def do_first(self, times, label=None, **actions):
        """Performs `then` the first `times` times that the job gets here, and later `else`."""
        self.append_note(line := f"first {label}" if label else "first")
        count = self.file.read_text().splitlines().count(line)
        action = actions.get("then" if count <= times else "else")
        return action and self.perform(action)

    def do_returned(self, **_):
        return self.returned.copy()

    def do_value(self, value, **_):
        return value

    def do_not_json(self, **_):
        return {"at": object()}

    def do_date(self, **_):
        return {"at": datetime(2026, 1, 2, 3, 4, 5, tzinfo=timezone.utc)}

    def do_read(self, action, **_):
        return self.perform(action)["at"]

    def do_truthy(self, action, **_):
        return bool(self.perform(action))

    def do_pause(self, ms, **_):
        threading.Event().wait(ms / 1000)

    def do_throw(self, **_):
        raise RuntimeError("failed on purpose")

    def do_park(self, **_):
        raise muster.Park("parked on purpose")

    def do_crash(self, **_):
        crash()

    def do_hold(self, file, **_):
        """Reports progress, and blocks until the file exists."""
        self.run.progress(0, 1)
        while not os.path.exists(file):
            self.run.sleep(0.02)


@muster.job("steps")
def perform_script(script, file: Path):
    return Script(muster.current(), file).do_all(script)


muster.job("picky_steps", retry_only=ConnectionError)(perform_script.function)


@dataclasses.dataclass
class ScriptedHook(muster.Hook):
    number: int
    steps: dict
    file: str

    def log_then_throw_or_hang(self, step):
        with open(self.file, "a") as file:
            print(step, self.number, file=file)
        if self.steps[step] == "throw":
            raise RuntimeError("failed on purpose")
        if self.steps[step] == "hang":
            threading.Event().wait()

    async def start(self):
        self.log_then_throw_or_hang("start")

    def stop(self):
        self.log_then_throw_or_hang("stop")


def find_job_definition(kind):
    return next((job for job in muster.registered_jobs() if job.kind == kind), None)


def with_job_definition(entry):
    return {**entry, "job": find_job_definition(entry["job"]), "args": [entry["args"]]}


def request_page(method, path, headers, body, user):
    path, _, query = path.partition("?")
    status, headers, body = forward(user, "page-secret", method, unquote(path), query, headers,
                                    io.BytesIO((body or "").encode()).read)
    return {"status": status, "headers": headers, "body": body.decode()}


def skip_time(seconds):
    before = time.monotonic
    time.monotonic = lambda: before() + seconds


def run_management_command(do, options, name=None, entry=None, entries=None, **request):
    calls = {
        "put_schedule": lambda: muster.put_schedule(name, with_job_definition(entry)),
        "sync_schedules": lambda: outcome_as_dict(muster.sync_schedules(
            name, {key: with_job_definition(one) for key, one in entries.items()}, **options)),
        "delete_schedule": lambda: muster.delete_schedule(name),
        "list_jobs": lambda: [*map(outcome_as_dict,
                                   muster.list_jobs(find_job_definition(options.pop("job", None)),
                                                    **options))],
        "list_queues": lambda: [*map(outcome_as_dict, muster.list_queues())],
        "api": lambda: muster.api(**request, **options),
        "page": lambda: request_page(**request),
        "skip_time": lambda: skip_time(**request),
        "configure": lambda: muster.configure(**options),
        "spool_status": lambda: outcome_as_dict(muster.spool_status()),
        "schedules": lambda: fake.schedules,
        "inline": lambda: setattr(fake, "inline", True),
        "clear": lambda: fake.clear(),
    }
    return calls[do]()


def outcome_as_dict(outcome):
    if isinstance(outcome, muster.MusterError):
        return {"thrown": {"code": outcome.code, "message": str(outcome),
                           "may_exist": getattr(outcome, "may_exist", None)}}
    if isinstance(outcome, muster.Submitted) and not outcome.spooled:
        return {name: getattr(outcome, name) for name in ("id", "duplicate", "watch_token")}
    return dataclasses.asdict(outcome)


def run_command(do, options, kind=None, args=None, id=None, name=None, **more):
    try:
        if do == "submit":
            return outcome_as_dict(muster.prepare(kind, args, **options).submit())
        if do == "result":
            return {"result": muster.prepare(kind, args, **options).submit().result()}
        if do == "submit_many":
            key = options.pop("idempotency_key", None)
            jobs = [muster.prepare(kind, one, **options) for one in args]
            return [*map(outcome_as_dict, muster.submit_many(jobs, idempotency_key=key))]
        if do == "submit_mixed":
            jobs = [muster.prepare(kind, one, **own) for one, own in args]
            return [*map(outcome_as_dict, muster.submit_many(jobs))]
        if do == "signal":
            return outcome_as_dict(muster.send_signal(id, name, **more))
        if do == "batch":
            results = [result for _, result in muster.batch_results(name)]
            return {**outcome_as_dict(muster.get_batch(name)), "results": results}
        calls = {"get": muster.get_job, "wait": muster.wait_for, "cancel": muster.cancel}
        return outcome_as_dict(calls[do](id)) if do in calls else run_management_command(do,
                                                                                         options,
                                                                                         name,
                                                                                         **more)
    except muster.SubmitManyError as error:
        return [*map(outcome_as_dict, error.results)]
    except muster.MusterError as error:
        return outcome_as_dict(error)
    except RuntimeError as error:  # A job that ran inline has raised this.
        return {"thrown": {"message": str(error)}}


def answer_command(n, **command):
    line = json.dumps({"n": n, "answer": run_command(**command)}, default=str)
    with printing:
        print(line, flush=True)


def read_commands():
    for line in sys.stdin.buffer:
        threading.Thread(target=answer_command, kwargs=json.loads(line), daemon=True).start()


if ROLE == "work":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    settings = json.loads(sys.argv[3]) if sys.argv[3:] else {}
    if "timeout" in settings:
        muster.configure(timeout=settings["timeout"])
    for number, steps in enumerate(settings.get("hooks", []), 1):
        muster.add_hook(ScriptedHook(number, steps, settings["file"]))
    muster.work(slots=int(sys.argv[2]), queue_slots=settings.get("queue_slots"))
elif ROLE == "fake":
    with Fake() as fake:
        read_commands()
else:
    muster.configure(timeout=sys.argv[2])
    read_commands()
