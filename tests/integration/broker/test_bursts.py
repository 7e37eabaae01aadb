"""Many jobs become due together, in random order, on a disk with 3,000 IOPS. Only the time that the
disk takes is counted."""
import json
import random
import statistics
import time
from datetime import datetime, timedelta, timezone

from lib.cluster import Case
from lib.main import main
from lib.programs import preload
from lib.wall_clock import Clock

JOBS = 15_000
COMMIT_SECONDS = 0.3  # the pace aims at 0.22


class Burst(Case):
    def schedule_jobs(self, hours: int) -> None:
        due = datetime.now(timezone.utc) + timedelta(hours=hours)
        times = [due + timedelta(milliseconds=ms) for ms in range(JOBS)]
        random.Random(1).shuffle(times)
        jobs = self.cluster.folder / "jobs.jsonl"
        jobs.write_text("".join(
            json.dumps({"at": at.isoformat(timespec="milliseconds"), "args": "x" * 1000}) + "\n"
            for at in times))
        self.muster("submit", "work", "--file", jobs, timeout=120)

    def restart_later_on_slow_disk(self, hours: int) -> None:
        self.syncs = self.cluster.folder / f"syncs-{hours}"
        self.syncs.touch()
        clock = Clock(self.cluster.folder / "clock", time.time() + hours * 3600).environment()
        disk = preload("slow_writes", SLOW_WRITES_LOG=str(self.syncs))
        both = f"{clock['LD_PRELOAD']} {disk['LD_PRELOAD']}"
        self.cluster.environment.update(clock | disk | {"LD_PRELOAD": both})
        self.cluster.restart_broker()

    def sync_seconds(self) -> list[float]:
        return [int(us) / 1e6 for us in self.syncs.read_text().split()]

    def disk_seconds(self) -> float:
        return sum(self.sync_seconds())

    def submit_during_burst(self, hours: int) -> list[float]:
        """Returns how long the disk made each submit wait."""
        self.schedule_jobs(hours)
        self.restart_later_on_slow_disk(hours + 1)
        client, waits, scheduled = self.cluster.client(), [], JOBS
        while scheduled:
            before = self.disk_seconds()
            client.submit("mail", queue="urgent")
            waits.append(self.disk_seconds() - before)
            scheduled = sum(queue["scheduled"] for queue in client.ask("QUEUES")[0])
        self.assertGreater(self.disk_seconds(), 1)
        return waits

    def test_submits_to_another_queue_do_not_wait_behind_it(self) -> None:
        # The broker times a burst's first commits. If a busy machine delays those, it assumes slow
        # syncs and allows longer commits. So one good burst suffices: without pacing, none is good.
        for hours in 1, 3, 5:
            waits = self.submit_during_burst(hours)
            slow = [seconds for seconds in self.sync_seconds() if seconds >= COMMIT_SECONDS]
            if sum(slow) < self.disk_seconds() / 2:
                break
        else:
            self.fail(f"each burst spent most of its time in long commits, such as {slow}")
        # A submit that just misses the start of a commit waits for that one, and then for its own.
        self.assertLess(statistics.median(waits), 2 * COMMIT_SECONDS, waits)


if __name__ == "__main__":
    main()
