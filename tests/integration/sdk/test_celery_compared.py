"""Runs one file of plain Celery code on Redis and on muster, with all four pools. What it observes
may differ only as docs/moving/celery.md says."""
import collections
import json
import re

from lib.celery import APPLICATIONS, INSTALLED, MUSTER, CeleryCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.sdk import TOP


def documented_differences():
    guide = (TOP / "docs/moving/celery.md").read_text(encoding="utf-8")
    section = guide.partition("## What differs\n")[2].partition("\n#")[0]
    return set(re.findall(r"(?m)^\| `(.+?)`", section))


class Newest(CeleryCase):
    settings = SMALL_PAYLOAD

    def start_side(self, name, broker, results):
        self.folder = self.cluster.folder / name
        self.folder.mkdir()
        (self.folder / "notes").touch()
        self.environment |= {"CELERY_BROKER_URL": broker,
                             "CELERY_RESULT_BACKEND": f"{self.redis}?virtual_host={results}"}
        pools = {"prefork": ["-Q", "celery,mail,später,eu", "--beat"],
                 **{pool: ["-Q", pool] for pool in ("threads", "solo", "gevent")}}
        workers = [self.start_worker("-P", pool, "-n", f"{pool}@test", *flags, app="compared")
                   for pool, flags in pools.items()]
        return workers, self.start(self.python, APPLICATIONS / "compared.py")

    def test_both_brokers(self):
        sides = {"redis": self.start_side("redis", self.redis, 1),
                 "muster": self.start_side("muster", MUSTER, 2)}
        for workers, client in sides.values():
            self.assertEqual(client.wait(200), 0)
            for worker in workers:
                worker.process.terminate()
        for workers, _ in sides.values():
            self.assertEqual([worker.wait() for worker in workers], [0] * 4)
        redis, muster = (collections.Counter(
            (self.cluster.folder / name / "notes").read_text().splitlines()) for name in sides)
        print(f"{redis.total()} observations")
        self.assertGreater(redis.total(), 200)
        different = sorted((redis - muster) + (muster - redis))
        self.assertEqual({json.loads(note)[0] for note in different}, documented_differences(),
                         "".join(f"\nRedis {redis[note]}, muster {muster[note]}: {note}"
                                 for note in different))
        self.assertIn(["compared.flaky", "ConnectionError"], self.notes("sentry"))
        self.assertEqual(self.notes("chord"), [[380, "SUCCESS"]])


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()
