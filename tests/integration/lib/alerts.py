"""muster-alerts, with a receiver of its webhooks."""
import json
import pathlib
import signal
import sys
from typing import Any

from lib import wire
from lib.cluster import ADDRESS, Cluster
from lib.programs import Program, bin_folder, wait_for

RECEIVER = pathlib.Path(__file__).resolve().parents[1] / "alerts" / "receiver.py"
ACTIONS = {"webhook", "slack", "command", "job"}


class Alerts:
    """Runs muster-alerts. Each rule is a dict of its settings. A rule without an action gets a
    webhook to the test's receiver."""

    def __init__(self, cluster: Cluster, **rules: dict[str, Any]) -> None:
        self.cluster, self.port = cluster, "0"
        self.start_receiver()
        self.write_rules(**rules)

    def write_rules(self, **rules: dict[str, Any]) -> None:
        hook = {"webhook": f"http://{ADDRESS}:{self.port}/"}
        rules = {name: {"every": "100ms", **({} if ACTIONS & keys.keys() else hook), **keys}
                 for name, keys in rules.items()}
        (self.cluster.folder / "alerts.yaml").write_text(json.dumps({"alerts": rules}))

    def start_receiver(self) -> None:
        self.receiver = self.cluster.start(
            "receiver", [sys.executable, "-BS", RECEIVER, ADDRESS, self.port])
        self.port = self.receiver.wait_ready(r"^port (\d+)$")[1]

    def start(self, *flags: str, name: str = "alerts", broker: str = "") -> Program:
        self.program = self.cluster.start(
            name, [bin_folder() / "muster-alerts", "alerts.yaml", f"--data={name}.data",
                   f"--broker={broker or self.cluster.endpoints['frontend']}", *flags],
            {"no_proxy": "*"})
        self.program.wait_ready("^muster alerts: ready")
        return self.program

    def reload(self) -> None:
        """Sends SIGHUP, and waits until the file is in force or was refused."""
        before = self.program.log().count(" reloaded")
        self.program.signal(signal.SIGHUP)
        wait_for(lambda: self.program.log().count(" reloaded") > before, self.program.log)

    def messages(self, rule: str, how: str = "got") -> list[dict[str, Any]]:
        """Returns the `data` of each webhook of this rule, with its `timestamp` and the Unix time
        at which it `arrived`. `how` is the first word of the receiver's line for the webhook."""
        lines = [line.split(" ", 2) for line in self.receiver.out_path.read_text().split("\n")[:-1]]
        bodies = [(float(line[1]), json.loads(line[2])) for line in lines if line[0] == how]
        return [{**body["data"], "timestamp": body["timestamp"], "arrived": arrived}
                for arrived, body in bodies if body["data"]["rule"] == rule]

    def wait_message(self, rule: str, count: int = 1, how: str = "got") -> dict[str, Any]:
        """Waits for the count-th message of a rule, and returns it."""
        return wait_for(lambda: self.messages(rule, how)[count - 1:],
                        lambda: f"message {count} of {rule}: {self.messages(rule, how)}")[0]


def park_new_jobs(cluster: Cluster, count: int = 1, kind: str = "work", error: str = "it broke",
                  **options: Any) -> None:
    """Submits up to 512 jobs and parks them, quickly and without a process."""
    client = cluster.client()
    worker = cluster.raw_worker(queues=[options.get("queue", "default")], kinds=[kind],
                                slots=count, credit=count)
    client.submit(kind, [{"n": n} for n in range(count)], **options)
    detail = wire.nested("DETAIL", code="broken", message=error)
    worker.results(1, worker.jobs(count), wire.PARKED, detail_lengths=[len(detail)] * count,
                   details=detail * count)
    worker.expect("RESULTS_ACK")
    for peer in (client, worker):
        peer.send("GOODBYE")
