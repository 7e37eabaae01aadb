"""The load of steps.py: waiting_jobs.py sleeping|delayed JOBS PAYLOAD gives the broker at
MUSTER_BROKER and MUSTER_BACKEND jobs that wait for a day. It is their worker, too."""
import os
import pathlib
import struct
import sys

import msgpack
import zmq

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from lib import wire  # noqa: E402

KIND = "waits"
MESSAGE_JOBS = 500
DAY_MS = 86_400_000
SLEEP = 1  # a type of steps
PATIENCE_S = 60
ID = struct.Struct(">Q")  # as msgpack writes it


def open_sleep_steps(client: wire.Client, runs: dict[int, int]) -> None:
    """Sends all requests before it reads an answer, so that they share commits. To encode and
    decode each of them would take most of the time."""
    first = next(iter(runs))
    before, after = wire.encode("STEP", 1, id=first, run=1, name="cool-off", type=SLEEP,
                                timeout_ms=DAY_MS).split(ID.pack(first))
    for job in runs:
        client.socket.send(before + ID.pack(job) + after)
    left = len(runs)
    while left:
        frame = client.socket.recv()
        if b"left_ms" in frame:  # a key of a step
            left -= 1
        else:
            assert wire.Message(frame).symbol == "HEARTBEAT", wire.Message(frame)


def main() -> None:
    sleeping, jobs, payload = sys.argv[1] == "sleeping", int(sys.argv[2]), int(sys.argv[3])
    args, snooze = msgpack.packb("x" * (payload - 2)), wire.nested("DETAIL", delay_ms=DAY_MS)
    client = wire.Client(os.environ["MUSTER_BROKER"]).hello()
    client.socket.setsockopt(zmq.RCVTIMEO, PATIENCE_S * 1000)
    worker = wire.Worker(os.environ["MUSTER_BACKEND"]).hello(kinds=[KIND], slots=MESSAGE_JOBS)
    for number, done in enumerate(range(0, jobs, MESSAGE_JOBS), 1):
        count = min(MESSAGE_JOBS, jobs - done)
        ids = client.submit(KIND, [args] * count, PATIENCE_S, delay_ms=0 if sleeping else DAY_MS)
        if sleeping:
            worker.credit(MESSAGE_JOBS)
            runs = worker.jobs(count, PATIENCE_S)
            open_sleep_steps(client, runs)
            worker.results(number, runs, wire.SNOOZED, detail_lengths=[len(snooze)] * count,
                           details=snooze * count)
            worker.expect("RESULTS_ACK", timeout=PATIENCE_S)
    [queue], last = client.ask("QUEUES")[0], client.jobs(ids[-1:])[ids[-1]]
    assert queue["scheduled"] == jobs and (last["waits"]["reason"] == "sleep") == sleeping, last
    for peer in client, worker:
        peer.send("GOODBYE")
        peer.socket.close(linger=1000)
    zmq.Context.instance().term()


if __name__ == "__main__":
    main()
