"""The fake's steps: it keeps their rows with each job, and answers as the broker does."""
from __future__ import annotations

import copy
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

from .._errors import MusterError
from .._info import JobInfo, StepInfo
from .._steps.journal import GIVEN_UP, LAST_TRY, TRYING, Row, run_error_code


class FakeSteps:
    def __init__(self, find: Callable[[str], JobInfo]) -> None:
        self._find_job = find
        self.awaited: dict[str, StepInfo] = {}  # by the ID of the job that waits
        self._times: dict[tuple[str, str], Row] = {}  # by the job's ID and the step's name
        self._now = 0.0

    def read_rows(self, id: str) -> list[Row]:
        return [self._as_row(id, step) for step in self._find_job(id).steps]

    def write_row(self, id: str, change: Row) -> Row:
        step = self._find_or_add_step(id, change["name"], change["type"])
        if step.type != change["type"]:
            raise MusterError(f"step {step.name}: already stored as a {step.type} step; "
                              "rename the step")
        if step.state != "open":
            return self._as_row(id, step)
        self._record_times(id, step, change.get("took_ms", 0))
        is_counted = run_error_code(vars(step)) in (TRYING, LAST_TRY, GIVEN_UP)
        if step.type == "run" and not is_counted:
            step.tries += 1
        if step.type == "run" or change["state"] != "open":
            _set_outcome(step, change["state"], change.get("result"), change.get("error"))
        elif "signals" in change:
            step.signals = change["signals"]
            self._check_signals(id, step.name, change["signals"])
            self._take_signal(id, step)
        if step.type != "run" and step.state == "open":
            self.awaited[id] = step
        if "timeout_ms" in change and not step.until:
            step.until = datetime.now(timezone.utc) + timedelta(milliseconds=change["timeout_ms"])
        row = self._as_row(id, step) | {"left_ms": 0}
        if step.type == "sleep":  # the sleep takes no time, but the job is still replayed
            _set_outcome(step, "done")
        return row

    def _record_times(self, id: str, step: StepInfo, took_ms: int) -> None:
        """These times order the steps, so they advance even if a test has frozen the clock."""
        now = self._now = max(time.monotonic(), self._now + 1e-6)
        if not step.tries:
            self._times[id, step.name] = {"started_at": now - took_ms / 1000}
        self._times[id, step.name]["ended_at"] = now

    def _as_row(self, id: str, step: StepInfo) -> Row:
        times = self._times.get((id, step.name), {})
        return vars(step) | times | {"result": copy.deepcopy(step.result)}

    def apply_signal(self, id: str, signal: dict[str, Any]) -> bool:
        """Closes a step with a signal. Returns whether the signal is a duplicate."""
        job, name = self._find_job(id), signal["name"]
        outcome = signal.get("value"), signal.get("error")
        if any(step.name == name and step.type != "run" and step.state in ("done", "failed")
               and not step.signals and (step.result, step.error) == outcome for step in job.steps):
            return True
        if job.ended and job.state != "parked":
            raise MusterError(f"step {name}: job {id} is {job.state}", "wrong_state")
        step = self._find_or_add_step(id, name, "wait")
        later = self.awaited.get(id, step)
        if step.state == "timeout" and later.state == "open" and name in (later.signals or ()):
            step, later.signals = later, [name]
        elif step.state == "timeout":
            raise MusterError(f"step {name}: the wait timed out before the signal arrived",
                              "too_late")
        elif step.state != "open" or step.type == "run" or step.signals:
            raise MusterError(f"step {name}: the step has already completed with a different value",
                              "key_conflict")
        _set_outcome(step, "failed" if "error" in signal else "done", *outcome)
        for wait in job.steps:
            self._take_signal(id, wait)
        self.wake_if_step_closed(id)
        return False

    def _taken_signals(self, id: str) -> set[str]:
        return {step.signals[0] for step in self._find_job(id).steps
                if step.signals and step.state in ("done", "failed")}

    def _check_signals(self, id: str, name: str, signals: list[str]) -> None:
        steps = {step.name for step in self._find_job(id).steps if step.type != "wait"}
        if steps.intersection(signals) or self._taken_signals(id).issuperset(signals):
            raise MusterError(f"step {name}: a signal name conflicts with a step name, "
                              "or earlier wait steps have already consumed all of these signals")

    def _take_signal(self, id: str, wait: StepInfo) -> None:
        """Closes an open wait with the earliest of its signals that no other wait has taken."""
        if wait.state != "open" or not wait.signals:
            return
        for step in self._find_job(id).steps:
            if (step.name in wait.signals and step.state in ("done", "failed")
                    and step.name not in self._taken_signals(id)):
                wait.signals = [step.name]
                _set_outcome(wait, step.state, step.result, step.error)

    def wake_if_step_closed(self, id: str) -> None:
        """Makes the job ready if it has snoozed for a step that is now closed."""
        job, step = self._find_job(id), self.awaited.get(id)
        if step and step.state != "open" and job.state == "scheduled":
            del self.awaited[id]
            job.state = "ready"

    def time_out_first_wait(self) -> bool:
        """Ends the wait with the earliest deadline. False if none has one."""
        if waits := [(step.until, id) for id, step in self.awaited.items()
                     if step.until and step.state == "open"]:
            id = min(waits)[1]
            _set_outcome(self.awaited[id], "timeout")
            self.wake_if_step_closed(id)
        return bool(waits)

    def _find_or_add_step(self, id: str, name: str, type: Any) -> StepInfo:
        """Returns the job's step of this name, and adds it if it is new."""
        steps = self._find_job(id).steps
        step = next((step for step in steps if step.name == name), None)
        if not step:
            step = StepInfo(name, type, "open", f"1.{len(steps) + 1}",
                            started_at=datetime.now(timezone.utc))
            steps.append(step)
        return step


def _set_outcome(step: StepInfo, state: Any, result: Any = None, error: Any = None) -> None:
    step.state, step.result, step.error = state, copy.deepcopy(result), error
    step.ended_at = None if state == "open" else datetime.now(timezone.utc)
