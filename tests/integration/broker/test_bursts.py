"""Many jobs become due together, in random order, on a disk with 3,000 IOPS. Only the time that the
disk takes is counted, so the machine's speed does not matter."""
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


class Burst(Case):
    def schedule_jobs(self) -> None:
        due = datetime.now(timezone.utc) + timedelta(hours=1)
        times = [due + timedelta(milliseconds=ms) for ms in range(JOBS)]
        random.Random(1).shuffle(times)
        jobs = self.cluster.folder / "jobs.jsonl"
        jobs.write_text("".join(
            json.dumps({"at": at.isoformat(timespec="milliseconds"), "args": "x" * 1000}) + "\n"
            for at in times))
        self.muster("submit", "work", "--file", jobs, timeout=120)

    def restart_later_on_slow_disk(self) -> None:
        self.syncs = self.cluster.folder / "syncs"
        self.syncs.touch()
        clock = Clock(self.cluster.folder / "clock", time.time() + 7200).environment()
        disk = preload("slow_writes", SLOW_WRITES_LOG=str(self.syncs))
        both = f"{clock['LD_PRELOAD']} {disk['LD_PRELOAD']}"
        self.cluster.environment.update(clock | disk | {"LD_PRELOAD": both})
        self.cluster.restart_broker()

    def disk_seconds(self) -> float:
        return sum(map(int, self.syncs.read_text().split())) / 1e6

    def test_submits_to_another_queue_do_not_wait_behind_it(self) -> None:
        self.schedule_jobs()
        self.restart_later_on_slow_disk()
        client, waits, scheduled = self.cluster.client(), [], JOBS
        while scheduled:
            before = self.disk_seconds()
            client.submit("mail", queue="urgent")
            waits.append(self.disk_seconds() - before)
            scheduled = sum(queue["scheduled"] for queue in client.ask("QUEUES")[0])
        self.assertGreater(self.disk_seconds(), 1)
        self.assertLess(statistics.median(waits), 0.3, waits)


if __name__ == "__main__":
    main()
