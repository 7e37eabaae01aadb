"""A worker that fails what others complete stops getting those jobs, and people are told which
worker it is."""
import json
import re

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.terminal import run_in_terminal

FILES = 300
# The folder of each worker stands for the place where its host has mounted the shared files.
READ = 'cat -- "$WORKER/$MUSTER_ARG" && sleep 0.05'
SOUND = "host-1", "host-2", "host-3"


class Hosts(Case):
    settings = {"heartbeat": "2s", "lease": "30s"}

    def setUp(self):
        super().setUp()
        (self.cluster.folder / "shared").mkdir()
        self.files = [f"part-{number}.txt" for number in range(FILES)]
        for name in self.files:
            (self.cluster.folder / "shared" / name).touch()
        for name in SOUND:
            self.mount(name)
        for name in "stray", *SOUND:
            self.cluster.start_worker(name=name, slots=2, kinds={"read": READ, "other": "true"})

    def mount(self, host):
        (self.cluster.folder / host).symlink_to("shared")

    def run_list(self, *flags, status):
        return self.muster("submit", "read", "--file=-", "--lines", "--wait", *flags,
                           stdin="\n".join(self.files), status=status)

    def failing(self):
        return {worker["name"]: worker["failing"] for worker in self.json("workers")
                if worker["failing"]}


class SetAside(Hosts):
    def test_a_host_without_the_folder(self):
        feed = self.cluster.start_muster("monitor", "monitor", "--json", "worker")
        wait_for(lambda: "snapshot" in feed.out(), "the snapshot")
        told = self.run_list("--batch=run", "--max-attempts=1", status=1)
        parked = int(re.search(r"(\d+) parked", told.out)[1])
        self.assertLessEqual(parked, FILES // 10)
        named = f"{parked} of {parked} parked jobs failed on worker stray, which is now set aside"
        self.assertIn(named, told.err)
        self.assertIn(named, self.muster("wait", "--batch=run", status=1).err)

        [(worker, [kind])] = self.failing().items()
        self.assertEqual((worker, kind["kind"], kind["status"], kind["code"]),
                         ("stray", "read", "set_aside", "exit_1"))
        self.assertIn("No such file", kind["message"])
        self.assertLessEqual(kind["since"], kind["retry_at"])
        self.assertRegex(self.muster("workers").out, r"(?m)^stray +read +set_aside .* exit_1 ")
        self.assertRegex(self.muster("health").err, "worker_fails_jobs.*worker stray is set aside")
        self.assertRegex(self.cluster.broker.log(),
                         "warn +worker.failing worker=stray kind=read .* status=set_aside")
        text = self.cluster.start_muster("text", "monitor", "worker")
        wait_for(lambda: "set aside for read (exit_1)" in text.out(), text.out)

        self.mount("stray")
        self.muster("workers", "resume", "stray")
        self.assertEqual(self.failing(), {})
        self.assertNotIn("worker_fails_jobs", self.muster("health").err)
        wait_for(lambda: "worker.recovered" in feed.out(), feed.out)
        events = [json.loads(line) for line in feed.out().splitlines()][1:]
        self.assertEqual([(one["topic"], one["worker"], one.get("status")) for one in events],
                         [("worker.failing", "stray", "set_aside"),
                          ("worker.recovered", "stray", None)])

    def test_retries_run_elsewhere_and_the_mended_host_returns(self):
        self.run_list("--max-attempts=3", "--backoff=fixed:10ms", status=0)
        self.assertEqual(list(self.failing()), ["stray"])
        self.mount("stray")

        def run_jobs_and_poll_return():
            self.run_list(status=0)
            return not self.failing()
        wait_for(run_jobs_and_poll_return, "the worker's return", timeout=120)

    def test_parked_list_shows_the_worker_where_there_is_room(self):
        self.run_list("--max-attempts=1", status=1)
        titles, first, *_ = self.muster("parked", "list").out.splitlines()
        self.assertEqual(titles.split()[-3:], ["ARGS", "ERROR", "WORKER"])
        self.assertTrue(first.endswith(" stray"), first)
        self.assertRegex(run_in_terminal(self.cluster, 120, "parked", "list")[1][1],
                         r" stray +part-\d+\.txt +exit_1")
        self.assertNotIn("WORKER", run_in_terminal(self.cluster, 80, "parked", "list")[1][0])
        self.assertNotIn("WORKER", self.muster("list").out)


class Off(Hosts):
    settings = {**Hosts.settings, "set-aside-after": "0"}

    def test_the_worker_is_named_only_for_its_share(self):
        told = self.run_list("--max-attempts=1", status=1)
        self.assertRegex(told.err, r"parked jobs failed on worker stray\n")
        self.assertGreater(int(re.search(r"(\d+) parked", told.out)[1]), FILES // 5)
        self.assertEqual(self.failing(), {})


if __name__ == "__main__":
    main()
