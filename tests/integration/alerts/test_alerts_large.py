"""muster-alerts does not fetch args that are too large for a message."""
from lib import wire
from lib.alerts import Alerts
from lib.cluster import Case
from lib.main import main
from lib.relay import Link


class LargeArgs(Case):
    settings = {"max-payload": "4MiB"}

    def park(self, kind: str, args: str) -> None:
        self.submit(kind, "-", f"--batch={kind}", stdin=f'"{args}"')
        worker = self.cluster.raw_worker(kinds=[kind], credit=1)
        worker.results(1, worker.jobs(1), wire.PARKED)
        worker.expect("RESULTS_ACK")

    def test_args_are_whole_or_absent(self) -> None:
        link = Link()
        self.addCleanup(link.close)
        alerts = Alerts(self.cluster,
                        small={"on": "job.parked", "kind": "small", "args": True},
                        large={"on": "job.parked", "kind": "large", "args": True},
                        batch={"on": "batch.failed", "kind": "large"})
        alerts.start(broker=link.to(self.cluster.endpoints["frontend"]))
        self.park("small", "x" * 4000)
        self.park("large", "x" * 2_000_000)
        self.assertEqual(alerts.wait_message("small")["groups"][0]["args"], "x" * 4000)
        for rule in ("large", "batch"):
            self.assertNotIn("args", alerts.wait_message(rule)["groups"][0])
        self.assertLess(link.down.bytes, 2_000_000)


if __name__ == "__main__":
    main()
