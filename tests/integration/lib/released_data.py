"""The base class for tests in which one version continues with the data of another."""
from typing import Any

from lib.cluster import Case
from lib.programs import wait_for
from lib.released import THIRD, WithMixed

OLD, NEW = frozenset(["musterd", "muster", "worker", "alerts"]), frozenset[str]()
KINDS = {"work": "cat", "fail": "echo a line >&2; exit 3",
         "long": """{ echo 'progress 1/2'; echo 'checkpoint 7'; } >&3
                    echo "${MUSTER_CHECKPOINT?}" """}
QUESTIONS = ("list", "limit list", "groups default", "batch list", "batch results b",
             "defaults list", "schedule list")
NOT_STORED = {"waits"}  # This depends on which workers are connected.
# the commands that need each of the later formats
COMMANDS_OF_FORMAT = {
    7: ["limit set --queue=small --max-waiting=1"],
    8: ["submit work --delay=1h --on-failure=broken", "defaults set --kind=d --discard-failed"],
    9: ["signal {job} early [1]"],
    10: ["submit saga --delay=1h --on-failure=undo --handle-cancelled --retain-for=9h"
         " --idempotency-key=saga --idempotency-until=ended",
         "defaults set --kind=brief --retain-for=0s"]}
# what the sixth release can store without a format of its own
COMMANDS_OF_SIXTH = ("schedule put shifted --every=7d --offset=1h --ignore-started --kind=tick",)


def keep_known_keys(found: Any, model: Any) -> Any:
    """Returns `found` without the keys that `model` lacks, because a later version may add keys."""
    if isinstance(found, dict) and isinstance(model, dict):
        return {key: keep_known_keys(value, model[key]) for key, value in found.items()
                if key in model.keys() - NOT_STORED}
    if isinstance(found, list) and isinstance(model, list) and len(found) == len(model):
        return list(map(keep_known_keys, found, model))
    return found


class Stored(WithMixed, Case):
    """One version stores something of every type, and the other version continues with that
    data."""

    commit, data_format = THIRD, 5
    more_commands: tuple[str, ...] = ()
    broker_first = False
    maxDiff = None

    def start_and_fill_broker(self, version: frozenset[str]) -> None:
        """Stores the test data with this version's broker, and leaves the broker running."""
        self.cluster.old = version
        self.cluster.start_broker()
        worker = self.cluster.start_worker(kinds=KINDS)
        self.json("submit", "work", "[1]", "--batch=b", "--keep-result", "--wait")
        self.json("submit", "fail", "--max-attempts=1", "--wait", status=1)
        self.resuming = self.submit("long", "--backoff=fixed:1h", "--batch=b", "--group=g",
                                    "--ordered")
        wait_for(lambda: self.show(self.resuming)["failures"], "its first attempt has failed")
        self.assertEqual(worker.stop(), 0)
        self.behind = self.submit("work", "--group=g", "--ordered")
        self.waiter = self.submit("work", "--after=b")
        self.submit("work", "--unique=u", "--debounce=1h")
        self.submit("work", '{"n": 1}', "--idempotency-key=k", "--queue=paused", "--meta=m")
        self.json("pause", "paused")
        self.json("limit", "set", "--queue=q", "--concurrency=1", "--rate=5/s")
        self.json("limit", "set", "--kind=held", "--hold=1h")
        self.json("defaults", "set", "--kind=k", "--max-attempts=5")
        self.json("schedule", "put", "yearly", "--cron=0 0 1 1 *", "--kind=tick")
        for number in range(min(COMMANDS_OF_FORMAT), self.data_format + 1):
            for words in COMMANDS_OF_FORMAT[number]:
                self.muster(*words.format(job=self.behind).split())
        for words in self.more_commands:
            self.muster(*words.split())
        self.store_last_job("the args of the last commit")

    def store_last_job(self, args: str) -> None:
        self.submit("work", f'"{args}"', "--delay=1h")
        self.last_args, self.before = args, self.read_state()

    def files_with_last_job(self) -> list[str]:
        return [name for name in ("data.mdb", "data.wal")
                if self.last_args.encode() in (self.cluster.data / name).read_bytes()]

    def read_state(self) -> dict[str, Any]:
        paused = [queue["queue"] for queue in self.json("queues") if queue["paused"]]
        state = {words: self.json(*words.split()) for words in QUESTIONS}
        if self.data_format >= 9:
            state["steps"] = self.show(self.behind)["steps"]
        # The time is computed from two clocks, so it differs between answers.
        for limit in state["limit list"]:
            limit["held_until"] = bool(limit["held_until"])
        return {"paused": paused, **state}

    def run_musterd_of_version(self, version: frozenset[str], *flags: str) -> str:
        """Runs a command such as --verify on the cluster's data, and returns its output."""
        self.cluster.old = version
        return self.run_musterd(*flags).out

    def assert_data_intact(self, version: frozenset[str]) -> None:
        """Asserts that this version's running broker shows all the data, and that the jobs can
        run."""
        after = self.read_state()
        model = self.before if version == NEW else after
        self.assertEqual(keep_known_keys(after, model), keep_known_keys(self.before, model))
        for words in (['{"n": 1}', "--idempotency-key=k", "--queue=paused", "--meta=m"],
                      ["--unique=u", "--debounce=1h"]):
            self.assertTrue(self.json("submit", "work", *words)["duplicate"], words)
        worker = self.cluster.start_worker(kinds=KINDS)
        self.muster("retry", self.resuming)
        self.assertEqual(self.wait_state(self.resuming, "completed")["result"], 7)
        self.muster("wait", self.behind, self.waiter)
        worker.kill()
        if self.data_format >= 10:
            self.assert_cancel_runs_handler_and_frees_key()

    def assert_cancel_runs_handler_and_frees_key(self) -> None:
        submit = COMMANDS_OF_FORMAT[10][0].split()
        stored = self.json(*submit)
        self.assertTrue(stored["duplicate"])
        self.muster("cancel", stored["id"])
        self.assertEqual(len(self.json("list", "--kind=undo")), 1)
        self.assertFalse(self.json(*submit)["duplicate"])

    def start_and_assert_data_intact(self, version: frozenset[str]) -> None:
        self.cluster.old = version
        self.cluster.start_broker()
        self.assert_data_intact(version)
