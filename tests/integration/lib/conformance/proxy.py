"""Proxies in front of a real muster web, which interrupt the writes of steps, or hold submits."""
import collections
import http.client
import json
import threading
from collections.abc import Callable

from lib.conformance import peers
from lib.programs import wait_for

LAST_TRY = 3  # A library's first two tries follow each other at once. This one follows a pause.


def pass_on(request: peers.Request, body: bytes, target: tuple[str, int]) -> tuple[int, bytes]:
    """Sends the request to muster web, and returns the status and the body of its answer."""
    headers = {name: value for name, value in request.headers.items()
               if name.lower() not in ("host", "content-length")}
    web = http.client.HTTPConnection(*target, timeout=60)
    try:
        web.request(request.command, request.path, body or None, headers)
        reply = web.getresponse()
        return reply.status, reply.read()
    finally:
        web.close()


class Proxy(peers.Web):
    """When a write first arrives, the proxy calls `trouble` and hangs up. The second time, it does
    so after muster web has answered. `writes` counts how often each write has arrived."""

    def __init__(self, host: str, port: int, trouble: Callable[[], object] | None = None) -> None:
        self.target, self.trouble = (host, port), trouble
        self.writes: collections.Counter[str] = collections.Counter()
        self.replaced: dict[bytes, bytes] = {}  # replacements to make in the bodies of requests
        # A write can wake another job, which must get no answer until the trouble is over.
        self.one_at_a_time = threading.Lock()
        super().__init__(["forward"], Forwarded)

    def repeated_writes(self) -> list[str]:
        with self.one_at_a_time:
            return [write for write, count in self.writes.items() if count > 1]

    def await_repeats(self, total: int) -> None:
        """Waits for one write after the other, since the trouble at each may restart processes."""
        for seen in range(total):
            wait_for(lambda seen=seen: len(self.repeated_writes()) > seen,
                     lambda: f"{total} writes were repeated: {self.writes}")


class Forwarded(peers.Request):
    server: Proxy

    def count_same_write(self, body: bytes) -> int:
        """Counts this request, and returns how often the same write has arrived. Returns 0 for a
        read."""
        if self.command == "GET" or self.path.endswith("/replay"):
            return 0
        line = json.loads(body.splitlines()[0])
        route = self.path.rpartition("/")[2]
        write = f"submit {line['kind']}" if "kind" in line else f"{route} {line['name']}"
        self.server.writes[write] += 1
        return self.server.writes[write]

    def cause_trouble_and_hang_up(self, is_due: bool) -> bool:
        if not (is_due and self.server.trouble):
            return False
        self.server.trouble()
        self.hang_up()
        return True

    def forward(self, body: bytes) -> None:
        count = self.count_same_write(body)
        if self.cause_trouble_and_hang_up(count == 1):
            return
        for old, new in self.server.replaced.items():
            body = body.replace(old, new)
        status, answer = pass_on(self, body, self.server.target)
        if not self.cause_trouble_and_hang_up(count == 2):
            self.write_response(status, answer)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.one_at_a_time:
            self.forward(body)

    do_GET = do_POST


class RetryProxy(peers.Web):
    """Counts the tries of each job. With `deny`, it refuses a request whose jobs have all reached
    LAST_TRY. Otherwise it holds the answer to that request until `released` is set."""

    def __init__(self, host: str, port: int, deny: bool = False) -> None:
        self.target, self.deny = (host, port), deny
        self.tries: collections.Counter[bytes] = collections.Counter()
        self.holding, self.released = threading.Event(), threading.Event()
        super().__init__(["forward"], Counted)


class Counted(peers.Request):
    server: RetryProxy

    def do_POST(self) -> None:
        proxy = self.server
        body = self.rfile.read(int(self.headers["Content-Length"]))
        with proxy.lock:
            proxy.tries.update(body.splitlines())
            is_last = all(proxy.tries[line] >= LAST_TRY for line in body.splitlines())
        if is_last and proxy.deny:
            self.reply_denied()
            return
        status, answer = pass_on(self, body, proxy.target)
        if is_last:
            proxy.holding.set()
            proxy.released.wait()
        self.write_response(status, answer)
