"""Cuts the power at a moment of a recording, and judges what a real broker makes of the files."""
import contextlib
import pathlib
import random
from collections.abc import Iterator

import disk
from broker import DATA, Host, Refused, read_state
from lib import wire
from lib.programs import PATIENCE
from promises import Broken, Promise, State
from session import Past


class Cut:
    """One power cut in a recording. The same past, seed and number give the same files."""

    def __init__(self, past: Past, seed: int, number: int) -> None:
        self.past, self.number = past, number
        self.moment = past.cut_moments[(seed + number) % len(past.cut_moments)]
        rng = random.Random(f"{seed} {number}")
        self.left = disk.simulate_cut(past.recording.root, self.moment, rng)
        self.verify_first = rng.random() < 0.5

    def image(self) -> disk.Image:
        return {path: file for path, (_, file) in self.left.items()}

    def digest(self) -> int:
        """Returns a hash that tells cuts apart. It ignores files that are never synced, such as
        locks."""
        return hash(tuple((path, file and file.digest()) for path, (node, file) in self.left.items()
                          if node.synced or node.is_directory))

    def promise_count(self) -> int:
        """Counts the promises made before the cut. The same files can be right at one moment, and
        lack something that was promised by a later one."""
        return sum(moment < self.moment for moment in self.past.promises.ack_moments())


class Judge(Host):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.good_backups: set[tuple[int, bool]] = set()

    def check_promises_kept(self, cut: Cut) -> None:
        """Raises Broken unless the files that the cut has left keep all promises."""
        self.replace_disk_with_image(cut.image())
        self.clock.set(cut.past.ended_at)
        restore = cut.past.promises.restore
        if restore and restore.acknowledged >= cut.moment:
            self.check_unfinished_restore(cut)
        else:
            self.start_and_check_data(cut)
        for path, promise in cut.past.promises.backups.items():
            files = hash(tuple((name, file and file.digest()) for name, file in cut.image().items()
                               if name.startswith(path)))
            key = files, promise.acknowledged < cut.moment
            if key not in self.good_backups:
                self.check_backup_restores(cut, path, promise)
                self.good_backups.add(key)

    @contextlib.contextmanager
    def serving_client(self, data: str = DATA) -> Iterator[wire.Client]:
        with self.serving(data=data):
            yield self.connect(wire.Client)

    def start_and_check_data(self, cut: Cut) -> None:
        """Once a broker has served, --verify must pass both before and after the next start."""
        promises = cut.past.promises
        epoch = promises.epoch_before(cut.moment)
        verify_first = cut.verify_first and epoch > 0
        if verify_first:
            self.run_musterd("--verify")
        with self.serving_client() as client:
            state = read_state(client)
            promises.check_state_allowed(state, cut.moment, cut.moment)
            if client.welcome.epoch <= epoch:
                raise Broken(f"epoch {client.welcome.epoch} follows epoch {epoch}")
            check_new_id_is_higher(client, state)
        if not verify_first:
            self.run_musterd("--verify")

    def check_unfinished_restore(self, cut: Cut) -> None:
        """Checks that a restore which the cut interrupted is refused, has left nothing, or is
        complete."""
        try:
            with self.serving_client() as client:
                state = read_state(client)
        except Refused as refusal:
            if "unfinished restore" not in str(refusal):
                raise
            return
        if state:
            cut.past.promises.check_state_allowed(state, cut.moment, cut.moment)
        self.run_musterd("--verify")

    def check_backup_restores(self, cut: Cut, path: str, promise: Promise) -> None:
        """Restoring a backup may be refused only if the backup was not yet reported as done. If it
        is accepted, it must be complete."""
        try:
            self.run_musterd(f"--restore={self.disk / path}", data=f"{path}.restored")
        except Refused:
            if promise.acknowledged < cut.moment:
                raise
            return
        with self.serving_client(f"{path}.restored") as client:
            state = read_state(client)
        cut.past.promises.check_state_allowed(state, promise.asked,
                                              min(promise.acknowledged, cut.moment))


def check_new_id_is_higher(client: wire.Client, state: State) -> None:
    """Checks that the store can still be written, and that no job ID is issued again."""
    ids = client.submit("new", timeout=PATIENCE)
    if not isinstance(ids, list):
        raise Broken(f"a new job is answered with {ids}")
    highest = max((value for (what, _), value in state.items() if what == "ID of job"), default="")
    if wire.id_text(ids[0]) <= highest:
        raise Broken(f"a new job gets the ID {wire.id_text(ids[0])}, although there is {highest}")
