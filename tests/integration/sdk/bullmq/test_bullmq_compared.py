"""Runs plain BullMQ code and a NestJS application on Redis and on muster. What they observe may
differ only as docs/reference/bullmq.md says."""
import json
import re
import signal

from lib.bullmq import BullmqCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import alive, wait_for
from lib.sdk import TOP


def documented_differences():
    guide = (TOP / "docs/reference/bullmq.md").read_text(encoding="utf-8")
    section = guide.partition("## What differs\n")[2].partition("\n#")[0]
    return set(re.findall(r"(?m)^\| `(.+?)`", section))


def read_notes(folder):
    return [json.loads(line) for line in sorted((folder / "notes").read_bytes().splitlines())]


class Compared(BullmqCase):
    settings = SMALL_PAYLOAD

    def compare(self, bullmq):
        self.cluster.start_muster("scheduler", "scheduler")
        sides = self.start_on_both("compared.cjs", bullmq=bullmq)
        for folder, program in sides:
            self.assertEqual(program.wait(300), 0, program.log())
            self.assertEqual(self.notes("unexpected error", folder), [])
        redis, muster = (dict(read_notes(folder)) for folder, _ in sides)
        self.assertEqual(redis.keys(), muster.keys())
        self.assertGreater(len(redis), 35)
        different = {name for name in redis if redis[name] != muster[name]}
        details = "".join(
            f"\n{name}\n  Redis:  {redis[name]}\n  muster: {muster[name]}" for name in different)
        self.assertEqual(different, documented_differences(), details)

    def test_the_newest_bullmq(self):
        self.compare("bullmq")

    def test_the_oldest_bullmq(self):
        self.compare("bullmq-oldest")

    def test_nestjs_with_bull_board_until_sigterm(self):
        sides = self.start_on_both("nest.cjs")
        for folder, program in sides:
            wait_for(lambda: ["slow"] in self.notes("started", folder), program.log, 90)
            processes = program.tree()
            program.signal_tree(signal.SIGTERM)  # as systemd does
            self.assertEqual(program.wait(), -signal.SIGTERM, program.log())
            wait_for(lambda: not any(map(alive, processes)), "no process stays")
        redis, muster = (read_notes(folder) for folder, _ in sides)
        self.assertEqual(muster, redis)
        for note in (["completed", "slow", "slow to grace"], ["failed", "bad", 2, "bounced"],
                     ["queue event", "bad", "bounced"], ["scope", "b", 2], ["board", 200, 204]):
            self.assertIn(note, muster)
        self.assertEqual(len(self.json("list", "--queue=mail", "--state=completed")), 2)


if __name__ == "__main__":
    main()
