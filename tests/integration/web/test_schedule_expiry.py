"""A schedule whose runs would expire before they are due is refused, wherever each option came
from. The check, the command line, a scheduler and muster web agree."""
import json
from typing import Any, NamedTuple

from lib.main import main
from lib.web import WebCase

ENTRY = {"cron": "0 0 1 1 *", "kind": "push", "queue": "phones"}
SOON, LATER = {"expires_in": "5m"}, {"expires_in": "1h"}
DELAY = {"delay": "10m"}
USAGE, REFUSED = 2, 5  # exit statuses


class Options(NamedTuple):
    entry: dict[str, str]
    of_kind: dict[str, str]
    of_queue: dict[str, str]
    due: str = ""  # as the refusal says it; empty if the schedule is valid


CASES = [
    Options(SOON | DELAY, {}, {}, "10m (delay)"),
    Options(SOON | {"delay": "5m"}, {}, {}, "5m (delay)"),
    Options(SOON | {"jitter": "6m"}, {}, {}, "6m (jitter)"),
    Options({"jitter": "3m"}, {"delay": "4m"}, SOON, "7m (delay plus jitter)"),
    Options(DELAY, SOON, LATER, "10m (delay)"),
    Options(SOON, {}, DELAY, "10m (delay)"),
    Options(SOON | {"delay": "4m", "jitter": "59s"}, {}, {}),
    Options(DELAY, LATER, SOON),
    Options(DELAY | LATER, SOON, {}),
    Options(DELAY | {"expires_in": "none"}, SOON, {}),
    Options(SOON | {"delay": "0s"}, {}, DELAY),
]


def flags(fields: dict[str, str]) -> list[str]:
    return [f"--{key.replace('_', '-')}={value}" for key, value in fields.items()]


class Expiry(WebCase):
    def write_and_apply_defaults(self, case: Options) -> Any:
        """Returns a muster.yaml with the case's schedule, whose defaults the broker then has."""
        other = {"priority": 4}  # A kind or queue in the file needs an option.
        path = self.cluster.folder / "muster.yaml"
        path.write_text(json.dumps({
            "schedules": {"remind": ENTRY | case.entry},
            "defaults": {"kinds": {"push": other | case.of_kind, "other": SOON | other},
                         "queues": {"phones": other | case.of_queue}}}))
        self.muster("defaults", "set", "--file", path, "--replace")
        return path

    def test_check_and_put_agree(self) -> None:
        for number, case in enumerate(CASES):
            with self.subTest(case):
                path = self.write_and_apply_defaults(case)
                check = self.cluster.muster("schedule", "check", path)
                put = self.cluster.muster("schedule", "put", f"cli{number}",
                                          *flags(ENTRY | case.entry))
                if not case.due:
                    self.assertEqual((check.status, put.status), (0, 0), (check, put))
                    continue
                times = f"expires in 5m (expires_in) and is due in {case.due}"
                status = REFUSED if case.of_kind or case.of_queue else USAGE
                self.assertEqual((check.status, put.status), (1, status), (check, put))
                self.assertIn(times, check.err)
                self.assertIn(times, put.err)
                sync = self.ask("PUT", "/v1/schedules?source=app/shop",
                                {"good": ENTRY | {"expires_in": "none"}, "bad": ENTRY | case.entry})
                for part in "schedule bad: ", times:
                    self.assert_problem(sync, 400, "invalid", part)
        self.assertCountEqual([one["name"] for one in self.get("/v1/schedules")],
                              [f"cli{n}" for n, case in enumerate(CASES) if not case.due])

    def test_a_later_default_stops_neither_the_broker_nor_the_scheduler(self) -> None:
        path = self.cluster.folder / "schedules.yaml"
        path.write_text(json.dumps({"schedules": {"remind": ENTRY | DELAY}}))
        for _ in "before", "after":
            scheduler = self.cluster.start_muster("scheduler", "scheduler", path)
            scheduler.wait_ready("ready entries=1")
            scheduler.stop()
            self.muster("defaults", "set", "--kind=push", *flags(SOON))
        self.cluster.restart_broker()
        self.assertEqual(self.json("schedule", "show", "remind")["entry"]["delay"], "10m")
        path.write_text(json.dumps({"schedules": {"remind": ENTRY | {"delay": "11m"}}}))
        self.assertIn("is due in 11m", self.muster("scheduler", path, status=1).err)


if __name__ == "__main__":
    main()
