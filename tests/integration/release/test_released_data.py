"""The current programs open everything that the releases have stored since the third, and the
other way round: data in the formats 5 to 10, backups, and the state of muster alerts."""
from lib import lmdb_file
from lib.alerts import Alerts, park_new_jobs
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.released import FIFTH, FOURTH, SIXTH, THIRD, WithMixed, repeat_for_later_releases
from lib.released_data import COMMANDS_OF_SIXTH, NEW, OLD, Stored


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
        # The broker writes its log back after 20 s, which a busy machine may need to get here.
        if "data.mdb" in self.files_with_last_job():
            self.cluster.start_broker()
            self.store_last_job("the args of a commit in a new round")
            self.cluster.broker.kill()
        self.assertEqual(self.files_with_last_job(), ["data.wal"])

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


@repeat_for_later_releases("UpgradeFrom{}")
class UpgradeFromSixth(Upgrade):
    commit, data_format, more_commands = SIXTH, 10, COMMANDS_OF_SIXTH


@repeat_for_later_releases("DowngradeTo{}")
class DowngradeToSixth(Downgrade):
    commit, data_format, more_commands = SIXTH, 10, COMMANDS_OF_SIXTH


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


class Format10(WithMixed, Case):
    """The fourth release does not know these options, so it must never get them."""

    broker_first = False
    FLAGS = "--handle-cancelled", "--retain-for=0s"
    COMMANDS = (("submit", "k", "--idempotency-key=k", "--idempotency-until=ended"),
                *(("submit", "k", flag) for flag in FLAGS),
                *(("defaults", "set", "--kind=k", flag) for flag in FLAGS))
    commit = FOURTH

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
