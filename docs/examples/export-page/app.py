#!/usr/bin/env python3
"""A web application whose exports run as jobs: the server for index.html.

The browser follows an export through this application, which decides who may see it. Here,
everybody may see every export."""
from __future__ import annotations

import http.client
import http.server
import json
import os
import pathlib
import urllib.error
import urllib.request

MUSTER = os.environ.get("MUSTER_WEB", "http://127.0.0.1:7680")
HERE = pathlib.Path(__file__).parent
FILES = pathlib.Path("files")


class App(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        """POST /exports starts an export and returns its job's ID."""
        job = json.dumps({"kind": "customers.export", "max_attempts": 3}).encode()
        try:
            with urllib.request.urlopen(f"{MUSTER}/v1/jobs", job, timeout=10) as answer:
                self.reply(201, "text/plain", json.load(answer)["id"].encode())
        except OSError as error:
            self.reply(503, "text/plain", f"cannot start an export now: {error}\n".encode())

    def do_GET(self) -> None:
        folder, _, name = self.path[1:].partition("/")
        if not folder:
            self.reply(200, "text/html", (HERE / "index.html").read_bytes())
        elif folder == "exports" and name.isalnum():
            self.relay_job_events(name)
        elif folder == "files" and (file := FILES / name) in FILES.glob("*"):
            self.reply(200, "text/csv", file.read_bytes())
        else:
            self.send_error(404)

    def relay_job_events(self, job: str) -> None:
        """Passes on the job's events as they arrive."""
        last = {"Last-Event-ID": self.headers.get("Last-Event-ID", "")}
        request = urllib.request.Request(f"{MUSTER}/v1/jobs/{job}/events", headers=last)
        try:
            with urllib.request.urlopen(request) as events:
                self.send_response(events.status)
                self.send_header("Content-Type", "text/event-stream")
                self.end_headers()
                while part := events.read1():
                    self.wfile.write(part)
        except urllib.error.HTTPError as error:
            if error.code < 500:  # otherwise send nothing, so that the browser reconnects
                self.send_error(error.code)
        except (OSError, http.client.HTTPException):
            pass  # the browser is gone, or will reconnect

    def reply(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    port = int(os.environ.get("PORT", "8080"))
    with http.server.ThreadingHTTPServer(("127.0.0.1", port), App) as server:
        print(f"http://127.0.0.1:{server.server_port}/", flush=True)
        server.serve_forever()
