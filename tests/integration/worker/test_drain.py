"""Tests `muster workers drain` and `resume`. A drained worker gets no new jobs, and its running
jobs continue."""
import json
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

GATE = {"gate": 'exec sh "$HANDLERS/gate.sh" gate', "work": 'exec sh "$HANDLERS/work.sh"'}


class Drain(Case):
    # With these times, no worker counts as lost.
    settings = {"heartbeat": "5s", "lease": "60s", "restart-grace": "60s"}

    def find_worker(self, name="first"):
        return next(one for one in self.json("workers") if one["name"] == name)

    def run_workers_command(self, *words):
        """Runs `muster workers WORDS`, and returns (name, state, drained, running jobs) for each
        worker."""
        return sorted((one["name"], one["state"], one["drained"], one["running"])
                      for one in self.json("workers", *words))

    def submit_and_list_workers_used(self, count=4):
        """Submits some jobs, and returns the names of the workers that ran them."""
        jobs = [self.submit("work") for _ in range(count)]
        return {job["worker"] for job in self.json("wait", *jobs)}

    def test_nothing_more(self):
        """A drained worker finishes its running job, other workers get all new jobs, and then it
        can be stopped."""
        monitor = self.cluster.start_muster("monitor", "monitor", "--json", "worker")
        wait_for(lambda: "snapshot" in monitor.out(), "the snapshot")
        first = self.cluster.start_worker(kinds=GATE, name="first")
        job = self.submit("gate")
        self.wait_handled("start", job)
        self.cluster.start_worker(kinds=GATE, name="second")
        self.assertRegex(self.muster("workers", "drain", "first").out,
                         r"^first \(session [0-9a-f]{16}\) draining: 1 job still running\n$")
        self.assertEqual(self.submit_and_list_workers_used(), {"second"})
        shown = self.find_worker()
        self.assertEqual((shown["state"], shown["drained"], shown["running"], shown["jobs"]),
                         ("draining", True, 1, [job]))
        self.assertRegex(self.muster("workers").out, r"(?m)^first +draining ")
        self.cluster.open_gate()
        ended = self.json("wait", job)[0]
        self.assertEqual((ended["state"], ended["worker"], len(ended["attempts"])),
                         ("completed", "first", 1))
        wait_for(lambda: "worker.drained" in monitor.out(), monitor.out)
        self.assertEqual(self.run_workers_command("drain", "first"),
                         [("first", "draining", True, 0)])
        self.assertEqual(first.stop(), 0)
        wait_for(lambda: "worker.left" in monitor.out(), monitor.out)
        events = [json.loads(line) for line in monitor.out().splitlines()]
        # On a busy machine the worker may be silent for a while, so worker.suspect is ignored.
        self.assertEqual([(one["topic"], one.get("text")) for one in events
                          if one.get("worker") == "first" and one["topic"] != "worker.suspect"],
                         [("worker.joined", None), ("worker.draining", "1 job is still running"),
                          ("worker.drained", None), ("worker.left", None)])
        # A new process with the same name is not drained.
        self.cluster.start_worker(kinds=GATE, name="first")
        self.assertFalse(self.find_worker()["drained"])

    def test_over_restarts(self):
        """A drain survives a broker restart and a lost connection. Only `resume` ends it."""
        worker = self.cluster.start_worker(kinds=GATE, name="first")
        job = self.submit("gate")
        self.wait_handled("start", job)
        self.muster("workers", "drain", "first")
        for _ in range(2):
            self.cluster.restart_broker()
            wait_for(lambda: self.json("workers") and self.find_worker()["jobs"] == [job],
                     "it is back")
            self.assertEqual((self.find_worker()["state"], self.find_worker()["drained"]),
                             ("draining", True))
        waiting = self.submit("work")
        shown = self.show(waiting)
        self.assertEqual((shown["state"], shown["waits"]["reason"]), ("ready", "drained"))
        self.cluster.restart_broker(heartbeat="1s", lease="4s")
        wait_for(lambda: self.json("workers") and self.find_worker()["jobs"] == [job], "it is back")
        worker.signal(signal.SIGSTOP)  # The worker is frozen for longer than its lease.
        wait_for(lambda: not self.json("workers"), "it is lost")
        worker.signal(signal.SIGCONT)
        wait_for(lambda: self.json("workers"), "it is back")
        self.assertTrue(self.find_worker()["drained"])
        self.assertEqual(self.show(waiting)["state"], "ready")
        self.assertEqual(self.run_workers_command("resume", "first"),
                         [("first", "alive", False, 1)])
        self.assertEqual(self.json("wait", waiting)[0]["worker"], "first")
        self.cluster.restart_broker()
        self.assertEqual(self.submit_and_list_workers_used(1), {"first"})

    def test_which(self):
        """A name selects all workers that have it, digits select one session, and an unknown name
        gets suggestions."""
        for _ in range(2):
            self.cluster.start_worker(kinds=GATE, name="twin")
        self.cluster.start_worker(kinds=GATE, name="other")
        self.assertEqual(self.run_workers_command("drain", "twin"),
                         [("twin", "draining", True, 0)] * 2)
        self.assertEqual(self.submit_and_list_workers_used(), {"other"})
        session = self.find_worker("twin")["session"]
        for digits in (session, session[:8]):
            self.assertEqual(self.run_workers_command("resume", digits),
                             [("twin", "alive", False, 0)])
        self.assertEqual({one["session"] for one in self.json("workers") if one["drained"]},
                         {one["session"] for one in self.json("workers")
                          if one["name"] == "twin" and one["session"] != session})
        for who, near in (("twim", "twin"), (session[:6], session), ("nobody-at-all", None)):
            answer = self.muster("workers", "drain", who, status=3)
            self.assertIn(f"no connected worker is named {who}", answer.err)
            self.assertEqual(f'did you mean "{near}"?' in answer.err, near is not None)
        self.muster("workers", "drain", "two words", status=2)
        self.muster("workers", "drain", status=2)
        self.assertIn('did you mean "muster workers drain"',
                      self.muster("workers", "drian", "twin", status=2).err)

    def test_what_has_not_begun(self):
        """Prefetched jobs that have not begun go to other workers, without counting as failures."""
        worker = self.cluster.start_worker(kinds=GATE, name="first", slots=1)
        for _ in range(20):
            self.json("submit", "work", "--wait")  # After short jobs, the worker prefetches some.
        gates = [self.submit("gate") for _ in range(4)]
        self.wait_handled("start", gates[0])
        self.muster("workers", "drain", "first")
        self.cluster.start_worker(kinds=GATE, name="second", slots=4)
        for job in gates[1:]:
            self.wait_handled("start", job)
        self.cluster.open_gate()
        ended = self.json("wait", *gates)
        self.assertEqual([job["worker"] for job in ended], ["first"] + ["second"] * 3)
        self.assertEqual({(job["losses"], job["failures"]) for job in ended}, {(0, 0)})
        self.assertEqual(worker.stop(), 0)


if __name__ == "__main__":
    main()
