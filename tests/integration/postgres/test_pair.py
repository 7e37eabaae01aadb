"""Two brokers of one shard have different addresses. Programs that know both addresses find the
broker that serves, and keep the jobs that they had at the other."""
import signal
import socket

from lib import wire
from lib.alerts import Alerts, park_new_jobs
from lib.cluster import READY
from lib.main import main
from lib.postgres_case import STANDBY, WORK, PairCase
from lib.programs import bin_folder, quiet_time, wait_for
from lib.web import WebCase

SCHEDULES = """
schedules:
  tick: {kind: work, every: 1s}
"""


class Pair(PairCase):
    def test_running_jobs_and_results_go_along(self):
        self.cluster.start_worker(slots=3, kinds={
            "work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate',
            "short": 'exec sh "$HANDLERS/gate.sh" other'})
        long, short = self.submit("long"), self.submit("short")
        for job in (long, short):
            self.wait_handled("start", job)
        waiting = self.cluster.start_muster("wait", "wait", long, "--timeout=60s")
        keyed = self.submit("work", "--delay=1h", "--idempotency-key=a")
        self.first.kill()
        self.cluster.open_gate("other")  # No broker serves yet, so this job's result has to wait.
        self.second.wait_ready(READY)
        self.wait_state(short, "completed")
        self.assertEqual(self.submit("work", "--delay=1h", "--idempotency-key=a"), keyed)
        self.cluster.open_gate()
        self.assertEqual(waiting.wait(), 0, waiting.log())
        self.assertEqual([self.count_starts(job) for job in (long, short)], [1, 1])

    def test_submits_and_schedules_go_on(self):
        self.cluster.start_worker(kinds={"work": WORK})
        (self.cluster.folder / "schedules.yaml").write_text(SCHEDULES)
        self.cluster.start_muster("scheduler", "scheduler", "schedules.yaml")
        monitor = self.cluster.start_muster("monitor", "monitor", "job.completed")
        wait_for(lambda: "job.completed" in monitor.out(), monitor.log)
        self.first.kill()
        submit = self.cluster.start_muster("submit", "submit", "work", "--wait", "--timeout=60s")
        self.second.wait_ready(READY)
        self.assertEqual(submit.wait(), 0, submit.log())
        seen = len(monitor.out())
        wait_for(lambda: "job.completed" in monitor.out()[seen:], monitor.log)

    def test_alerts_go_on_where_they_were(self):
        if not (bin_folder() / "muster-alerts").exists():
            self.skipTest("built without muster-alerts")
        self.cluster.endpoints, both = self.first_at, self.cluster.endpoints
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        program = alerts.start(broker=both["frontend"])
        program.signal(signal.SIGSTOP)
        park_new_jobs(self.cluster, kind="before")
        self.kill_first_await_second()
        program.signal(signal.SIGCONT)
        self.assertEqual(alerts.wait_message("parked")["groups"][0]["kind"], "before")
        self.cluster.endpoints = self.second_at
        park_new_jobs(self.cluster, kind="after")
        self.assertEqual(alerts.wait_message("parked", 2)["groups"][0]["kind"], "after")

    def test_an_alert_tells_that_the_standby_is_gone(self):
        if not (bin_folder() / "muster-alerts").exists():
            self.skipTest("built without muster-alerts")
        wait_for(lambda: self.json("brokers")[0]["standbys"], "a standby")
        alerts = Alerts(self.cluster, warned={"on": "broker.warning", "for": "0s"})
        alerts.start()
        self.second.kill()
        wait_for(lambda: [group for message in alerts.messages("warned")
                          for group in message["groups"] if group["code"] == "no_standby"],
                 "an alert")

    def test_handover(self):
        """The serving broker hands over for maintenance, and later takes the shard back."""
        self.cluster.start_worker(kinds={"long": 'exec sh "$HANDLERS/gate.sh" gate'})
        long = self.submit("long")
        self.wait_handled("start", long)
        host = socket.gethostname()[:39]
        for turn, (ends, takes_over) in enumerate(
                ((self.first, self.second), (self.second, self.first)), 1):
            wait_for(lambda: self.json("brokers")[0]["standbys"] == [host], "a standby")
            began = quiet_time()
            self.assertEqual(self.muster("brokers", "handover").out,
                             f"{socket.gethostname()} has taken over\n")
            takes_over.wait_ready(READY, turn)
            self.assertLess(quiet_time() - began, 1)
            ends.wait_ready(STANDBY, turn)
            self.wait_state(self.submit("later", "--delay=1h"), "scheduled")
        self.cluster.open_gate()
        self.wait_state(long, "completed")
        self.assertEqual(self.count_starts(long), 1)
        self.assertEqual([self.second.stop(), self.first.stop()], [0, 0])

    def test_handover_waits_until_it_is_answered(self):
        """During a handover, the broker serves until the client that asked for it has said
        GOODBYE."""
        wait_for(lambda: self.json("brokers")[0]["standbys"], "a standby")
        client = wire.Client(self.first_at["frontend"]).hello()
        self.addCleanup(client.close)
        self.assertIsNone(client.ask("HANDOVER")[1].code)
        self.assertEqual(len(client.submit("later")), 1)
        client.send("GOODBYE")
        self.second.wait_ready(READY)

    def test_deleted_queue_stays_gone(self):
        self.muster("cancel", self.submit("k", "--queue=typo"))
        self.muster("queues", "delete", "typo")
        self.kill_first_await_second()
        self.assertEqual(self.json("queues"), [])
        self.assertEqual(self.show(self.submit("k", "--queue=typo"))["state"], "ready")

    def test_handover_to_nobody(self):
        self.second.stop()
        wait_for(lambda: self.json("brokers")[0]["standbys"] == [], "no standby")
        answer = self.muster("brokers", "handover", status=3)
        self.assertIn("no standby", answer.err)
        self.assertEqual(self.json("brokers")[0]["state"], "serving")


class Web(WebCase, PairCase):
    def test_web(self):
        self.kill_first_await_second()
        submit = {"kind": "later", "delay": "1h"}
        job = wait_for(lambda: self.ask("POST", "/v1/jobs", submit).json().get("id"), self.web.log)
        self.assertEqual(self.get(f"/v1/jobs/{job}")["state"], "scheduled")
        self.assertEqual(self.show(job)["kind"], "later")


if __name__ == "__main__":
    main()
