"""A client that keeps submitting jobs while brokers are killed."""
import random
import threading
import time

from lib import wire

KINDS = {"short": 'exec sh "$HANDLERS/work.sh"', "long": 'exec sh "$HANDLERS/work.sh" 0.3',
         "flaky": 'exec sh "$HANDLERS/exit.sh" 3 3', "bad": 'exec sh "$HANDLERS/exit.sh" 65',
         "later": 'exec sh "$HANDLERS/later.sh"'}


class Submitter(threading.Thread):
    """A client that submits small batches, over every restart of the broker."""

    def __init__(self, cluster, seed):
        super().__init__()
        self.cluster, self.random = cluster, random.Random(seed)
        self.acknowledged, self.sent = [], 0
        self.stop = threading.Event()

    def run(self):
        peer = None
        number = 0
        message = None  # not acknowledged yet: sent again under the same number
        while not self.stop.is_set() or message:
            try:
                if peer is None:
                    peer = wire.Client(self.cluster.endpoints["frontend"])
                    peer.session = getattr(self, "session", peer.session)
                    self.session = peer.session
                    peer.number = int(time.monotonic() * 1e6)
                    peer.hello()
                if message is None:
                    number += 1
                    kind = self.random.choice(list(KINDS))
                    message = peer.submit_message(
                        kind, [{}] * self.random.randint(1, 4), number=number,
                        confirmed=number - 1, queue="load",
                        backoff_kind=2, backoff_base_ms=100, max_attempts=20)
                peer.send_raw(message)
                answer = peer.expect("SUBMIT_ACK", "UNKNOWN", timeout=2)
                if answer.symbol == "UNKNOWN" or answer.number != number:
                    raise AssertionError(answer)
                self.acknowledged += answer.job_ids()
                message = None
                self.stop.wait(0.15)
            except (AssertionError, OSError, wire.zmq.ZMQError):
                if peer:
                    peer.close()
                peer = None
        peer.close()
