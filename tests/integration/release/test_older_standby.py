"""A standby counts as ready only if its version can serve the data and the schema."""
from lib.cluster import READY
from lib.main import main
from lib.postgres_case import Shared
from lib.programs import wait_for
from lib.released import FIFTH, FOURTH, THIRD, WithMixed, for_releases_since

FORMAT_5 = "limit", "set", "--queue=mail", "--concurrency=1"
FORMAT_7 = "limit", "set", "--queue=mail", "--max-waiting=1000"
FORMAT_8 = "submit", "mail", "--on-failure=tell"
FORMAT_10 = *FORMAT_8, "--handle-cancelled"


class OlderStandby(WithMixed, Shared):
    def use_standby_and_schema_of(self, commit: str) -> None:
        self.postgres.sql("DROP SCHEMA muster, muster_views CASCADE", self.database)
        self.cluster.commit, self.cluster.old = commit, frozenset(["standby"])
        migrate = self.cluster.start("standby", [*self.cluster.broker_command(), "--migrate"])
        self.assertEqual(migrate.wait(), 0)

    def ready_standbys(self) -> list[str]:
        return list(self.muster("--json", "brokers").json()[0]["standbys"])

    def test_health_and_the_list_tell_when_the_format_is_too_new(self) -> None:
        self.assert_exits(THIRD, FORMAT_7)

    def test_the_fourth_release_exits_at_format_10(self) -> None:
        self.assert_exits(FOURTH, FORMAT_10)

    def assert_exits(self, commit: str, command: tuple[str, ...]) -> None:
        self.use_standby_and_schema_of(commit)
        self.cluster.start_broker()
        standby = self.start_standby()
        wait_for(lambda: "a standby is ready" in self.cluster.broker.log(), "a ready standby")
        self.assertTrue(self.ready_standbys())
        self.muster(*command)
        self.assertEqual(standby.wait(), 3)
        warning = wait_for(lambda: self.muster("health").err, "a warning")
        self.assertRegex(warning, "no_standby: .*upgrade")
        self.assertEqual(self.ready_standbys(), [])
        self.muster("brokers", "handover", status=3)

    def test_it_does_not_start_from_a_snapshot_that_is_too_new(self) -> None:
        self.assert_refuses_snapshot(THIRD, FORMAT_8)

    def test_the_fourth_release_refuses_a_snapshot_of_format_10(self) -> None:
        self.assert_refuses_snapshot(FOURTH, FORMAT_10)

    def assert_refuses_snapshot(self, commit: str, words: tuple[str, ...]) -> None:
        self.use_standby_and_schema_of(commit)
        self.cluster.start_broker(store=None)
        self.muster(*words)
        self.cluster.broker.stop()
        self.assertEqual(self.musterd(f"--restore={self.cluster.data}")[0], 0)
        self.cluster.start_broker()
        # This leaves only the snapshot to read, as when an idle broker has just written one.
        self.postgres.sql("UPDATE muster.log SET body = ''", self.database)
        command = self.cluster.broker_command(data=self.cluster.folder / "standby")
        self.assertEqual(self.cluster.start("standby", command).wait(), 3)

    def assert_takes_over(self, commit: str, command: tuple[str, ...]) -> None:
        self.use_standby_and_schema_of(commit)
        self.cluster.start_broker()
        standby = self.start_standby()
        self.assertEqual(self.musterd("--migrate")[0], 0)
        self.muster(*command)
        job = self.submit("mail")
        wait_for(self.ready_standbys, "a ready standby")
        self.cluster.broker.kill()
        standby.wait_ready(READY)
        self.assertEqual(self.show(job)["state"], "ready")

    def test_the_third_release_takes_over_a_format_that_it_knows(self) -> None:
        self.assert_takes_over(THIRD, FORMAT_5)

    def test_the_fourth_release_takes_over_a_format_that_it_knows(self) -> None:
        self.assert_takes_over(FOURTH, FORMAT_8)

    @for_releases_since(FIFTH, "test_the_{}_release_takes_over_a_format_that_it_knows")
    def check_takes_over_format_10(self, commit: str) -> None:
        self.assert_takes_over(commit, FORMAT_10)

    def test_the_current_version_passes_the_fence_of_format_10(self) -> None:
        self.cluster.start_broker()
        standby = self.start_standby()
        self.postgres.sql("SELECT muster.submit('mail', on_failure => 'tell', delay => '1 h',"
                          " handle_cancelled => true)", self.database)
        [job] = wait_for(lambda: self.json("list"), "the job")
        self.cluster.broker.kill()
        standby.wait_ready(READY)
        self.muster("cancel", job["id"])
        self.assertEqual(len(self.json("list", "--kind=tell")), 1)

    def test_it_exits_when_the_schema_is_too_new(self) -> None:
        self.cluster.start_broker()
        standby = self.start_standby()
        self.postgres.sql("INSERT INTO muster.version VALUES (99)", self.database)
        self.assertEqual(standby.wait(), 3)
        self.assertIn("a newer musterd", standby.log())


if __name__ == "__main__":
    main()
