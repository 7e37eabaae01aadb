"""What the broker is doing when the power fails. To add a scenario, write a function that drives a
session, and give it a row in SCENARIOS."""
import contextlib
import functools
import pathlib
import shutil
from collections.abc import Callable

import disk
from broker import DATA, Killed
from lib.samples import OPENED_AT, Sample, samples_of
from promises import Broken, Promise
from session import Session
from workload import Workload

BACKUP = "backups/first"
MARK_BYTES = 16  # so many random bytes identify a value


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


def drive_upgrade(sample: Sample, session: Session) -> None:
    """Today's broker takes over the files of a killed release. A first start, which is then undone,
    shows what they hold."""
    session.clock.set(OPENED_AT)
    sample.unpack(session.folder)
    shutil.copytree(session.folder / "killed", session.disk / DATA)
    image = disk.read_image(session.disk)
    session.restart_recording()
    with session.serving():
        Workload(session).promise_shown_state()
    promises = session.promises.still_valid_after_cut(session.current_moment())
    promises.epochs.clear()
    session.begin_recording(image, promises)
    with session.serving():
        workload = Workload(session)
        workload.submit_few_pipelined()
        workload.submit_and_signal()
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
    **{f"upgrade-{sample.commit}-{sample.format}": functools.partial(drive_upgrade, sample)
       for sample in samples_of("store")}}
