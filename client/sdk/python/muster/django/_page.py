"""muster's web page at a path of the application."""
from collections.abc import Callable
from inspect import iscoroutinefunction
from typing import Any

from asgiref.sync import async_to_sync
from django.http import HttpRequest, HttpResponse
from django.urls import include, re_path
from django.views.decorators.csrf import csrf_exempt

from .._page import forward


def page(*, user: Callable[[HttpRequest], object], token: str | None = None) -> Any:
    """Returns the page's URLs, for path("admin/jobs/", ...).

    `user` returns a name for the audit log, or None for a 404. `token` replaces the library's;
    pausing and retrying need the role `operate`.
    """
    name_of = async_to_sync(user) if iscoroutinefunction(user) else user

    @csrf_exempt  # the page has no CSRF token; forward() checks the request's origin
    def view(request: HttpRequest, /, muster_path: str, **_: object) -> HttpResponse:
        headers = {name.lower(): value for name, value in request.headers.items()}
        status, reply_headers, body = forward(
            name_of(request), token, request.method, f"/{muster_path}",
            request.META.get("QUERY_STRING", ""), {**headers, "host": request.get_host()},
            request.read)
        return HttpResponse(body, status=status, headers=reply_headers)
    return include([re_path(r"^(?P<muster_path>.*)$", view)])
