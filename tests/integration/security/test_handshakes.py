"""Who gets in where keys are wanted: nothing of anybody else reaches the broker, whichever
protocol, key or identity is tried, and whenever it is."""
import contextlib
import ctypes
import select
import socket
import struct
import threading
import time

import zmq

from lib import wire, zmtp
from lib.cluster import MAX_PAYLOAD, READY
from lib.feed import Subscriber
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for

SIDES = ("frontend", "backend", "feed")


def hello(role, session=bytes(16)):
    return wire.encode("HELLO", magic="MUSTER", version_min=1, version_max=1, role=role,
                       session=session, number=1, queues=["default"], kinds=["*"], name="x",
                       slots=1, results_next=1)


class Case(KeyCase):
    def opened(self, connection):
        self.cluster.peers.append(connection)
        return connection


class Handshakes(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # nobody falls silent, which is an event
    people = {"ann": "client", "less": ("client", "less"), "worker": "worker",
              "viewer": "monitor", "part": ("monitor", "default")}

    def plain(self, side):
        return self.opened(zmtp.Plain(self.cluster.endpoints[side]))

    def curve(self, side, key, **more):
        return self.opened(zmtp.Curve(self.cluster.endpoints[side], key, **more))

    def test_without_curve(self):
        """NULL, PLAIN and older versions of ZMTP: the connection ends, and nothing was said but the
        greeting."""
        ready = zmtp.command(b"READY", zmtp.metadata(Socket_Type=b"DEALER"))
        message = hello(wire.ROLE_CLIENT)
        with self.no_effect():
            for name, words in {
                    "NULL": zmtp.greeting(b"NULL") + ready + zmtp.frame(message),
                    "PLAIN": zmtp.greeting(b"PLAIN") +
                             zmtp.command(b"HELLO", b"\5admin\5admin") + ready +
                             zmtp.frame(message),
                    "NULL 3.1": zmtp.greeting(b"NULL", (3, 1)) + ready + zmtp.frame(message),
                    "ZMTP 2.0": zmtp.SIGNATURE + b"\1\5" + zmtp.frame(b"") + zmtp.frame(message),
                    "ZMTP 1.0": b"\1\0" + bytes([len(message) + 1, 0]) + message}.items():
                for side in SIDES:
                    with self.subTest(name, side=side):
                        stranger = self.plain(side)
                        stranger.send(words)
                        answer = stranger.rest()
                        self.assertLessEqual(len(answer), 64, answer)
        self.assertEqual(self.admin.stats()["clients"], 1)

    def test_an_oversized_command_is_not_buffered(self):
        """The connection ends at the frame's header, so the rest cannot be sent."""
        size = MAX_PAYLOAD + (320 << 10) + 1
        for side in SIDES:
            stranger = self.plain(side)
            stranger.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 256 << 10)
            unfinished = zmtp.frame(bytes(size), zmtp.COMMAND)[:-1]
            self.assertFalse(stranger.send(zmtp.greeting(b"CURVE") + unfinished), side)

    def test_unknown_key(self):
        """Refused on each socket, and the log says from where, and which key."""
        stranger = self.keys.make("stranger")
        with self.no_effect(*[f"connection refused unknown {side}" for side in SIDES]):
            for side in SIDES:
                tried = self.curve(side, stranger, early=hello(wire.ROLE_CLIENT))
                self.assertFalse(tried.accepted)
                self.assertIsNone(tried.frame())
        for line in self.keys.said("refused"):
            self.assertEqual((line["address"], line["public_key"]), ("127.0.0.1", stranger.public))

    def test_sockets_of_other_roles(self):
        """A key opens the sockets of its role, and the feed only if it is for all queues."""
        opens = {"ann": ["frontend"], "worker": ["backend"], "viewer": ["frontend", "feed"],
                 "part": ["frontend"]}
        refused = [f"connection refused {name} {side}" for name, sides in opens.items()
                   for side in SIDES if side not in sides]
        with self.no_effect(*refused):
            for name, sides in opens.items():
                for side in SIDES:
                    kind = b"SUB" if side == "feed" else b"DEALER"
                    peer = self.curve(side, getattr(self, name), Socket_Type=kind)
                    self.assertEqual(peer.accepted, side in sides, (name, side))

    def test_what_peers_say_of_themselves(self):
        """User-Id and the like in the handshake's metadata: the key counts, and nothing else."""
        self.admin.submit("work", queue="mail")
        pause = wire.encode("PAUSE", 7, queue="mail", paused=1)
        claims = ({"User_Id": self.keys.admin.public.encode()}, {"User_Id": b""},
                  {"user_id": self.keys.admin.public.encode(), "X_role": b"admin"},
                  {"Peer_Address": b"10.0.0.1", "X_User_Id": b"admin"})
        with self.no_effect(*["refused ann frontend denied"] * len(claims)):
            for number, properties in enumerate(claims):
                liar = self.curve("frontend", self.ann, **properties)
                liar.send(liar.message(hello(wire.ROLE_CLIENT, bytes([number] * 16))))
                self.assertEqual(wire.Message(liar.receive()).symbol, "WELCOME")
                liar.send(liar.message(pause))
                self.assertEqual(wire.Message(liar.receive()).code, "denied")

    def test_recorded_bytes(self):
        """What a connection sent, sent once more: the handshake fails, and nothing happens."""
        client = self.curve("frontend", self.ann)
        client.send(client.message(hello(wire.ROLE_CLIENT)))
        self.assertEqual(wire.Message(client.receive()).symbol, "WELCOME")
        submit = wire.encode("SUBMIT", number=1, queue="default", kind="work", count=1,
                             arg_lengths=[1], args=b"\xc0")
        client.send(client.message(submit))
        self.assertEqual(wire.Message(client.receive()).symbol, "SUBMIT_ACK")
        with self.no_effect():
            thief = self.plain("frontend")
            thief.send(client.sent)
            self.assertNotIn(b"READY", thief.rest())
        self.assertEqual(len(self.admin.all_jobs()), 1)

    def test_chosen_routing_ids(self):
        """Identities that peers choose, also such as ZeroMQ makes itself, take nobody's place: what
        is for one, no other gets."""
        worker = self.cluster.raw_worker(key=self.worker, credit=1)
        for identity in (b"worker", b"i" * 255, b"\0abcd", b"\0" * 5, b"\0", b"\0" * 200):
            with self.subTest(identity), self.no_effect():
                same = [self.curve("backend", self.worker, Identity=identity) for _ in range(3)]
                for number, peer in enumerate(same):
                    peer.send(peer.message(wire.encode("CREDIT", number, fields={9: 0})))
                worker.send("HEARTBEAT")
                worker.expect("HEARTBEAT")
                answered, _, _ = select.select([peer.socket for peer in same], [], [], 0.1)
                for number, peer in enumerate(same):
                    if peer.socket in answered:
                        self.assertEqual(wire.Message(peer.receive()).request, number)
                    peer.close()
                self.assertLessEqual(len(answered), 1)
        [job] = self.admin.submit("work")
        self.assertEqual(worker.jobs(1), {job: 1})

    def test_the_routing_id_of_a_peer_that_has_gone(self):
        """Whoever claims it next is not taken for that peer, which had other rights."""
        [job] = self.admin.submit("work")
        admin = self.curve("frontend", self.keys.admin, Identity=b"\0abcd")
        admin.send(admin.message(hello(wire.ROLE_CLIENT)))
        self.assertEqual(wire.Message(admin.receive()).symbol, "WELCOME")
        admin.close()
        get = wire.encode("GET", 7, ids=[job])

        def answer():
            thief = self.curve("frontend", self.less, Identity=b"\0abcd")
            thief.socket.settimeout(0.2)
            thief.send(thief.message(get))
            try:
                return wire.Message(thief.receive())
            except TimeoutError:
                return None  # the other connection is not over yet
        with self.no_effect():
            self.assertEqual(wait_for(answer, "an answer").symbol, "UNKNOWN")

    def test_routing_ids_are_not_foretold(self):
        """ZeroMQ makes them from rand(), and aborts when a new connection's is taken."""
        libc = ctypes.CDLL(None)
        libc.srand(1)
        for side, key in (("frontend", self.ann), ("backend", self.worker)):
            for _ in range(3):
                first = libc.rand() | libc.rand() << 31
                for n in range(4, 7):
                    self.curve(side, key, Identity=struct.pack(">BI", 0, (first + n) % 2**32))
        for _ in range(10):
            self.cluster.client()
            self.cluster.raw_worker(key=self.worker)
        self.assertTrue(self.cluster.broker.alive())


class Hammer:
    """Strangers that connect, and say HELLO, as long as it goes on; `answers` is what they got."""

    def __init__(self, endpoints, key):
        self.endpoints, self.key = endpoints, key
        self.answers, self.tries, self.ends = [], 0, False
        self.threads = [threading.Thread(target=target, args=(side, role), daemon=True)
                        for side, role in (("frontend", wire.ROLE_CLIENT),
                                           ("backend", wire.ROLE_WORKER))
                        for target in (self._with_key, self._without)]
        for thread in self.threads:
            thread.start()

    def _with_key(self, side, role):
        while not self.ends:
            with zmq.Context.instance().socket(zmq.DEALER) as socket:
                socket.setsockopt(zmq.LINGER, 0)
                self.key.dress(socket)
                socket.connect(self.endpoints[side])
                # Once the broker has refused the key there is nobody to send to.
                with contextlib.suppress(zmq.Again):
                    socket.send(hello(role), zmq.DONTWAIT)
                self.tries += 1
                if socket.poll(20):
                    self.answers.append(socket.recv())

    def _without(self, side, role):
        ready = zmtp.command(b"READY", zmtp.metadata(Socket_Type=b"DEALER"))
        while not self.ends:
            try:
                plain = zmtp.Plain(self.endpoints[side], 1)
                plain.send(zmtp.greeting(b"NULL") + ready + zmtp.frame(hello(role)))
                self.tries += 1
                answer = plain.rest()[64:]
                plain.close()
            except OSError:
                time.sleep(0.001)  # nobody listens
                continue
            if answer:
                self.answers.append(answer)

    def stop(self):
        self.ends = True
        for thread in self.threads:
            thread.join()


class Moments(Case):
    """Start and stop: there is no moment in which a socket listens and nobody checks."""

    people = {"ann": "client", "viewer": "monitor"}

    def test_while_it_starts_and_stops(self):
        hammer = Hammer(self.cluster.endpoints, self.keys.make("stranger"))
        self.addCleanup(hammer.stop)
        submitted = 0
        for _ in range(6):
            client = self.cluster.client(key=self.ann)
            for _ in range(20):  # there is something to be done when it is told to stop
                client.send_raw(client.submit_message("work", [{}] * 100))
            submitted += len(client.expect("SUBMIT_ACK").job_ids())
            tries = hammer.tries
            wait_for(lambda tries=tries: hammer.tries > tries + 20, "they hammer")
            self.assertEqual(self.cluster.broker.stop(), 0)
            self.cluster.start_broker()
        hammer.stop()
        self.assertEqual(hammer.answers, [])
        admin = self.cluster.client()
        self.assertGreaterEqual(sum(one["ready"] for one in admin.ask("QUEUES")[0]), submitted)
        self.assertEqual(admin.ask("WORKERS")[0], [])

    def hold_all_descriptors(self):
        """Strangers do, of a broker that has few; the client `ann` was there before."""
        self.cluster.broker.stop()
        command = ["prlimit", "--nofile=100:100", *self.cluster.broker_command()]
        self.cluster.broker = self.cluster.start("limited", command)
        self.cluster.broker.wait_ready(READY)
        ann = self.cluster.client(key=self.ann)
        strangers = [self.opened(zmtp.Plain(self.cluster.endpoints["frontend"]))
                     for _ in range(120)]
        wait_for(lambda: self.keys.said("descriptors are running out"), "the log says so")
        return ann, strangers

    def test_when_strangers_hold_all_descriptors(self):
        """Who is in goes on; others wait until there are some again."""
        ann, strangers = self.hold_all_descriptors()
        self.assertEqual(len(ann.submit("work")), 1)
        for stranger in strangers:
            stranger.close()
        self.assertEqual(len(self.cluster.client(key=self.ann).submit("work")), 1)
        self.assertEqual(len(self.keys.said("descriptors")), 2)

    def test_a_key_is_taken_out_meanwhile(self):
        """The keys file can be read all the same, and the feed opens again when it can."""
        ann, strangers = self.hold_all_descriptors()
        self.keys.lines.remove(self.viewer.line)
        self.assertEqual(self.keys.change(self.ann)["changed_or_gone"], 2)
        self.assertEqual(ann.submit("work").reason, "denied")
        for stranger in strangers:
            stranger.close()
        feed = Subscriber(self.cluster.endpoints["feed"], self.keys.admin)
        self.addCleanup(feed.close)
        self.cluster.client().submit("after")
        self.assertIn("after", [event.get("kind") for event in feed.events()])


if __name__ == "__main__":
    main()
