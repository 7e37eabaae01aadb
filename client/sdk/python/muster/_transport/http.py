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


def _token_setting() -> str | None:
    return config.token or os.getenv("MUSTER_API_TOKEN") or os.getenv("MUSTER_TOKEN")


def _request_headers(token: str | None) -> dict[str, str]:
    headers = {"Content-Type": "application/json"}
    if token:
        if not re.fullmatch("[!-~]+", token):
            raise InvalidError(
                "the API token contains whitespace or an invalid character; "
                "check MUSTER_API_TOKEN, MUSTER_TOKEN or the token setting")
        headers["Authorization"] = f"Bearer {token}"
    return headers


@functools.lru_cache(maxsize=1)
def _parse_urls(setting: str) -> list[str]:
    urls = [url.strip().rstrip("/") for url in setting.split(",")]
    if not all(map(_URL.fullmatch, urls)):
        shown = re.sub("//.*@", "//...@", setting)
        raise InvalidError(f"invalid URL {shown!r} in MUSTER_URL or the url setting; "
                           f"expected a URL such as {DEFAULT_URL}")
    return urls


@functools.lru_cache(maxsize=1)
def _pools_for_pid(pid: int) -> defaultdict[str, list[tuple[HTTPConnection, float]]]:
    """The idle connections by pool and URL, each with the time of its last use.

    The cache is keyed by the process ID, so a forked child does not share its parent's sockets.
    """
    return defaultdict(list)


def _idle_connections(url: str) -> list[tuple[HTTPConnection, float]]:
    pools = _pools_for_pid(os.getpid())
    return pools[connection_pool.get() + url]


def _is_open(connection: HTTPConnection) -> bool:
    """An idle connection has nothing to read, unless the server has closed it."""
    try:
        connection.sock.settimeout(0)
        connection.sock.recv(1)
    except (BlockingIOError, ssl.SSLWantReadError):
        return True
    except OSError:
        pass
    return False


def _pop_idle_connection(url: str) -> HTTPConnection | None:
    """Removes an idle connection that is still open from the pool, and closes stale ones."""
    idle = _idle_connections(url)
    while True:
        try:
            connection, last_used = idle.pop()
        except IndexError:  # checking first would race with other threads
            return None

        idle_time = abs(time.time() - last_used)  # the wall clock keeps running during a suspend
        if idle_time <= _IDLE_MAX and _is_open(connection):
            return connection
        connection.close()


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

    # An application may replace this function (PEP 476), or change the two variables.
    create_context = ssl._create_default_https_context
    context = _tls_context(create_context, os.getenv("SSL_CERT_FILE"), os.getenv("SSL_CERT_DIR"))
    return HTTPSConnection(host, context=context)


def _exchange(url: str, reused: HTTPConnection | None, method: str, path: str, body: bytes | None,
              headers: dict[str, str], timeout: float) -> tuple[HTTPResponse, bytes]:
    parts = urlsplit(url)
    connection = reused or _new_connection(parts.scheme, parts.netloc)

    sent = False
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
        raise Failure(f"no response from {url} ({error}){hint}", "unreachable",
                      temporary=True, in_doubt=sent) from error

    if connection.sock:
        _idle_connections(url).append((connection, time.time()))
    return response, answer


class Call:
    """The requests of one call, which are repeated until the configured timeout.

    `wait` is how long the server may hold a request, and `limit` ends the call sooner. Both are in
    seconds. A `single_try` goes to each URL at most once.
    """

    _failovers = 0  # shared, so that a call begins with the URL that worked last
    _last_response: HTTPResponse

    def __init__(self, wait: float = 0, limit: float = math.inf, token: str | None = None, *,
                 single_try: bool = False) -> None:
        self.url_setting = url_setting()
        self._urls = _parse_urls(self.url_setting)
        self._headers = _request_headers(token or _token_setting())
        self._is_single_try = single_try

        self._wait = wait
        self._limit = min(config.timeout + wait, limit)
        # One request gets only its share of the time, so that a silent server leaves time for the
        # others.
        self._request_timeout = wait + (self._limit - wait) / len(self._urls)
        self._began_wall = time.time()
        self._began_monotonic = time.monotonic()

        self._first_index = Call._failovers
        self._failures = 0
        self._may_reuse = True

    @property
    def url(self) -> str:
        index = (self._first_index + self._failures) % len(self._urls)
        return self._urls[index]

    @property
    def _seconds_left(self) -> float:
        """The seconds left.

        It reads both clocks, because the wall clock may be set back, and the monotonic one stops
        while the machine is suspended.
        """
        elapsed_wall = time.time() - self._began_wall
        elapsed_monotonic = time.monotonic() - self._began_monotonic
        return self._limit - max(elapsed_wall, elapsed_monotonic)

    def exchange(self, method: str, path: str, body: bytes | None,
                 headers: dict[str, str]) -> tuple[HTTPResponse, bytes]:
        """Makes one request, and returns its answer or raises a Failure."""
        reused = _pop_idle_connection(self.url) if self._may_reuse else None

        left = self._seconds_left
        if reused and not self._is_single_try:
            # A reused connection may be dead, so leave time for a new one.
            left = min(left, (left + self._wait) / 2)
        timeout = max(0.001, min(self._request_timeout, left))

        self._may_reuse = False  # if this request fails, the next one gets a new connection
        reply = _exchange(self.url, reused, method, path, body, self._headers | headers, timeout)
        self._may_reuse = True
        return reply

    def send_and_parse(self, method: str, path: str, read: Callable[[bytes], T],
                       body: bytes | None = None) -> T:
        """As exchange(), but parses the body with `read`, and raises a Failure for an error."""
        response, answer = self.exchange(method, path, body, {})
        self._last_response = response
        status = response.status

        with suppress(*MALFORMED):
            if 200 <= status < 300:
                return read(answer)
            problem = json.loads(answer)
            raise failure_from_error(problem["code"], problem["detail"], status)
        raise bad_answer_failure(self.url, status)

    def parse_body(self, answer: bytes) -> Any:
        """Parses the body of the last answer. Newline-delimited JSON becomes a list."""
        content_type = self._last_response.headers.get("content-type")
        if content_type == "application/x-ndjson":
            return [json.loads(line) for line in answer.splitlines()]
        return json.loads(answer)

    def fail_over(self) -> bool:
        """Switches to the next URL. Returns False if every URL has failed in this round."""
        self._failures += 1
        Call._failovers = self._first_index + self._failures
        return self._failures % len(self._urls) > 0

    def fail_over_and_pause(self) -> bool:
        """Switches to the next URL, and pauses after each round. Returns whether time is left."""
        has_untried_url = self.fail_over()
        if not has_untried_url:
            if self._is_single_try:
                return False
            self._back_off()
        return self.has_time_left()

    def _back_off(self) -> None:
        rounds = self._failures // len(self._urls)
        backoff = min(0.025 * 2**rounds, 1)
        jitter = random.uniform(0.5, 1)
        pause = min(backoff * jitter, self._seconds_left)
        time.sleep(max(0, pause))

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

    def parse(answer: bytes) -> T:
        return read(call.parse_body(answer))

    while True:
        try:
            return call.send_and_parse(method, path + query, parse, data)
        except Failure as failure:
            if once and failure.in_doubt:
                raise MusterError(f"{method} {path} may or may not have taken effect: {failure}",
                                  failure.code) from failure.__cause__
            if not failure.temporary or not call.fail_over_and_pause():
                raise failure.to_error() from failure.__cause__

        # A retry does not wait again, or the call would time out although muster is back.
        query = ""
