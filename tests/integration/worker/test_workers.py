"""Workers that die, drain and come back; what becomes of their jobs and of their handlers."""
import os
import pathlib
import signal
import time

from lib.cluster import ANYWHERE, WORKER_READY, Case
from lib.main import main
from lib.programs import alive, quiet_time, wait_for
from lib.wire import id_text

GATE = {"gate": 'exec sh "$HANDLERS/gate.sh" gate', "work": 'exec sh "$HANDLERS/work.sh"'}
# A handler with a child, a child that left its process group, and an orphan.
FAMILY = """sleep 1000 & echo $! >>family
setsid sh -c 'echo $$ >>family; sleep 1000 & wait' &
(sh -c 'echo $$ >>family; sleep 1000' &)
echo $$ >>family
echo "start $MUSTER_JOB_ID" >>"$HANDLER_LOG"
wait"""


class Killed(Case):
    def test_jobs_run_elsewhere_after_the_lease(self):
        first = self.cluster.start_worker(kinds={**GATE, "quick": "true"}, name="first", slots=3)
        jobs = [self.submit("gate"), self.submit("gate")]
        self.wait_handled("start", count=2)
        second = self.cluster.start_worker(kinds=GATE, name="second", slots=2)
        heard = time.monotonic()
        self.json("submit", "quick", "--wait")  # the first tells its end
        first.kill()
        again = self.wait_handled("start", count=4)
        self.assertGreaterEqual(time.monotonic() - heard, 2)  # not before the lease is over
        self.assertEqual([line[4] for line in again], ["first"] * 2 + ["second"] * 2)
        self.assertEqual(sorted(line[2] for line in again[2:]), sorted(f"{one}.2" for one in jobs))
        self.cluster.open_gate()
        for job in self.json("wait", *jobs):
            self.assertEqual((job["state"], job["result"], job["worker"], job["losses"],
                              job["failures"]), ("completed", f"{job['id']}.2", "second", 1, 0))
            self.assertEqual([(one["outcome"], one["worker"]) for one in job["attempts"]],
                             [("lost", "first"), ("completed", "second")])
        queue = self.json("queues")[0]
        self.assertEqual((queue["completed"], queue["lost"], queue["failed"]), (3, 2, 0))
        self.assertEqual([one["name"] for one in self.json("workers")], ["second"])
        self.assertEqual(second.stop(), 0)

    def test_handlers_die_with_the_worker(self):
        """Whole families, also what left its process group: nothing runs beside its re-run."""
        worker = self.cluster.start_worker(kinds={"family": FAMILY})
        job = self.submit("family")
        self.wait_handled("start", job)
        family = self.cluster.folder / "family"
        pids = wait_for(lambda: len(family.read_text().split()) == 4 and family.read_text().split(),
                        "the family")
        self.assertTrue(all(alive(pid) for pid in pids))
        began = quiet_time()
        worker.kill()
        wait_for(lambda: not any(alive(pid) for pid in pids),
                 lambda: f"all gone: {[pid for pid in pids if alive(pid)]}")
        self.assertLess(quiet_time() - began, 5)

    def test_poison(self):
        """A job whose workers die is parked after three losses, with their names."""
        for n in range(1, 4):
            worker = self.cluster.start_worker(kinds=GATE, name=f"w{n}")
            if n == 1:
                job = self.submit("gate")
            self.wait_handled("start", job, count=n)
            worker.kill()
        shown = self.wait_state(job, "parked")
        self.assertEqual([(one["outcome"], one["worker"]) for one in shown["attempts"]],
                         [("lost", "w1"), ("lost", "w2"), ("lost", "w3")])
        self.assertEqual((shown["losses"], shown["failures"]), (3, 0))
        self.assertTrue(shown["error"]["code"])
        # An operator's retry zeroes the losses, and the old runs count no more.
        self.cluster.open_gate()
        self.cluster.start_worker(kinds=GATE, name="w4")
        self.json("parked", "retry", job)
        self.assertEqual(self.json("wait", job)[0]["worker"], "w4")

    def test_poison_among_healthy_jobs(self):
        """They are kept apart after two losses, also across a restart, and only it is parked."""
        kinds = {**GATE, "poison": 'exec sh "$HANDLERS/gate.sh" never'}
        healthy = [self.submit("gate"), self.submit("gate", "--group=g", "--ordered")]
        poison = self.submit("poison")
        for n in (1, 2):
            worker = self.cluster.start_worker(kinds=kinds, name=f"w{n}")
            self.wait_handled("start", count=3 * n)
            worker.kill()
        wait_for(lambda: self.show(poison)["losses"] == 2, "the second loss")
        self.cluster.restart_broker()
        worker = self.cluster.start_worker(kinds=kinds, name="w3")
        wait_for(lambda: (self.show(poison)["waits"] or {}).get("reason") == "apart", "it waits")
        self.json("submit", "work", "--wait")  # later jobs pass it
        self.cluster.open_gate()
        self.json("wait", *healthy)
        self.wait_handled("start", poison, count=3)
        worker.kill()
        self.assertEqual(self.wait_state(poison, "parked")["error"]["code"], "lost")

    def test_late_result_of_a_stopped_worker(self):
        """Stopped longer than its lease, its job runs elsewhere: what it says later is stale."""
        slow = self.cluster.start_worker(kinds=GATE, name="slow")
        job = self.submit("gate")
        self.wait_handled("start", job)
        os.kill(slow.pid, signal.SIGSTOP)
        self.cluster.start_worker(kinds=GATE, name="other")
        self.wait_handled("start", job, f"{job}.2")
        os.kill(slow.pid, signal.SIGCONT)
        wait_for(lambda: len(self.json("workers")) == 2, "both workers")
        self.cluster.open_gate()
        ended = self.json("wait", job)[0]
        self.assertEqual((ended["result"], ended["worker"]), (f"{job}.2", "other"))
        self.assertEqual(self.json("submit", "work", "--wait")["state"], "completed")
        self.assertEqual(self.show(job)["result"], f"{job}.2")

    def test_silent_again_and_again(self):
        """A run that its worker takes back was not lost, however often."""
        worker = self.cluster.start_worker(kinds=GATE, name="quiet")
        job = self.submit("gate")
        self.wait_handled("start", job)
        for _ in range(3):
            worker.signal(signal.SIGSTOP)
            wait_for(lambda: not self.json("workers"), "its lease is over")
            worker.signal(signal.SIGCONT)
            wait_for(lambda: self.show(job)["state"] == "running", "it takes its run back")
        self.cluster.open_gate()
        done = self.json("wait", job)[0]
        self.assertEqual((done["state"], done["losses"]), ("completed", 0))
        self.assertEqual(len(self.wait_handled("start", job)), 1)

    def test_supervisor_killed(self):
        """Without its supervisor a worker starts nothing more: its jobs run elsewhere."""
        worker = self.cluster.start_worker(kinds=GATE, name="first")
        self.json("submit", "work", "--wait")
        children = pathlib.Path(f"/proc/{worker.pid}/task/{worker.pid}/children").read_text()
        for pid in children.split():
            os.kill(int(pid), signal.SIGKILL)
        self.cluster.start_worker(kinds=GATE, name="second")
        for _ in range(6):
            self.assertEqual(self.json("submit", "work", "--wait")["state"], "completed")
        self.assertEqual(self.json("submit", "work", "--wait")["worker"], "second")


class Prefetch(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # no job is lost

    def test_nothing_is_hoarded(self):
        """Short jobs that came along before a long one are given back soon, and run elsewhere."""
        kinds = {**GATE, "short": "true"}
        client = self.cluster.client()
        self.cluster.start_worker(kinds=kinds, name="first", slots=1)
        self.json("wait", *map(id_text, client.submit("short", [{}] * 200)))
        [gate] = client.submit("gate")
        shorts = client.submit("short", [{}] * 20)
        self.wait_handled("start", id_text(gate))
        self.cluster.start_worker(kinds=kinds, name="second", slots=1)
        ended = self.json("wait", *map(id_text, shorts))
        self.assertEqual({(job["worker"], job["losses"]) for job in ended}, {("second", 0)})
        self.assertEqual(self.show(id_text(gate))["state"], "running")


class Drain(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # no job is lost, and nobody waits for that

    def test_lets_handlers_finish(self):
        worker = self.cluster.start_worker(kinds=GATE, name="first", slots=1)
        job, waiting = self.submit("gate"), self.submit("gate")
        self.wait_handled("start", job)
        worker.signal(signal.SIGTERM)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "draining")
        self.cluster.start_worker(kinds=GATE, name="second", slots=1)
        self.wait_handled("start", waiting)
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)
        ended = self.json("wait", job, waiting)
        self.assertEqual([(one["state"], one["worker"]) for one in ended],
                         [("completed", "first"), ("completed", "second")])
        self.assertEqual([one["losses"] for one in ended], [0, 0])
        self.assertEqual([one["name"] for one in self.json("workers")], ["second"])

    def test_second_signal_stops_at_once(self):
        """What is unfinished goes back at no cost, and at once: nobody waits for the lease."""
        worker = self.cluster.start_worker(kinds=GATE, name="first")
        job = self.submit("gate")
        pid = self.wait_handled("start", job)[0][5]
        worker.signal(signal.SIGTERM)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "draining")
        self.assertTrue(alive(pid))
        began = quiet_time()
        worker.signal(signal.SIGTERM)
        self.assertIn(worker.wait(), (0, 1))  # 1: nobody confirmed the results in time
        self.assertLess(quiet_time() - began, 5)
        wait_for(lambda: not alive(pid), "its handler ended")
        self.cluster.open_gate()
        self.cluster.start_worker(kinds=GATE, name="second")
        ended = self.json("wait", job)[0]
        self.assertEqual((ended["worker"], ended["losses"], ended["failures"]), ("second", 0, 0))
        self.assertEqual([one["outcome"] for one in ended["attempts"]], ["released", "completed"])

    def test_drain_ends(self):
        """When its time is over what is unfinished gets SIGTERM and goes back at no cost."""
        worker = self.cluster.start_worker("--drain-timeout=3s", kinds=GATE, name="first")
        job = self.submit("gate")
        pid = self.wait_handled("start", job)[0][5]
        began, quiet = time.monotonic(), quiet_time()
        self.assertEqual(worker.stop(), 0)
        self.assertGreaterEqual(time.monotonic() - began, 3)
        self.assertLess(quiet_time() - quiet, 10)
        self.assert_gone_back(job, pid)
        lines = [line.split(maxsplit=2)[2] for line in worker.log().splitlines()]
        until = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
        for line, wanted in zip(lines[-3:], (
                f"waiting up to 3s \\(until {until}\\) for 1 running job to finish \\(gate\\); "
                "to stop immediately, send SIGTERM again; unfinished jobs will run again later",
                "drain timeout expired; no longer waiting for 1 running job to finish \\(gate\\); "
                "unfinished jobs will run again later",
                "no jobs are left running, and all results have been acknowledged"), strict=True):
            self.assertRegex(line, f"^{wanted}$")

    def assert_gone_back(self, job, pid):
        wait_for(lambda: not alive(pid), "its handler ended")
        shown = self.show(job)
        self.assertEqual((shown["state"], shown["losses"], shown["failures"]), ("ready", 0, 0))

    def test_no_time_at_all(self):
        """0s: running jobs are told at once, and may still end in good order."""
        kinds = {"gate": GATE["gate"], "neat": 'trap "echo neat; exit 0" TERM; '
                                               'echo "start $MUSTER_JOB_ID" >>"$HANDLER_LOG"; '
                                               'while :; do sleep 0.02; done'}
        worker = self.cluster.start_worker(
            kinds=kinds, environment={"MUSTER_DRAIN_TIMEOUT": "0s"})
        job, neat = self.submit("gate"), self.submit("neat")
        pid = self.wait_handled("start", job)[0][5]
        self.wait_handled("start", neat)
        began = quiet_time()
        self.assertEqual(worker.stop(), 0)
        self.assertLess(quiet_time() - began, 5)
        self.assert_gone_back(job, pid)
        self.assertEqual(self.show(neat)["result"], "neat")

    def test_default_time(self):
        worker = self.cluster.start_worker(kinds=GATE)
        self.wait_handled("start", self.submit("gate"))
        worker.signal(signal.SIGTERM)
        wait_for(lambda: "waiting up to 25s (until " in worker.log(), "it says how long it waits")
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)

    def test_idle_worker_ends_at_once(self):
        worker = self.cluster.start_worker(kinds=GATE)
        began = quiet_time()
        self.assertEqual(worker.stop(), 0)
        self.assertLess(quiet_time() - began, 5)
        self.assertEqual(self.json("workers"), [])


class Start(Case):
    broker_first = False

    def test_waits_for_a_missing_broker(self):
        self.cluster.start_broker()
        self.cluster.broker.kill()
        worker = self.cluster.start_worker(kinds=GATE, wait=False)
        wait_for(lambda: worker.log().strip(), "it says that there is no broker")
        self.assertTrue(worker.alive())
        self.assertEqual(worker.out(), "")
        self.cluster.start_broker()
        ready = worker.wait_ready(r"^muster-worker: ready name=(\S+) session=([0-9a-f]{16}) "
                                  r"slots=4$")
        self.assertEqual(ready[1], "worker")
        self.json("submit", "work", "--wait")
        # A line after each WELCOME, with the same session.
        self.cluster.restart_broker()
        again = worker.wait_ready(r"^muster-worker: ready .*session=(\S+)", count=2)
        self.assertEqual(again[1], ready[2])

    def test_two_brokers(self):
        """One connection each; the slots are shared."""
        self.cluster.start_broker()
        first, self.cluster.endpoints = self.cluster.endpoints, dict(ANYWHERE)
        self.cluster.data = self.cluster.folder / "data2"
        self.cluster.start_broker(name="musterd2")
        worker = self.cluster.start_worker(f"--broker={first['backend']}", kinds=GATE)
        wait_for(lambda: worker.out().count("ready") == 2, "both brokers")
        self.assertEqual(self.json("submit", "work", "--wait")["state"], "completed")
        job = self.json("--broker", first["frontend"], "submit", "work", "--wait")
        self.assertEqual(job["state"], "completed")
        self.assertEqual(worker.stop(), 0)

    def test_a_broker_that_is_named_twice(self):
        """It has a session for each connection, and neither takes the other's jobs. People can
        treat both as one worker."""
        self.cluster.start_broker()
        self.cluster.start_worker(f"--broker={self.cluster.endpoints['backend']}", kinds=GATE)
        both = wait_for(lambda: len(found := self.json("workers")) == 2 and found, "two sessions")
        session = both[0]["session"]
        for name in "worker", session:
            told = self.json("workers", "drain", name)
            self.assertEqual([one["session"] for one in told], [session] * 2)
            self.assertEqual(len(self.json("workers", "resume", name)), 2)
        self.assertEqual(self.json("submit", "work", "--wait")["state"], "completed")

    def test_usage(self):
        self.cluster.endpoints["backend"] = "tcp://127.0.0.1:1"
        for flags, words in ((["--exec=a/b"], "KIND=COMMAND|--exec"), (["--slots=0"], "slots"),
                             (["--queue=a:0"], "queue"), (["--nonsense"], "nonsense"),
                             (["--name=a b"], "name"), (["--exec=-x=true"], "exec")):
            with self.subTest(flags):
                worker = self.cluster.start_worker(*flags, kinds={"a": "true"}, wait=False)
                self.assertEqual(worker.wait(), 2)
                self.assertRegex(worker.log(), words)
        worker = self.cluster.start_worker(wait=False)
        self.assertEqual(worker.wait(), 2)

    def test_config_file(self):
        self.cluster.start_broker()
        config = self.cluster.folder / "worker.yaml"
        config.write_text(f"broker: [\"{self.cluster.endpoints['backend']}\"]\nname: filed\n"
                          "slots: 3\nqueue: [\"mail:2\", other]\n"
                          "exec:\n  work: 'exec sh \"$HANDLERS/work.sh\"'\n")
        command = self.cluster.worker_command(name="flagged")
        command = [command[0], "--config", str(config), "--slots", "5"]
        worker = self.cluster.start("filed", command, {"WORKER": "filed"})
        worker.wait_ready(r"^muster-worker: ready name=filed session=\S+ slots=5$")
        shown = self.json("workers")[0]
        self.assertEqual((shown["queues"], shown["kinds"]), (["mail", "other"], ["work"]))
        self.json("submit", "work", "--queue", "other", "--wait")
        for text, words in (("slots: 3\nquueue: [a]\n", r"worker\.yaml:2:1.*queue"),
                            ("slots: many\n", r"worker\.yaml:1:8.*slots must be a whole number")):
            with self.subTest(text):
                config.write_text(text)
                worker = self.cluster.start("wrong", command)
                self.assertEqual(worker.wait(), 2)
                self.assertRegex(worker.log(), words)
        config.write_text(f"broker: '{self.cluster.endpoints['backend']}'\n"
                          "exec: {work: \u201cecho hi\u201d}\n")
        curly = self.cluster.start("curly", command)
        curly.wait_ready(WORKER_READY)
        self.assertRegex(curly.log(), r"worker\.yaml:2:14: warning: U\+201C .* is used literally")

    def test_few_descriptors(self):
        """It says what is lacking, wherever it is that they end."""
        self.cluster.endpoints["backend"] = f"ipc://{self.cluster.folder}/nobody"
        command = self.cluster.worker_command(name="w", kinds={"a": "true"})
        for count in (14, 18):
            with self.subTest(count):
                worker = self.cluster.start(f"few-{count}",
                                            ["prlimit", f"--nofile={count}", *command])
                self.assertEqual(worker.wait(), 1)
                self.assertRegex(worker.log(),
                                 "(not enough|No) file descriptors|Too many open files")


if __name__ == "__main__":
    main()
