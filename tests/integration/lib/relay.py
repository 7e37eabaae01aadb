"""A TCP proxy that imitates what may lie between two programs: a slow or broken network, a
firewall, a load balancer, or a proxy that terminates TLS."""
import contextlib
import math
import queue
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable

from lib.programs import let_time_pass

PACKET_BYTES = 1400
BUFFER_BYTES = 65536  # of a link's sockets, so that a backlog stays with its sender
CHUNK_SECONDS = 0.01  # how long one connection may occupy a link
CHUNKS_IN_FLIGHT = 256  # per connection and direction
CATCH_UP_SECONDS = 0.05  # A link makes up for this much time if its threads wake up late.

Target = tuple[str, int] | str  # a host and a port, or the path of a unix socket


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

    def __init__(self, mbit: float = math.inf, round_trip: float = 0,
                 buffer_bytes: int = BUFFER_BYTES) -> None:
        self.up = Direction(mbit)
        self.down = Direction(mbit)
        self.round_trip = round_trip
        self.connections = 0
        self._buffer_bytes = buffer_bytes
        self._sockets: list[socket.socket] = []
        self._pairs: list[tuple[socket.socket, socket.socket]] = []  # near and far
        self._new_target: Target | None = None
        self._ending: set[socket.socket] = set()
        self._is_cut = False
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

    def drop_client_sides(self) -> None:
        """Closes the near side of all connections and leaves the far side open, like a firewall
        that has dropped its state."""
        with self._lock:
            self._hung.update(*self._pairs)
            shut_down(*(near for near, _ in self._pairs))

    def cut(self) -> None:
        """Ends all connections on both sides, and new ones too until mend()."""
        with self._lock:
            self._is_cut = True
            for pair in self._pairs:
                shut_down(*pair)

    def mend(self) -> None:
        self._is_cut = False

    def redirect(self, host: str, port: int) -> None:
        """Sends new connections there. Each older one ends after its next chunk, which can
        leave a request without its answer."""
        with self._lock:
            self._new_target = host, port
            self._ending.update(*self._pairs)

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
        end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, self._buffer_bytes)
        if end.family != socket.AF_UNIX:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self._lock:
            self._sockets.append(end)
            if self._closed:
                shut_down(end)
        return end

    def _accept(self, listener: socket.socket, target: Target) -> None:
        with listener, contextlib.suppress(OSError):
            while True:
                start_thread(self._connect, self._adopt(listener.accept()[0]), target)

    def _connect(self, near: socket.socket, target: Target) -> None:
        self.up.wait_while_stalled()
        target = self._new_target or target
        family = socket.AF_UNIX if isinstance(target, str) else socket.AF_INET
        with near, self._adopt(socket.socket(family)) as far:
            if self._closed or self._is_cut or far.connect_ex(target):
                return
            with self._lock:
                if self._is_cut or self._new_target not in (None, target):  # meanwhile
                    return
                self.connections += 1
                self._pairs.append((near, far))
            self._forward(near, far)

    def _forward(self, near: socket.socket, far: socket.socket) -> None:
        way_back = start_thread(self._carry, self.down, far, near)
        self._carry(self.up, near, far)
        way_back.join()

    def _carry(self, direction: Direction, source: socket.socket, sink: socket.socket) -> None:
        """Forwards what the source sends. When the source closes, so does the whole connection."""
        chunks: queue.Queue = queue.Queue(CHUNKS_IN_FLIGHT)
        delivery = start_thread(self._deliver, direction, chunks, sink)
        with contextlib.suppress(OSError):
            while source not in self._ending and (chunk := direction.transmit(source)):
                if chunk := self._cut_if_hung(chunk, source, sink):
                    chunks.put((time.monotonic() + self.round_trip / 2, chunk))
        chunks.put((time.monotonic() + self.round_trip / 2, b""))
        delivery.join()
        if source not in self._hung:
            shut_down(source, sink)

    def _cut_if_hung(self, chunk: bytes, source: socket.socket, sink: socket.socket) -> bytes:
        """Returns the part of a chunk that hang_connection() and redirect() let through."""
        with self._lock:
            if source in self._hung:
                return b""
            if source in self._ending:
                self._hung.add(sink)  # This is the last chunk, so nothing may come back.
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


class TlsLink(Link):
    """Terminates PostgreSQL's TLS as some managed databases do: in full records of 16 KiB. A TLS
    connection allows only one thread, so this link cannot be slowed, stalled or hung."""

    def __init__(self, context: ssl.SSLContext) -> None:
        super().__init__()
        self._context = context

    def _forward(self, near: socket.socket, far: socket.socket) -> None:
        with contextlib.suppress(OSError):
            near.recv(8)  # SSLRequest
            near.sendall(b"S")
            with self._context.wrap_socket(near.dup(), server_side=True) as client:
                while self._forward_chunk(client, far):
                    pass
        if near in self._hung:
            self._carry(self.down, far, near)

    def _forward_chunk(self, client: socket.socket, server: socket.socket) -> bytes:
        source = select.select([client, server], [], [])[0][0]
        data = more = source.recv(1 << 20)
        while more and source is server and select.select([server], [], [], 0.005)[0]:
            more = server.recv(1 << 20)
            data += more
        (client if source is server else server).sendall(data)
        return data


def start_thread(function: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def shut_down(*sockets: socket.socket) -> None:
    for end in sockets:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
