"""The bound on the broker's memory also holds with PostgreSQL, where a commit is copied more
often."""
from lib import waiting_memory
from lib.main import main
from lib.postgres_case import Shared


class Waiting(waiting_memory.Waiting, Shared):
    pass


if __name__ == "__main__":
    main()
