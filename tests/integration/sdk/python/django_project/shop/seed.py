"""The seed of the random tests. MUSTER_SEED repeats a run."""
import os
import random

SEED = int(os.environ.get("MUSTER_SEED") or random.randrange(1000000))
