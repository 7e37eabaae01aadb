"""A span for each submit and each run, in one trace. It needs the package opentelemetry-api."""
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from opentelemetry import trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from . import Discard, Hook, Run, Snooze, Submission

_tracer = trace.get_tracer("muster-jobs")
_propagator = TraceContextTextMapPropagator()


class OpenTelemetry(Hook):
    """muster.add_hook(OpenTelemetry())"""

    @contextmanager
    def submit(self, submissions: Sequence[Submission[Any]]) -> Iterator[None]:
        kinds = {each.kind for each in submissions}
        queues = {each.options.get("queue", "default") for each in submissions}
        attributes: dict[str, Any] = {
            "messaging.system": "muster", "messaging.operation.type": "send",
            "messaging.batch.message_count": len(submissions)}
        if len(queues) == 1:
            attributes["messaging.destination.name"] = queues.pop()
        name = f"submit {kinds.pop()}" if len(kinds) == 1 else "submit"
        with _tracer.start_as_current_span(name, None, trace.SpanKind.PRODUCER, attributes):
            carrier: dict[str, str] = {}
            _propagator.inject(carrier)
            for each in submissions:
                each.options.setdefault("traceparent", carrier.get("traceparent"))
            yield

    @contextmanager
    def run(self, run: Run) -> Iterator[None]:
        attributes: dict[str, Any] = {
            "messaging.system": "muster", "messaging.operation.type": "process",
            "messaging.destination.name": run.queue, "messaging.message.id": run.id,
            "muster.attempt": run.attempt}
        parent = _propagator.extract({"traceparent": run.traceparent or ""})
        with _tracer.start_as_current_span(f"run {run.kind}", parent, trace.SpanKind.CONSUMER,
                                           attributes):
            try:
                yield
                return
            except (Snooze, Discard) as raised:
                no_failure = raised
        raise no_failure  # outside of the span
