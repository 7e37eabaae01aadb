"""Tests commands that wait for jobs, with a broker that needs longer for each answer than they
pause between two polls. Each test runs its commands at the same time, so that it waits only
once."""
import collections
import json
import threading
import time

import zmq
from lib import wire
from lib.cluster import ADDRESS, Case
from lib.main import main
from lib.programs import wait_for

DELAY_S = 2.5
REFUSED, TIMEOUT = 5, 6


class DelayingProxy(threading.Thread):
    """Stands between one client and its broker, and delays only REPLY. The connection thus stays
    alive, as it does while the broker's store is busy. `refusal` replaces each reply's content."""

    def __init__(self, broker, refusal=None):
        super().__init__(daemon=True)
        self.refusal = refusal
        self.stopping = False
        self.client, self.broker = (zmq.Context.instance().socket(zmq.DEALER) for _ in range(2))
        self.client.bind(f"tcp://{ADDRESS}:*")
        self.endpoint = self.client.last_endpoint.decode()
        self.broker.connect(broker)
        self.delayed = collections.deque()

    def run(self):
        while not self.stopping:
            readable = zmq.select([self.client, self.broker], [], [], 0.05)[0]
            if self.client in readable:
                self.broker.send(self.client.recv())
            if self.broker in readable:
                self.take_from_broker(self.broker.recv())
            while self.delayed and self.delayed[0][0] <= time.monotonic():
                self.send_to_client(self.delayed.popleft()[1])
        self.client.close(linger=0)
        self.broker.close(linger=0)

    def take_from_broker(self, frame):
        message = wire.Message(frame)
        if message.symbol != "REPLY":
            self.send_to_client(frame)
            return
        if self.refusal:
            frame = wire.encode("REPLY", message.request, code=self.refusal)
        self.delayed.append((time.monotonic() + DELAY_S, frame))

    def send_to_client(self, frame):
        if self.client.poll(0, zmq.POLLOUT):  # The command may have exited.
            self.client.send(frame)

    def stop(self):
        self.stopping = True
        self.join()


class SlowAnswers(Case):
    def start(self, name, *words, refusal=None):
        proxy = DelayingProxy(self.cluster.endpoints["frontend"], refusal)
        proxy.start()
        self.addCleanup(proxy.stop)
        return self.cluster.start_muster(name, "--broker", proxy.endpoint, *words)

    def test_late_answers_end_the_wait(self):
        self.cluster.start_worker(kinds={"mail": "true"})
        job = self.submit("mail", "--idempotency-key=once")
        self.wait_state(job, "completed")
        waiting = [self.start("plain", "wait", job),
                   self.start("json", "--json", "wait", job),
                   self.start("limited", "--json", "--timeout=60s", "wait", job),
                   self.start("duplicate", "--json", "submit", "mail", "--idempotency-key=once",
                              "--wait")]
        refused = self.start("refused", "--json", "wait", job, refusal="too_big")
        overdue = self.start("overdue", "--json", "--timeout=5s", "wait", self.submit("other"))
        for command in waiting:
            with self.subTest(command.name):
                self.assertEqual(command.wait(), 0, command.log())
                self.assertIn(job, command.out())
        self.assertEqual(refused.wait(), REFUSED)
        self.assertEqual(json.loads(refused.log())["code"], "too_big")
        self.assertEqual(overdue.wait(), TIMEOUT)

    def test_progress_is_reported(self):
        self.cluster.start_worker(kinds={
            "scan": 'echo "progress 1/2" >&3; exec sh "$HANDLERS/gate.sh" gate'})
        command = self.start("wait", "--json", "wait", self.submit("scan"))
        wait_for(lambda: '"progress"' in command.log(), command.log)
        self.cluster.open_gate()
        self.assertEqual(command.wait(), 0, command.log())


if __name__ == "__main__":
    main()
