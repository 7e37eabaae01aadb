"""muster health: each reason is provoked for real, but for a dispatcher that hangs, which only the
core's own tests can make. A full disk is in test_disk_full.py."""
import re
import signal
import time

from lib.cluster import Case
from lib.main import main
from lib.programs import json_lines, preload, quiet_time, wait_for
from lib.wall_clock import Clock

WELL = {"healthy": True, "reasons": []}


class Health(Case):
    broker_first = False

    def start_on_disk(self, commit_limit="1s", **settings):
        """A broker whose disk stands still while there is the file that this returns."""
        held = self.cluster.folder / "held"
        environment = preload("hold_sync", HOLD_SYNC_FILE=str(held))
        self.cluster.start_broker(environment=environment, commit_limit=commit_limit, **settings)
        return held

    def codes(self):
        """Of the reasons that it tells now."""
        answer = self.cluster.muster("--json", "health")
        health = answer.json()
        self.assertEqual(health["healthy"], not health["reasons"])
        self.assertEqual(answer.status, 0 if health["healthy"] else 1, answer)
        return [reason["code"] for reason in health["reasons"]]

    def wait_code(self, code):
        wait_for(lambda: code in self.codes(), lambda: f"{code}: {self.codes()}")

    def wait_event(self, monitor):
        """The newest figures that it has told."""
        def newest():
            lines = json_lines(monitor.out())
            return next((line for line in reversed(lines)
                         if line.get("topic") == "broker.stats"), None)
        return wait_for(newest, "an event")

    def test_healthy(self):
        self.cluster.start_broker()
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "broker.stats")
        self.submit("nobody")
        self.assertEqual(self.muster("health").out, "healthy\n")
        self.assertEqual(self.json("health"), WELL)
        self.assertEqual(self.json("stats")["health"], WELL)
        self.assertEqual(self.wait_event(monitor)["health"], WELL)

    def warnings(self):
        """{code: text}; they leave the broker healthy."""
        return {one["code"]: one["text"] for one in self.json("health").get("warnings", [])}

    def test_queue_that_refuses_jobs(self):
        self.cluster.start_broker(parked_bytes=1)
        self.cluster.start_worker(kinds={"bad": "exit 65"}, queues=["mail"])
        self.submit("nobody")
        self.wait_state(self.submit("bad", "--queue=mail"), "parked")
        self.assertRegex(self.warnings()["parked_full"], "^queue mail is refusing new jobs")
        self.cluster.restart_broker(parked_bytes=1)
        answer = self.muster("health")
        self.assertEqual(answer.out, "healthy\n")
        self.assertIn("warning: parked_full: queue mail ", answer.err)
        self.muster("parked", "delete", "--all")
        self.assertEqual(self.json("health"), WELL)

    def finish_job(self, *options):
        self.muster("cancel", self.submit("nobody", *options))

    def check_retention_warning(self, setting, **limit):
        """The limit is too small for two jobs."""
        clock = Clock(self.cluster.folder / "clock", time.time())
        self.cluster.start_broker(environment=clock.environment(), retain_age="2d", **limit)
        meta = "--meta=" + "x" * 600
        for options in [], ["--retain-for=3d"], ["--retain-for=1d"]:
            self.finish_job(meta, *options)
        self.assertEqual(self.json("health"), WELL)
        for _ in range(3):
            self.finish_job(meta, "--retain-for=1d")
        text = rf"a finished job .* retain_for of 1d .* goes back only \w+; raise {setting}"
        answer = self.muster("health")
        self.assertEqual(answer.out, "healthy\n")
        self.assertRegex(answer.err, f"warning: retention_cut_short: {text}\n")
        log = self.cluster.broker.log
        wait_for(lambda: re.search(f"{text} code=retention_cut_short\n", log()), log)
        self.assertEqual(log().count(f"raise {setting}"), 1)
        clock.set(clock.now() + 601)
        self.assertNotIn("retention_cut_short", self.cluster.muster("health").err)
        self.finish_job(meta)
        self.assertRegex(self.cluster.muster("health").err, r"goes back only 1\dm")
        wait_for(lambda: log().count(f"raise {setting}") == 2, log)

    def test_retain_jobs_cuts_retain_for_short(self):
        self.check_retention_warning("retain-jobs", retain_jobs=1)

    def test_retain_bytes_cuts_retain_for_short(self):
        self.check_retention_warning("retain-bytes", retain_bytes=1000)

    def test_no_scheduler(self):
        clock = Clock(self.cluster.folder / "clock", time.time() - 7200)
        self.cluster.start_broker(environment=clock.environment())
        for name in "hourly", "paused":
            self.muster("schedule", "put", name, "--every=1h", "--kind=nobody")
        self.muster("schedule", "pause", "paused")
        self.cluster.broker.stop()
        self.cluster.start_broker()
        self.assertRegex(self.warnings()["schedule_overdue"], "^schedule hourly is overdue by ")
        self.assertIn("warning: schedule_overdue: ", self.muster("health").err)
        self.cluster.start_muster("scheduler", "scheduler")
        wait_for(lambda: not self.warnings(), "the scheduler to catch up")

    def test_no_answer(self):
        """A broker that stands still is none: the connection alone says nothing."""
        self.cluster.start_broker()
        self.cluster.broker.signal(signal.SIGSTOP)
        began = quiet_time()
        answer = self.muster("--json", "--timeout", "500ms", "health", status=4)
        self.assertLess(quiet_time() - began, 5)
        self.assertIs(answer.json()["healthy"], False)
        self.assertEqual(answer.json()["reasons"][0]["code"], "no_broker")
        self.assertEqual(answer.error()["code"], "no_broker")
        answer = self.muster("--timeout", "500ms", "health", status=4)
        self.assertIn(self.cluster.endpoints["frontend"], answer.err)
        self.cluster.broker.signal(signal.SIGCONT)
        self.assertEqual(self.codes(), [])

    def test_clock(self):
        clock = Clock(self.cluster.folder / "clock", time.time())
        self.cluster.start_broker(environment=clock.environment())
        self.assertEqual(self.codes(), [])
        clock.set(time.time() - 7200)
        self.wait_code("clock_jumped")
        self.assertRegex(self.muster("health", status=1).out,
                         r"^clock_jumped: .* by -(2h|1h59m59s)\n$")

    def test_disk_that_stands_still(self):
        """It is told although the broker can acknowledge nothing, and reads no more submits."""
        held = self.start_on_disk()
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "broker.stats")
        self.wait_event(monitor)
        clients = [self.cluster.client() for _ in range(3)]
        held.touch()
        for client in clients:
            for _ in range(20):
                client.send_raw(client.submit_message("nobody", ["x" * 200000]))
        self.wait_code("store_stalled")
        stats = wait_for(lambda: (told := self.json("stats"))["uncommitted_bytes"] > 8 << 20 and
                         told, "more submits than may wait")
        self.assertEqual(stats["health"]["reasons"][0]["code"], "store_stalled")
        self.assertIsNone(stats["ready"])
        event = wait_for(lambda: (told := self.wait_event(monitor))["ready"] is None and told,
                         "the same on the feed")
        self.assertEqual(event["health"]["reasons"][0]["code"], "store_stalled")
        self.muster("--timeout", "2s", "health", status=1)
        held.unlink()
        wait_for(lambda: self.json("stats")["ready"], "jobs that were submitted meanwhile")

    def test_a_stalled_disk_is_named_and_the_dispatcher_is_not_blamed(self):
        """A free worker waits for jobs for longer than dispatch_stalled allows."""
        held = self.start_on_disk(commit_limit="8s", heartbeat="20s", lease="60s")
        self.cluster.client().submit("k", [{}] * 10)
        worker = self.cluster.raw_worker(slots=10)
        held.touch()
        worker.credit(10)
        self.assertRegex(self.muster("--timeout=60s", "health", status=1).out,
                         "^store_stalled: .* waiting for the broker's own disk\n$")
        self.muster_soon("whether its store is slow", "queues", status=4)
        log = self.cluster.broker.log
        wait_for(lambda: "the store is stalled" in log(), log)
        held.unlink()
        wait_for(lambda: "the store is no longer slow" in log(), log)
        self.assertEqual(log().count("the store is stalled"), 1)

    def test_slow_disk(self):
        """A slow commit counts for a while."""
        held = self.start_on_disk()
        held.touch()
        submit = self.cluster.start_muster("submit", "--timeout=60s", "submit", "nobody")
        self.wait_code("store_stalled")
        held.unlink()
        self.assertEqual(submit.wait(), 0)
        self.assertIn("commit_slow", self.codes())


if __name__ == "__main__":
    main()
