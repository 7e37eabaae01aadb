"""Plain Celery tasks that run until a file tells them to end. As a program, it sends the tasks that
are named on standard input. Each has a queue of the same name."""
import sys

from celery import Celery, signals
from celery.worker.request import Request
from notes import await_gate, note

app = Celery("disturbed")
app.conf.update(worker_lost_wait=0.2,
                result_backend_transport_options={"retry_policy": {"max_retries": 0}})


@signals.worker_ready.connect
def note_ready(sender, **_):
    note("ready", sender.hostname)


@signals.worker_shutting_down.connect
def note_stopping(sender, **_):
    note("stopping", sender)


@signals.task_postrun.connect
def note_left(task, **_):
    note("left", task.name)


class NotingRequest(Request):
    def on_accepted(self, *arguments):
        super().on_accepted(*arguments)
        note("accepted", self.name)


def run(self):
    note("start", self.name)
    await_gate(self.name)
    if self.name == "retrying" and not self.request.retries:
        raise self.retry(countdown=0, exc=OSError("busy"))
    await_gate(f"{self.name} again" if self.request.retries else self.name)
    note("finish", self.name)


for name in "plain", "late", "retrying", "new":
    app.task(name=name, queue=name, bind=True, acks_late=name == "late", Request=NotingRequest)(run)

if __name__ == "__main__":
    app.backend.on_task_call = lambda *_: None  # the sender itself does not need the backend
    for line in sys.stdin:
        app.tasks[line.strip()].delay()
        note("sent", line.strip())
