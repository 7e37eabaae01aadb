"""The proxy behind a mounted page. It never streams, so it holds no thread for long."""
import re
from collections.abc import Callable, Mapping
from urllib.parse import parse_qsl, quote, urlencode

from ._backend import current_backend
from ._errors import MusterError
from ._values import to_json

Reply = tuple[int, dict[str, str], bytes]

_BODY_MAX = 16 << 20  # muster web's default
_READ_METHODS = "GET", "HEAD"
_VIEW_WITH_SLASH = re.compile("/(?!metrics|healthz|readyz)([a-z]+)/")
_TO_MUSTER = "accept", "accept-encoding", "content-type", "idempotency-key", "last-event-id"
_TO_BROWSER = ("cache-control", "content-disposition", "content-encoding", "content-type",
               "content-security-policy", "muster-missing-shards", "referrer-policy",
               "retry-after", "vary", "x-content-type-options")


def _problem_reply(status: int, code: str, detail: str) -> Reply:
    headers = {"content-type": "application/problem+json", "cache-control": "no-store"}
    return status, headers, to_json({"status": status, "code": code, "detail": detail}).encode()


def _is_same_origin(headers: Mapping[str, str]) -> bool:
    """Whether the request comes from a page of this site.

    The application's login is a cookie, which browsers also send for pages of other sites.
    """
    site, origin = headers.get("sec-fetch-site"), headers.get("origin", "null").lower()
    if site not in (None, "none"):
        return site == "same-origin"  # a proxy may have changed Host
    if origin == "null":  # browsers also send "null" under a strict referrer policy
        return site is not None
    return origin.partition("://")[2] == headers["host"].lower()


def forward(user: object, token: str | None, method: str, path: str, query: str,
            headers: Mapping[str, str], read: Callable[[int], bytes]) -> Reply:
    """Checks a browser's request, and forwards it to muster web.

    `path` is decoded, and relative to the mount point. The names of `headers` are in lower case.
    """
    if not user:
        return _problem_reply(404, "not_found", "not found")
    if not isinstance(user, str):  # such as True, or Django's AnonymousUser
        raise TypeError("the user callback must return a username or None, "
                        f"got {type(user).__name__}")
    if method not in _READ_METHODS and not _is_same_origin(headers):
        return _problem_reply(403, "denied", "cross-site requests cannot make changes")
    # A proxy may normalize the path, and muster web also takes a route after its own --base-path.
    route = "".join(f"/{part}" for part in re.split(r"[/\\]", path) if part not in ("", "."))
    if re.search("/v1/jobs/[^/]+/(replay|steps)$", route):  # these show what --hide hides
        return _problem_reply(403, "denied", "step requests must be sent directly to muster web")
    if method not in _READ_METHODS and route.endswith("/v1/session"):
        return _problem_reply(403, "denied", "sign-in and sign-out are handled "
                                             "by the host application")
    if ".." in route.split("/"):
        return _problem_reply(400, "invalid", "the path must not contain '..'")
    parameters = [pair for pair in parse_qsl(query, keep_blank_values=True) if pair[0] != "brief"]
    if "wait" in dict(parameters) or route.endswith("/v1/jobs/bulk"):
        return _problem_reply(400, "invalid", "requests that wait for jobs or submit them in bulk "
                                              "must be sent directly to muster web")
    if route.endswith("/v1/events"):  # without a stream of events, the page polls
        return 204, {"cache-control": "no-store"}, b""
    if view := _VIEW_WITH_SLASH.fullmatch(path):  # the page's relative links would fail from there
        return 302, {"location": f"../?{urlencode([('view', view[1]), *parameters])}"}, b""
    body = read(_BODY_MAX + 1)
    if len(body) > _BODY_MAX:
        return _problem_reply(413, "too_big", "the request body is larger than 16 MiB")
    if re.search("/v1/jobs/[^/]+/events$", route):
        parameters.append(("brief", "true"))
    path = path.removesuffix("/") or "/"
    target = f"{quote(path)}?{urlencode(parameters, quote_via=quote)}".removesuffix("?")
    passed = {name.title(): headers[name] for name in _TO_MUSTER if name in headers}
    try:
        return _send_to_muster_web(token, method, target, body,
                                   {**passed, "Muster-User": quote(user, safe="")})
    except MusterError as error:
        return _problem_reply(502, error.code, f"the request to muster web failed: {error}")


def _send_to_muster_web(token: str | None, method: str, target: str, body: bytes,
                        headers: dict[str, str]) -> Reply:
    response, answer = current_backend().forward(method, target, body, headers, token)
    if response.status in (401, 421):
        raise MusterError("the application's token was rejected; pass a valid token to page()",
                          "denied")
    kept = {name: response.headers[name] for name in _TO_BROWSER if name in response.headers}
    if "cache-control" in kept:  # a shared cache would serve the page's files without the login
        kept["cache-control"] = kept["cache-control"].replace("public", "private")
    return response.status, kept, answer
