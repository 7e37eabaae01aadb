"""A plain Celery application for the tests of what muster adds. SETTINGS is JSON for app.conf."""
import json
import logging
import os
import signal
import threading

from celery import Celery, chain, chord, group, signals  # noqa: F401  (for the tests' code)
from notes import await_gate, note, until  # noqa: F401

app = Celery("shop")
app.conf.update(worker_lost_wait=0.2, **json.loads(os.environ.get("SETTINGS", "{}")))


@signals.task_revoked.connect
def note_revoked(request, **_):
    note("revoked", request.id)


@signals.worker_process_init.connect
def load_slowly(**_):
    note("loading")
    until(lambda: not os.path.exists("slow children"))


@app.task
def mark(*values, **_):
    note("mark", *values)


def note_and_wait(self, gate):
    note("start", gate, bool(self.request.delivery_info.get("redelivered")), os.getpid())
    logging.warning("waiting for %s", gate)
    await_gate(gate)
    return gate


wait = app.task(name="shop.wait", bind=True)(note_and_wait)
wait_late = app.task(name="shop.wait_late", bind=True, acks_late=True)(note_and_wait)


def wait_after_success(self, gate, *_):
    """Celery has sent the chain's next task by now."""
    note("start", gate)
    await_gate(gate)


@app.task(acks_late=True, on_success=wait_after_success)
def send_then_wait(gate):
    mark.apply_async(["its own", os.getpid()], task_id="reused")
    return gate


@app.task(bind=True)
def send_body(self, value):
    app.signature(self.request.chord).delay(value)


@app.task(bind=True, autoretry_for=(OSError,), max_retries=2, default_retry_delay=0.01)
def flaky(self, gate):
    if not os.path.exists(gate):
        raise ConnectionError("the bank is busy")
    return self.request.retries


@app.task(bind=True)
def retry_later(self, number):
    note("try", number, self.request.retries)
    if not self.request.retries:
        raise self.retry(countdown=900)
    return number


@app.task(acks_late=True, reject_on_worker_lost=True)
def die():
    os.kill(os.getpid(), signal.SIGKILL)


def kill_task(*_):
    """Kills whatever runs the task: its greenlet or its process."""
    import greenlet
    if greenlet.getcurrent().parent:
        raise greenlet.GreenletExit()
    os.kill(os.getpid(), signal.SIGKILL)


killed = app.task(name="shop.killed")(kill_task)


def end_badly(self, _error, _task_id, args, *_):
    """Celery has sent the retry by now."""
    {"kill": kill_task, "exit": leave.run}[args[0]]()


@app.task(bind=True, on_retry=end_badly)
def retry_then(self, way):
    if not self.request.retries:
        raise self.retry(countdown=0)
    note("retried", way)


@app.task
def leave():
    raise SystemExit(3)


class OddError(Exception):
    """It cannot be pickled or printed."""

    def __init__(self):
        self.lock = threading.Lock()

    def __str__(self):
        return None


@app.task(bind=True, throws=KeyError)
def odd(self, way):
    if way == "retry" and not self.request.retries:
        raise self.retry(exc=OSError(threading.Lock()), countdown=0)
    if way != "retry":
        raise {"expected": KeyError, "unprintable": OddError}[way]()


@app.task(throws=[KeyError])
def misdeclared():
    raise KeyError()


@signals.task_received.connect
def spoil_request(request, **_):
    if request.args == ["unpicklable"]:
        request.request_dict["lock"] = threading.Lock()


@app.task(rate_limit="1/h")
def limited():
    note("limited")


def count_step(self, earlier, flow, step):
    """Every third flow retries its first step once."""
    note("step", flow, step, self.request.retries, self.acks_late, os.getpid())
    if step == "a" and flow % 3 == 0 and not self.request.retries:
        raise self.retry(countdown=0, exc=OSError("again"))
    until(lambda: step != "b" or flow < os.path.getsize("gate"))
    total = 1 + (sum(earlier) if isinstance(earlier, list) else earlier)
    if step == "c":
        note("done", flow, total)
    return total


step = app.task(name="shop.step", bind=True)(count_step)
step_late = app.task(name="shop.step_late", bind=True, acks_late=True,
                     reject_on_worker_lost=True)(count_step)


def start_flow(flow):
    """A chain or a chord whose result is 3. In every fifth, the middle step has acks_late."""
    middle = step if flow % 5 else step_late
    if flow % 2:
        chain(step.s(0, flow, "a"), middle.s(flow, "b"), step.s(flow, "c"))()
    else:
        chord([step.s(0, flow, "a"), middle.s(0, flow, "b")])(step.s(flow, "c"))
