"""The kill test of durable steps, with the jobs in PostgreSQL."""
from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.steps import RealCase, StepKills
from lib.main import main
from lib.postgres_case import Shared

__all__ = ["setUpModule"]


class Killed(StepKills, RealCase, Shared):
    pass


if __name__ == "__main__":
    main()
