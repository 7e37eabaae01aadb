"""The Kinds page and `muster top` after a bad deploy, and the kinds on a queue's page."""
import json
import subprocess
import threading

from lib.main import main
from lib.page import PageCase
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.terminal import LiveTerminal

PACE_S = 0.4
KINDS = ("sync", "resize", "mail")


class Deploy(ShardsCase, PageCase):
    """Has two brokers and three workers. The deploy triples the run time of one kind, and breaks
    another kind on one host."""

    def endpoint_list(self, *shards, socket="frontend"):
        return super().endpoint_list(*shards or (0, 1), socket=socket)

    def start_workers(self, sync_s, broken=None):
        """They have few slots, because a failing worker gets jobs only if the others are busy."""
        second = f"--broker={self.endpoint_list(1, socket='backend')}"
        return [self.cluster.start_worker(second, name=name, slots=3, kinds={
            "sync": f"sleep {sync_s}", "mail": "sleep 0.3",
            "resize": "exit 3" if name == broken else "sleep 0.3"})
            for name in ("host-1", "host-2", "host-3")]

    def start_traffic(self):
        """Submits the same jobs to each broker in turn, at a steady pace."""
        stop = threading.Event()
        feeders = [subprocess.Popen(
            self.cluster.muster_command(*self.broker_flag(shard), "submit", "--file=-"),
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) for shard in (0, 1)]

        def feed():
            while not stop.wait(PACE_S):
                for feeder in feeders:
                    print(*(json.dumps({"kind": kind}) for kind in KINDS), sep="\n",
                          file=feeder.stdin, flush=True)
            for feeder in feeders:
                feeder.communicate()
        thread = threading.Thread(target=feed)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def has_baseline(self):
        """Whether each kind has had steady traffic for two of the page's steps, and a third has
        begun."""
        rows = self.get("/v1/kinds/history?figure=completed_per_s&points=120")["kinds"]
        return sum(len(list(filter(None, row["completed_per_s"]))) >= 3 for row in rows) == 3

    def test_the_page_flags_the_kinds_and_top_names_the_worker(self):
        self.start_web_for_all_shards()
        workers = self.start_workers(0.3)
        self.start_traffic()
        self.muster(*self.broker_flag(), "submit", "backlog", "--queue=imports")
        wait_for(self.has_baseline, "a history", timeout=120)
        top = LiveTerminal(self.cluster, "top", *self.broker_flag())
        self.addCleanup(top.close)
        for worker in workers:
            worker.stop()
        self.start_workers(0.9, broken="host-3")
        self.run_browser_script("kinds.js")
        screen = top.wait_for_screen("^WORKER.*\nhost-3 +set_aside .* resize$")
        self.assertRegex("\n".join(screen), r"job\.failed +resize +exit_3")
        self.run_browser_script("views.js", "kinds", "kind?queue=default&name=sync")


class Queue(PageCase):
    def test_a_queue_names_the_kinds_that_fill_it(self):
        for kind, count in ("early", 250), ("flood", 3000), ("late", 700):
            self.muster("submit", kind, "--file=-", stdin="{}\n" * count)
        self.run_browser_script("queue_kinds.js")

    def test_nothing_there_yet(self):
        self.run_browser_script("views.js", "kinds", "kinds?queue=none", "kind?queue=a&name=b")


if __name__ == "__main__":
    main(browser=True)
