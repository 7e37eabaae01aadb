"""Every process that takes part in running a command is killed or frozen at random moments. No job
may be lost or run twice without a reason, and no process may be left behind."""
import collections
import os
import pathlib
import random
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

SLOTS = 3
# The jobs before each blow provide the victims. A worker that is partly frozen still takes jobs,
# so those after it must be more than one worker can hold.
JOBS_BEFORE, JOBS_AFTER = 4, SLOTS + 1
PATIENT = {"max_attempts": 1000, "backoff_kind": 2, "backoff_base_ms": 200}
KINDS = {"once": 'exec sh "$HANDLERS/once.sh"'}
# The victims of each phase, hit in random order. The phases are separate because killing a reaper
# and its supervisor together may leave a process behind. At most two workers are hit, because a
# third loss parks a job.
PHASES = [["supervisor"] * 6 + ["command"] * 20,
          ["worker"] * 2 + ["reaper"] * 35 + ["command"] * 35]


def children_by_parent():
    """Returns {process ID: IDs of its children} for all processes."""
    found = collections.defaultdict(list)
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            parent = (path / "stat").read_text().rsplit(")", 1)[1].split()[1]
        except OSError:
            continue  # The process has ended.
        found[int(parent)].append(int(path.name))
    return found


def send_signal_if_alive(pid, number):
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        pass  # The process has already ended.


class Kills(Case):
    def setUp(self):
        super().setUp()
        self.workers, self.started = [], 0

    def replace_dead_workers(self):
        """Starts workers until two are alive, each with a name that was never used."""
        self.workers = [worker for worker in self.workers if worker.alive()]
        while len(self.workers) < 2:
            self.started += 1
            self.workers.append(self.cluster.start_worker(kinds=KINDS, name=f"w{self.started}",
                                                          slots=SLOTS))

    def pids_at_process_level(self, part):
        family, found = children_by_parent(), [worker.pid for worker in self.workers]
        for _ in range(["worker", "supervisor", "reaper", "command"].index(part)):
            found = [child for pid in found for child in family[pid]]
        return found

    def logged_starts(self):
        return [words[1:] for words in self.cluster.handled() if words[0] == "start"]

    def replace_workers_and_poll_start(self, before):
        """Replaces dead workers, and returns whether a new job has started. A worker may exit some
        time after the kill, when it misses its supervisor."""
        self.replace_dead_workers()
        return len(self.logged_starts()) > before

    def test_random_moments(self):
        seed = random.randrange(1 << 32)
        chance = random.Random(seed)
        parts = [part for phase in PHASES for part in chance.sample(phase, len(phase))]
        client = self.cluster.client()
        self.replace_dead_workers()
        with self.subTest(seed=seed):
            for part in parts:
                client.submit("once", [{}] * JOBS_BEFORE, **PATIENT)
                victim = chance.choice(self.pids_at_process_level(part) or [0])
                if victim:
                    send_signal_if_alive(victim, chance.choice((signal.SIGKILL, signal.SIGSTOP)))
                before = len(self.logged_starts())
                client.submit("once", [{}] * JOBS_AFTER, **PATIENT)
                wait_for(lambda before=before: self.replace_workers_and_poll_start(before),
                         "another job begins")
                if victim:
                    send_signal_if_alive(victim, signal.SIGCONT)
            self.assert_all_completed_once((JOBS_BEFORE + JOBS_AFTER) * len(parts))

    def assert_all_completed_once(self, count):
        wait_for(lambda: self.json("queues")[0]["completed"] == count,
                 lambda: f"{count} jobs completed: {self.json('queues')}")
        self.assertEqual([words for words in self.cluster.handled() if words[0] == "beside"], [])
        # A job starts again only after a failure, an expired lease, or the death of its worker.
        again = [start
                 for start, times in collections.Counter(map(tuple, self.logged_starts())).items()
                 if times > 1]
        self.assertEqual(again, [])


if __name__ == "__main__":
    main()
