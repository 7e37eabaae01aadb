"""`every` with a `timezone`, which has no effect on it: the check fails, and everything that stores
the schedule warns. Each suggests the cron expression that was probably meant."""
import json
import re
from typing import Any

from lib.main import main
from lib.up import UpCase
from lib.web import WebCase

DIGEST = {"every": "1d", "offset": "9h", "timezone": "America/New_York", "kind": "digest"}
MEANT = '"0 9 * * *"'
# (every, offset): the expression with the same times in UTC, if there is one
EXPRESSIONS = {
    ("1s", "0s"): "* * * * * *", ("15s", "5s"): "5/15 * * * * *", ("1m", "0s"): "* * * * *",
    ("5m", "0s"): "*/5 * * * *", ("20m", "90s"): "30 1/20 * * * *", ("1h", "0s"): "0 * * * *",
    ("6h", "90m"): "30 1/6 * * *", ("1d", "0s"): "0 0 * * *", ("24h", "23h59m"): "59 23 * * *",
    ("7d", "0s"): "0 0 * * thu", ("7d", "4d9h"): "0 9 * * mon",
    ("45s", "0s"): None, ("90s", "0s"): None, ("7m", "0s"): None, ("90m", "0s"): None,
    ("7h", "0s"): None, ("2d", "9h"): None, ("14d", "0s"): None}


class Check(UpCase):
    def check(self, entries: list[dict[str, Any]], status: int) -> Any:
        self.save_file("file.yaml", json.dumps(
            {"schedules": {f"s{n}": DIGEST | entry for n, entry in enumerate(entries)}}))
        return self.json("schedule", "check", "file.yaml", "--count=9",
                         "--from=2027-01-10T00:00:00Z", status=status)

    def test_each_interval_fails_with_its_expression(self) -> None:
        told = self.check([{"every": every, "offset": offset} for every, offset in EXPRESSIONS], 1)
        found = [re.search('write cron: "(.*)"|none has this interval', one["error"])
                 for one in told["errors"]]
        self.assertEqual([one[1] if one else "no advice" for one in found],
                         list(EXPRESSIONS.values()))

    def test_each_expression_has_the_times_of_its_interval(self) -> None:
        for (every, offset), cron in EXPRESSIONS.items():
            if cron:
                words = "schedule", "next", "--count=9", "--from=2027-01-10T00:00:00Z"
                told = self.check([{"every": every, "offset": offset, "timezone": "UTC"}], 0)
                self.assertEqual([one["utc"] for one in told["entries"][0]["next"]],
                                 [one["utc"] for one in self.json(*words, cron)], cron)

    def test_only_utc_is_harmless(self) -> None:
        told = self.check([{"timezone": zone} for zone in ("UTC", "Etc/UTC", "GMT")], 0)
        self.assertEqual(told["warnings"], [])
        told = self.check([{"timezone": zone} for zone in ("Europe/London", "Asia/Tokyo")], 1)
        self.assertEqual(len(told["errors"]), 2)

    def test_muster_up_warns_and_starts(self) -> None:
        """A standby and a reload run the same check as --only-check."""
        self.save_file("muster.yaml", json.dumps({"schedules": {"digest": DIGEST}}))
        words = "up", "--data=data", "--listen=127.0.0.1:0"
        check = self.start_without_waiting(*words, "--only-check")
        self.assertEqual(check.wait(), 0, check.log())
        self.assertIn(MEANT, check.log())
        self.wait_printed(self.start(*words), re.escape(MEANT))
        self.assertEqual(self.call_api("schedules/digest")["entry"]["every"], "1d")


class Put(WebCase):
    def test_the_command_warns(self) -> None:
        put = self.muster("schedule", "put", "digest", *(f"--{k}={v}" for k, v in DIGEST.items()))
        self.assertRegex(put.err, "warning: `--timezone` has no effect.*--cron " + re.escape(MEANT))

    def test_muster_web_warns(self) -> None:
        def put(path: str, body: Any) -> Any:
            return self.expect_status_and_parse(200, self.ask("PUT", f"/v1/schedules{path}", body))
        harmless = DIGEST | {"timezone": "UTC"}
        for answer in put("/one", DIGEST), put("?source=app/a", {"two": DIGEST, "utc": harmless}):
            [warning] = answer["warnings"]
            self.assertRegex(warning, "^schedule (one|two): .*" + re.escape(MEANT))
        self.assertNotIn("warnings", put("/one", harmless))


if __name__ == "__main__":
    main()
