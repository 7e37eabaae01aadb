"""The peers through which the driver talks to a subject, which is a library's test program: a
sender of commands, a scripted muster-worker, and a scripted muster web."""
import contextlib
import functools
import http.server
import json
import socket
import threading
import time

from lib.programs import PATIENCE

ANSWERS = {"ok", "error", "park", "snooze", "hold", "discard", "release"}
SMALL_BULK_BYTES = 1 << 20
REPLY_HEADERS = {"content-type": "application/json", "cache-control": "no-store",
                 "content-security-policy": "default-src 'none'", "referrer-policy": "no-referrer",
                 "x-content-type-options": "nosniff", "muster-missing-shards": "2"}


class Lines:
    """Starts a subject, and exchanges lines of JSON with it. `redirect` tells the shell where the
    subject gets the socket, which is standard input at first."""

    ensure_ascii = False

    def __init__(self, cluster, command, redirect, environment, name="subject"):
        self.socket, theirs = socket.socketpair()
        with theirs:
            self.program = cluster.start(
                name, ["sh", "-c", f'exec "$@" {redirect}', "sh", *command], environment,
                stdin=theirs)
        self.socket.settimeout(2 * PATIENCE)
        self.reader = self.socket.makefile("rb")
        cluster.peers.append(self)

    def send(self, line, split=False):
        data = json.dumps(line, ensure_ascii=self.ensure_ascii).encode() + b"\n"
        if not split:
            self.socket.sendall(data)
        for byte in data if split else ():
            self.socket.sendall(bytes([byte]))
            time.sleep(0.001)  # The pause makes the subject read each byte separately.

    def receive(self):
        line = self.reader.readline()
        assert line, f"the subject has ended\n{self.program.tail()}"
        return json.loads(line)

    def close(self):
        self.reader.close()
        self.socket.close()


class Client(Lines):
    """Sends commands to `subject client` or `subject fake`."""

    ensure_ascii = True  # In Node.js 24, the subject's readline also ends a line at U+2028.

    def __init__(self, cluster, command, name="subject", **environment):
        super().__init__(cluster, command, ">&0", environment, name)
        self.count, self.answers = 0, {}

    def send_command(self, do, **more):
        self.count += 1
        self.send({"n": self.count, "do": do, "options": {}, **more})
        return self.count

    def await_answer(self, number):
        while number not in self.answers:
            line = self.receive()
            self.answers[line["n"]] = line["answer"]
        return self.answers.pop(number)

    def ask(self, do, **more):
        return self.await_answer(self.send_command(do, **more))

    def submit(self, kind, args, **options):
        answer = self.ask("submit", kind=kind, args=args, options=options)
        assert "id" in answer, answer
        return answer["id"]


class Worker(Lines):
    """Plays muster-worker for `subject work`. `said` collects all reports about each token, up to
    its answer."""

    def __init__(self, cluster, command, **environment):
        super().__init__(cluster, command, "3<&0 </dev/null",
                         {"MUSTER_CHANNEL": "3", **environment})
        self.said = {}

    @functools.cached_property
    def hello(self):
        return self.receive()

    def merge_report_line(self, line):
        said = self.said.setdefault(line["token"], {})
        answers = len(ANSWERS & line.keys())
        assert answers + said.get("answered", 0) <= 1, f"a second answer: {line}"
        if not said.get("answered"):
            said.update(line, answered=bool(answers), log=said.get("log", "") + line.get("log", ""))

    def hang_up(self):
        """Closes the channel, and reads until the subject has closed its end too."""
        self.socket.shutdown(socket.SHUT_WR)
        for line in self.reader:
            self.merge_report_line(json.loads(line))


class Web(http.server.ThreadingHTTPServer):
    """A fake muster web. It stores jobs by their keys, as muster does, and refuses the args
    "invalid". Each reply names a method of Request. Without replies, nothing listens at its
    address."""

    def __init__(self, replies, handler=None):
        super().__init__(("127.0.0.1", 0), handler or Request, bind_and_activate=False)
        self.server_bind()
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.replies = list(replies)
        self.lines, self.stored, self.faults, self.seen = {}, {}, [], []
        self.requests = self.connections = 0
        self.lock = threading.Lock()
        if replies:
            self.server_activate()
            threading.Thread(target=self.accept_connections, daemon=True).start()

    def accept_connections(self):
        with contextlib.suppress(OSError):
            while True:
                self.process_request(*self.get_request())
                self.connections += 1

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.server_close()

    def handle_error(self, *_):
        """Ignores errors, because a client may hang up at any time."""


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def record_fault_unless(self, holds, what):
        if not holds:
            self.server.faults.append(what)

    def do_POST(self):
        web = self.server
        path, _, query = self.path.partition("?")
        size = int(self.headers.get("Content-Length", 0))
        self.record_fault_unless(0 < size <= SMALL_BULK_BYTES, f"Content-Length is {size}")
        self.record_fault_unless(path in ("/v1/jobs", "/v1/jobs/bulk"), f"the path is {path}")
        self.record_fault_unless("temporary_key=true" in query.split("&"), f"the query is {query}")
        self.record_fault_unless(self.headers["Authorization"] == "Bearer secret", "no token")
        self.bulk = path.endswith("bulk")
        self.record_fault_unless(self.bulk == ("watch_tokens=true" in query),
                                 f"{path} has the query {query}")
        lines = self.rfile.read(size).splitlines()
        with web.lock:
            self.jobs = [self.parse_job_line(number, line) for number, line in enumerate(lines, 1)]
            web.requests += 1
            reply = web.replies.pop(0) if len(web.replies) > 1 else web.replies[0]
        getattr(self, reply)()

    def parse_job_line(self, number, line):
        """Checks one line of a request, and returns its job's (idempotency key, args)."""
        job = json.loads(line)
        header = self.headers.get("Idempotency-Key", "").strip('"')
        key = job.pop("idempotency_key", header and header + f"/{number}" * self.bulk)
        self.record_fault_unless(key, "a job has no key")
        self.record_fault_unless(job.keys() == {"kind", "args"},
                                 f"options that nobody set: {list(job)}")
        self.record_fault_unless(self.server.lines.setdefault(key, line) == line,
                                 f"{key} has two lines")
        return key, job["args"]

    def store_jobs(self):
        """Stores the request's jobs, and returns the lines of the answer."""
        lines, stored = [], self.server.stored
        for number, (key, args) in enumerate(self.jobs, 1):
            if args == "invalid":
                lines.append(self.refusal_line(number, "invalid"))
                continue
            with self.server.lock:
                duplicate = key in stored
                job, _ = stored.setdefault(key, (f"{len(stored):013}", args))
            lines.append({"line": number, "id": job, "duplicate": duplicate,
                          "watch_token": f"watch-{job}", "news": 1})
        return lines

    @staticmethod
    def refusal_line(number, code):
        return {"line": number, "error": {"code": code, "message": "refused on purpose: é"}}

    def write_response(self, status, body, size=None):
        self.send_response(status)
        self.send_header("Content-Length", size or len(body))
        self.end_headers()
        self.wfile.write(body)

    @staticmethod
    def encode_lines(lines):
        return "".join(json.dumps(line, ensure_ascii=False) + "\n" for line in lines).encode()

    def write_problem(self, status, code):
        problem = {"status": status, "code": code, "detail": "refused on purpose"}
        self.write_response(status, self.encode_lines([problem]))

    # ---- replies after which nothing is stored ----

    def reply_busy(self):
        self.write_problem(503, "busy")

    def reply_denied(self):
        self.write_problem(403, "denied")

    def hang_up(self):
        self.close_connection = True

    # ---- replies that store ----

    def store_and_reply(self):
        lines = self.store_jobs()
        if self.bulk or "id" in lines[0]:
            self.write_response(200 if self.bulk
                                or lines[0]["duplicate"] else 201, self.encode_lines(lines))
        else:
            self.write_problem(400, "invalid")

    def store_reply_and_close(self):
        self.store_and_reply()
        self.hang_up()

    def store_and_reply_chunked(self):
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for byte in self.encode_lines(self.store_jobs()):
            self.wfile.write(b"1\r\n%c\r\n" % byte)
        self.wfile.write(b"0\r\n\r\n")

    def store_only_first(self):
        """Stores only the first job, as when the broker goes away. One error then ends the answer,
        and applies to all other jobs."""
        del self.jobs[1:]
        self.write_response(200,
                            self.encode_lines([*self.store_jobs(), self.refusal_line(2, "busy")]))

    def store_and_hang_up(self):
        """Stores the jobs, and hangs up without an answer."""
        self.store_jobs()
        self.hang_up()

    def store_and_cut_reply(self):
        """Stores the jobs, and hangs up in the middle of the answer."""
        body = self.encode_lines(self.store_jobs())
        self.write_response(200, body[:len(body) // 2], len(body))
        self.hang_up()

    def store_and_reply_timeout(self):
        lines = self.store_jobs()
        if self.bulk:
            self.write_response(200, self.encode_lines(self.refusal_line(line["line"], "timeout")
                                                       for line in lines))
        else:
            self.write_problem(504, "timeout")

    def store_and_reply_502(self):
        """Stores the jobs, and answers with a proxy's HTML error page."""
        self.store_jobs()
        self.write_response(502, b"<html><h1>Bad Gateway</h1></html>")

    def store_and_stall(self):
        """Stores the jobs, and does not answer until the client gives up."""
        self.store_jobs()
        self.rfile.read(1)
        self.hang_up()


class Recorded(Request):
    """Records a request to any route in `seen`. The reply is (status, JSON), or None to hang up."""

    def record_and_reply(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        self.server.seen.append({"method": self.command, "path": self.path, "body": body,
                                 "headers": {k.lower(): v for k, v in self.headers.items()}})
        if not (reply := self.server.replies[0]):
            self.hang_up()
            return
        body = json.dumps(reply[1]).encode()
        self.send_response(reply[0])
        for name, value in {**REPLY_HEADERS, "content-length": len(body), "set-cookie": "muster=1",
                            "www-authenticate": "Bearer"}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = record_and_reply
