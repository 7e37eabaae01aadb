"""Lets a test control name resolution: /etc/hosts, a name server, and unreachable addresses. Use
this only after lib.network.enter()."""
import pathlib
import socket
import struct
import tempfile
import threading

from lib.network import run

SERVER = "127.0.0.53"


class Server:
    """A DNS server that knows the IPv4 addresses of some names. While `addresses` is None, it does
    not answer."""

    def __init__(self, addresses=None):
        self.addresses, self.delay, self.questions = addresses, 0, 0
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((SERVER, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while question := self.socket.recvfrom(512):
            packet, peer = question
            self.questions += 1
            if self.addresses is not None:
                threading.Timer(self.delay, self.socket.sendto,
                                (self._build_dns_reply(packet), peer)).start()

    def _build_dns_reply(self, packet):
        words, at = [], 12
        while packet[at]:
            words.append(packet[at + 1:at + 1 + packet[at]].decode())
            at += 1 + packet[at]
        [kind] = struct.unpack(">H", packet[at + 1:at + 3])
        known = self.addresses.get(".".join(words))
        found = [known] if known and kind == 1 else []
        records = b"".join(struct.pack(">HHHIH", 0xc00c, 1, 1, 0, 4) + socket.inet_aton(address)
                           for address in found)
        flags = 0x8180 if known else 0x8183  # NXDOMAIN
        return (packet[:2] + struct.pack(">HHHHH", flags, 1, len(found), 0, 0) +
                packet[12:at + 5] + records)


class Names:
    """Sets up the test's own name resolution. The addresses `local` are added to an interface
    `net0`."""

    def __init__(self, *local):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir="/run"))
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "net0", "type", "veth", "peer", "name", "nobody")
        run("ip", "link", "set", "net0", "up")
        run("ip", "link", "set", "nobody", "up")
        for address in local:
            run("ip", "address", "add", address, "dev", "net0",
                *(["nodad"] if ":" in address else []))
        self._mount_over("/etc/hosts", "127.0.0.1 localhost\n::1 localhost\n")
        self._mount_over("/etc/resolv.conf", f"nameserver {SERVER}\n")

    def _mount_over(self, path, text):
        place = pathlib.Path(path).resolve()
        own = self.folder / place.name
        own.write_text(text)
        if not place.exists():  # The path is a link into /run, which is empty in this namespace.
            place.parent.mkdir(parents=True, exist_ok=True)
            place.touch()
        run("mount", "--bind", str(own), str(place))

    def write_hosts(self, **addresses):
        """Rewrites /etc/hosts with these names: {name: [address...]}."""
        lines = [f"{address} {name}\n" for name, all_of_it in addresses.items()
                 for address in all_of_it]
        (self.folder / "hosts").write_text("".join(["127.0.0.1 localhost\n::1 localhost\n",
                                                    *lines]))

    def blackhole_and_prefer_address(self, address):
        """Makes packets to this address get lost, and makes programs try the address first."""
        run("ip", "neigh", "add", address, "lladdr", "02:00:00:00:00:07", "dev", "net0")
        self._mount_over("/etc/gai.conf", f"precedence ::ffff:{address}/128 100\n"
                                          "precedence ::ffff:0:0/96 10\n")

    def close(self):
        for path in ("/etc/gai.conf", "/etc/resolv.conf", "/etc/hosts"):
            if (self.folder / pathlib.Path(path).resolve().name).exists():
                run("umount", str(pathlib.Path(path).resolve()))
        run("ip", "link", "del", "net0")
