"""A span for each submit and each run, in one trace. It needs the package opentelemetry-api."""
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from opentelemetry import trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from ._client import Submission
from ._config import Hook
from ._worker.run import Run, state_of

_tracer = trace.get_tracer("muster-jobs")
_propagator = TraceContextTextMapPropagator()


@contextmanager
def _span(name: str, parent: Any, kind: trace.SpanKind, attributes: dict[str, Any],
          is_failure: Callable[[BaseException], bool]) -> Iterator[None]:
    with _tracer.start_as_current_span(name, parent, kind, attributes, record_exception=False,
                                       set_status_on_exception=False) as span:
        try:
            yield
        except BaseException as error:
            if is_failure(error):
                span.record_exception(error)
                span.set_attribute("error.type", type(error).__name__)
                span.set_status(trace.Status(trace.StatusCode.ERROR,
                                             f"{type(error).__name__}: {error}"))
            raise


class OpenTelemetry(Hook):
    """The hook that makes the spans. Install it with muster.add_hook(OpenTelemetry())."""

    @contextmanager
    def submit(self, submissions: Sequence[Submission[Any]]) -> Iterator[None]:
        kinds = {each.kind for each in submissions}
        queues = {each.options.get("queue", "default") for each in submissions}
        attributes: dict[str, Any] = {
            "messaging.system": "muster", "messaging.operation.type": "send",
            "messaging.operation.name": "send", "messaging.batch.message_count": len(submissions)}
        if len(queues) == 1:
            attributes["messaging.destination.name"] = queues.pop()
        name = f"submit {kinds.pop()}" if len(kinds) == 1 else "submit"
        with _span(name, None, trace.SpanKind.PRODUCER, attributes,
                   lambda error: isinstance(error, Exception)):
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
            "messaging.operation.name": "process", "muster.attempt": run.attempt}
        parent = _propagator.extract({"traceparent": run.traceparent or ""})
        is_failure = state_of(run).is_failure
        with _span(f"run {run.kind}", parent, trace.SpanKind.CONSUMER, attributes, is_failure):
            yield
