"""The kill test of durable steps, with the jobs in PostgreSQL."""
from postgres.test_postgres import Shared

from lib.main import main
from test_conformance_steps import RealCase, StepKills, setUpModule

__all__ = ["setUpModule"]


class Killed(StepKills, RealCase, Shared):
    pass


if __name__ == "__main__":
    main()
