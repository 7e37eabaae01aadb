"""Proxies that imitate what may lie between two programs: a firewall, a proxy that terminates TLS,
or a slow network."""
import contextlib
import math
import queue
import select
import socket
import threading
import time
from collections.abc import Callable

from lib.programs import let_time_pass

PACKET_BYTES = 1400
BUFFER_BYTES = 65536  # of a link's sockets, so that a backlog stays with its sender
CHUNK_SECONDS = 0.01  # how long one connection may occupy a link
CHUNKS_IN_FLIGHT = 256  # per connection and direction
CATCH_UP_SECONDS = 0.05  # A link makes up for this much time if its threads wake up late.


class Relay:
    """Forwards connections from a free TCP port to a unix socket. With `tls`, an ssl.SSLContext,
    the relay encrypts as some managed databases do: in full records of 16 KiB."""

    def __init__(self, path, tls=None):
        self.path, self.tls = path, tls
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.pairs, self.forgotten = [], []
        threading.Thread(target=self.accept_clients, daemon=True).start()

    def address_of(self, database):
        return (f"postgresql://muster@127.0.0.1:{self.port}/{database}?gssencmode=disable"
                f"&sslmode={'require' if self.tls else 'disable'}")

    def accept_clients(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self.relay_client, args=(client,), daemon=True).start()

    def relay_client(self, client):
        server = socket.socket(socket.AF_UNIX)
        with contextlib.suppress(OSError, ValueError):
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server.connect(self.path)
            if self.tls:
                client.recv(8)  # SSLRequest
                client.sendall(b"S")
                client = self.tls.wrap_socket(client, server_side=True)
            self.pairs.append((client, server))
            while self.forward_chunk(client, server):
                pass
        client.close()
        if (client, server) not in self.forgotten:
            server.close()

    def forward_chunk(self, client, server):
        source = select.select([client, server], [], [])[0][0]
        data = more = source.recv(1 << 20)
        while self.tls and more and source is server and select.select([server], [], [], 0.005)[0]:
            more = server.recv(1 << 20)
            data += more
        (client if source is server else server).sendall(data)
        return data

    def drop_client_sides(self):
        """Closes the clients' side of all connections and leaves the server's side open, like a
        firewall that has dropped its state."""
        self.forgotten = list(self.pairs)
        for client, _ in self.forgotten:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for _, server in self.forgotten:
            server.close()


class Direction:
    """One direction of a link. All connections share its rate, `mbit` Mbit/s, which may be changed
    at any time. `bytes` counts what has entered it."""

    def __init__(self, mbit: float) -> None:
        self.mbit = mbit
        self.bytes = 0
        self._stall_at_bytes = math.inf
        self._busy_until = 0.0
        self._changed = threading.Condition()

    def stall(self, after_bytes: int = 0) -> None:
        """Holds everything back until resume(), once about this many more bytes have passed."""
        with self._changed:
            self._stall_at_bytes = self.bytes + after_bytes

    def resume(self) -> None:
        with self._changed:
            self._stall_at_bytes = math.inf
            self._changed.notify_all()

    def is_stalled(self) -> bool:
        return self.bytes >= self._stall_at_bytes

    def wait_while_stalled(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self.is_stalled())

    def transmit(self, source: socket.socket) -> bytes:
        """Reads a chunk, and returns it after the time that it needs at the current rate."""
        source.recv(1, socket.MSG_PEEK)  # The rate may change while the source is idle.
        self.wait_while_stalled()
        size = min(max(self._bytes_per_second() * CHUNK_SECONDS, PACKET_BYTES), BUFFER_BYTES)
        chunk = source.recv(int(size))
        with self._changed:
            self.wait_while_stalled()
            start = max(self._busy_until, time.monotonic() - CATCH_UP_SECONDS)
            end = self._busy_until = start + len(chunk) / self._bytes_per_second()
            self.bytes += len(chunk)
        let_time_pass(end - time.monotonic(), "the link's rate")
        return chunk

    def _bytes_per_second(self) -> float:
        return self.mbit * 1e6 / 8


class Link:
    """A slow, distant or stalling TCP link that loses nothing.

        link = Link(mbit=2, round_trip=0.15)
        self.addCleanup(link.close)
        endpoint = link.to(cluster.endpoints["backend"])

    `up` is the direction from the side that connects, and `down` is the way back. `round_trip` is
    in seconds. `connections` counts those that have reached their target."""

    def __init__(self, mbit: float = math.inf, round_trip: float = 0) -> None:
        self.up = Direction(mbit)
        self.down = Direction(mbit)
        self.round_trip = round_trip
        self.connections = 0
        self._sockets: list[socket.socket] = []
        self._hang_at: tuple[bytes, slice] | None = None
        self._hung: set[socket.socket] = set()
        self._closed = False
        self._lock = threading.Lock()

    def to(self, endpoint: str) -> str:
        """Returns a new endpoint, on the same address, that leads to this one over the link."""
        host, port = endpoint.removeprefix("tcp://").rsplit(":", 1)
        listener = self._adopt(socket.create_server((host, 0)))
        start_thread(self._accept, listener, (host, int(port)))
        return f"tcp://{host}:{listener.getsockname()[1]}"

    def to_unix_socket(self, path: str, host: str) -> int:
        """Returns a new port of `host` that leads to a unix socket over the link."""
        listener = self._adopt(socket.create_server((host, 0)))
        start_thread(self._accept, listener, path)
        return listener.getsockname()[1]

    def hang_connection(self, marker: bytes, delivered: slice) -> None:
        """Hangs the next connection that sends `marker`, as a broken proxy would. Of that chunk,
        only the part `delivered` arrives. After it, neither bytes nor a close pass either way."""
        self._hang_at = marker, delivered

    def has_hung_connection(self) -> bool:
        return bool(self._hung)

    def drop_hung_connection(self) -> None:
        shut_down(*self._hung)

    def set_rate(self, mbit: float) -> None:
        self.up.mbit = self.down.mbit = mbit

    def stall(self) -> None:
        """Holds back bytes, closes and new connections until resume(). A connect() still succeeds,
        but the target does not see it."""
        self.up.stall()
        self.down.stall()

    def resume(self) -> None:
        self.up.resume()
        self.down.resume()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            shut_down(*self._sockets)
        self.resume()

    def _adopt(self, end: socket.socket) -> socket.socket:
        """Configures a socket, and lets close() wake the threads that use it."""
        end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        if end.family != socket.AF_UNIX:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self._lock:
            self._sockets.append(end)
            if self._closed:
                shut_down(end)
        return end

    def _accept(self, listener: socket.socket, target: tuple[str, int] | str) -> None:
        with listener, contextlib.suppress(OSError):
            while True:
                start_thread(self._connect, self._adopt(listener.accept()[0]), target)

    def _connect(self, near: socket.socket, target: tuple[str, int] | str) -> None:
        self.up.wait_while_stalled()
        family = socket.AF_UNIX if isinstance(target, str) else socket.AF_INET
        with near, self._adopt(socket.socket(family)) as far:
            if self._closed or far.connect_ex(target):
                return
            with self._lock:
                self.connections += 1
            way_back = start_thread(self._carry, self.down, far, near)
            self._carry(self.up, near, far)
            way_back.join()

    def _carry(self, direction: Direction, source: socket.socket, sink: socket.socket) -> None:
        """Forwards what the source sends. When the source closes, so does the whole connection."""
        chunks: queue.Queue = queue.Queue(CHUNKS_IN_FLIGHT)
        delivery = start_thread(self._deliver, direction, chunks, sink)
        with contextlib.suppress(OSError):
            while chunk := direction.transmit(source):
                if chunk := self._cut_if_hung(chunk, source, sink):
                    chunks.put((time.monotonic() + self.round_trip / 2, chunk))
        chunks.put((time.monotonic() + self.round_trip / 2, b""))
        delivery.join()
        if source not in self._hung:
            shut_down(source, sink)

    def _cut_if_hung(self, chunk: bytes, source: socket.socket, sink: socket.socket) -> bytes:
        """Returns the part of a chunk that hang_connection() lets through."""
        with self._lock:
            if source in self._hung:
                return b""
            if not self._hang_at or self._hang_at[0] not in chunk:
                return chunk
            delivered = self._hang_at[1]
            self._hang_at = None
            self._hung |= {source, sink}
            return chunk[delivered]

    def _deliver(self, direction: Direction, chunks: queue.Queue, sink: socket.socket) -> None:
        while True:
            arrival, chunk = chunks.get()
            let_time_pass(arrival - time.monotonic(), "the link's delay")
            direction.wait_while_stalled()
            if not chunk:
                return
            with contextlib.suppress(OSError):  # The other direction passes on the sink's close.
                sink.sendall(chunk)


def start_thread(function: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def shut_down(*sockets: socket.socket) -> None:
    for end in sockets:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
