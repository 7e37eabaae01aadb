"""Runs random sequences of BullMQ's calls on Redis and on muster, and compares what ran and what
can be read.

Set TEST_SEEDS to the first seed and the number of seeds, as in "1 1000", to run others."""
import itertools
import os

from lib.bullmq import BullmqCase
from lib.main import main

FIRST, COUNT = os.environ.get("TEST_SEEDS", "1 18").split()


def first_difference(redis, muster):
    """Describes the calls up to the first line in which the traces differ."""
    for index, (expected, seen) in enumerate(itertools.zip_longest(redis, muster)):
        if expected != seen:
            calls = [line for line in redis[:index] if not line.startswith('["read"')]
            return "\n".join([*calls, f"Redis:  {expected}", f"muster: {seen}"])
    return None


class Random(BullmqCase):
    def test_random_calls(self):
        sides = self.start_on_both("random.cjs", FIRST, COUNT)
        for _, program in sides:
            self.assertEqual(program.wait(120 + 5 * int(COUNT)), 0, program.log())
        redis, muster = (dict(self.notes("trace", folder)) for folder, _ in sides)
        self.assertEqual((len(redis), len(muster)), (int(COUNT), int(COUNT)))
        for seed, trace in sorted(redis.items()):
            with self.subTest(seed=seed):
                difference = first_difference(trace, muster[seed])
                if difference:
                    self.fail(difference)


if __name__ == "__main__":
    main()
