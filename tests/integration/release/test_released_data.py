"""The current programs open everything that the third to the seventh release have stored, and the
other way round: data in the formats 5 to 10, backups, and the state of muster alerts."""
from typing import Any

from lib import lmdb_file
from lib.alerts import Alerts, park_new_jobs
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.released import FIFTH, FOURTH, SEVENTH, SIXTH, THIRD, Mixed

OLD, NEW = frozenset(["musterd", "muster", "worker", "alerts"]), frozenset[str]()
KINDS = {"work": "cat", "fail": "echo a line >&2; exit 3",
         "long": """{ echo 'progress 1/2'; echo 'checkpoint 7'; } >&3
                    echo "${MUSTER_CHECKPOINT?}" """}
QUESTIONS = ("list", "limit list", "groups default", "batch list", "batch results b",
             "defaults list", "schedule list")
NOT_STORED = {"waits"}  # This depends on which workers are connected.
LAST = "the args of the last commit"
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


class Stored(Case):
    """One version stores something of every type, and the other version continues with that
    data."""

    commit, data_format = THIRD, 5
    more_commands: tuple[str, ...] = ()
    broker_first = False
    maxDiff = None

    def make_cluster(self) -> Mixed:
        return Mixed(self.commit)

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
        self.submit("work", f'"{LAST}"', "--delay=1h")
        self.before = self.read_state()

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
        program = self.cluster.start("musterd", [*self.cluster.broker_command(), *flags])
        self.assertEqual(program.wait(), 0, program.log())
        return program.out()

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


class Upgrade(Stored):
    writer, reader = OLD, NEW

    def test_after_a_stop(self) -> None:
        self.start_and_fill_broker(self.writer)
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.assertFalse((self.cluster.data / "data.wal").exists())
        self.assertIn("no problems", self.run_musterd_of_version(self.reader, "--verify"))
        self.start_and_assert_data_intact(self.reader)

    def fill_and_kill_broker(self) -> None:
        self.start_and_fill_broker(self.writer)
        self.cluster.broker.kill()
        self.assertEqual([name for name in ("data.mdb", "data.wal")
                          if LAST.encode() in (self.cluster.data / name).read_bytes()],
                         ["data.wal"])

    def test_after_a_kill(self) -> None:
        self.fill_and_kill_broker()
        self.start_and_assert_data_intact(self.reader)

    def test_compaction_after_a_kill(self) -> None:
        self.fill_and_kill_broker()
        self.assertIn("no problems", self.run_musterd_of_version(self.reader, "--verify"))
        self.run_musterd_of_version(self.reader, "--compact")
        self.start_and_assert_data_intact(self.reader)

    def test_salvage_without_the_root_of_all_trees(self) -> None:
        self.start_and_fill_broker(self.writer)
        self.assertEqual(self.cluster.broker.stop(), 0)
        path = self.cluster.data / "data.mdb"
        with open(path, "r+b") as file:
            meta = lmdb_file.parse_newer_meta_page(file.read(2 * lmdb_file.PAGE))
            file.seek(meta.root * lmdb_file.PAGE)
            file.write(bytes(lmdb_file.PAGE))
        self.assertIn("saved: ", self.run_musterd_of_version(NEW, "--salvage"))
        self.start_and_assert_data_intact(self.reader)

    def test_backup(self) -> None:
        backup = self.cluster.folder / "backup"
        self.start_and_fill_broker(self.writer)
        self.muster("backup", backup)
        self.cluster.broker.kill()
        self.cluster.data = self.cluster.folder / "restored"
        self.run_musterd_of_version(self.reader, f"--restore={backup}")
        self.start_and_assert_data_intact(self.reader)

    def test_state_of_alerts(self) -> None:
        """The version that reads the state sends the alerts that the writing version could not
        deliver or has missed, and none twice. Each runs with the other version's broker."""
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        refuse = self.cluster.folder / "refuse"
        self.cluster.old = self.reader
        self.cluster.start_broker()
        self.cluster.old = self.writer
        writer = alerts.start()
        park_new_jobs(self.cluster, error="delivered")
        alerts.wait_message("parked")
        refuse.touch()
        park_new_jobs(self.cluster, error="refused")
        alerts.wait_message("parked", how="refused")
        self.assertEqual(writer.stop(), 0)
        refuse.unlink()
        self.cluster.restart_broker()
        park_new_jobs(self.cluster, error="missed")
        self.cluster.old = self.reader
        alerts.start()

        def alerted_errors() -> list[tuple[str, int]]:
            return [(group["error"], group["count"])
                    for message in alerts.messages("parked") for group in message["groups"]]
        wait_for(lambda: ("missed", 1) in alerted_errors(), alerted_errors)
        self.assertCountEqual(alerted_errors(), [("delivered", 1), ("refused", 1), ("missed", 1)])


class Downgrade(Upgrade):
    writer, reader = NEW, OLD


class UpgradeFromFourth(Upgrade):
    commit, data_format = FOURTH, 9


class DowngradeToFourth(Downgrade):
    commit, data_format = FOURTH, 9


class UpgradeFromFifth(Upgrade):
    commit, data_format = FIFTH, 10


class DowngradeToFifth(Downgrade):
    commit, data_format = FIFTH, 10


class UpgradeFromSixth(Upgrade):
    commit, data_format, more_commands = SIXTH, 10, COMMANDS_OF_SIXTH


class UpgradeFromSeventh(UpgradeFromSixth):
    commit = SEVENTH


class DowngradeToSixth(Downgrade):
    commit, data_format, more_commands = SIXTH, 10, COMMANDS_OF_SIXTH


class DowngradeToSeventh(DowngradeToSixth):
    commit = SEVENTH


class Format7(Stored):
    """The fourth release leaves a lower format if its later features are not used."""

    commit, data_format = FOURTH, 7

    def test_data_and_backup(self) -> None:
        cluster, backup = self.cluster, self.cluster.folder / "backup"
        self.start_and_fill_broker(OLD)
        self.muster("backup", backup)
        cluster.broker.kill()
        self.start_and_assert_data_intact(NEW)
        self.assertEqual(cluster.broker.stop(), 0)

        # The format is still the same: the third release names it when it refuses the data.
        cluster.commit, cluster.old = THIRD, OLD
        third = cluster.start("musterd", cluster.broker_command())
        self.assertEqual(third.wait(), 3)
        self.assertIn(f"format {self.data_format}", third.log())

        cluster.data = cluster.folder / "restored"
        self.run_musterd_of_version(NEW, f"--restore={backup}")
        self.start_and_assert_data_intact(NEW)


class Format8(Format7):
    data_format = 8


class Format10(Case):
    """The fourth release does not know these options, so it must never get them."""

    broker_first = False
    FLAGS = "--handle-cancelled", "--retain-for=0s"
    COMMANDS = (("submit", "k", "--idempotency-key=k", "--idempotency-until=ended"),
                *(("submit", "k", flag) for flag in FLAGS),
                *(("defaults", "set", "--kind=k", flag) for flag in FLAGS))

    def make_cluster(self) -> Mixed:
        return Mixed(FOURTH)

    def test_requests_are_refused(self) -> None:
        self.cluster.old = frozenset(["musterd"])
        self.cluster.start_broker()
        schedule = "schedule", "put", "s", "--every=1h", "--kind=k"
        for command in *self.COMMANDS, *((*schedule, flag) for flag in self.FLAGS):
            self.assertIn("too old", self.cluster.muster(*command).err)
        self.assertEqual(self.json("list") + self.json("schedule", "list"), [])

    def test_data_is_refused(self) -> None:
        cluster = self.cluster
        for number, command in enumerate(self.COMMANDS):
            cluster.old, cluster.data = NEW, cluster.folder / f"data{number}"
            cluster.start_broker()
            self.muster(*command)
            self.assertEqual(cluster.broker.stop(), 0)
            cluster.old = OLD
            fourth = cluster.start("musterd", cluster.broker_command())
            self.assertEqual(fourth.wait(), 3)
            self.assertIn("format 10", fourth.log())


if __name__ == "__main__":
    main()
