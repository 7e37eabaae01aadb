"""Tests musterd --salvage after damage at random places. MUSTER_DAMAGES sets the number of damages,
and MUSTER_SEED the first seed. The test prints what the damages have cost."""
import collections
import os
import random
import statistics

from lib.lmdb_file import PAGE
from lib.main import main
from lib.salvage import (BEFORE, FILES, Salvaging, build_intact_store, wal_end_offset,
                         with_bit_flipped, with_block_zeroed)

DAMAGES = int(os.environ.get("MUSTER_DAMAGES") or 30)
FIRST_SEED = int(os.environ.get("MUSTER_SEED") or 1)


def setUpModule():
    build_intact_store()


class Seeded(Salvaging):
    def make_randomly_damaged_copy(self, chance):
        """Damages a file at random. Returns a description, and {file: its damaged content}."""
        sort = chance.choice(("bit", "page", "cut"))
        name = "wal" if chance.random() < 0.1 else "mdb"
        data = FILES[f"data.{name}"]
        at = chance.randrange(wal_end_offset() if name == "wal" else len(data))
        damaged = (with_bit_flipped(data, at, chance.randrange(8)) if sort == "bit" else
                   with_block_zeroed(data, at, PAGE) if sort == "page" else data[:at])
        return f"{sort} of data.{name}", {name: damaged}

    def test_nothing_changes_or_is_lost_without_a_word(self):
        costs = collections.defaultdict(list)
        for seed in range(FIRST_SEED, FIRST_SEED + DAMAGES):
            name, changed = self.make_randomly_damaged_copy(random.Random(seed))
            with self.subTest(seed=seed, damage=name):
                self.salvage_and_check(**changed)
                if self.report.text:
                    costs[name].append((len(self.lost), len(self.report.kept)))
                else:
                    costs["no effect"].append((len(self.lost), 0))
            self.cluster.broker.kill()
        print(f"\nof {len(BEFORE.live_job_ids())} live jobs: "
              "hits, lost (median, worst), parked (the same)")
        for name, hits in sorted(costs.items()):
            print(f"{name:18}{len(hits):5}",
                  *(f"{statistics.median_low(column):6}{max(column):6}" for column in zip(*hits)))
        self.assertGreater(len(costs), min(DAMAGES // 10, 3))


if __name__ == "__main__":
    main()
