"""job.failing reports a kind that keeps failing, however its jobs end, and no mended failure."""
from typing import Any

from lib import wire
from lib.alerts import Alerts
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

HOUR_MS = 3600000
MINUTE_MS = 60000
AT_ONCE_MS = 1


class Failing(Case):
    def fail_job(self, kind: str, *backoffs_ms: int, flags: str = "", mend: bool = False) -> str:
        """Submits a job that fails once for each backoff."""
        worker = self.cluster.raw_worker(kinds=[kind], slots=1, credit=1)
        job = self.submit(kind, *flags.split())
        for number, backoff_ms in enumerate(backoffs_ms, 1):
            detail = wire.nested("DETAIL", code="down", message="no route", delay_ms=backoff_ms)
            worker.results(number, worker.jobs(1), wire.FAILED, detail_lengths=[len(detail)],
                           details=detail)
        if mend:
            worker.results(len(backoffs_ms) + 1, worker.jobs(1), wire.COMPLETED)
        wait_for(lambda: sum(bool(attempt["ended_at"]) for attempt in self.show(job)["attempts"])
                 == len(backoffs_ms) + mend, f"the attempts of {kind}")
        worker.send("GOODBYE")
        return str(job)

    def cause_harmless_failures(self) -> None:
        self.fail_job("mended", AT_ONCE_MS, mend=True)
        self.fail_job("mended", AT_ONCE_MS, AT_ONCE_MS, mend=True)
        self.fail_job("may-be-mended", HOUR_MS)
        self.fail_job("may-be-mended-soon", AT_ONCE_MS, MINUTE_MS)
        self.submit("never-ran", "--expires-in=1ms")
        for key in "ab":
            self.muster("cancel", self.fail_job("cancelled", HOUR_MS, flags="--discard-failed"))
            self.muster("cancel", self.fail_job("corrected", HOUR_MS, flags=f"--unique={key}"))

    def cause_lasting_failures(self) -> None:
        self.fail_job("expires", MINUTE_MS, flags="--expires-in=2s")
        self.fail_job("thrice", AT_ONCE_MS, AT_ONCE_MS, HOUR_MS)
        self.muster("cancel", self.fail_job("thrice-and-gone", AT_ONCE_MS, AT_ONCE_MS, HOUR_MS))
        self.fail_job("long-backoff", AT_ONCE_MS, HOUR_MS)
        self.fail_job("discarded", AT_ONCE_MS, flags="--max-attempts=1 --discard-failed")
        for _ in range(2):
            self.muster("cancel", self.fail_job("replaced", HOUR_MS, flags="--unique=k"))

    def test_at_once_and_after_an_outage(self) -> None:
        alerts = Alerts(self.cluster, default={"on": "job.failing"},
                        counted={"on": "job.failing", "failures": 3})
        alerts.start(name="late").kill()
        running = alerts.start()
        self.cause_harmless_failures()
        self.cause_lasting_failures()
        counted = ["thrice", "thrice-and-gone"]
        expected = {"counted": counted,
                    "default": ["discarded", "expires", "long-backoff", "replaced", *counted]}

        def groups(rule: str, start: int) -> list[dict[str, Any]]:
            return [group for one in alerts.messages(rule)[start:] for group in one["groups"]]

        def check_alerts(starts: dict[str, int]) -> None:
            def kinds() -> dict[str, list[str]]:
                return {rule: sorted(group["kind"] for group in groups(rule, start))
                        for rule, start in starts.items()}
            wait_for(lambda: kinds() == expected, lambda: str(kinds()))
            self.assertEqual({(group["count"], group["code"], group["error"])
                              for group in groups("default", starts["default"])},
                             {(1, "down", "no route")})

        check_alerts(dict.fromkeys(expected, 0))
        self.assertEqual(running.stop(), 0)
        starts = {rule: len(alerts.messages(rule)) for rule in expected}
        alerts.start(name="late")
        check_alerts(starts)


if __name__ == "__main__":
    main()
