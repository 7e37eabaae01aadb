"""What the broker is doing when the power fails. To add a scenario, write a function that drives a
session, and give it a row in SCENARIOS."""
import contextlib
import functools
import pathlib
import shutil
from collections.abc import Callable

import disk
from broker import DATA, Killed
from lib.released import FIFTH, FIRST, FOURTH, SECOND, SIXTH, THIRD, build_release, releases_since
from promises import Broken, Promise
from session import Session
from workload import TOP_LEVEL, Workload

BACKUP = "backups/first"
MARK_BYTES = 16  # so many random bytes identify a value
# For each scenario, a release and the format that it leaves.
UPGRADES = {"upgrade-2": (FIRST, 2), "upgrade-3": (SECOND, 3), "upgrade-4": (SECOND, 4),
            "upgrade-5": (THIRD, 5), "upgrade-6": (THIRD, 6), "upgrade-9": (FOURTH, 9),
            "upgrade-10": (FIFTH, 10),
            **{f"upgrade-10-{ordinal}": (commit, 10)
               for commit, ordinal in releases_since(SIXTH).items()}}


def run_broker_with_workload(session: Session, steps: int) -> None:
    with session.serving():
        Workload(session).do_random_actions(steps)


def run_workload_after_crash(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.promise_shown_state()
        workload.do_random_actions(2)


def drive_first_start(session: Session) -> None:
    run_broker_with_workload(session, 1)


def drive_steady_work(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        session.allow_cuts_from_now()
        workload.do_random_actions(28)


def drive_file_growth(session: Session) -> None:
    """The files grow. They do so in steps of 16 MiB, and this disk reserve leaves little of the
    first step."""
    def data_bytes() -> int:
        return sum(path.stat().st_size for path in (session.disk / DATA).iterdir())

    with session.serving("--disk-reserve=14MiB"):
        workload = Workload(session)
        before = data_bytes()
        for _ in range(200):
            session.allow_cuts_from_now()
            workload.submit_large()
            if data_bytes() > before:
                workload.do_random_actions(2)
                return
    raise Broken("the files have not grown: the scenario needs more jobs")


def drive_log_wraparound(session: Session) -> None:
    """The log fills up, and new records overwrite those from before the checkpoint."""
    data = session.disk / DATA / "data.mdb"
    with session.serving():
        workload = Workload(session)
        workload.submit_few_pipelined()
        for _ in range(60):
            workload.submit([60_000], queue="idle")
        session.allow_cuts_from_now()
        before = data.stat().st_mtime_ns
        for _ in range(20):
            workload.submit([session.rng.randrange(40_000, 60_000)], queue="idle")
            if data.stat().st_mtime_ns != before:
                workload.do_random_actions(4)
                return
    raise Broken("there was no checkpoint: the scenario needs more jobs")


def drive_history_compaction(session: Session) -> None:
    """Finished jobs are moved over the rows that deleted ones have left, in more than one commit.
    Their results have pages of their own, so only a move writes them again after a clean stop."""
    results = [session.rng.randbytes(100_000) for _ in range(4)]
    limit = f"--retain-jobs={len(results) + 1}"
    with session.serving(limit):
        workload = Workload(session)
        for result in results:
            workload.complete_job(result)
            workload.complete_and_delete_job()
    session.restart_recording()
    with session.serving(limit):
        workload, moved = Workload(session), 0
        for _ in range(20):
            if not moved:
                session.allow_cuts_from_now()
            workload.complete_and_delete_job()
            recorded = session.log.read_bytes()
            moved = sum(result[:MARK_BYTES] in recorded for result in results)
            if moved == len(results):
                return
    raise Broken(f"a compaction has moved {moved} of {len(results)} finished jobs: the scenario "
                 "needs more empty rows")


def build_released_broker(commit: str) -> pathlib.Path:
    return build_release(commit) / "build/bin/musterd"


def drive_upgrade(commit: str, level: int, session: Session) -> None:
    """Today's broker takes over the files of a release, and then needs its own format. A
    release leaves format 6 if it is killed. Later ones are killed too, with a signal stored."""
    with contextlib.suppress(Killed), session.serving(program=build_released_broker(commit)):
        workload = Workload(session, min(level, TOP_LEVEL))
        workload.do_random_actions(14)
        workload.force_format_upgrade()
        if level >= 9:
            workload.submit_and_signal()
        if level >= 10:
            workload.submit([20], queue="idle", handle_cancelled=1)
        if level >= 6:
            workload.submit_job_only_in_wal()
            session.kill()
    session.restart_recording()
    with session.serving():
        workload = Workload(session)
        workload.submit_few_pipelined()
        workload.force_format_upgrade()
        workload.do_random_actions(2)


def drive_backup(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.do_random_actions(8)
        session.allow_cuts_from_now()
        workload.back_up(BACKUP, meanwhile=workload.submit_few_pipelined)
        workload.submit_job_only_in_wal()


def drive_restore(session: Session) -> None:
    with session.serving():
        workload = Workload(session)
        workload.do_random_actions(8)
        workload.back_up(BACKUP, meanwhile=lambda: None)
    shutil.rmtree(session.disk / pathlib.Path(DATA).parts[0])
    session.restart_recording()
    promise = session.promises.restore = Promise(session.current_moment())
    session.run_musterd(f"--restore={session.disk / BACKUP}")
    promise.acknowledged = session.current_moment() - 1
    run_broker_with_workload(session, 1)


def drive_compaction(session: Session) -> None:
    run_broker_with_workload(session, 14)
    session.allow_cuts_from_now()
    session.run_musterd("--compact")
    run_broker_with_workload(session, 1)


def drive_recovery_from_cut(session: Session) -> None:
    """The power fails again while the broker starts on what a first cut has left."""
    run_broker_with_workload(session, session.rng.choice((1, 14)))
    past = session.finish_recording()
    moment = session.rng.choice(past.cut_moments)
    left = disk.simulate_cut(past.recording.root, moment, session.rng)
    session.begin_recording({path: file for path, (_, file) in left.items()},
                            past.promises.still_valid_after_cut(moment))
    run_workload_after_crash(session)


def drive_kill_in_sync(session: Session) -> None:
    """A broker is killed in a sync. The next one sees what was written, as if it were safe."""
    session.environment["RECORD_KILL_AT"] = str(session.rng.randint(1, 20))
    with contextlib.suppress(Killed):
        run_broker_with_workload(session, 28)
    del session.environment["RECORD_KILL_AT"]
    run_workload_after_crash(session)


def drive_compaction_after_kill(session: Session) -> None:
    """--compact finds commits in the log."""
    with contextlib.suppress(Killed), session.serving():
        workload = Workload(session)
        workload.do_random_actions(6)
        workload.submit_job_only_in_wal()
        session.allow_cuts_from_now()
        session.kill()
    session.run_musterd("--compact")
    run_broker_with_workload(session, 1)


SCENARIOS: dict[str, Callable[[Session], None]] = {
    "first-start": drive_first_start, "steady": drive_steady_work, "growth": drive_file_growth,
    "full-log": drive_log_wraparound, "backup": drive_backup, "restore": drive_restore,
    "compaction": drive_compaction, "recovery": drive_recovery_from_cut,
    "kill": drive_kill_in_sync, "crash-compaction": drive_compaction_after_kill,
    "history": drive_history_compaction,
    **{name: functools.partial(drive_upgrade, *origin) for name, origin in UPGRADES.items()}}
