"""Handlers and hooks, with the fake. The conformance suite has what all libraries share."""
import asyncio
import sys

import pytest

import muster
from muster.testing import Fake


def ended(function, **options):
    with Fake([muster.Job(function, "job")]) as fake:
        muster.prepare("job", {}, **options).submit()
        [job] = fake.run()
    return job


def throw(error):
    raise error


@pytest.mark.parametrize("function, state, code", [
    (lambda: sys.exit(3), "scheduled", "SystemExit"),
    (lambda: throw(asyncio.CancelledError()), "scheduled", "CancelledError"),
    (lambda: throw(muster.Snooze(5)), "scheduled", "InvalidError"),
    (lambda: muster.current().save_checkpoint(b""), "scheduled", "InvalidError"),
    (lambda: object(), "parked", "invalid_result"),
    (lambda: "x" * (16 << 20), "parked", "invalid_result"),
])
def test_a_mistake_ends_only_its_job(function, state, code):
    job = ended(function)
    assert (job.state, job.error["code"]) == (state, code)


def test_the_traceback_begins_in_the_job():
    log = ended(lambda: 1 / 0).attempts[0].log
    assert "test_runs.py" in log.splitlines()[1] and log.endswith("division by zero\n")


@pytest.mark.parametrize("then, state", [
    (lambda run: "done", "completed"), (lambda run: run.stopping, "cancelled"),
    (lambda run: run.sleep(60), "cancelled"),
])
def test_a_job_that_has_seen_its_stop_has_no_result(then, state):
    def function():
        muster.cancel(muster.current().id)
        return then(muster.current())
    assert ended(function).state == state


def test_async_jobs_run_on_the_loop_of_the_test():
    async def loop_id():
        return id(asyncio.get_running_loop())

    async def main():
        sent = await job.using(batch="b", keep_result=True).asubmit()
        assert await sent.aresult() == await job()
        assert [kept async for kept in muster.abatch_results("b")] == [(sent.id, await job())]
    with Fake([job := muster.AsyncJob(loop_id, "loop")]):
        asyncio.run(main())


def test_a_kind_has_one_function():
    muster.job("taken")(throw)
    with pytest.raises(muster.InvalidError, match="already the kind of test_runs.throw"):
        muster.job("taken")(ended)


def test_open_telemetry(monkeypatch):
    sdk = pytest.importorskip("opentelemetry.sdk.trace")
    from opentelemetry import trace
    from muster.otel import OpenTelemetry

    class Collect(sdk.SpanProcessor):
        on_end = (spans := []).append
    trace.set_tracer_provider(provider := sdk.TracerProvider())
    provider.add_span_processor(Collect())
    monkeypatch.setattr("muster._config.config.hooks", [OpenTelemetry()])
    ended(lambda: 1 / 0)
    assert ended(lambda: throw(muster.Snooze())).attempts[0].outcome == "snoozed"
    submit, failed, _, snoozed = Collect.spans
    assert (submit.name, failed.name) == ("submit job", "run job")
    assert failed.parent.span_id == submit.context.span_id
    assert (failed.status.is_ok, snoozed.status.is_ok) == (False, True)
