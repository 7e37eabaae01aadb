"""Raises before a commit what muster would certainly refuse after it."""
from typing import Any

from .._backend import current_backend
from .._client import Submission, jobs_within_submit_hooks
from .._errors import InvalidError
from .._option_rules import find_option_fault


def check_options_and_size(submission: Submission[Any]) -> None:
    if find_option_fault(submission.options):
        with jobs_within_submit_hooks([submission]) as [job]:  # a hook may add what is missing
            if fault := find_option_fault(job):
                raise InvalidError(f"{submission.kind}: {fault}")
    current_backend().check_deferred_job(submission.kind, submission.args)
