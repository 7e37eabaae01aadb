"""The broker's memory is bounded by bytes, wherever large jobs wait and however many of them change
at once. MUSTER_LARGE_JOBS and MUSTER_KINDS set the size of the test."""
from lib import waiting_memory
from lib.main import main


class Waiting(waiting_memory.Waiting):
    pass


if __name__ == "__main__":
    main()
