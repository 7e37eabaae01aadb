"""Raises before a commit what muster would certainly refuse after it."""
from typing import Any

from .. import InvalidError, Submission
from .._client import jobs_within_submit_hooks
from .._config import config
from .._option_rules import find_option_fault
from .._transport.precheck import check_settings_and_size


def check_options_and_size(submission: Submission[Any]) -> None:
    if find_option_fault(submission.options):
        with jobs_within_submit_hooks([submission]) as [job]:  # a hook may add what is missing
            if fault := find_option_fault(job):
                raise InvalidError(f"{submission.kind}: {fault}")
    if not config.fake:
        check_settings_and_size(submission.kind, submission.args)
