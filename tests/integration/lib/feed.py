"""What subscribers can tell from the feed."""
import itertools
import json

import msgpack
import zmq

from lib import wire

STATES = ("waiting", "running", "parked", "completed", "cancelled", "failed", "lost")


class View:
    """The counts of each queue according to `muster --json monitor`: its last snapshot and the
    events after it. Scheduled and ready jobs are counted together, because there is no event
    when a job becomes due."""

    CHANGES = {"submitted": {"waiting": 1}, "started": {"waiting": -1, "running": 1},
               "completed": {"running": -1, "completed": 1},
               "failed": {"running": -1, "waiting": 1, "failed": 1},
               "lost": {"running": -1, "waiting": 1, "lost": 1},
               "parked": {"waiting": -1, "parked": 1},
               "cancelled": {"waiting": -1, "cancelled": 1}}

    def __init__(self, text):
        self.queues, self.running, self.kinds, self.gaps = {}, set(), [], []
        self.snapshots = self.events = 0
        for line in text.split("\n")[:-1]:  # the last line may be incomplete
            self.take(json.loads(line))

    def take(self, line):
        kind = next(iter(line))
        self.kinds.append(kind)
        if kind == "snapshot":
            self.snapshots += 1
            self.queues = self.of_queues(line["snapshot"]["queues"])
            self.running = {job for worker in line["snapshot"]["workers"]
                            for job in worker["jobs"]}
        elif kind == "gap":
            self.gaps.append(line["gap"])
        elif line["topic"].startswith("job."):
            self.apply(line)

    def apply(self, line):
        what, queue = line["topic"].split(".", 2)[1:]
        count = line.get("count", 1)
        self.events += count
        counts = self.queues.setdefault(queue, dict.fromkeys(STATES, 0))
        for state, change in self.CHANGES[what].items():
            counts[state] += change * count
        if what == "started":
            self.running.add(line.get("id"))
        elif what not in ("submitted", "parked"):
            self.running.discard(line.get("id"))

    @staticmethod
    def of_queues(rows):
        """The same counts from QUEUES or a snapshot."""
        return {row["queue"]: {**{state: row[state] for state in STATES[1:]},
                               "waiting": row["ready"] + row["scheduled"]} for row in rows}

    def counts(self):
        return self.queues


class Subscriber:
    """Collects the events about jobs, queues, workers and schedules."""

    TOPICS = ("job.", "queue.", "worker.", "schedule.")

    def __init__(self, endpoint, key=None):
        self.socket = zmq.Context.instance().socket(zmq.SUB)
        self.socket.setsockopt(zmq.LINGER, 0)
        if key:
            key.dress(self.socket)
        self.syncs = map("sync.{}".format, itertools.count(1))
        for topic in self.TOPICS:
            self.socket.subscribe(topic)
        self.socket.connect(endpoint)
        self.events()

    def events(self):
        """The events since the last call. It sends a question and reads up to its answer."""
        found, sync = [], next(self.syncs)
        self.socket.subscribe(sync)
        while self.socket.poll(30000):
            topic, frame = self.socket.recv().split(b"\0", 1)
            if topic.decode() == sync:
                self.socket.unsubscribe(sync)
                return found
            found += msgpack.unpackb(wire.Message(frame).items)
        raise AssertionError("the feed does not answer")

    def close(self):
        self.socket.close()
