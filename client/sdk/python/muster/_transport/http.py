"""Requests to `muster web`, with a pool of connections, failover and retries."""
import functools
import json
import math
import os
import random
import re
import ssl
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, TypeVar
from urllib.parse import urlsplit

from .._config import config
from .._errors import InvalidError, MusterError
from .._values import to_json
from .failure import Failure, bad_answer_failure, failure_from_error

T = TypeVar("T")

DEFAULT_URL = "http://127.0.0.1:7680"
MALFORMED = ValueError, LookupError, TypeError, AttributeError  # raised by an unexpected body
_URL = re.compile(r"https?://([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?(/[\w.~%/-]*)?", re.ASCII)
_IDLE_MAX = 2  # seconds; a firewall may silently drop a connection that idles longer

# The spool's thread has connections of its own, since gevent's cannot move between real threads.
connection_pool = ContextVar("muster.connection_pool", default="")


def url_setting() -> str:
    return config.url or os.environ.get("MUSTER_URL") or DEFAULT_URL


@functools.lru_cache(maxsize=1)
def _parse_urls(setting: str) -> list[str]:
    urls = [url.strip().rstrip("/") for url in setting.split(",")]
    if not all(map(_URL.fullmatch, urls)):
        shown = re.sub("//.*@", "//...@", setting)
        raise InvalidError(f"MUSTER_URL or url is {shown!r}; use one such as {DEFAULT_URL}")
    return urls


@functools.lru_cache(maxsize=1)
def _idle_connections(pid: int) -> defaultdict[str, list[tuple[HTTPConnection, float]]]:
    """The idle connections by pool and URL, each with the time of its last use.

    The cache is keyed by the process ID, so a forked child does not share its parent's sockets.
    """
    return defaultdict(list)


def _pop_idle_connection(url: str) -> HTTPConnection | None:
    """Removes an idle connection that is still open from the pool, and closes stale ones."""
    idle = _idle_connections(os.getpid())[connection_pool.get() + url]
    with suppress(IndexError):
        while True:
            reused, since = idle.pop()
            try:
                if abs(time.time() - since) <= _IDLE_MAX:  # this clock runs on in a suspend
                    reused.sock.settimeout(0)
                    reused.sock.recv(1)
            except (BlockingIOError, ssl.SSLWantReadError):
                return reused  # the server has not closed it
            except OSError:
                pass
            reused.close()
    return None


@functools.lru_cache(maxsize=1)
def _tls_context(create: Callable[[], ssl.SSLContext], *_paths: str | None) -> ssl.SSLContext:
    """A context like http.client's. It is kept, since making one reads all trusted certificates."""
    context = create()
    context.set_alpn_protocols(["http/1.1"])
    context.post_handshake_auth = True
    return context


def _new_connection(scheme: str, host: str) -> HTTPConnection:
    if scheme != "https":
        return HTTPConnection(host)
    # An application may replace that function (PEP 476), or change these variables.
    return HTTPSConnection(host, context=_tls_context(
        ssl._create_default_https_context, os.getenv("SSL_CERT_FILE"), os.getenv("SSL_CERT_DIR")))


def _exchange(url: str, reused: HTTPConnection | None, method: str, path: str, body: bytes | None,
              headers: dict[str, str], timeout: float) -> tuple[HTTPResponse, bytes]:
    parts, sent = urlsplit(url), False
    connection = reused or _new_connection(parts.scheme, parts.netloc)
    try:
        if not connection.sock:
            connection.timeout = timeout
            connection.connect()
        connection.sock.settimeout(timeout)
        sent = True
        connection.request(method, parts.path + path, body, headers)
        response = connection.getresponse()
        answer = response.read()
    except BaseException as error:
        connection.close()
        if isinstance(error, ssl.SSLError):  # the certificates on disk may have been renewed
            _tls_context.cache_clear()
        if not isinstance(error, (OSError, OverflowError, UnicodeError, HTTPException)):
            raise
        hint = "; start `muster dev`, or set MUSTER_URL" if url == DEFAULT_URL else ""
        raise Failure(f"no answer from {url} ({error}){hint}", "unreachable",
                      temporary=True, in_doubt=sent) from error
    if connection.sock:
        _idle_connections(os.getpid())[connection_pool.get() + url].append(
            (connection, time.time()))
    return response, answer


class Call:
    """The requests of one call, which are repeated until the configured timeout.

    `wait` is how long the server may take on purpose, and `limit` ends the call sooner; in seconds.
    A `single_try` goes to each URL at most once.
    """

    _failovers = 0  # shared, so that a call begins with the URL that worked last
    _last_response: HTTPResponse

    def __init__(self, wait: float = 0, limit: float = math.inf, token: str | None = None, *,
                 single_try: bool = False) -> None:
        self.url_setting = url_setting()
        self._urls, self._is_single_try = _parse_urls(self.url_setting), single_try
        self._headers = {"Content-Type": "application/json"}
        token = token or config.token or os.getenv("MUSTER_API_TOKEN") or os.getenv("MUSTER_TOKEN")
        if token:
            if not re.fullmatch("[!-~]+", token):
                raise InvalidError("MUSTER_API_TOKEN, MUSTER_TOKEN or token has a character that "
                                   "no token has")
            self._headers["Authorization"] = f"Bearer {token}"
        self._limit = min(config.timeout + wait, limit)
        # One request gets only its share of the time, so that a silent server leaves time for the
        # others.
        self._request_timeout = wait + (self._limit - wait) / len(self._urls)
        self._began = time.time(), time.monotonic()
        self._first, self._failures = Call._failovers, 0
        self._wait, self._may_reuse = wait, True

    @property
    def url(self) -> str:
        return self._urls[(self._first + self._failures) % len(self._urls)]

    @property
    def _seconds_left(self) -> float:
        """The seconds left.

        It reads both clocks, because the wall clock may be set back, and the monotonic one stops
        while the machine is suspended.
        """
        return self._limit - max(time.time() - self._began[0], time.monotonic() - self._began[1])

    def exchange(self, method: str, path: str, body: bytes | None,
                 headers: dict[str, str]) -> tuple[HTTPResponse, bytes]:
        """Makes one request, and returns its answer or raises a Failure."""
        reused = _pop_idle_connection(self.url) if self._may_reuse else None
        left = self._seconds_left
        if reused and not self._is_single_try:  # it may be dead, so leave time for a new connection
            left = min(left, (left + self._wait) / 2)
        self._may_reuse = False
        reply = _exchange(self.url, reused, method, path, body, self._headers | headers,
                          max(0.001, min(self._request_timeout, left)))
        self._may_reuse = True
        return reply

    def send_and_parse(self, method: str, path: str, read: Callable[[bytes], T],
                       body: bytes | None = None) -> T:
        """As exchange(), but parses the body with `read`, and raises a Failure for an error."""
        response, answer = self.exchange(method, path, body, {})
        status, self._last_response = response.status, response
        with suppress(*MALFORMED):
            if 200 <= status < 300:
                return read(answer)
            problem = json.loads(answer)
            raise failure_from_error(problem["code"], problem["detail"], status)
        raise bad_answer_failure(self.url, status)

    def parse_body(self, answer: bytes) -> Any:
        """Parses the body of the last answer. Newline-delimited JSON becomes a list."""
        is_lines = self._last_response.headers.get("content-type") == "application/x-ndjson"
        return [*map(json.loads, answer.splitlines())] if is_lines else json.loads(answer)

    def fail_over(self) -> bool:
        """Switches to the next URL. Returns False if every URL has failed in this round."""
        self._failures += 1
        Call._failovers = self._first + self._failures
        return self._failures % len(self._urls) > 0

    def fail_over_and_pause(self) -> bool:
        """Switches to the next URL, and pauses after each round. Returns whether time is left."""
        if not self.fail_over():
            if self._is_single_try:
                return False
            rounds = self._failures // len(self._urls)
            pause = min(0.025 * 2**rounds, 1) * random.uniform(0.5, 1)
            time.sleep(max(0, min(pause, self._seconds_left)))
        return self.has_time_left()

    def has_time_left(self) -> bool:
        """Whether another request fits. One without time for its answer would end in doubt."""
        return self._seconds_left > min(0.25, self._limit / 4)


def request(method: str, path: str, read: Callable[[Any], T], wait: float = 0,
            limit: float = math.inf, *, body: object = None, token: str | None = None,
            once: bool = False) -> T:
    """Calls a route that answers with JSON, and retries temporary failures.

    With `once`, a request that may have arrived is not repeated.
    """
    call = Call(wait, limit, token)
    data = None if body is None else to_json(body).encode()
    query = f"?wait={math.ceil(wait * 1000)}ms" if wait else ""
    while True:
        try:
            return call.send_and_parse(method, path + query,
                                       lambda answer: read(call.parse_body(answer)), data)
        except Failure as failure:
            if once and failure.in_doubt:
                raise MusterError(f"{method} {path} may have been carried out: {failure}",
                                  failure.code) from failure.__cause__
            is_unsupported_read = method == "GET" and failure.code == "unknown_type"
            if is_unsupported_read or not failure.temporary or not call.fail_over_and_pause():
                raise failure.to_error() from failure.__cause__
        # A retry does not wait again, or the call would time out although muster is back.
        query = ""
