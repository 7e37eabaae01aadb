"""Runs one file of plain Celery code on Redis and on muster, with all four pools. What it observes
may differ only as docs/reference/celery.md says."""
import collections
import json
import re

from lib.celery import APPLICATIONS, INSTALLED, MUSTER, CeleryCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import wait_for
from lib.sdk import TOP


def documented_differences():
    guide = (TOP / "docs/reference/celery.md").read_text(encoding="utf-8")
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

    def observations(self, side):
        lines = (self.cluster.folder / side / "notes").read_bytes().split(b"\n")[:-1]
        return collections.Counter(map(bytes.decode, lines))

    def differences(self):
        """Returns the notes that the two sides have not made equally often, by their topic."""
        redis, muster = map(self.observations, ("redis", "muster"))
        found = collections.defaultdict(list)
        for note in sorted((redis - muster) + (muster - redis)):
            found[json.loads(note)[0]].append(f"Redis {redis[note]}, muster {muster[note]}: {note}")
        return dict(found)

    def test_both_brokers(self):
        sides = {"redis": self.start_side("redis", self.redis, 1),
                 "muster": self.start_side("muster", MUSTER, 2)}
        for workers, client in sides.values():
            self.assertEqual(client.wait(200), 0)
            for worker in workers:
                worker.process.terminate()
        self.assertEqual([worker.wait() for worker in sides["muster"][0]], [0] * 4)
        # On Redis, Celery's own shutdown can hang, so this waits for its last notes instead.
        wait_for(lambda: set(self.differences()) == documented_differences(),
                 lambda: f"only the documented differences: {self.differences()}")
        self.assertGreater(self.observations("redis").total(), 200)
        self.assertIn(["compared.flaky", "ConnectionError"], self.notes("sentry"))
        self.assertEqual(self.notes("chord"), [[380, "SUCCESS"]])


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()
