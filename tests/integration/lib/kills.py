"""What the tests share that kill processes all the time. MUSTER_KILLS sets the number of kills, and
MUSTER_SEED repeats the choices of an earlier run."""
import os
import random
import subprocess

from lib.programs import bin_folder

KILLS = int(os.environ.get("MUSTER_KILLS") or 10)
UNFINISHED = ("ready", "running", "scheduled", "blocked", "parked")


class Kills:
    """For a Case."""

    settings = {"lease": "2s", "restart-grace": "2s"}

    def setUp(self) -> None:
        super().setUp()
        seed = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
        print(f"MUSTER_SEED={seed}", flush=True)
        self.chance = random.Random(seed)
        if not self.cluster.broker:
            self.cluster.start_broker()
        self.client = self.cluster.client()

    def replace_broker(self) -> None:
        self.cluster.restart_broker()

    def kill_broker(self) -> None:
        self.client.close()
        self.replace_broker()
        self.client = self.cluster.client()

    def verify(self, name: str) -> None:
        """By way of a backup, which both stores can write."""
        backup = self.cluster.folder / name
        self.muster("backup", backup)
        checked = subprocess.run([bin_folder() / "musterd", "--verify", f"--data={backup}"],
                                 capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)
