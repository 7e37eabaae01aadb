"""The bound on the broker's memory also holds with PostgreSQL, where a commit is copied more
often."""
from broker import test_waiting_memory
from test_postgres import Shared

from lib.main import main


class Waiting(test_waiting_memory.Waiting, Shared):
    pass


if __name__ == "__main__":
    main()
