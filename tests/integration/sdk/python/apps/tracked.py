"""Jobs with Sentry and hooks, for test_python_worker.py. Events are printed instead of sent."""
import gc
import json
import os
import sys
import threading
from contextlib import contextmanager

import muster
import sentry_sdk
from muster.otel import OpenTelemetry
from sentry_sdk.integrations.dedupe import DedupeIntegration


class Printer(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            line = {"tags": event["tags"], "trace": event["contexts"]["trace"]["trace_id"]}
            os.write(1, f"{json.dumps(line)}\n".encode())


class Sentry(muster.Hook):
    async def start(self):
        sentry_sdk.set_tag("started", "yes")

    @contextmanager
    def run(self, run):
        with sentry_sdk.new_scope() as scope, sentry_sdk.start_transaction(name=run.kind) as span:
            scope.set_tag("trace", span.trace_id)
            yield


@muster.job("plain")
def end(how):
    sentry_sdk.set_tag(muster.current().id, how)
    sentry_sdk.add_breadcrumb(message=how)
    if how == "hang":
        muster.current().log("hanging")
        threading.Event().wait()
    if how != "ok":
        raise {"fail": ValueError("no card"), "snooze": muster.Snooze()}[how]


@muster.job("async")
async def aend(how):
    end(how)


@muster.job("memory")
def count_blocks():
    gc.collect()
    return sys.getallocatedblocks()


muster.job("decorated")(lambda how: aend(how))
sentry_sdk.init("http://key@127.0.0.1/1", transport=Printer, traces_sample_rate=0.01,
                auto_enabling_integrations=False, disabled_integrations=[DedupeIntegration])
sentry_sdk.set_tag("region", "eu")
muster.add_hook(Sentry())
muster.add_hook(OpenTelemetry())
muster.work()
