"""The tests of cleanup jobs that run on each store."""
import json
from typing import Any

from lib.cluster import Case
from lib.programs import wait_for

HANDLED = "--on-failure=undo", "--handle-cancelled"


class Cleanups(Case):
    def set_defaults(self, *words: str) -> None:
        self.muster("defaults", "set", *words)

    def handler_in(self, queue: str) -> dict[str, Any]:
        [handler] = wait_for(lambda: self.json("list", "--kind=undo", f"--queue={queue}"), queue)
        return self.show(handler["id"])

    def test_cleanups_outlast_the_expiry_of_their_queue(self) -> None:
        self.set_defaults("--queue=default", "--expires-in=1ms", "--max-attempts=3")
        self.submit("book", *HANDLED, "--batch=b")
        cleanups = [self.submit("sweep", "--after=b", f"--run-if={when}")
                    for when in ("ended", "failed")]
        cleanups.append(self.handler_in("default")["id"])
        self.cluster.restart_broker()
        for job in map(self.show, cleanups):
            self.assertEqual((job["expires_at"], job["max_attempts"]), (None, 3))
        self.cluster.start_worker(kinds={"undo": "true", "sweep": "true"})
        for cleanup in cleanups:
            self.wait_state(cleanup, "completed")

    def test_other_expiries_apply(self) -> None:
        self.set_defaults("--queue=default", "--expires-in=1h")
        self.set_defaults("--kind=undo", "--expires-in=2h")
        self.muster("cancel", self.submit("book", *HANDLED))
        self.assertEqual(self.handler_in("default")["set_by"]["expires_in"], "kind")
        self.submit("book", "--batch=b")
        for source, words in (("queue", ["report"]),
                              ("kind", ["undo", "--run-if=ended"]),
                              ("submit", ["sweep", "--run-if=failed", "--expires-in=3h"])):
            callback = self.show(self.submit(*words, "--after=b"))
            self.assertEqual(callback["set_by"]["expires_in"], source)

    def test_no_args_remain_wherever_retention_is_set(self) -> None:
        job = '"s3cret"', *HANDLED, "--discard-failed"
        self.set_defaults("--kind=undo", "--retain-for=1h")
        self.set_defaults("--kind=private", "--retain-for=0s")
        self.set_defaults("--queue=of-queue", "--retain-for=0s")
        self.submit("private", *job, "--queue=of-kind")
        self.submit("reset", *job, "--queue=of-queue")
        self.submit("reset", *job, "--queue=of-submit", "--retain-for=0s")
        self.muster("schedule", "put", "nightly", "--every=1h", "--kind=reset", "--args", *job,
                    "--queue=of-schedule", "--retain-for=0s")
        self.muster("schedule", "trigger", "nightly")
        self.submit("unserved", *job, "--queue=expired", "--retain-for=0s", "--expires-in=1ms")
        cancelled = self.submit("unserved", *job, "--queue=cancelled", "--retain-for=0s")
        self.cluster.restart_broker()
        self.muster("cancel", cancelled)

        queues = [queue["queue"] for queue in self.json("queues")]
        self.cluster.start_worker(kinds={"reset": "exit 65", "private": "exit 65"}, queues=queues)
        handlers = [self.handler_in(queue) for queue in queues]
        self.assertEqual([(one["args"], one["retain_for"]) for one in handlers],
                         [("s3cret", "0ms")] * 6)
        self.cluster.start_worker(name="cleaner", kinds={"undo": "true"}, queues=queues)
        wait_for(lambda: "s3cret" not in json.dumps(self.json("list")), "the args to be gone")

    def test_the_shorter_retention_wins(self) -> None:
        self.set_defaults("--kind=undo", "--retain-for=2h")
        for queue, flags, expected in (("shorter", ["--retain-for=1h"], ("1h", "submit")),
                                       ("longer", ["--retain-for=3h"], ("2h", "kind")),
                                       ("unset", [], ("2h", "kind"))):
            self.muster("cancel", self.submit("book", *HANDLED, f"--queue={queue}", *flags))
            handler = self.handler_in(queue)
            self.assertEqual((handler["retain_for"], handler["set_by"]["retain_for"]), expected)
