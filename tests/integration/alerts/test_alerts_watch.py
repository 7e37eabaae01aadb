"""Tests what muster-alerts detects, and that it neither floods the receiver nor misses an event.
MUSTER_STORM sets the number of failures in the test of a flood."""
import os
import statistics
import time
from typing import Any

from lib import ledger, wall_clock, wire
from lib.alerts import Alerts, park_new_jobs
from lib.cluster import Case, Cluster
from lib.kills import KILLS, Kills
from lib.main import main
from lib.programs import let_time_pass, wait_for
from lib.schedule_broker import FIRED, MISSED

STORM = int(os.environ.get("MUSTER_STORM") or 2000)
AT_ONCE = {"for": "0s"}


def fields_of_alert_groups(message: dict[str, Any], *keys: str) -> list[tuple[Any, ...]]:
    return [tuple(group[key] for key in keys) for group in message["groups"]]


class Events(Case):
    settings = {"lease": "1s"}

    def cause_each_event_type(self) -> None:
        """Causes one event of each type, and some that match no rule."""
        client = self.cluster.client()
        tick = wire.nested("SCHEDULE", name="often", every_s=1, queue="default", kind="tick")
        client.ask("SCHEDULE_PUT", source="test", count=1, lengths=[len(tick)], schedules=tick)
        known, now = ledger.schedules(client)
        first = now // 1000 * 1000 + 1000
        park_new_jobs(self.cluster, queue="other")
        park_new_jobs(self.cluster, 2, kind="member", batch="import")
        cancelled = client.submit("later", batch="dropped", delay_ms=3600000)
        client.ask("CANCEL", ids=cancelled)
        client.submit("flaky", backoff_kind=2, backoff_base_ms=1, max_attempts=9)
        worker = self.cluster.raw_worker(kinds=["flaky"], slots=1, credit=1, name="mortal")
        for number in (1, 2, 3):
            detail = wire.nested("DETAIL", code="e", delay_ms=3600000 if number == 3 else 1)
            worker.results(number, worker.jobs(1), wire.FAILED, detail_lengths=[len(detail)],
                           details=detail)
        wait_for(lambda: ledger.schedules(client)[1] > first + 1000, "two nominal times")
        epoch = client.ask("SCHEDULES")[0]["epoch"]
        fired, _ = client.ask("FIRE", epoch=epoch, count=2, asks=[1, 0],
                              revisions=[known["often"]["revision"]] * 2,
                              nominals_ms=[first, first + 1000],
                              previous_ms=[known["often"]["through"], first])
        self.assertEqual(fired["verdicts"], bytes([MISSED, FIRED]))
        worker = self.cluster.raw_worker(kinds=["tick"], credit=1)
        worker.results(1, worker.jobs(1), wire.PARKED)
        worker.expect("RESULTS_ACK")
        worker.send("GOODBYE")
        wait_for(lambda: client.stats()["lapses"], "the end of the worker's lease")

    def test_each_event_is_told_at_once_and_after_an_outage(self) -> None:
        expected = {
            "job.parked": {("member", None): 2, ("tick", None): 1},
            "job.failing": {("flaky", None): 1},
            "batch.failed": {("member", "import"): 1, ("later", "dropped"): 1},
            "schedule.missed": {("tick", "often"): 1},
            "schedule.failed": {("tick", "often"): 1},
            "worker.lost": {(None, "mortal"): 1},
        }
        rules = {on: {"on": on} for on in expected}
        rules["job.parked"]["queue"] = "def*"
        alerts = Alerts(self.cluster, **rules, patient={"on": "job.failing", "failures": 4})
        park_new_jobs(self.cluster, kind="old")
        alerts.start(name="late").kill()
        running = alerts.start()
        self.cause_each_event_type()

        def alerted_groups(rule: str, start: int) -> dict[tuple[str, str], int]:
            counts: dict[tuple[str, str], int] = {}
            for message in alerts.messages(rule)[start:]:
                for kind, name, count in fields_of_alert_groups(message, "kind", "name", "count"):
                    counts[kind, name] = counts.get((kind, name), 0) + count
            return counts

        def wait_for_alerts(starts: dict[str, int]) -> None:
            wait_for(lambda: {on: alerted_groups(on, starts.get(on, 0))
                              for on in expected} == expected,
                     lambda: str({on: alerted_groups(on, starts.get(on, 0)) for on in expected}))
        wait_for_alerts({})
        self.assertEqual(running.stop(), 0)
        starts = {on: len(alerts.messages(on)) for on in expected}
        self.cluster.restart_broker()
        alerts.start(name="late")
        wait_for_alerts(starts)
        first, second = alerts.messages("worker.lost")
        self.assertEqual(first["id"], second["id"])
        self.assertEqual(alerts.messages("patient"), [])

    def test_an_alert_causes_none_but_other_jobs_of_its_kind_do(self) -> None:
        alerts = Alerts(self.cluster, parked={"on": "job.parked"}, batch={"on": "batch.failed"},
                        mail={"on": "job.parked", "kind": "work", "job": "mailer"})
        alerts.start()
        park_new_jobs(self.cluster)
        alerts.wait_message("parked")
        worker = self.cluster.raw_worker(kinds=["mailer"], credit=1)
        worker.results(1, worker.jobs(1), wire.PARKED)
        worker.expect("RESULTS_ACK")
        worker.send("GOODBYE")
        park_new_jobs(self.cluster, kind="mailer", error="an invoice", batch="invoices")
        for rule, number in (("parked", 2), ("batch", 1)):
            self.assertEqual(fields_of_alert_groups(alerts.wait_message(rule, number), "count",
                                                    "error"),
                             [(1, "an invoice")])

    def test_a_batch_is_told_once_whichever_member_fails_first(self) -> None:
        alerts = Alerts(self.cluster, kind={"on": "batch.failed", "kind": "card.*"},
                        queue={"on": "batch.failed", "queue": "billing"},
                        any={"on": "batch.failed"})
        client = self.cluster.client()

        def park_charges(batch: str, count: int = 1) -> None:
            park_new_jobs(self.cluster, count, kind="card.charge", queue="billing", batch=batch)

        def wait_for_alerts(*batches: str) -> None:
            def alerted_groups(rule: str) -> list[tuple[Any, ...]]:
                return sorted(group for message in alerts.messages(rule)
                              for group in fields_of_alert_groups(message, "name", "kind", "count"))
            expected = sorted((batch, "card.charge", 1) for batch in batches)
            wait_for(lambda: alerted_groups("kind") == alerted_groups("queue") == expected,
                     lambda: f"{alerted_groups('kind')}, {alerted_groups('queue')}")

        alerts.start()
        for batch in ("later", "cancelled", "expired", "deleted", "never"):
            park_new_jobs(self.cluster, kind="mail", batch=batch)
        wait_for(lambda: sum(one["count"] for one in alerts.messages("any")) == 5, "five batches")
        park_charges("first")
        wait_for_alerts("first")
        client.ask("PARKED", action=2, all=1, batch="deleted")
        park_charges("later")
        park_charges("deleted")
        waiting = {"kind": "card.charge", "queue": "billing"}
        client.ask("CANCEL", ids=client.submit(**waiting, batch="cancelled", delay_ms=3600000))
        client.submit(**waiting, batch="expired", expires_in_ms=1)
        batches = ["first", "later", "deleted", "cancelled", "expired"]
        wait_for_alerts(*batches)
        wait_for(lambda: alerts.program.log().count("was delivered")
                 == sum(len(alerts.messages(rule)) for rule in ("kind", "queue", "any")),
                 "the receiver's answers, without which a restart repeats a message")
        self.assertEqual(alerts.program.stop(), 0)
        for batch in batches:
            park_charges(batch)
        # More jobs than one page of a listing.
        park_new_jobs(self.cluster, 510, kind="mail", batch="large")
        park_charges("large", 510)
        alerts.start()
        wait_for_alerts(*batches, "large")

    def test_a_storm_makes_two_messages(self) -> None:
        alerts = Alerts(self.cluster, storm={"on": "job.parked", "every": "5m"},
                        each={"on": "job.parked"})
        alerts.start()
        park_new_jobs(self.cluster, error="the first")
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("storm"), "count", "error"),
                         [(1, "the first")])
        for n in range(STORM // 500):
            park_new_jobs(self.cluster, 500, error=f"no user {n + 1000}" if n else "a rare one")
        wait_for(lambda: sum(one["count"] for one in alerts.messages("each")) > STORM, "all")
        self.assertEqual(len(alerts.messages("storm")), 1)
        # A restart does not end the five minutes between messages; a shorter `every` does.
        alerts.program.kill()
        rules = self.cluster.folder / "alerts.yaml"
        rules.write_text(rules.read_text().replace("5m", "100ms"))
        alerts.start()
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("storm", 2), "count", "error"),
                         [(STORM - 500, f"no user {STORM // 500 + 999}"), (500, "a rare one")])

    def test_a_parked_job_is_told_within_a_second(self) -> None:
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        alerts.start()
        took = []
        for n in range(1, max(5, KILLS // 2) + 1):
            began = time.time()
            park_new_jobs(self.cluster)
            took.append(alerts.wait_message("parked", n)["arrived"] - began)
        print(f"median {statistics.median(took):.3f} s, longest {max(took):.3f} s", flush=True)
        self.assertLess(statistics.median(took), 1)

    def test_a_failed_delivery_shows_and_is_retried(self) -> None:
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        refuse, metrics = self.cluster.folder / "refuse", self.cluster.folder / "alerts.prom"
        refuse.touch()
        (self.cluster.folder / "alerts.data").mkdir()
        (self.cluster.folder / "alerts.data" / "alerts.state").write_text("damaged")
        program = alerts.start(f"--metrics-file={metrics}")
        park_new_jobs(self.cluster)
        wait_for(lambda: 'muster_alerts_failed_total{rule="parked"} 1' in metrics.read_text(),
                 "the failure in the metrics")
        refuse.unlink()
        self.assertEqual(alerts.wait_message("parked")["id"],
                         alerts.wait_message("parked", how="refused")["id"])
        self.assertRegex(program.log(), r"(?s)is corrupt.*not delivered: .*503.*attempt in 1 s")


class Conditions(Case):
    broker_first = False

    def test_queues_and_a_job_as_the_alert(self) -> None:
        self.cluster.start_broker()
        alerts = Alerts(self.cluster, waiting={"on": "queue.waiting", "for": "200ms", "kind": "a*"},
                        none={"on": "queue.no_worker", **AT_ONCE},
                        long={"on": "queue.waiting", "for": "1h"},
                        mail={"on": "queue.no_worker", "job": "mailer", **AT_ONCE})
        client = self.cluster.client()
        client.submit("absent", queue="paused")
        client.ask("PAUSE", queue="paused", paused=1)
        client.submit("absent")
        alerts.start()
        for rule in ("waiting", "none"):
            self.assertEqual(fields_of_alert_groups(alerts.wait_message(rule), "count", "queue",
                                                    "kind"),
                             [(1, "default", "absent")])
        wait_for(lambda: alerts.program.log().count("was delivered") == 3, alerts.program.log)
        self.assertEqual(len(client.all_jobs(kind="mailer")), 1)
        self.assertEqual(alerts.program.stop(), 0)
        alerts.start()  # muster-alerts remembers what it has already reported.
        self.cluster.start_worker(kinds={"absent": "true"})
        self.assertTrue(alerts.wait_message("waiting", 2)["over"]
                        and alerts.wait_message("none", 2)["over"])
        wait_for(lambda: len(client.all_jobs(kind="mailer")) == 2, "its end as a job")
        self.assertEqual([len(alerts.messages(rule)) for rule in ("none", "long")], [2, 0])

    def test_each_warning_begins_and_ends_by_itself(self) -> None:
        self.cluster.start_broker(parked_bytes=1)
        self.muster("limit", "set", "--queue=small", "--max-waiting=1")
        waiting = self.submit("absent", "--queue=small")
        park_new_jobs(self.cluster)
        wait_for(lambda: len(self.json("health")["warnings"]) == 2, "two warnings")
        alerts = Alerts(self.cluster, warned={"on": "broker.warning", **AT_ONCE})
        alerts.start()
        self.assertCountEqual(fields_of_alert_groups(alerts.wait_message("warned"), "code"),
                              [("parked_full",), ("queue_full",)])
        wait_for(lambda: "was delivered" in alerts.program.log(), alerts.program.log)
        self.assertEqual(alerts.program.stop(), 0)
        alerts.start()  # muster-alerts remembers both alerts.
        self.muster("cancel", waiting)
        first = alerts.wait_message("warned", 2)
        self.muster("parked", "delete", "--all")
        second = alerts.wait_message("warned", 3)
        self.assertEqual([(one["over"], fields_of_alert_groups(one, "code"))
                          for one in (first, second)],
                         [(True, [("queue_full",)]), (True, [("parked_full",)])])
        self.assertNotEqual(first["id"], second["id"])

    def test_runs_that_no_scheduler_starts(self) -> None:
        self.cluster.start_broker()
        for name, *when in (("often", "--every", "1s"), ("paused", "--every", "1s"),
                            ("rare", "--cron", "0 0 29 2 *"), ("other", "--every", "1s")):
            self.muster("schedule", "put", name, "--kind", name, *when)
            if name == "paused":
                self.muster("schedule", "pause", name)
        alerts = Alerts(self.cluster, late={"on": "schedule.late", "for": "1s",
                                            "kind": ["often", "paused", "rare"]})
        alerts.start()
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("late"), "name", "kind"),
                         [("often", "often")])
        ledger.start_scheduler(self.cluster, "scheduler")
        self.assertTrue(alerts.wait_message("late", 2)["over"])

    def test_two_brokers_that_stop_or_whose_clock_jumps(self) -> None:
        other = Cluster()
        self.addCleanup(lambda: (self.assertFalse(other.close()), other.remove()))
        clock = wall_clock.Clock(other.folder / "clock", time.time())
        other.environment.update(clock.environment())
        other.start_broker(shard=1)
        self.cluster.start_broker().kill()
        alerts = Alerts(self.cluster, down={"on": "broker.down", **AT_ONCE},
                        sick={"on": "broker.unhealthy", **AT_ONCE}, parked={"on": "job.parked"})
        alerts.start(f"--broker={other.endpoints['frontend']}", "--timeout=1s")
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("down"), "name"),
                         [(self.cluster.endpoints["frontend"],)])
        clock.set(time.time() - 3600)
        park_new_jobs(other, kind="there")
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("parked"), "kind"),
                         [("there",)])
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("sick"), "code"),
                         [("clock_jumped",)])
        self.cluster.start_broker()
        park_new_jobs(self.cluster, kind="here")
        other.restart_broker(shard=1)
        self.assertEqual(fields_of_alert_groups(alerts.wait_message("parked", 2), "kind"),
                         [("here",)])
        for rule in ("down", "sick"):
            wait_for(lambda rule=rule: alerts.messages(rule)[-1]["over"], f"the end of {rule}")


class Killed(Kills, Case):
    def test_no_alert_is_lost(self) -> None:
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        alerts.start()
        for _ in range(KILLS):
            park_new_jobs(self.cluster, -(-1000 // KILLS))
            moment = time.monotonic() + self.chance.uniform(0, 0.3)
            victim = self.chance.choice(["alerts", "broker", "receiver"])
            if victim == "receiver":
                alerts.receiver.kill()
            let_time_pass(moment - time.monotonic(), "the kill comes at a random moment")
            if victim == "alerts":
                alerts.program.kill()
            {"alerts": alerts.start, "broker": self.kill_and_replace_broker,
             "receiver": alerts.start_receiver}[victim]()
        times = sorted(job["finished_at"] for job in self.client.all_jobs(state="parked"))
        self.assertGreaterEqual(len(times), 1000)

        def unalerted_jobs() -> set[int]:
            """Returns the jobs that no message covers. A message covers `count` consecutive jobs,
            from its timestamp on."""
            left = set(range(len(times)))
            for message in alerts.messages("parked"):
                first = times.index(message["timestamp"])
                left -= set(range(first, first + message["count"]))
            return left
        wait_for(lambda: not unalerted_jobs(), lambda: f"told: {unalerted_jobs()}", timeout=120)
        told = alerts.messages("parked")
        print(f"{len(told)} messages count {sum(one['count'] for one in told)} jobs", flush=True)


if __name__ == "__main__":
    main()
