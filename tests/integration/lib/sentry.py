"""A stand-in for Sentry's server, to which the tests point Sentry's real libraries."""
import gzip
import http.server
import json
import threading


def parse_events(envelope):
    """Returns the events of an envelope: a line of its own, then two lines for each item. Other
    items may come with an event, such as a report that Ruby's library adds every 30 s."""
    lines = [line for line in envelope.splitlines() if line]
    return [json.loads(payload) for header, payload in zip(lines[1::2], lines[2::2])
            if json.loads(header)["type"] == "event"]


class Receiver(http.server.BaseHTTPRequestHandler):
    def read_body(self):
        if self.headers["Content-Length"]:
            return self.rfile.read(int(self.headers["Content-Length"]))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return body

    def do_POST(self):
        body = self.read_body()
        if self.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
        for event in parse_events(body):
            self.server.on_event(event)
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


def start_fake_sentry(case, on_event):
    """Starts a server for the time of a test, and returns its DSN. It passes each event to
    `on_event`, in another thread, before it replies."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    server.on_event = on_event
    threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
    case.addCleanup(server.server_close)
    case.addCleanup(server.shutdown)
    return f"http://key@127.0.0.1:{server.server_port}/1"
