"""Builds the paths of routes. An ID or name from an end user must not lead to another route."""
import re
from urllib.parse import quote, unquote

from .._errors import InvalidError
from .._options import check_name


def check_job_id(id: str) -> str:
    if isinstance(id, str) and re.fullmatch("[0-9a-zA-Z]{13}", id):
        return id
    raise InvalidError(f"invalid job ID {id!r}: expected 13 alphanumeric characters")


def job_path(id: str) -> str:
    return f"/v1/jobs/{check_job_id(id)}"


def batch_path(name: str) -> str:
    return "/v1/batches/" + quote(check_name(name, "the batch name"), safe="")


def schedule_path(name: str) -> str:
    return "/v1/schedules/" + quote(check_name(name, "the schedule name"), safe="")


def api_path(path: str) -> str:
    """`path` may have a query, and may omit /v1/."""
    route, _, _ = path.partition("?")
    if ".." in unquote(route).split("/"):
        raise InvalidError(f"invalid path {path!r}: must not contain '..'")
    relative = path.removeprefix("/").removeprefix("v1/")
    return "/v1/" + quote(relative, safe="/?&=%+:,")
