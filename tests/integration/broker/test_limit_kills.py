"""Kills the broker and workers while limits hold jobs back. The handlers' log must show that no
limit was exceeded, that ordered jobs kept their order, and that every job ran."""
from lib.cluster import Case
from lib.limit_kills import LimitKills
from lib.main import main


class OnLmdb(LimitKills, Case):
    pass


if __name__ == "__main__":
    main()
