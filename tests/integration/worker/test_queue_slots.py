"""Tests slots that are reserved for a queue, with every way to run jobs."""
import collections
import json
import signal

from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import bin_folder, save_atomically, wait_for

APP = '--app=exec /usr/bin/python3 -IS "$HANDLERS/app.py"'


class QueueSlots(Case):
    def launch_worker(self, *flags, **hello):
        self.write_hello(**hello)
        command = [bin_folder() / "muster-worker", "--broker", self.cluster.endpoints["backend"]]
        return self.cluster.start(f"worker{self.cluster.started}", [*command, *flags])

    def write_hello(self, **more):
        line = {"hello": 1, "slots": 2, "kinds": ["a"], **more}
        save_atomically(self.cluster.folder / "hello.json", json.dumps(line))

    def wait_for_offered_slots(self, slots, queues, queue_slots):
        def offered_slots():
            return [(one["slots"], one["queues"], one["queue_slots"])
                    for one in self.json("workers")]
        wait_for(lambda: offered_slots() == [(slots, queues, queue_slots)], offered_slots)

    def fill_queues(self, *queues):
        for queue in queues:
            self.cluster.client().submit("a", [{"gate": "gate"}] * 6, queue=queue)

    def wait_for_running_counts(self, **expected):
        def running_by_queue():
            return collections.Counter(job["queue"] for job in self.json("list", "--state=running"))
        wait_for(lambda: running_by_queue() == expected, running_by_queue)

    def test_commands_from_a_file(self):
        (self.cluster.folder / "worker.yaml").write_text(
            "slots: 2\nqueue-slots: {video: 1, mail: 3}\n"
            "exec: {a: 'until [ -e \"$GATES/gate\" ]; do sleep 0.05; done'}\n")
        self.launch_worker("--config=worker.yaml")
        self.wait_for_offered_slots(6, ["default", "video", "mail"], {"video": 1, "mail": 3})
        self.assertIn("default,video=1,mail=3", self.muster("workers").out.replace(", ", ","))
        self.fill_queues("video")
        self.wait_for_running_counts(video=1)
        waits = self.show(self.submit("a", "--queue=video"))["waits"]
        self.assertEqual(waits["reason"], "no_credit")
        self.assertIn("all slots available to queue video are busy", waits["text"])
        self.fill_queues("default", "mail")
        self.wait_for_running_counts(video=1, default=2, mail=3)
        self.cluster.open_gate()
        wait_for(lambda: len(self.json("list", "--state=completed")) == 19, "all jobs")

    def test_a_hello_with_processes_and_a_reload(self):
        worker = self.launch_worker(APP, "--processes=2", slots=1, queue_slots={"video": 1})
        self.wait_for_offered_slots(4, ["default", "video"], {"video": 2})
        self.fill_queues("video", "default")
        self.wait_for_running_counts(video=2, default=2)
        self.write_hello(slots=1, queue_slots={"video": 2})
        worker.signal(signal.SIGHUP)
        self.wait_for_offered_slots(6, ["default", "video"], {"video": 4})
        self.wait_for_running_counts(video=4, default=2)
        self.wait_handled("job", count=6)

    def test_flags_replace_the_hello(self):
        hello = {"queues": ["mail", "video"], "queue_slots": {"video": 1, "pdf": 3}}
        for flags, offer in (
                (["--queue=mail", "--queue=pdf"], (5, ["mail", "pdf"], {"pdf": 3})),
                (["--queue=video"], (1, ["video"], {"video": 1})),
                (["--queue=mail", "--queue-slots=x=4"], (6, ["mail", "x"], {"x": 4})),
                (["--queue-slots=mail=4,x=1", "--queue-slots=y=1"],
                 (8, ["mail", "video", "x", "y"], {"mail": 4, "x": 1, "y": 1}))):
            worker = self.launch_worker(APP, *flags, **hello)
            worker.wait_ready(WORKER_READY)
            self.wait_for_offered_slots(*offer)
            result = self.json("submit", "a", f"--queue={offer[1][-1]}", "--wait")["result"]
            self.assertEqual(worker.stop(), 0)
        self.assertEqual(result["queue_slots"], "mail=4,x=1,y=1")

    def test_wrong_numbers(self):
        for value, why in (("video=0", "from 1 to 65536"), ("video=-1", "from 1 to 65536"),
                           ("video=1x", "from 1 to 65536"), ("video", "expected QUEUE=N"),
                           ("a=1,", "expected QUEUE=N"), ("=1", "a name must be"),
                           ("a=1,a=2", "twice"),
                           ("a=65536,b=1", "add up to more than 65536")):
            worker = self.launch_worker("--exec=a=true", f"--queue-slots={value}")
            self.assertEqual(worker.wait(), 2)
            self.assertIn(why, worker.log())
        for value, why in (({"video": 0}, "1 to 65536 slots"), ([], "must map"),
                           ({"video": 40000}, "add up to more than 65536")):
            worker = self.launch_worker(APP, "--processes=2", queue_slots=value)
            wait_for(lambda worker=worker, why=why: why in worker.log(), worker.log)
            worker.kill()


if __name__ == "__main__":
    main()
