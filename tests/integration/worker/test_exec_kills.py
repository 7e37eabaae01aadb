"""Whoever takes part in running a command is killed or stopped at random moments: no job is lost,
none runs twice without a reason, and nothing is left."""
import collections
import os
import pathlib
import random
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

JOBS_A_BLOW = 5
PATIENT = {"max_attempts": 1000, "backoff_kind": 2, "backoff_base_ms": 200}
KINDS = {"once": 'exec sh "$HANDLERS/once.sh"'}
# How often each is hit, in any order within a phase: whoever kills a reaper and its supervisor at
# once may leave something behind. A job that is lost with three workers is parked: two at most.
PHASES = [["supervisor"] * 6 + ["command"] * 20,
          ["worker"] * 2 + ["reaper"] * 35 + ["command"] * 35]


def children():
    """{pid: its children}, of all processes."""
    found = collections.defaultdict(list)
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            parent = (path / "stat").read_text().rsplit(")", 1)[1].split()[1]
        except OSError:
            continue  # it has ended
        found[int(parent)].append(int(path.name))
    return found


def send(pid, number):
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        pass  # it was quicker


class Kills(Case):
    def setUp(self):
        super().setUp()
        self.workers, self.started = [], 0

    def start_workers(self):
        """Two live ones, each with a name that no other has had."""
        self.workers = [worker for worker in self.workers if worker.alive()]
        while len(self.workers) < 2:
            self.started += 1
            self.workers.append(self.cluster.start_worker(kinds=KINDS, name=f"w{self.started}",
                                                          slots=3))

    def victims(self, part):
        family, found = children(), [worker.pid for worker in self.workers]
        for _ in range(["worker", "supervisor", "reaper", "command"].index(part)):
            found = [child for pid in found for child in family[pid]]
        return found

    def starts(self):
        return [words[1:] for words in self.cluster.handled() if words[0] == "start"]

    def go_on_after(self, before):
        """A worker may end later than it was hit: when it misses its supervisor."""
        self.start_workers()
        return len(self.starts()) > before

    def test_random_moments(self):
        seed = random.randrange(1 << 32)
        chance = random.Random(seed)
        parts = [part for phase in PHASES for part in chance.sample(phase, len(phase))]
        client = self.cluster.client()
        self.start_workers()
        with self.subTest(seed=seed):
            for part in parts:
                client.submit("once", [{}] * (JOBS_A_BLOW - 1), **PATIENT)
                victim = chance.choice(self.victims(part) or [0])
                if victim:
                    send(victim, chance.choice((signal.SIGKILL, signal.SIGSTOP)))
                before = len(self.starts())
                client.submit("once", [{}], **PATIENT)
                wait_for(lambda before=before: self.go_on_after(before), "another job begins")
                if victim:
                    send(victim, signal.SIGCONT)
            self.expect_all_done(JOBS_A_BLOW * len(parts))

    def expect_all_done(self, count):
        wait_for(lambda: self.json("queues")[0]["completed"] == count,
                 lambda: f"{count} jobs completed: {self.json('queues')}")
        self.assertEqual([words for words in self.cluster.handled() if words[0] == "beside"], [])
        # A second start has a failure before it, a lease, or the end of its worker.
        again = [start for start, times in collections.Counter(map(tuple, self.starts())).items()
                 if times > 1]
        self.assertEqual(again, [])


if __name__ == "__main__":
    main()
