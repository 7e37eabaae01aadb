"""`muster top` in a terminal, and its snapshot without one."""
import itertools
import re
import signal

from lib import wire
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.terminal import LiveTerminal


def open_top(case, *words, **more):
    top = LiveTerminal(case.cluster, "top", *words, **more)
    case.addCleanup(top.close)
    top.wait_for_screen("Press q")
    return top


def rows_under(title, lines):
    """Returns the words of each row of the table whose titles begin like this."""
    start = next(i for i, line in enumerate(lines) if line.startswith(title))
    table = "\n".join(lines[start + 1:]).split("\n\n")[0]
    return [line.split() for line in table.splitlines() if not line.startswith("Press q")]


class Screen(Case):
    settings = {"heartbeat": "20s", "lease": "120s"}  # raw workers send no heartbeats

    def fill_with_long_names(self):
        client = self.cluster.client()
        for number in range(40):
            client.submit(f"Billing::Invoices::{'Very' * 20}Long{number}", [{}] * (number + 1),
                          queue=f"tenant/{'x' * 60}/{number}")
        for number in range(12):
            self.cluster.raw_worker(name=f"{'deployment-' * 6}{number}", queues=["idle"])

    def test_it_fits_and_follows_a_resize(self):
        self.fill_with_long_names()
        top = open_top(self)
        for lines, columns in (24, 80), (50, 160), (12, 45), (3, 20), (24, 80):
            with self.subTest(lines=lines, columns=columns):
                top.resize(lines, columns)

                def fills_screen(lines=lines, columns=columns):
                    screen = top.screen()
                    return (lines - 2 <= len(screen) <= lines and
                            max(map(len, screen)) <= columns and screen)
                screen = wait_for(fills_screen, lambda: "\n".join(top.screen()))
        self.assertIn("40 queues, 40 kinds, 12 workers", screen[0])
        self.assertIn("40", [row[1] for row in rows_under("QUEUE (", screen)], "the largest")
        self.assertRegex("\n".join(screen), r"KIND \(\d of 40\)")

    def test_it_restores_the_terminal_however_it_ends(self):
        for end in "q", signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
            with self.subTest(end=end):
                top = open_top(self)
                self.assertNotEqual(top.mode(), top.mode_before)
                if end == "q":
                    top.type("q")
                else:
                    top.process.send_signal(end)
                self.assertEqual(top.wait_for_exit(), 0 if end == "q" else -end)
                self.assertTrue(top.is_restored())

    def test_it_gives_the_terminal_back_while_it_is_suspended(self):
        top = open_top(self)
        top.process.send_signal(signal.SIGTSTP)
        wait_for(top.is_restored, "the shell has its terminal")

        def is_back():
            top.process.send_signal(signal.SIGCONT)
            return top.mode() != top.mode_before
        wait_for(is_back, "top has the terminal again")
        top.type("q")
        self.assertEqual(top.wait_for_exit(), 0)

    def test_it_outlives_a_restart_and_says_that_it_is_stale(self):
        self.submit("before")
        top = open_top(self)
        self.cluster.broker.kill()
        self.assertEqual(rows_under("KIND", top.wait_for_screen("stale"))[0][0], "before")
        self.cluster.start_broker()
        self.submit("after")
        top.wait_for_screen("^after ")
        top.wait_for_screen("stale", present=False)

        def shows_event():
            self.muster("pause", "default")
            self.muster("resume", "default")
            return "queue.paused" in "\n".join(top.screen())
        wait_for(shows_event, "the feed is back too")
        self.cluster.broker.kill()
        top.type("q")
        self.assertEqual(top.wait_for_exit(), 0)

    def test_workers_in_trouble_come_first(self):
        for number in range(198):
            self.cluster.raw_worker(name=f"host-{number}", queues=["idle"])
        self.cluster.start_worker(name="zebra", kinds={"resize": "exit 1"})
        self.cluster.start_worker(name="well", kinds={"resize": "true"})
        self.muster("workers", "drain", "host-99")
        top = open_top(self)
        client = self.cluster.client()

        def shows_set_aside():
            client.submit("resize", [{}] * 20)
            return "set_aside" in "\n".join(top.screen())
        wait_for(shows_set_aside, lambda: "\n".join(top.screen()))
        screen = top.wait_for_screen("^zebra +set_aside .* resize$")
        self.assertEqual([row[:2] for row in rows_under("WORKER (", screen)[:2]],
                         [["zebra", "set_aside"], ["host-99", "draining"]])
        self.assertIn("200 workers (1 in trouble)", screen[0])

    def test_a_jobs_error_cannot_move_the_cursor(self):
        top = open_top(self)
        worker = self.cluster.raw_worker(credit=1000)
        detail = wire.nested("DETAIL", code="\x1b[2J\r\n\x9b1Agone")
        numbers = itertools.count(1)

        def shows_failure():
            self.submit("bad")
            worker.results(next(numbers), worker.jobs(1), wire.FAILED,
                           detail_lengths=[len(detail)], details=detail)
            return "job.failed" in "\n".join(top.screen())
        wait_for(shows_failure, lambda: "\n".join(top.screen()))
        self.assertRegex("\n".join(top.screen()), r"\d+  job.failed +bad +\?\[2J\?\?\?1Agone")
        self.assertIsNone(re.search(r"\x1b\[2J|\x9b", top.output()))

    def test_without_a_terminal_it_prints_one_snapshot(self):
        self.fill_with_long_names()
        out = self.muster("top").out
        self.assertNotIn("\x1b", out)
        self.assertEqual([len(rows_under(title, out.splitlines()))
                          for title in ("QUEUE", "KIND", "WORKER")], [40, 40, 12])
        self.assertEqual({key: len(rows) for key, rows in self.json("top").items()},
                         {"queues": 40, "kinds": 40, "workers": 12})
        self.cluster.broker.kill()
        self.muster("top", "--timeout=200ms", status=4)


class Shards(ShardsCase):
    def test_it_hears_all_brokers_and_names_one_that_is_missing(self):
        top = open_top(self, *self.broker_flag())

        def shows_event():
            self.muster(*self.broker_flag(2), "pause", "--create", "third")
            self.muster(*self.broker_flag(2), "resume", "third")
            return re.search("queue.paused +third", "\n".join(top.screen()))
        wait_for(shows_event, "an event of the last broker")
        self.brokers[1].kill()
        top.wait_for_screen(f"not included: {re.escape(self.endpoint_list(1))}")
        self.start_shard(1)
        top.wait_for_screen("not included|stale", present=False)


class Keys(KeyCase):
    people = {"shop": ("client", "shop.*"), "vault": "worker"}

    def test_a_key_for_some_queues_sees_only_those(self):
        self.admin.submit("mail", queue="shop.mail")
        self.admin.submit("secret", queue="bank")
        self.cluster.raw_worker(key=self.vault, queues=["idle"])
        top = open_top(self, environment=self.shop.environment())
        screen = "\n".join(top.wait_for_screen("events need a monitor"))
        self.assertIn("workers need a key for all queues", screen)
        self.assertRegex(screen, "1 queue, 1 kind\n")
        self.assertNotRegex(screen, "secret|bank|vault")
        snapshot = self.json("top", environment=self.shop.environment())
        self.assertEqual(([one["kind"] for one in snapshot["kinds"]], snapshot["workers"]),
                         (["mail"], None))
        self.assertEqual(snapshot["kinds"][0]["omitted"], 0)
        self.assertFalse(self.json("kinds", "--queue=bank", environment=self.shop.environment()))


if __name__ == "__main__":
    main()
