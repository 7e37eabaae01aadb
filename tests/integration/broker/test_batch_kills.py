"""Kills the broker, workers and submitters while batches run. The handlers' log must show that each
callback ran once, none too early, and that none is left over. MUSTER_BATCHES sets the number of
batches."""
from lib.batch_kills import BatchKills
from lib.cluster import Case
from lib.main import main


class OnLmdb(BatchKills, Case):
    pass


if __name__ == "__main__":
    main()
