"""Runs one file of plain Sidekiq code on Redis, and on muster without Redis. What it observes may
differ only as docs/reference/sidekiq.md says."""
import collections
import json
import re

from lib import rails
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.sidekiq import APPLICATIONS, SIDEKIQ, SidekiqCase

APPLICATION = APPLICATIONS / "compared.rb"
FLAGS = ["-r", APPLICATION, "-C", "sidekiq.yml"]
SETTINGS = """
:concurrency: <%= 2 + 2 %>
:timeout: 1
:max_retries: 1
:queues: [critical, default, low]
"""


def documented_differences():
    guide = (rails.TOP / "docs/reference/sidekiq.md").read_text(encoding="utf-8")
    section = guide.partition("## What differs\n")[2].partition("\n#")[0]
    return set(re.findall(r"(?m)^\|[^`|]*`(.+?)`", section))


class Compared(SidekiqCase):
    settings = SMALL_PAYLOAD

    def start_in(self, name, start_server, **more):
        self.folder = self.cluster.folder / name
        self.write_file("sidekiq.yml", SETTINGS)
        (self.folder / "notes").touch()
        return start_server(*FLAGS, **more), self.start("ruby", APPLICATION, **more)

    def compare(self, newer):
        self.use_sidekiq("activejob", "sentry-sidekiq", newer=newer)
        self.start_redis()
        sides = {"redis": self.start_in("redis", lambda *flags, **more: self.start(
                     *SIDEKIQ, *flags, **more), WITHOUT_MUSTER="1"),
                 "muster": self.start_in("muster", self.start_on_muster, MUSTER_DRAIN_TIMEOUT="1s",
                                         REDIS_URL=f"unix://{self.socket}.missing")}
        for server, client in sides.values():
            self.assertEqual(client.wait(), 0)
            server.process.terminate()
        self.assertEqual([server.wait() for server, _ in sides.values()], [0, 0])
        redis, muster = (collections.Counter(
            (self.cluster.folder / name / "notes").read_text().splitlines()) for name in sides)
        print(f"{redis.total()} observations")
        self.assertGreater(redis.total(), 150)
        different = sorted((redis - muster) + (muster - redis))
        self.assertEqual({json.loads(note)[0] for note in different}, documented_differences(),
                         "".join(f"\nRedis {redis[note]}, muster {muster[note]}: {note}"
                                 for note in different))
        self.assertEqual([self.notes(topic) for topic in ("each", "client_middleware")],
                         [[[[["in 8000"], ["in 9000"], ["in 7000"]]]], [[]]])
        self.assertEqual(self.notes("on(:shutdown)"), [[0]])

    def test_the_installed_sidekiq(self):
        self.compare(newer=False)

    def test_sidekiq_7(self):
        self.compare(newer=True)


if __name__ == "__main__":
    main()
