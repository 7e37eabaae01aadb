"""Proxies that imitate what may lie between two programs: a firewall, a proxy that terminates TLS,
or a slow network."""
import contextlib
import select
import socket
import threading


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


class Valve:
    """Forwards one client's connection to a TCP endpoint. After `budget` bytes from the client, the
    valve holds the rest back until the event `opened` is set."""

    def __init__(self, endpoint, budget):
        self.target = endpoint.removeprefix("tcp://").rsplit(":", 1)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"tcp://127.0.0.1:{self.listener.getsockname()[1]}"
        self.opened = threading.Event()
        threading.Thread(target=self.relay_one_client, args=(budget,), daemon=True).start()

    def relay_one_client(self, budget):
        with self.listener, self.listener.accept()[0] as client, \
                socket.create_connection(self.target) as server:
            threading.Thread(target=self.forward_pausing_after_budget, args=(server, client),
                             daemon=True).start()
            self.forward_pausing_after_budget(client, server, budget)

    def forward_pausing_after_budget(self, source, sink, budget=float("inf")):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                budget -= len(data)
                if budget < 0:
                    self.opened.wait()
                sink.sendall(data)
