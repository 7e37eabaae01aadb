"""A proxy in front of a real muster web, which interrupts the writes of a job's steps."""
import collections
import http.client
import json
from collections.abc import Callable

from conformance import peers


class Proxy(peers.Web):
    """When a write first arrives, the proxy calls `trouble` and hangs up. The second time, it does
    so after muster web has answered. `writes` counts how often each write has arrived."""

    def __init__(self, host: str, port: int, trouble: Callable[[], object] | None = None) -> None:
        self.target, self.trouble = (host, port), trouble
        self.writes: collections.Counter[str] = collections.Counter()
        self.replaced: dict[bytes, bytes] = {}  # replacements to make in the bodies of requests
        super().__init__(["forward"], Forwarded)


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
        with self.server.lock:
            self.server.writes[write] += 1
            return self.server.writes[write]

    def cause_trouble_and_hang_up(self, is_due: bool) -> bool:
        if not (is_due and self.server.trouble):
            return False
        self.server.trouble()
        self.hang_up()
        return True

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        count = self.count_same_write(body)
        if self.cause_trouble_and_hang_up(count == 1):
            return
        for old, new in self.server.replaced.items():
            body = body.replace(old, new)
        headers = {name: value for name, value in self.headers.items()
                   if name.lower() not in ("host", "content-length")}
        web = http.client.HTTPConnection(*self.server.target, timeout=60)
        try:
            web.request(self.command, self.path, body or None, headers)
            reply = web.getresponse()
            answer = reply.read()
        finally:
            web.close()
        if not self.cause_trouble_and_hang_up(count == 2):
            self.write_response(reply.status, answer)

    do_GET = do_POST = forward
