"""The base class for tests of muster web, which call it over HTTP as programs would."""
import http.client
import json
import math
import pathlib
import re
import socket
import time

from lib.cluster import Case
from lib.programs import bin_folder, wait_for

READY = r"^muster web: ready url=(http://([^:/]+):(\d+)\S*)$"
SOURCE = pathlib.Path(__file__).resolve().parents[3] / "client" / "web"
ROUTE = re.compile(r'^ROUTE\((\w+), (\w+), "([^"]+)", (\w+), (\w+), "([^"]*)"\)', re.M)


def read_routes():
    """Returns the rows of routes.def as (operation, method, path, right, body, [parameter])."""
    text = (SOURCE / "routes.def").read_text(encoding="utf-8")
    return [(*found[:5], found[5].split()) for found in ROUTE.findall(text)]


class Answer:
    def __init__(self, response):
        self.status = response.status
        self.headers = response.headers
        self.type = response.headers.get("Content-Type", "").split(";")[0]
        self.body = response.read().decode()

    def json(self):
        return json.loads(self.body)

    def json_lines(self):
        return [json.loads(line) for line in self.body.splitlines()]

    def __repr__(self):
        return f"{self.status} {dict(self.headers)}\n{self.body[:3000]}"


class Connection(http.client.HTTPConnection):
    """Connects again after a pause, which on a busy machine can outlast the idle timeout."""

    reuse_until = math.inf

    def request(self, *args, **more):
        if time.monotonic() > self.reuse_until:
            self.close()
        self.reuse_until = time.monotonic() + 10
        super().request(*args, **more)


class WebCase(Case):
    """A broker, a worker, and muster web."""

    flags = ()
    queues = ()  # Empty means the worker's default queue.
    kinds = {"good": "echo 5", "bad": "exit 3", "hold": 'exec sh "$HANDLERS/gate.sh" gate'}

    def setUp(self):
        super().setUp()
        if self.broker_first:
            self.cluster.start_worker(kinds=self.kinds, queues=self.queues)
        self.connection = None
        self.start_web(*self.flags)

    def start_web(self, *flags, broker=None, **more):
        command = [bin_folder() / "muster-web", "--listen=127.0.0.1:*",
                   f"--broker={broker or self.cluster.endpoints['frontend']}", *flags]
        self.web = self.cluster.start("web", command, **more)
        self.url, self.host, port = self.web.wait_ready(READY).groups()
        self.port = int(port)
        self.addCleanup(lambda: self.connection and self.connection.close())
        self.connection = Connection(self.host, self.port, timeout=60)

    def await_all_shards(self):
        """Waits until muster web has reached each broker. It is ready once the first answers."""
        def is_complete():
            answer = self.ask("GET", "/v1/queues")
            return answer.status == 200 and not answer.headers["Muster-Missing-Shards"]
        wait_for(is_complete, "muster web has reached all brokers")

    def ask(self, method, path, body=None, **headers):
        """Sends a request on one persistent connection. In names of headers, _ stands for -."""
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        self.connection.request(method, path, body, headers)
        return Answer(self.connection.getresponse())

    def fetch_first_bytes(self, method, path, headers=None):
        """Returns (status, headers, first bytes of the body). The request gets a connection of its
        own, because a stream may never end."""
        connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
        try:
            connection.request(method, path, headers=headers or {})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read1(65536).decode()
        finally:
            connection.close()

    def get(self, path, status=200, **headers):
        return self.expect_status_and_parse(status, self.ask("GET", path, **headers))

    def post(self, path, body=None, status=200, **headers):
        return self.expect_status_and_parse(status, self.ask("POST", path, body, **headers))

    def expect_status_and_parse(self, status, answer):
        self.assertEqual(answer.status, status, answer)
        return answer.json() if answer.type.endswith("json") and answer.body else answer

    def assert_problem(self, answer, status, code, *words):
        """Asserts that the answer is a problem document with this status and code, and that its
        detail contains all of `words`."""
        self.assertEqual((answer.status, answer.type), (status, "application/problem+json"), answer)
        told = answer.json()
        self.assertEqual((told["status"], told["code"]), (status, code), answer)
        for word in words:
            self.assertIn(word, told["detail"])

    def open_raw_socket(self, text=b""):
        """Opens a plain socket to muster web and sends `text`, for requests that http.client cannot
        send."""
        peer = socket.create_connection((self.host, self.port), timeout=60)
        self.addCleanup(peer.close)
        peer.sendall(text)
        return peer
