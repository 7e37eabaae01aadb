"""A host whose brokers are recorded, from one power cut to the next."""
import contextlib
import dataclasses
import fcntl
import functools
import pathlib
import random
import subprocess
from collections.abc import Iterator
from typing import Any

import disk
from broker import Host
from lib import wire
from lib.programs import PATIENCE
from promises import Broken, Promise, Promises, State
from recording import Kind, Recording, parse_records


@dataclasses.dataclass
class Past:
    """All that is needed to cut the power at any moment from `begin` on."""
    recording: Recording
    promises: Promises
    begin: int
    ended_at: float  # by the brokers' clock

    @functools.cached_property
    def cut_moments(self) -> list[int]:
        """Returns the moments worth cutting at, shuffled. The most can be lost just before a sync
        ends, and the most is promised just after an acknowledgement. Other moments add no cases."""
        moments = {self.recording.end, *(sync.moment for sync in self.recording.syncs),
                   *(moment + 1 for moment in self.promises.ack_moments())}
        shuffled = sorted(moment for moment in moments if moment >= self.begin)
        random.Random(0).shuffle(shuffled)
        return shuffled


class Session(Host):
    def __init__(self, folder: pathlib.Path, rng: random.Random) -> None:
        super().__init__(folder)
        self.rng = rng
        self.log = folder / "recording"
        self.environment["LD_PRELOAD"] += ":librecord_files.so"
        self.environment["RECORD_FILE"] = str(self.log)
        self.begin_recording({"": None, "backups": None}, Promises())

    def begin_recording(self, image: disk.Image, promises: Promises) -> None:
        """Begins a new recording with these files."""
        self.replace_disk_with_image(image)
        self.log.write_bytes(b"")
        self.recording, self.promises, self.begin = Recording(self.disk), promises, 0

    def restart_recording(self) -> None:
        """Begins a new recording with the files as they are."""
        self.begin_recording(disk.read_image(self.disk),
                             self.promises.still_valid_after_cut(self.current_moment()))

    def current_moment(self) -> int:
        return self.log.stat().st_size

    def allow_cuts_from_now(self) -> None:
        """Allows cuts only from now on. The earlier work merely prepares the files."""
        self.begin = self.current_moment()

    def finish_recording(self) -> Past:
        self.recording.load_records(self.log.read_bytes())
        if paths := self.recording.differing_paths(self.disk):
            raise Broken(f"the recording does not explain {', '.join(paths)}: add the call that "
                         "has changed it to tests/power/record_files.c")
        return Past(self.recording, self.promises, self.begin, self.clock.now())

    @contextlib.contextmanager
    def serving(self, *flags: str, **more: Any) -> Iterator["subprocess.Popen[bytes]"]:
        """Like Host.serving(), but stops the broker cleanly afterwards."""
        with super().serving(*flags, **more) as process:
            yield process
            while self.peers:
                self.peers.pop().close()
            process.terminate()
            if status := process.wait(PATIENCE):
                raise self.make_exit_error("the broker's stop", status)

    def kill(self) -> None:
        """Kills the broker, but not between a change and its record."""
        with open(self.log, "rb") as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            self.process.kill()
            self.process.wait()

    def connect(self, role: type, **hello: Any) -> Any:
        promise = Promise(self.current_moment())
        peer = super().connect(role, **hello)
        self.promises.epochs.append((self.find_answer_moment(promise, "WELCOME"),
                                     peer.welcome.epoch))
        return peer

    def add_promise(self, values: State) -> Promise:
        """Notes a request that will set these values. Call it before sending the request."""
        self.promises.changes.append(Promise(self.current_moment(), values))
        return self.promises.changes[-1]

    def await_ack(self, promise: Promise, peer: wire.Peer, symbol: str) -> wire.Message:
        """Waits for the answer that makes the promise."""
        answer = peer.expect(symbol, timeout=PATIENCE)
        promise.acknowledged = self.find_answer_moment(promise, symbol, request=answer.request,
                                                       **answer.fields)
        return answer

    def find_answer_moment(self, promise: Promise, symbol: str, **fields: Any) -> int:
        """The moment at which the broker sent the answer that has just been received."""
        for moment, kind, *_, frame in parse_records(self.log.read_bytes()):
            if kind == Kind.SENT and moment >= promise.asked:
                message = wire.Message(frame)
                if message.symbol == symbol and all(getattr(message, name) == value
                                                    for name, value in fields.items()):
                    return moment
        raise Broken(f"the recording lacks a {symbol} that was received")
