"""SIGHUP reloads the rules of muster-alerts, and SIGTERM stops it. Neither repeats a message."""
import json
import signal
from typing import Any

from lib.alerts import Alerts, park_new_jobs
from lib.cluster import Case
from lib.main import main
from lib.programs import marked, wait_for

PARKED = {"on": "job.parked"}
GATED = "cat >> got; until [ -e open ]; do sleep 0.02; done"


def kinds_in(messages: list[dict[str, Any]]) -> list[str]:
    return [group["kind"] for message in messages for group in message["groups"]]


class Reload(Case):
    def test_rules_are_added_changed_and_removed(self) -> None:
        alerts = Alerts(self.cluster, gone=PARKED, slow={**PARKED, "every": "1h"},
                        changed={**PARKED, "kind": "one"}, other={"on": "worker.lost"})
        metrics = self.cluster.folder / "metrics"
        program = alerts.start(f"--metrics-file={metrics}")
        park_new_jobs(self.cluster, kind="one")
        wait_for(lambda: program.log().count("was delivered") == 3, program.log)
        alerts.write_rules(new=PARKED, other=PARKED, changed={**PARKED, "kind": "three"},
                           slow={**PARKED, "every": "1h"})
        alerts.reload()
        self.assertIn('delivered_total{rule="slow"} 1', metrics.read_text())
        self.assertNotIn("gone", metrics.read_text())
        park_new_jobs(self.cluster, kind="two")
        self.assertEqual(kinds_in([alerts.wait_message("new"), alerts.wait_message("other")]),
                         ["two", "two"])
        self.assertEqual(len(alerts.messages("slow")), 1)
        alerts.write_rules(changed={**PARKED, "kind": "three"}, slow=PARKED)
        alerts.reload()
        self.assertEqual(kinds_in([alerts.wait_message("slow", 2)]), ["two"])
        park_new_jobs(self.cluster, kind="three")
        self.assertEqual(kinds_in([alerts.wait_message("changed", 2)]), ["three"])
        self.assertEqual(kinds_in(alerts.messages("gone")), ["one"])

    def test_a_wrong_file_keeps_the_old_rules(self) -> None:
        alerts = Alerts(self.cluster, parked=PARKED)
        program = alerts.start()
        alerts.write_rules(parked={"on": "job.parkd"})
        alerts.reload()
        self.assertRegex(program.log(), r"alerts.yaml:1:\d+: unknown event.*\n.*old rules remain")
        (self.cluster.folder / "alerts.yaml").unlink()
        alerts.reload()
        self.assertRegex(program.log(), r"cannot be read.*\n.*old rules remain")
        park_new_jobs(self.cluster)
        alerts.wait_message("parked")

    def test_messages_on_their_way(self) -> None:
        """At the reload, one message is being delivered, one waits for its retry, and one loses its
        rule."""
        got = self.cluster.folder / "got"
        got.touch()
        gated = {**PARKED, "command": GATED, "timeout": "10m"}
        alerts = Alerts(self.cluster, gated=gated, wrong={**PARKED, "command": "false"},
                        gone={**gated, "command": "touch began; exec sleep 987"})
        program = alerts.start()
        park_new_jobs(self.cluster, kind="first")
        wait_for(lambda: got.read_text() and (self.cluster.folder / "began").exists()
                 and "not delivered" in program.log(), program.log)
        self.muster("parked", "delete", "--all")  # Now only the pending messages know of the job.
        alerts.write_rules(wrong=PARKED, gated=gated)
        alerts.reload()
        self.assertIn("rule gone was removed; discarding its message", program.log())
        wait_for(lambda: not any("sleep 987" in words for _, words in marked(self.cluster.marker)),
                 "the end of its command")
        self.assertEqual(kinds_in([alerts.wait_message("wrong")]), ["first"])
        (self.cluster.folder / "open").touch()
        park_new_jobs(self.cluster, kind="second")
        wait_for(lambda: "second" in got.read_text(), program.log)
        self.assertEqual(kinds_in([json.loads(line)["data"]
                                   for line in got.read_text().splitlines()]),
                         ["first", "second"])

    def test_reloads_in_a_storm(self) -> None:
        rules = {"parked": PARKED, "none": {"on": "queue.no_worker", "for": "500ms",
                                            "kind": "absent"}}
        alerts = Alerts(self.cluster, **rules)
        alerts.start()
        self.submit("absent")
        count = 0
        # A reload must not restart a rule's `for` time.
        while count < 2000 or not alerts.messages("none"):
            park_new_jobs(self.cluster, 20)
            count += 20
            alerts.write_rules(
                **{f"extra{count}": {**PARKED, "command": "true"}} if count % 60 else {}, **rules)
            alerts.reload()
        park_new_jobs(self.cluster, kind="last")
        wait_for(lambda: "last" in kinds_in(alerts.messages("parked")), alerts.program.log)
        self.assertEqual(sum(one["count"] for one in alerts.messages("parked")), count + 1)
        self.assertEqual(kinds_in(alerts.messages("none")), ["absent"])


class Stop(Case):
    def signal_stop_during_delivery(self) -> Alerts:
        got = self.cluster.folder / "got"
        got.touch()
        alerts = Alerts(self.cluster, gated={**PARKED, "command": GATED, "timeout": "10m"})
        program = alerts.start()
        park_new_jobs(self.cluster, kind="first")
        wait_for(got.read_text, program.log)
        park_new_jobs(self.cluster, kind="second")
        program.signal(signal.SIGTERM)
        wait_for(lambda: "stopping" in program.log(), program.log)
        return alerts

    def restart_and_list_alerted_kinds(self, alerts: Alerts) -> list[str]:
        self.assertEqual(alerts.program.wait(), 0)
        (self.cluster.folder / "open").touch()
        got = self.cluster.folder / "got"
        self.assertNotIn("second", got.read_text())
        alerts.start()
        wait_for(lambda: "second" in got.read_text(), alerts.program.log)
        return sorted(kinds_in([json.loads(line)["data"] for line in got.read_text().splitlines()]))

    def test_a_delivery_finishes(self) -> None:
        alerts = self.signal_stop_during_delivery()
        (self.cluster.folder / "open").touch()
        self.assertEqual(self.restart_and_list_alerted_kinds(alerts), ["first", "second"])

    def test_one_that_takes_too_long_is_repeated(self) -> None:
        alerts = self.signal_stop_during_delivery()
        self.assertEqual(self.restart_and_list_alerted_kinds(alerts), ["first", "first", "second"])


if __name__ == "__main__":
    main()
