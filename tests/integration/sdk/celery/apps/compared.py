"""Plain Celery code that knows nothing of muster. As a program, it notes what it observes."""
import datetime
import os
import signal
import uuid

import sentry_sdk
from celery import Celery, Task, chain, chord, group, signals
from celery.exceptions import Ignore, Reject, SoftTimeLimitExceeded
from celery.worker.control import inspect_command
from kombu import Exchange, Queue
from notes import await_gate, has_note, note, until

OTHER_POOLS = "threads", "solo", "gevent"
app = Celery("compared")
app.conf.update(
    accept_content=["json", "pickle"], worker_lost_wait=0.2, task_track_started=True,
    task_routes={"compared.mail": {"queue": "mail"}},
    task_queues=[*map(Queue, ["celery", "mail", "später", *OTHER_POOLS]),
                 Queue("eu", Exchange("orders", "topic"), "eu.#")],
    # This is due only at the start. Celery 5.2 can hang if SIGTERM arrives just as a task ends.
    beat_schedule={"overdue": {"task": "compared.beat", "schedule": 3600,
                               "last_run_at": datetime.datetime(2020, 1, 1)}})


def note_sentry_event(event, _hint):
    if "transaction" in event:
        note("sentry", event["transaction"], event["exception"]["values"][-1]["type"])


sentry_sdk.init("http://key@127.0.0.1:9/1", before_send=note_sentry_event,
                auto_session_tracking=False, send_client_reports=False)


def note_signal(signal, sender, request=None, **_):
    name = request.name if signal is signals.task_received else getattr(sender, "name", sender)
    if name == "compared.flaky":
        note("signal", signal.name)


for name in "prerun", "postrun", "success", "failure", "retry", "received":
    getattr(signals, f"task_{name}").connect(note_signal)
signals.before_task_publish.connect(note_signal)
signals.after_task_publish.connect(note_signal)


@signals.task_revoked.connect
def note_revoked(request, terminated, expired, **_):
    note("revoke(countdown)" if request.id == "later" else "revoked", terminated, expired)


@inspect_command()
def whoami(state):
    return {"name": state.hostname}


class Noting(Task):
    def on_retry(self, exc, *_):
        note("on_retry", repr(exc))

    def on_failure(self, exc, *_):
        note("on_failure", repr(exc))

    def on_success(self, value, *_):
        note("on_success", value)


@app.task
def echo(value):
    return value


@app.task
def describe(*args, **kwargs):
    return repr((args, kwargs))


@app.task
def add(*numbers):
    return sum(numbers[0]) if isinstance(numbers[0], list) else sum(numbers)


@app.task(ignore_result=True)
def beat():
    open("beat", "w").close()


@app.task(bind=True)
def mail(self, *_):
    request = self.request
    return [request.delivery_info["routing_key"], request.delivery_info["priority"], request.eta,
            request.argsrepr, request.get("tenant"), request.timelimit, request.id]


@app.task(bind=True, base=Noting, autoretry_for=(OSError,), max_retries=2, default_retry_delay=0.05)
def flaky(self, failures):
    if self.request.retries < failures:
        raise ConnectionError("the bank is busy")
    return self.request.retries


@app.task(bind=True, max_retries=None)
def count_down(self, left, **options):
    if left:
        raise self.retry((left - 1,), countdown=0, **options)
    return [self.request.retries, self.request.delivery_info["routing_key"]]


@app.task(bind=True)
def swallow(self):
    note("swallow", self.request.retries)
    try:
        if not self.request.retries:
            self.retry(countdown=0)
    except Exception:
        pass


@app.task(throws=(KeyError,))
def fail(name, *_):
    raise {"KeyError": KeyError, "ValueError": ValueError, "Ignore": Ignore}[name](name)


@app.task(acks_late=True)
def reject_once():
    if not has_note("rejected"):
        note("rejected")
        raise Reject("not now", requeue=True)
    return "accepted"


@app.task(acks_late=True, reject_on_worker_lost=True)
def die_once():
    if not has_note("died"):
        note("died")
        os.kill(os.getpid(), signal.SIGKILL)
    return "survived"


@app.task
def die():
    os.kill(os.getpid(), signal.SIGKILL)


@app.task
def on_error(request, exc, _traceback):
    note("errback", request.task, type(exc).__name__)


@app.task(bind=True)
def replaced(self):
    raise self.replace(add.s(1, 2) | add.s(10))


@app.task(name="compared.wait for ü")
def wait(gate):
    note("waiting", gate)
    try:
        await_gate(gate)
    except SoftTimeLimitExceeded:
        return "soft"


@app.task(rate_limit="4/s")
def limited():
    return "limited"


def observe(topic, result):
    value = result.get(60, propagate=False, interval=0.02)
    note(topic, type(value).__name__ if isinstance(value, Exception) else value,
         getattr(result, "state", None))


def barrier():
    """What was sent before has reached the worker."""
    echo.delay(0).get(60)


def observe_values():
    day = datetime.datetime(2030, 1, 2, tzinfo=datetime.timezone.utc)
    deep = [[]]
    for _ in range(40):
        deep = [deep]
    for value in ([1.0, -0.0, 1e22, 0.1, 2**63, -2**63, "é\0\u2028😀", {"b": 1, "a": None, "": 2}],
                  [float("nan"), float("inf")], 2**70, "\ud800", {1: 2, "\0": 3}, deep, day,
                  uuid.UUID(int=5), (1, (2,)), "x" * 400_000):
        note("values", describe.delay(value, named=value).get(60)[:500])
    observe("pickle", describe.apply_async([{1}, day], serializer="pickle"))
    observe("compression", describe.apply_async(["é"], compression="gzip"))
    observe("request", mail.apply_async(
        ["secret"], task_id="mine", priority=3, argsrepr="hidden", headers={"tenant": 2**70},
        eta=day.replace(year=2020), time_limit=99))
    observe("ancient eta", echo.apply_async([1], eta=day.replace(year=1900)))
    for _ in range(2):
        echo.AsyncResult("reused").forget()
        observe("reused ID", echo.apply_async([1], task_id="reused"))
    for route in {}, {"queue": "später"}, {"queue": "eu", "routing_key": "eu.de"}:
        observe("routes", mail.apply_async(task_id=f"route {route}", **route))


def observe_outcomes():
    for queue in "celery", *OTHER_POOLS:
        for failures in 2, 3:
            observe("autoretry", flaky.apply_async([failures], queue=queue))
        observe("chain", chain(add.s(1, 1).set(queue=queue), add.s(5).set(queue=queue))())
    observe("retries", count_down.delay(5))
    observe("retry elsewhere", count_down.delay(1, queue="mail"))
    swallow.delay()
    until(lambda: has_note("swallow", 1))
    for name in "KeyError", "ValueError":
        observe("failure", fail.apply_async([name], link_error=on_error.s()))
    fail.delay("Ignore")
    for task in reject_once, die_once, die, replaced:
        observe(task.name, task.delay())
    observe("soft limit", wait.apply_async(["soft"], soft_time_limit=1))
    observe("hard limit", wait.apply_async(["hard"], time_limit=1))
    observe("expires", echo.apply_async([1], countdown=0.2, expires=0.1))
    observe("rate limit", group(limited.s() for _ in range(4))())
    observe("chord", chord(add.s(n, n) for n in range(20))(add.s()))
    observe("failed chord", chord([add.s(1), fail.si("ValueError")])(add.s()))
    unknown = app.send_task("compared.unknown")
    barrier()
    note("unknown task", unknown.state)


def observe_control():
    name = "prefork@test"
    inspect = app.control.inspect([name], timeout=60)
    note("ping", inspect.ping(), inspect.registered(), len(inspect.active_queues()[name]),
         app.control.broadcast("whoami", reply=True, destination=[name], timeout=60))
    note("all pools", sorted(app.control.inspect(timeout=60, limit=4).ping()))
    later = echo.apply_async([7], countdown=900, task_id="later")
    barrier()
    note("scheduled", [(one["request"]["id"], one["request"]["args"])
                       for one in inspect.scheduled()[name]])
    first, second = wait.delay("first"), wait.delay("second")
    # The barrier may still be listed as active, so counting the tasks is not enough.
    until(lambda: {first.id, second.id} <= {task["id"] for task in inspect.active()[name]})
    note("active", sorted(task["args"] for task in inspect.active()[name]))
    until(lambda: has_note("waiting", "first") and has_note("waiting", "second"))
    behind = echo.delay(1)
    until(lambda: inspect.reserved()[name] or "redis" not in app.conf.broker_url)
    note("inspect().reserved()", len(inspect.reserved()[name]))
    app.control.revoke(behind.id, reply=True, destination=[name], timeout=60)
    first.revoke(terminate=True)
    observe("terminated", first)
    open("second", "w").close()
    observe("not terminated", second)
    observe("revoked while waiting", behind)
    later.revoke()
    barrier()
    try:
        note("purge()", app.control.purge())
    except Exception as error:
        note("purge()", type(error).__name__)


if __name__ == "__main__":
    observe_values()
    observe_outcomes()
    observe_control()
    await_gate("beat")
