"""Tests --app-fd, where the worker serves its parent on an inherited socket."""
import json
import select
import signal
import socket
import sys

from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import bin_folder, let_time_pass, marked, wait_for
from lib.relay import Link

REPLY_ONCE = """
import json, signal, socket, subprocess, sys
ours, theirs = socket.socketpair()
subprocess.Popen([*sys.argv[1:], f"--app-fd={theirs.fileno()}"], pass_fds=[theirs.fileno()])
channel = ours.makefile("rw")
print(json.dumps({"hello": 1, "kinds": ["a"]}), file=channel, flush=True)
job = json.loads(channel.readline())
print(json.dumps({"token": job["token"], "ok": 1}), file=channel, flush=True)
print("replied", flush=True)
signal.pause()
"""


class Parent(Case):
    """The test itself is the worker's parent."""

    def launch(self, *flags):
        self.channel, theirs = socket.socketpair()
        self.addCleanup(self.channel.close)
        self.unread = b""
        with theirs:
            self.worker = self.cluster.start(f"worker{self.cluster.started}", [
                "sh", "-c", 'exec "$@" 7<&0 </dev/null', "sh", bin_folder() / "muster-worker",
                "--app-fd=7", "--broker", self.cluster.endpoints["backend"], *flags], stdin=theirs)

    def start(self, *flags, **hello):
        self.launch(*flags)
        self.send(hello=1, kinds=["a"], **hello)
        self.worker.wait_ready(WORKER_READY)

    def send(self, **line):
        self.channel.sendall(json.dumps(line).encode() + b"\n")

    def receive(self):
        """Returns the next line, or None when the channel has closed."""
        self.channel.settimeout(30)
        while b"\n" not in self.unread:
            if not (data := self.channel.recv(1 << 16)):
                return None
            self.unread += data
        line, _, self.unread = self.unread.partition(b"\n")
        return json.loads(line)

    def assert_nothing_comes(self):
        let_time_pass(0.3, "a wrong line would come")
        self.assertFalse(self.unread or select.select([self.channel], [], [], 0)[0])

    def outcomes(self, job):
        return [attempt["outcome"] for attempt in self.show(job)["attempts"]]

    def test_the_next_job_does_not_wait_until_a_result_is_on_disk(self) -> None:
        hold = self.restart_broker_with_sync_hold()
        self.let_jobs_start_without_a_write()
        for slots in 1, 100:
            queue = f"slots{slots}"
            self.start(slots=slots, queues=[queue])
            self.cluster.client().submit("a", [None] * (slots + 200), queue=queue)
            running = [self.receive() for _ in range(slots)]
            hold.touch()
            for _ in range(200):
                self.send(token=running.pop(0)["token"], ok=1)
                running.append(self.receive())
            hold.unlink()
            for job in running:
                self.send(token=job["token"], ok=1)
            self.wait_state(running[-1]["id"], "completed")

    def test_it_ignores_signals_and_drains_when_the_parent_asks(self):
        self.start()
        job = self.submit("a")
        token = self.receive()["token"]
        for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT:
            self.worker.signal(number)
        self.assert_nothing_comes()
        self.send(draining=True)
        self.assertEqual(self.receive(), {"draining": True})
        later = self.submit("a")
        self.send(token=token, ok=5)
        self.assertIsNone(self.receive())
        self.assertEqual(self.worker.wait(), 0)
        self.assertEqual((self.show(job)["result"], self.outcomes(later)), (5, []))
        self.assertEqual(self.json("workers"), [])

    def test_it_ends_with_the_channel_and_open_jobs_are_lost(self):
        self.start(slots=2)
        answered, lost = self.submit("a"), self.submit("a")
        self.send(token=self.receive()["token"], ok=1)
        self.receive()
        self.channel.close()
        self.assertEqual(self.worker.wait(), 0)
        self.assertIn("1 running job is lost", self.worker.log())
        self.assertEqual(self.show(answered)["state"], "completed")
        self.assertEqual(self.wait_state(lost, "ready")["losses"], 1)
        wait_for(lambda: len(marked(self.cluster.marker)) == 1, "only the broker is left")

    def test_a_job_that_kills_its_parent_is_parked(self):
        self.cluster.restart_broker(lease="1s")
        job = self.submit("a")
        for _ in range(3):
            self.start()
            self.assertEqual(self.receive()["id"], job)
            self.channel.close()
        self.assertEqual(self.wait_state(job, "parked")["error"]["code"], "lost")

    def test_after_the_parent_it_delivers_answers_and_still_claims_lost_jobs(self):
        """A restarted broker takes the jobs that no worker lists for unstarted."""
        self.start(slots=2)
        answered, lost = self.submit("a"), self.submit("a")
        token = self.receive()["token"]
        self.receive()
        self.cluster.broker.kill()
        self.send(token=token, ok=1)
        self.channel.close()
        self.cluster.start_broker()
        self.assertEqual(self.worker.wait(), 0)
        self.assertEqual(self.show(answered)["state"], "completed")
        wait_for(lambda: self.outcomes(lost) == ["lost"], "the job counts as lost")

    def test_slots_change_and_nothing_is_prefetched(self):
        self.start(slots=1)
        self.cluster.client().submit("a", [None] * 60)
        for _ in range(50):  # after such short jobs, --app would prefetch
            self.send(token=self.receive()["token"], ok=None)
        tokens = [self.receive()["token"]]
        wait_for(lambda: self.json("queues")[0]["completed"] == 50, "50 jobs have completed")
        self.assertEqual(self.json("queues")[0]["running"], 1)
        self.send(slots=3)
        tokens += [self.receive()["token"], self.receive()["token"]]
        self.send(slots=0)
        for token in tokens:
            self.send(token=token, ok=None)
        wait_for(lambda: self.json("queues")[0]["ready"] == 7, "the other jobs wait")
        self.assert_nothing_comes()
        self.send(slots=2)
        self.assertEqual([self.receive()["kind"] for _ in range(2)], ["a", "a"])
        self.assert_nothing_comes()

    def test_another_hello_replaces_the_kinds(self):
        self.start()
        job = self.submit("b")
        self.send(hello=1, kinds=["b"], slots=2)
        self.assertEqual(self.receive()["id"], job)

    def test_stored_comes_only_when_the_answer_is_on_disk(self):
        self.start(slots=5, stored=True)
        for answer, state in ({"ok": 1}, "completed"), ({"park": {"code": "no"}}, "parked"):
            job = self.submit("a")
            token = self.receive()["token"]
            self.cluster.broker.kill()
            self.send(token=token, **answer)
            self.assert_nothing_comes()
            self.cluster.start_broker()
            self.assertEqual(self.receive(), {"token": token, "stored": True})
            self.cluster.restart_broker()
            self.assertEqual(self.show(job)["state"], state)

    def test_a_job_that_ignores_its_stop_keeps_its_slot(self):
        self.start()
        job = self.submit("a", "--run-timeout=1ms", "--max-attempts=1")
        token = self.receive()["token"]
        self.assertEqual(self.receive(), {"stop": "timeout", "token": token})
        let_time_pass(5.5, "--app would interrupt its process after 5 s")
        self.assert_nothing_comes()
        self.send(token=token, ok=None)
        self.assertEqual(self.wait_state(job, "parked")["error"]["code"], "timeout")

    def test_the_hello_sets_the_drain_timeout_unless_the_worker_has_one(self):
        for flags, asked in ([], "1ms"), (["--drain-timeout=1ms"], "1h"):
            self.start(*flags, drain_timeout=asked)
            job = self.submit("a")
            token = self.receive()["token"]
            self.send(draining=True)
            self.channel.settimeout(10)  # less than the default of 25 s
            self.assertEqual([self.receive(), self.receive()],
                             [{"draining": True}, {"stop": "drain", "token": token}])
            self.send(token=token, ok=None)
            self.wait_state(job, "completed")

    def test_a_handled_end_gets_no_handler_and_no_forgiveness(self):
        self.start()
        fault = {"code": "Oops", "retry_after": "1ms"}
        for handled, failures, handlers in (True, 3, 0), (False, 1, 2):
            job = self.submit("a", "--on-failure=broken")
            for number, verdict in enumerate(["error", "error", "park"]):
                self.send(token=self.receive()["token"], checkpoint=number, handled=handled,
                          **{verdict: fault})
            self.assertEqual(self.wait_state(job, "parked")["failures"], failures)
            job = self.submit("a", "--on-failure=broken", "--handle-cancelled")
            self.send(token=self.receive()["token"], discard=True, handled=handled)
            self.wait_state(job, "cancelled")
            self.assertEqual(len(self.json("list", "--kind=broken")), handlers)

    def test_a_requeued_job_waits_out_its_hold_in_the_queue(self):
        self.start()
        job = self.submit("a", "--max-attempts=1")
        self.send(token=self.receive()["token"], hold="1h", requeue=True, progress={"done": 1})
        shown = self.wait_state(job, "ready")
        self.assertEqual((shown["waits"]["reason"], shown["attempts"]), ("hold", []))
        self.json("limit", "set", "--kind=a", "--hold=0s")
        self.send(token=self.receive()["token"], snooze=True, requeue=True)
        self.send(token=self.receive()["token"], snooze="1h", requeue=True)  # the delay wins
        self.assertEqual(len(self.wait_state(job, "scheduled")["attempts"]), 1)

    def test_wrong_lines_and_options_are_named(self):
        for hello, line, rule in (({"drain_timeout": 5}, None,
                                   '"drain_timeout" must be a duration'),
                                  ({}, {"slots": -1}, '"slots" must be a number from 0'),
                                  ({}, {"slots": 65537}, '"slots" must be a number from 0')):
            self.launch()
            self.channel.sendall(b"".join(json.dumps(one).encode() + b"\n" for one in (
                {"hello": 1, "kinds": ["a"], **hello}, line)))
            self.assertEqual(self.worker.wait(), 1)
            self.assertIn(rule, self.worker.log())
        for flag, status, text in (("--app-fd=99", 1, "99 is not a stream socket"),
                                   ("--app=true", 2, "serves only the parent")):
            self.launch(flag)
            self.assertEqual(self.worker.wait(), status)
            self.assertIn(text, self.worker.log())


class ReplyInFlight(Case):
    """A test of Celery or BullMQ can end while a reply is on its way to the broker."""

    settings = {"lease": "30s"}

    def setUp(self):
        super().setUp()
        link = Link(round_trip=0.4)
        self.addCleanup(link.close)
        self.job = self.submit("a")
        self.application = self.cluster.start("application", [
            sys.executable, "-c", REPLY_ONCE, bin_folder() / "muster-worker",
            "--broker", link.to(self.cluster.endpoints["backend"])])
        self.application.wait_ready("^replied$")

    def assert_cluster_closes_cleanly(self):
        self.assertEqual(self.cluster.close(), [])
        self.cluster.start_broker()
        self.assertEqual(self.show(self.job)["state"], "completed")

    def test_the_application_is_still_running(self):
        self.assert_cluster_closes_cleanly()

    def test_the_application_was_just_killed(self):
        self.application.kill()
        self.assert_cluster_closes_cleanly()


if __name__ == "__main__":
    main()
