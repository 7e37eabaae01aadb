"""`muster workers drain` and `resume`: a worker is given nothing more, and nothing is stopped."""
import json
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

GATE = {"gate": 'exec sh "$HANDLERS/gate.sh" gate', "work": 'exec sh "$HANDLERS/work.sh"'}


class Drain(Case):
    settings = {"heartbeat": "5s", "lease": "60s", "restart-grace": "60s"}  # nobody falls silent

    def worker(self, name="first"):
        return next(one for one in self.json("workers") if one["name"] == name)

    def told(self, *words):
        """What the order says of each worker: (name, state, drained, jobs that run)."""
        return sorted((one["name"], one["state"], one["drained"], one["running"])
                      for one in self.json("workers", *words))

    def ran_by(self, count=4):
        """Who runs jobs that come now."""
        jobs = [self.submit("work") for _ in range(count)]
        return {job["worker"] for job in self.json("wait", *jobs)}

    def test_nothing_more(self):
        """What runs goes on; the others do all that comes; then the worker can be stopped."""
        monitor = self.cluster.start_muster("monitor", "monitor", "--json", "worker")
        wait_for(lambda: "snapshot" in monitor.out(), "the snapshot")
        first = self.cluster.start_worker(kinds=GATE, name="first")
        job = self.submit("gate")
        self.wait_handled("start", job)
        self.cluster.start_worker(kinds=GATE, name="second")
        self.assertRegex(self.muster("workers", "drain", "first").out,
                         r"^first \(session [0-9a-f]{16}\) draining: 1 job still runs\n$")
        self.assertEqual(self.ran_by(), {"second"})
        shown = self.worker()
        self.assertEqual((shown["state"], shown["drained"], shown["running"], shown["jobs"]),
                         ("draining", True, 1, [job]))
        self.assertRegex(self.muster("workers").out, r"(?m)^first +draining ")
        self.cluster.open_gate()
        ended = self.json("wait", job)[0]
        self.assertEqual((ended["state"], ended["worker"], len(ended["attempts"])),
                         ("completed", "first", 1))
        wait_for(lambda: "worker.drained" in monitor.out(), monitor.out)
        self.assertEqual(self.told("drain", "first"), [("first", "draining", True, 0)])
        self.assertEqual(first.stop(), 0)
        wait_for(lambda: "worker.left" in monitor.out(), monitor.out)
        events = [json.loads(line) for line in monitor.out().splitlines()]
        # On a busy machine it may be silent for a while, which is an event, too.
        self.assertEqual([(one["topic"], one.get("text")) for one in events
                          if one.get("worker") == "first" and one["topic"] != "worker.suspect"],
                         [("worker.joined", None), ("worker.draining", "1 job still runs"),
                          ("worker.drained", None), ("worker.left", None)])
        # Its next process is another one.
        self.cluster.start_worker(kinds=GATE, name="first")
        self.assertFalse(self.worker()["drained"])

    def test_over_restarts(self):
        """Neither a broker that dies, nor a connection that does, ends it; a resume does."""
        worker = self.cluster.start_worker(kinds=GATE, name="first")
        job = self.submit("gate")
        self.wait_handled("start", job)
        self.muster("workers", "drain", "first")
        for _ in range(2):
            self.cluster.restart_broker()
            wait_for(lambda: self.json("workers") and self.worker()["jobs"] == [job], "it is back")
            self.assertEqual((self.worker()["state"], self.worker()["drained"]),
                             ("draining", True))
        waiting = self.submit("work")
        shown = self.show(waiting)
        self.assertEqual((shown["state"], shown["waits"]["reason"]), ("ready", "drained"))
        self.cluster.restart_broker(heartbeat="1s", lease="4s")
        wait_for(lambda: self.json("workers") and self.worker()["jobs"] == [job], "it is back")
        worker.signal(signal.SIGSTOP)  # beyond its lease
        wait_for(lambda: not self.json("workers"), "it is lost")
        worker.signal(signal.SIGCONT)
        wait_for(lambda: self.json("workers"), "it is back")
        self.assertTrue(self.worker()["drained"])
        self.assertEqual(self.show(waiting)["state"], "ready")
        self.assertEqual(self.told("resume", "first"), [("first", "alive", False, 1)])
        self.assertEqual(self.json("wait", waiting)[0]["worker"], "first")
        self.cluster.restart_broker()
        self.assertEqual(self.ran_by(1), {"first"})

    def test_which(self):
        """A name means all that have it; digits choose a session; others may have been meant."""
        for _ in range(2):
            self.cluster.start_worker(kinds=GATE, name="twin")
        self.cluster.start_worker(kinds=GATE, name="other")
        self.assertEqual(self.told("drain", "twin"), [("twin", "draining", True, 0)] * 2)
        self.assertEqual(self.ran_by(), {"other"})
        session = self.worker("twin")["session"]
        for digits in (session, session[:8]):
            self.assertEqual(self.told("resume", digits), [("twin", "alive", False, 0)])
        self.assertEqual({one["session"] for one in self.json("workers") if one["drained"]},
                         {one["session"] for one in self.json("workers")
                          if one["name"] == "twin" and one["session"] != session})
        for who, near in (("twim", "twin"), (session[:6], session), ("nobody-at-all", None)):
            answer = self.muster("workers", "drain", who, status=3)
            self.assertIn(f"{who}: no connected worker has this name", answer.err)
            self.assertEqual(f'did you mean "{near}"?' in answer.err, near is not None)
        self.muster("workers", "drain", "two words", status=2)
        self.muster("workers", "drain", status=2)
        self.assertIn('did you mean "muster workers drain"',
                      self.muster("workers", "drian", "twin", status=2).err)

    def test_what_has_not_begun(self):
        """Jobs that came along in advance go to others, at no cost."""
        worker = self.cluster.start_worker(kinds=GATE, name="first", slots=1)
        for _ in range(20):
            self.json("submit", "work", "--wait")  # short ones: it is given some in advance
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
