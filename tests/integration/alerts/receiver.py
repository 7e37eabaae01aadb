"""receiver.py HOST PORT: a webhook receiver in a process of its own, so that tests can kill it. It
prints a line for each message before it answers, and refuses messages while the file `refuse`
exists."""
import http.server
import os
import sys
import time
from typing import Any


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        refused = os.path.exists("refuse")
        print("refused" if refused else "got", time.time(), body.strip(), flush=True)
        self.send_response(503 if refused else 204)
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


if __name__ == "__main__":
    with http.server.socketserver.TCPServer((sys.argv[1], int(sys.argv[2])), Handler, False) as one:
        one.allow_reuse_address = True
        one.server_bind()
        one.server_activate()
        print("port", one.server_address[1], flush=True)
        one.serve_forever()
