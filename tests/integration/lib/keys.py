"""Keys as users have them, made by `muster keygen` and listed in the broker's keys file; and checks
that someone without permission changes nothing."""
import atexit
import contextlib
import functools
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from lib import wire
from lib.cluster import Case
from lib.feed import Subscriber
from lib.programs import bin_folder, json_lines, wait_for

COUNTERS = ("queue", "paused", "ready", "running", "scheduled", "parked", "completed", "failed",
            "lost", "cancelled", "expired")
LINE = re.compile(r"RECEIVED\((\w+), (\w+), \w+, \w+, " + 4 * "([01]), " + r"(\w+), (\w+)\)")


def received():
    """The broker's table of messages: {(side, message): {role: allowed}, whole, audited}."""
    text = (wire.SOURCE / "broker/run/in/received.def").read_text()
    return {(side, message): (dict(zip(("worker", "client", "monitor", "admin"),
                                       (flag == "1" for flag in flags))),
                              whole == "WHOLE", audited == "AUDITED")
            for side, message, *flags, whole, audited in LINE.findall(text)}


class Key:
    """A secret key file, and its line for the keys file."""

    def __init__(self, path, line, server=None):
        self.path, self.line, self.server = path, line, server
        [words] = [text.split() for text in path.read_text().splitlines() if text[0] != "#"]
        self.name, self.public, self.secret = words

    def dress(self, socket):
        """Call this before the socket connects."""
        socket.curve_publickey = bytes.fromhex(self.public)
        socket.curve_secretkey = bytes.fromhex(self.secret)
        socket.curve_serverkey = bytes.fromhex(self.server)

    def environment(self):
        """The environment for muster's programs."""
        return {"MUSTER_KEY": str(self.path), "MUSTER_SERVER_KEY": self.server}


@functools.cache
def pairs_folder():
    """Key pairs are shared by all tests of a file."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-keys-"))
    atexit.register(shutil.rmtree, folder)
    return folder


class Keys:
    """The broker's key, an administrator's key, and the keys file. All tests of a file share the
    key pairs; the permissions are only in the keys file."""

    made = {}

    def __init__(self, cluster):
        self.cluster = cluster
        self.file = cluster.folder / "keys"
        self.lines = []
        self.broker = self.make("broker", "broker")
        cluster.settings.update({"key": self.broker.path, "keys": self.file, "log-format": "json"})
        self.admin = self.add("admin", "admin")

    def make(self, name, role="client", queues=None):
        """A key that the broker does not know."""
        asked = (name, role, queues)
        if asked not in self.made:
            path = pairs_folder() / f"{len(self.made)}.key"
            command = [bin_folder() / "muster", "keygen", name, "--role", role, "--out", path]
            done = subprocess.run([*command, *(["--queue", queues] if queues else [])],
                                  capture_output=True, text=True, check=True)
            self.made[asked] = path, done.stdout.strip()
        path, line = self.made[asked]
        return Key(path, line, self.broker.line if role != "broker" else None)

    def add(self, name, role="client", queues=None):
        """A key that the broker accepts from its start or the next reload() on."""
        key = self.make(name, role, queues)
        self.lines.append(key.line)
        self.write()
        return key

    def write(self, text=None):
        self.file.write_text("".join(f"{line}\n" for line in self.lines) if text is None else text)

    def reload(self):
        """Waits until the broker has reloaded the file, and returns what it logged."""
        before = len(self.said("keys file"))
        self.cluster.broker.signal(signal.SIGHUP)
        return wait_for(lambda: self.said("keys file")[before:], "the keys file is read")[0]

    def change(self, key, line=None):
        """Removes the key, or replaces its line."""
        self.lines.remove(key.line)
        if line:
            self.lines.append(line)
        self.write()
        return self.reload()

    def said(self, words):
        """Lines of the broker's log whose message contains these words."""
        return [line for line in json_lines(self.cluster.broker.log()) if words in line["message"]]

    def audit(self):
        """The audit log: what happened, the key's name, the socket or the order, and the error
        code."""
        return [" ".join([line["message"].removeprefix("audit: "), line["key"],
                          *(line[field] for field in ("socket", "order", "reason")
                            if line.get(field))])
                for line in self.said("audit: ")]


class KeyCase(Case):
    """A broker that requires keys, and an administrator who checks for changes. `people`: {name:
    role} or {name: (role, queue patterns)}."""

    broker_first = False
    people = {}

    def setUp(self):
        super().setUp()
        self.keys = Keys(self.cluster)
        for name, rights in self.people.items():
            setattr(self, name, self.keys.add(name, *([rights] if isinstance(rights, str)
                                                      else rights)))
        self.cluster.key = self.keys.admin
        self.cluster.start_broker()
        self.admin = self.cluster.client()
        self.feed = Subscriber(self.cluster.endpoints["feed"], self.keys.admin)
        self.cluster.peers.append(self.feed)

    def state(self):
        """Everything that an administrator can see of jobs, queues and schedules."""
        jobs = {job["id"]: job for job in self.admin.all_jobs()}
        queues = [{name: queue[name] for name in COUNTERS}
                  for queue in self.admin.ask("QUEUES")[0]]
        return (jobs, queues, self.admin.ask("SCHEDULES")[0]["schedules"],
                self.admin.ask("DEFAULTS")[0])

    @contextlib.contextmanager
    def no_effect(self, *audit):
        """Checks that what happens inside has no effect, causes no events, and adds exactly these
        lines to the audit log."""
        before, lines = self.state(), len(self.keys.audit())
        self.feed.events()
        yield
        self.assertEqual(self.state(), before)
        self.assertEqual(self.feed.events(), [])
        self.assertEqual(self.keys.audit()[lines:], list(audit))

    def assertDenied(self, peer, symbol, **fields):
        """Checks that the broker refuses the message for lack of permission, and tells the sender.
        """
        peer.send(symbol, 77, **fields)
        answer = peer.expect("ERROR", "BUSY", "REPLY")
        code = answer.reason if answer.symbol == "BUSY" else answer.code
        self.assertEqual((code, answer.retry_ms), ("denied", None), answer)
        return answer.text
