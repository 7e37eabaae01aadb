"""A start or reload of `muster up` applies only what has changed in `limits` and `defaults`."""
import json
import signal

from lib.keys import Keys
from lib.main import main
from lib.up import ANY_PORT
from lib.up_changes import ChangesCase

LIMITS_MAX = 1000
OLD = {"limits": {"kinds": {"a": {"concurrency": 5, "rate": "9/1m"}}},
       "defaults": {"kinds": {"a": {"priority": 1, "backoff": "fixed:1s"}}}}
OLD_APPLIED = ({"a": {"concurrency": 5, "rate": "9/1m"}},
               {"a": {"priority": 1, "backoff": "fixed:1s"}})
NEW = {"limits": {"kinds": {"a": {"concurrency": 6}},
                  "queues": {"q": {"max_waiting": 7, "each_group": {"rate": "1/s", "burst": 2}}}},
       "defaults": {"kinds": {"a": {"priority": 2, "discard_failed": True}},
                    "queues": {"q": {"meta": "text"}}}}
NEW_APPLIED = ({"a": {"concurrency": 6}, "q": {"max_waiting": 7},
                "q/*": {"rate": "1/1s", "burst": 2}},
               {"a": {"priority": 2, "discard_failed": True}, "q": {"meta": "text"}})
DIFFERS = "on the broker, but"


class Changes(ChangesCase):
    def test_an_unchanged_file_keeps_what_operators_have_set_and_logs_it(self) -> None:
        self.assertNotIn(DIFFERS, self.deploy(**OLD).log())
        self.operate("limit set --kind=a --concurrency=0 --rate=none",
                     "limit set --kind=b --concurrency=0",
                     "defaults set --kind=a --priority=9 --max-attempts=3")
        kept = ({"a": {"concurrency": 0}, "b": {"concurrency": 0}},
                {"a": {"priority": 9, "max_attempts": 3, "backoff": "fixed:1s"}})
        up = self.deploy(**OLD)
        self.await_settings(*kept)
        self.reload(**OLD)
        for line in (f"warn  limits: kind a: concurrency is 0 {DIFFERS} 5 in the file",
                     f"warn  limits: kind a: rate is none {DIFFERS} 9/1m in the file",
                     f"info  limits: kind b: concurrency is 0 {DIFFERS} none in the file",
                     f"warn  defaults: kind a: priority is 9 {DIFFERS} 1 in the file",
                     f"info  defaults: kind a: max_attempts is 3 {DIFFERS} none in the file"):
            self.wait_printed(up, line, count=2)
        self.assertEqual(up.log().count(DIFFERS), 10)
        self.await_settings(*kept)

        self.operate("limit set --file=muster.yaml --replace",
                     "defaults set --file=muster.yaml --replace")
        self.await_settings(*OLD_APPLIED)
        self.assertNotIn(DIFFERS, self.deploy(**OLD).log())

    def test_only_the_fields_with_another_value_change(self) -> None:
        up = self.deploy(limits={"kinds": {"a": {"concurrency": 5, "rate": "9/60s"},
                                           "b": {"rate": "1/s", "burst": 2},
                                           "c": {"rate": "1/s", "concurrency": "none"}}},
                         defaults={"queues": {"q": {"delay": "60s", "priority": 1, "stall": "1h"}}})
        self.assertNotIn(DIFFERS, up.log())
        self.operate("limit set --kind=a --concurrency=0 --rate=1/1h",
                     "limit set --kind=b --rate=none", "limit set --kind=c --concurrency=0",
                     "defaults set --queue=q --delay=5s --priority=9 --max-attempts=3")
        self.deploy(limits={"kinds": {"a": {"rate": "9/1m", "concurrency": 6},
                                      "b": {"rate": "1/s", "burst": 3}}},
                    defaults={"queues": {"q": {"delay": "1m", "priority": 2}}})
        self.await_settings({"a": {"concurrency": 6, "rate": "1/1h"}, "c": {"concurrency": 0}},
                            {"q": {"delay": "5s", "priority": 2, "max_attempts": 3}})

    def test_without_a_record_nothing_is_removed(self) -> None:
        self.deploy()
        self.operate("limit set --kind=a --concurrency=0", "limit set --kind=b --concurrency=0",
                     "defaults set --kind=a --priority=9 --max-attempts=3")
        self.deploy(**OLD)
        self.await_settings({**OLD_APPLIED[0], "b": {"concurrency": 0}},
                            {"a": {"priority": 1, "max_attempts": 3, "backoff": "fixed:1s"}})

    def test_a_rollback_undoes_the_changes_even_without_the_sections(self) -> None:
        self.deploy(**OLD)
        for change in self.deploy, self.reload:
            for file, applied in (NEW, NEW_APPLIED), (OLD, OLD_APPLIED), ({}, ({}, {})):
                change(**file)
                self.await_settings(*applied)
        self.assertNotIn(DIFFERS, self.deploy(**NEW).log())

    def test_a_missing_file_removes_nothing(self) -> None:
        self.deploy(**OLD).stop()
        (self.folder / "muster.yaml").unlink()
        self.start("up", "--data=data", *ANY_PORT)
        self.await_settings(*OLD_APPLIED)

    def test_a_change_that_ended_half_way_is_undone_or_completed(self) -> None:
        """The broker has room for only one more limit, so it refuses the second new one."""
        self.deploy(**OLD)
        filling = {f"k{i}": {"concurrency": 1} for i in range(LIMITS_MAX - 2)}
        self.muster("limit", "set", "--file=-", stdin=json.dumps({"kinds": filling}))
        half = {"kinds": {name: {"concurrency": 7} for name in "abc"}}

        def fail_half_way() -> None:
            assert self.up
            self.up.stop()
            self.configure(limits=half)
            failed = self.start_without_waiting("up", "--data=data", *ANY_PORT)
            self.assertEqual(failed.wait(), 1)
            self.assertIn("kind b: setting concurrency to 7 (was ", failed.log())

        fail_half_way()
        self.deploy(**OLD)
        self.assertEqual(self.limits(), {**filling, **OLD_APPLIED[0]})
        fail_half_way()
        self.deploy(limits={"kinds": {name: {"concurrency": 7} for name in "ac"}})
        self.assertEqual(self.limits(), {**filling, "a": {"concurrency": 7},
                                         "c": {"concurrency": 7}})

    def test_the_record_survives_a_kill_and_is_in_backups(self) -> None:
        up = self.deploy(**NEW)
        self.operate("limit set --kind=a --concurrency=0", f"backup {self.folder}/backup")
        up.signal(signal.SIGKILL)
        self.assertNothingRuns()
        self.run_musterd(f"--restore={self.folder}/backup", data=self.folder / "restored")
        self.configure(limits={"kinds": NEW["limits"]["kinds"]})
        for data in "data", "restored":
            up = self.start("up", f"--data={data}", *ANY_PORT)
            self.await_settings({"a": {"concurrency": 0}}, {})
            up.stop()

    def test_a_section_that_is_too_large_to_record_is_still_applied(self) -> None:
        kinds = {f"k{i}": {"meta": "x" * 1000} for i in range(270)}
        self.assertIn("too large to record", self.deploy(defaults={"kinds": kinds}).log())
        self.assertEqual(self.defaults(), kinds)

    def test_a_key_that_may_not_read_the_record(self) -> None:
        keys = Keys(self.cluster)
        web, shop = keys.add("web"), keys.add("shop", "admin", "q")
        self.cluster.environment.update(MUSTERD_KEY=str(keys.broker.path),
                                        MUSTERD_KEYS=str(keys.file), **web.environment())
        self.assertNotIn("admin key", self.deploy().log())
        self.cluster.environment.update(shop.environment())
        up = self.deploy(limits={"queues": {"q": {"concurrency": 1}}})
        self.assertIn("limits: without an admin key for all queues", up.log())
        self.assertEqual(self.limits(), {"q": {"concurrency": 1}})


if __name__ == "__main__":
    main()
