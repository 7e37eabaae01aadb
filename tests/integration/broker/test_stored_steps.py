"""Steps and signals survive a kill of the broker, a backup, a compaction and a salvage."""
import msgpack

from lib import wire
from lib.main import main
from lib.stored_steps import LARGE, WithSteps


class Kept(WithSteps):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.start_broker()
        self.add_jobs_with_steps()

    def test_after_a_kill_and_a_compaction(self) -> None:
        self.cluster.restart_broker()
        self.assertEqual(self.steps_by_queue(), self.before)
        self.cluster.broker.kill()
        self.assertRegex(self.run_musterd("--verify").printed, r"step +15\n")
        self.run_musterd("--compact")
        self.cluster.start_broker()
        self.assert_steps_and_signals_kept()

    def test_a_restore_undoes_later_signals(self) -> None:
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.request_expecting_success(self.cluster.client(), "SIGNAL", id=self.jobs["asleep"],
                                       name="approved",
                                       value=msgpack.packb("undone"))
        self.cluster.broker.kill()
        self.cluster.data = self.cluster.folder / "restored"
        self.run_musterd(f"--restore={backup}")
        self.cluster.start_broker()
        self.assert_steps_and_signals_kept()

    def corrupt_and_salvage(self, text: bytes) -> str:
        self.assertEqual(self.cluster.broker.stop(), 0)
        path = self.cluster.data / "data.mdb"
        path.write_bytes(path.read_bytes().replace(text, text.upper()))
        self.assertIn("table step", self.run_musterd("--verify", status=3).printed)
        report = self.run_musterd("--salvage").printed
        self.run_musterd("--verify")
        self.cluster.start_broker()
        return report

    def test_salvage_parks_only_the_job_that_has_lost_a_step(self) -> None:
        job = wire.id_text(self.jobs["asleep"])
        report = self.corrupt_and_salvage(b"receipt of asleep")
        self.assertIn(f"parked: job {job}: steps or signals may be lost", report)
        self.assertEqual(report.count(": job "), 1, report)
        self.assertEqual(self.show(job)["error"]["code"], "salvaged")
        after = self.steps_by_queue()
        self.assertEqual(after["asleep"].pop(0)["name"], "(lost step 1)")
        self.assertEqual(after, {**self.before, "asleep": self.before["asleep"][1:]})
        self.muster("retry", job)
        self.assertEqual(self.read_steps_in_next_run("asleep"),
                         {"(lost step 1)": None, "large": LARGE,
                          "early": True, "approved": None})

    def test_salvage_without_the_log_lets_no_job_repeat_its_steps(self) -> None:
        self.cluster.broker.stop()
        self.cluster.start_broker()
        client = self.cluster.client()
        client.submit("plain")  # The first commits go to data.mdb, not to the log.
        self.request_expecting_success(client, "SIGNAL", id=self.jobs["asleep"], name="approved")
        self.cluster.broker.kill()
        (self.cluster.data / "data.wal").unlink()
        self.assertIn("may be lost: any change since", self.run_musterd("--salvage").printed)
        self.cluster.start_broker()
        self.assertEqual(self.steps_by_queue(), self.before)
        self.assertEqual(len(self.json("list", "--state=parked", "--text=salvaged")), 2)


if __name__ == "__main__":
    main()
