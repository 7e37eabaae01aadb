"""The first three releases know no steps. They open a store until it has its first step, and refuse
it afterwards. Later ones share their steps with the current broker."""
from lib.main import main
from lib.released import FIRST, FOURTH, SECOND, THIRD, WithMixed, repeat_for_later_releases
from lib.stored_steps import WithSteps

OLD = frozenset(["musterd"])


class Refused(WithMixed, WithSteps):
    commit = FIRST

    def test_from_the_first_step_on(self) -> None:
        cluster = self.cluster
        cluster.start_broker()
        [job] = cluster.client().submit("plain")
        run = cluster.raw_worker(slots=1, credit=1).jobs(1)[job]
        self.assertEqual(self.request_expecting_success(cluster.client(), "STEPS", id=job, run=run),
                         [])
        self.assertEqual(cluster.client().ask("STEP", id=job, run=run + 1, name="late")[1].code,
                         "wrong_state")
        cluster.broker.stop()
        cluster.old = OLD
        self.assertIn("no problems", self.run_musterd("--verify").printed)

        cluster.old = frozenset()
        cluster.start_broker()
        self.add_jobs_with_steps()
        backup = cluster.folder / "backup"
        self.muster("backup", backup)
        cluster.broker.stop()
        cluster.old = OLD
        for cluster.commit in FIRST, SECOND, THIRD:
            with self.subTest(release=cluster.commit):
                self.assertRegex(self.run_musterd(status=3).printed, r"newer version.*format 9")
                self.assertRegex(
                    self.run_musterd(f"--restore={backup}", data=cluster.folder / "new",
                                     status=3).printed,
                    r"newer version.*format 9")
        cluster.old = frozenset()
        cluster.start_broker()
        self.assert_steps_and_signals_kept()
        cluster.broker.kill()  # The last commits are now only in the write-ahead log.
        cluster.old = OLD
        self.assertIn("newer version", self.run_musterd(status=3).printed)
        cluster.old = frozenset()
        self.assertIn("no problems", self.run_musterd("--verify").printed)


@repeat_for_later_releases("KeptWith{}")
class Kept(WithMixed, WithSteps):
    commit = FOURTH

    def check_switch(self, writer: frozenset[str], reader: frozenset[str]) -> None:
        self.cluster.old = writer
        self.cluster.start_broker()
        self.add_jobs_with_steps()
        self.cluster.old = reader
        self.cluster.restart_broker()
        self.assert_steps_and_signals_kept()

    def test_upgrade(self) -> None:
        self.check_switch(OLD, frozenset())

    def test_downgrade(self) -> None:
        self.check_switch(frozenset(), OLD)


if __name__ == "__main__":
    main()
