"""Readers of Server-Sent Events."""
import contextlib
import http.client
import json
import socket
import threading
import time

from lib.programs import wait_for


class Event:
    def __init__(self, lines):
        fields = dict(line.split(": ", 1) for line in lines if ": " in line and line[0] != ":")
        self.id, self.type = fields.get("id"), fields.get("event", "message")
        self.data = json.loads(fields["data"]) if "data" in fields else None

    def __repr__(self):
        return f"<{self.id} {self.type} {str(self.data)[:200]}>"


class Reader(threading.Thread):
    """Reads an event stream in a thread, until the stream ends or is closed. Unlike a browser, the
    reader does not reconnect by itself."""

    def __init__(self, case, path, last_id=None, headers=None):
        """`case` is the muster web to connect to, with `host` and `port`."""
        super().__init__(daemon=True)
        case.addCleanup(self.close)
        self.events, self.comments, self.last_id, self.over = [], 0, last_id, False
        headers = {"Accept": "text/event-stream", **(headers or {})}
        if last_id:
            headers["Last-Event-ID"] = last_id
        for _ in range(10):
            self.connection = http.client.HTTPConnection(case.host, case.port, timeout=120)
            begun = time.monotonic()
            self.connection.request("GET", path, headers=headers)
            self.socket = self.connection.sock
            self.answer = self.connection.getresponse()
            # If muster web is not subscribed to the feed within a second, it starts the stream
            # anyway, with a gap. So a slow start is tried again.
            if last_id or not path.startswith("/v1/events") or time.monotonic() - begun < 1:
                break
            self.connection.close()
        assert self.answer.status == 200, (self.answer.status, self.answer.read())
        assert self.answer.headers["Content-Type"] == "text/event-stream"
        self.start()

    def run(self):
        lines = []
        try:
            while line := self.answer.readline():
                line = line.decode().rstrip("\n")
                if line:
                    self.comments += line[0] == ":"
                    lines.append(line)
                    continue
                event, lines = Event(lines), []
                self.last_id = event.id or self.last_id
                if event.data is not None:
                    self.events.append(event)
        except (OSError, ValueError, http.client.HTTPException):
            pass
        self.over = True

    def close(self):
        """Closes the connection abruptly, and waits for the thread."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.join(30)
        self.connection.close()

    def data_of_type(self, kind):
        """Returns the data of all events of this type that have arrived so far."""
        return [event.data for event in list(self.events) if event.type == kind]

    def wait_until(self, condition, timeout=30):
        """Waits until condition(self) is true, and returns its value."""
        return wait_for(lambda: condition(self), lambda: f"the event; there are {self.events}",
                        timeout)

    def wait_end(self, timeout=30):
        return self.wait_until(lambda reader: reader.over, timeout)
