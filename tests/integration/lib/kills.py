"""Shared code for the tests that kill processes again and again. MUSTER_KILLS sets the number of
kills, and MUSTER_SEED repeats the random choices of an earlier run."""
import os
import random

KILLS = int(os.environ.get("MUSTER_KILLS") or 10)
UNFINISHED = ("ready", "running", "scheduled", "blocked", "parked")


def choose_seed() -> int:
    """Returns MUSTER_SEED or a new seed, and prints it so that the run can be repeated."""
    seed = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
    print(f"MUSTER_SEED={seed}", flush=True)
    return seed


class Kills:
    """A mixin for a Case: it adds a seeded random generator, and kills and restarts the broker."""

    settings = {"lease": "2s", "restart-grace": "2s"}

    def setUp(self) -> None:
        super().setUp()
        self.chance = random.Random(choose_seed())
        if not self.cluster.broker:
            self.cluster.start_broker()
        self.client = self.cluster.client()

    def limit_silence_to_the_lease(self) -> None:
        """On a busy machine, a kill may look like a network stall. The workers of Sidekiq, Celery
        and BullMQ would then keep their jobs for 90 s or more."""
        self.cluster.environment["MUSTER_MAX_SILENCE"] = self.settings["lease"]

    def replace_broker(self) -> None:
        self.cluster.restart_broker()

    def kill_and_replace_broker(self) -> None:
        self.client.close()
        self.replace_broker()
        self.client = self.cluster.client()

    def verify_backup(self, name: str) -> None:
        """Checks the store with `musterd --verify`. The check runs on a backup, because both LMDB
        and PostgreSQL can write one."""
        backup = self.cluster.folder / name
        self.muster("backup", backup)
        self.run_musterd("--verify", data=backup, store=None)
