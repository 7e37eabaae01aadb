"""What each role may say. The table is the broker's own (broker/run/in/received.def); every
message is tried in every role on both sockets, and what is refused changes nothing."""
import json

from lib import wire
from lib.keys import KeyCase, received
from lib.main import main

ROLES = ("worker", "client", "monitor", "admin")
TABLE = received()
# Each half of the messages is sent with its own key, since the log takes only 20 refusals per
# second and key.
HALVES = (0, 1)
# Their examples name queues that the keys with patterns are not for.
NAME_QUEUES = {"SUBMIT", "PAUSE", "QUEUE_DELETE", "SCHEDULE_PUT", "LIMIT_SET", "GROUPS"}


def examples():
    """A message of each type, as the protocol's vectors have it: {symbol: fields}."""
    found = {}
    for line in (wire.SOURCE / "proto" / "vectors" / "valid.jsonl").read_text().splitlines():
        vector = json.loads(line)
        if len(vector["frames"]) == 1 and "passed over" not in vector["name"]:
            message = wire.Message(bytes.fromhex(vector["frames"][0]))
            found.setdefault(message.symbol, message.fields)
    return found


class Table(KeyCase):
    settings = {"heartbeat": "5s", "lease": "60s"}  # nobody falls silent
    people = {f"{some}{role}_{half}": (role, "some,some.*") if some else role
              for some in ("", "some_") for role in ROLES for half in HALVES}

    def setUp(self):
        super().setUp()
        self.examples = examples()
        self.assertEqual(set(self.examples), set(wire.BY_TYPE.values()))
        # What others could harm.
        self.admin.submit("email.send", [{}] * 3, queue="default")
        self.admin.submit("email.send", queue="mail")

    def peer(self, side, key):
        return (self.cluster.client(key=key) if side == "CLIENT"
                else self.cluster.raw_worker(key=key, queues=["some"]))

    def verdict(self, peer, symbol):
        """The code of the error that the broker answers at once, or None. A refusal comes before
        that of the next message, which nobody may send to a broker."""
        peer.send(symbol, 7, fields=self.examples[symbol])
        peer.send("UNKNOWN", 8)
        code = None
        while (answer := peer.expect("ERROR", "BUSY")).request != 8:
            code = answer.code or answer.reason
        return code

    def expected(self, side, symbol, role, whole):
        """What it should be."""
        if (side, symbol) not in TABLE:
            return "unknown_type"
        allowed, about_all, _ = TABLE[side, symbol]
        if not allowed[role] or (about_all and not whole):
            return "denied"
        names_queue = symbol in NAME_QUEUES or (side, symbol) == ("WORKER", "HELLO")
        return "denied" if names_queue and not whole else None

    def check(self, side, role, key, symbols):
        """First what is to be refused, with a look whether anything has changed; then the rest."""
        peer = self.peer(side, key)
        self.examples["HELLO"].update(
            session=peer.session, number=peer.number, queues=["mail"],
            role=wire.ROLE_CLIENT if side == "CLIENT" else wire.ROLE_WORKER)
        self.examples["BACKUP"]["directory"] = str(self.cluster.folder / "backup")
        expected = {symbol: self.expected(side, symbol, role, key.name.startswith(role))
                    for symbol in symbols}
        refused = {symbol: code for symbol, code in expected.items() if code}
        denied = list(refused.values()).count("denied")
        socket = "frontend" if side == "CLIENT" else "backend"
        with self.no_effect(*[f"refused {key.name} {socket} denied"] * denied):
            self.assertEqual({symbol: self.verdict(peer, symbol) for symbol in refused}, refused)
        taken = set(expected) - set(refused)
        self.assertEqual({symbol for symbol in taken if self.verdict(peer, symbol) == "denied"},
                         set())
        orders = [line for line in self.keys.audit() if line.startswith(f"order {key.name} ")]
        self.assertEqual(len(orders), sum(TABLE[side, symbol][2] for symbol in taken), orders)


def _add_tests():
    """One for each role, with and without queue patterns."""
    for role in ROLES:
        for name in (role, f"some_{role}"):
            def test(self, role=role, name=name):
                for half in HALVES:
                    self.check("WORKER" if role == "worker" else "CLIENT", role,
                               getattr(self, f"{name}_{half}"),
                               list(wire.BY_TYPE.values())[half::len(HALVES)])
            setattr(Table, f"test_{name}", test)


_add_tests()


class Sessions(KeyCase):
    """Whoever knows the id of another's session or run has nothing of it."""

    people = {"one": "worker", "two": "worker", "ann": "client", "bob": "client"}
    settings = {"heartbeat": "5s", "lease": "60s"}

    def test_a_run_of_another_worker(self):
        one = self.cluster.raw_worker(key=self.one, credit=1)
        two = self.cluster.raw_worker(key=self.two)
        [job] = self.admin.submit("work")
        one.jobs(1)
        with self.no_effect():
            for number, outcome in enumerate((wire.COMPLETED, wire.FAILED, wire.RELEASED), 1):
                two.results(number, {job: 1}, outcome=outcome)
                two.expect("RESULTS_ACK")
            two.hello(held=[(job, 1, 5)], results_next=4)
            self.assertEqual(two.expect("ABANDON").ids, [job])
        one.results(1, {job: 1})
        one.expect("RESULTS_ACK")
        self.assertEqual(self.admin.jobs([job])[job]["state"], "completed")

    def test_a_session_of_another_key(self):
        """It stays with the key that said its first HELLO."""
        [job] = self.admin.submit("work")
        for make, owner, thief, socket in (
                (self.cluster.raw_worker, self.one, self.two, "backend"),
                (self.cluster.client, self.ann, self.bob, "frontend")):
            mine = make(key=owner)
            other = make(key=thief, hello=False)
            with self.subTest(socket), self.no_effect(f"refused {thief.name} {socket} denied"):
                other.session = mine.session
                role = wire.ROLE_WORKER if socket == "backend" else wire.ROLE_CLIENT
                other.send("HELLO", magic="MUSTER", version_min=1, version_max=1, role=role,
                           session=mine.session, number=99, queues=["default"], kinds=["*"],
                           results_next=1)
                self.assertIn("another key", other.expect("ERROR").text)
                other.send("GOODBYE")
                mine.send("HEARTBEAT")
                mine.expect("HEARTBEAT")
        self.assertEqual(self.admin.jobs([job])[job]["state"], "ready")

    def test_names_of_workers(self):
        """They begin with their keys', whatever a worker calls itself."""
        for name, told in (("one", "two/one"), ("two", "two"), ("two-b", "two-b"),
                           ("twofold", "two/twofold"), ("n" * 128, "two/" + "n" * 124)):
            with self.subTest(name):
                worker = self.cluster.raw_worker(key=self.two, name=name)
                self.assertEqual([one["name"] for one in self.admin.ask("WORKERS")[0]], [told])
                worker.send("GOODBYE")
                worker.send("HEARTBEAT")
                worker.expect("UNKNOWN", beat=False)

    def test_sent_once_more(self):
        """On a new connection of the same key: a SUBMIT is answered as before, RESULTS change
        nothing."""
        ann = self.cluster.client(key=self.ann)
        submit = ann.submit_message("work", [{}, {}])
        ann.send_raw(submit)
        jobs = ann.expect("SUBMIT_ACK").job_ids()
        one = self.cluster.raw_worker(key=self.one, credit=1)
        [job] = one.jobs(1)
        one.results(1, {job: 1})
        one.expect("RESULTS_ACK")
        with self.no_effect():
            ann.connect()
            ann.hello()
            ann.send_raw(submit)
            self.assertEqual(ann.expect("SUBMIT_ACK").job_ids(), jobs)
            one.results(1, {job: 1}, outcome=wire.FAILED)
            one.expect("RESULTS_ACK")


if __name__ == "__main__":
    main()
