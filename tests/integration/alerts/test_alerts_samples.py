"""muster alerts continues with the state of every release."""
from lib.alerts import Alerts
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.sample_contents import start_alerts_with_broker
from lib.samples import WithSample, for_each_sample


class State(WithSample, Case):
    broker_first = False

    @for_each_sample("alerts")
    def check_only_what_was_not_delivered_is_sent(self) -> None:
        """The release delivered one alert, had the second refused, and missed the third."""
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        start_alerts_with_broker(alerts)

        def alerted_errors() -> list[tuple[str, int]]:
            return [(group["error"], group["count"])
                    for message in alerts.messages("parked") for group in message["groups"]]
        wait_for(lambda: ("missed", 1) in alerted_errors(), alerted_errors)
        self.assertCountEqual(alerted_errors(), [("refused", 1), ("missed", 1)])


if __name__ == "__main__":
    main()
