"""Tests the expiry and retention of jobs that clean up after others: failure handlers, and the
callbacks of batches."""
from lib import cleanups
from lib.main import main


class Cleanups(cleanups.Cleanups):
    pass


if __name__ == "__main__":
    main()
