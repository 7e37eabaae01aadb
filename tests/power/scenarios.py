"""What the broker is doing when the power fails. To add a scenario, write a function that drives a
session, and give it a row in SCENARIOS."""
import contextlib
import functools
import pathlib
import shutil
from collections.abc import Callable

import disk
from broker import DATA, Killed
from lib.released import FIRST, SECOND, THIRD, released
from promises import Broken, Promise
from session import Session
from workload import TOP_LEVEL, Workload

BACKUP = "backups/first"
RELEASE_OF_FORMAT = {2: FIRST, 3: SECOND, 4: SECOND, 5: THIRD, 6: THIRD}


def work(session: Session, steps: int) -> None:
    with session.serving():
        Workload(session).steps(steps)


def recover(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.promise_shown_state()
        workload.steps(2)


def first_start(session: Session) -> None:
    work(session, 1)


def steady(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        session.cut_from_here()
        workload.steps(28)


def growth(session: Session) -> None:
    """The files grow. They do so in steps of 16 MiB, and this disk reserve leaves little of the
    first step."""
    def size() -> int:
        return sum(path.stat().st_size for path in (session.disk / DATA).iterdir())

    with session.serving("--disk-reserve=14MiB"):
        workload = Workload(session)
        before = size()
        for _ in range(200):
            session.cut_from_here()
            workload.submit_large()
            if size() > before:
                workload.steps(2)
                return
    raise Broken("the files have not grown: the scenario needs more jobs")


def full_log(session: Session) -> None:
    """The log fills up, and new records overwrite those from before the checkpoint."""
    data = session.disk / DATA / "data.mdb"
    with session.serving():
        workload = Workload(session)
        workload.submit_few()
        for _ in range(60):
            workload.submit([60_000], queue="idle")
        session.cut_from_here()
        before = data.stat().st_mtime_ns
        for _ in range(20):
            workload.submit([session.rng.randrange(40_000, 60_000)], queue="idle")
            if data.stat().st_mtime_ns != before:
                workload.steps(4)
                return
    raise Broken("there was no checkpoint: the scenario needs more jobs")


def released_broker(level: int) -> pathlib.Path:
    return released(RELEASE_OF_FORMAT[level], ("musterd",)) / "build/bin/musterd"


def upgrade(level: int, session: Session) -> None:
    """Today's broker takes over the files of a release, and then needs its own format. A
    release leaves format 6 if it is killed."""
    with contextlib.suppress(Killed), session.serving(program=released_broker(level)):
        workload = Workload(session, min(level, TOP_LEVEL))
        workload.steps(14)
        workload.raise_format()
        if level == 6:
            workload.submit_to_log()
            session.kill()
    session.sync_everything()
    with session.serving():
        workload = Workload(session)
        workload.submit_few()
        workload.raise_format()
        workload.steps(2)


def backup(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.steps(8)
        session.cut_from_here()
        workload.back_up(BACKUP, meanwhile=workload.submit_few)
        workload.submit_to_log()


def restore(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.steps(8)
        workload.back_up(BACKUP, meanwhile=lambda: None)
    shutil.rmtree(session.disk / pathlib.Path(DATA).parts[0])
    session.sync_everything()
    promise = session.promises.restore = Promise(session.now())
    session.run(f"--restore={session.disk / BACKUP}")
    promise.acknowledged = session.now() - 1
    work(session, 1)


def compaction(session: Session) -> None:
    work(session, 14)
    session.cut_from_here()
    session.run("--compact")
    work(session, 1)


def recovery(session: Session) -> None:
    """The power fails again while the broker starts on what a first cut has left."""
    work(session, session.rng.choice((1, 14)))
    past = session.finish()
    moment = session.rng.choice(past.moments)
    left = disk.cut(past.recording.root, moment, session.rng)
    session.boot({path: file for path, (_, file) in left.items()}, past.promises.after_cut(moment))
    recover(session)


def kill(session: Session) -> None:
    """A broker is killed in a sync. The next one sees what was written, as if it were safe."""
    session.environment["RECORD_KILL_AT"] = str(session.rng.randint(1, 20))
    with contextlib.suppress(Killed):
        work(session, 28)
    del session.environment["RECORD_KILL_AT"]
    recover(session)


def crash_compaction(session: Session) -> None:
    """--compact finds commits in the log."""
    with contextlib.suppress(Killed), session.serving():
        workload = Workload(session)
        workload.steps(6)
        workload.submit_to_log()
        session.cut_from_here()
        session.kill()
    session.run("--compact")
    work(session, 1)


SCENARIOS: dict[str, Callable[[Session], None]] = {
    "first-start": first_start, "steady": steady, "growth": growth, "full-log": full_log,
    "backup": backup, "restore": restore, "compaction": compaction, "recovery": recovery,
    "kill": kill, "crash-compaction": crash_compaction,
    **{f"upgrade-{level}": functools.partial(upgrade, level) for level in RELEASE_OF_FORMAT}}
