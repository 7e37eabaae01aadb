"""No wrong setting makes a broker serve an empty store in the folder of another store."""
import signal

from lib.main import main
from lib.postgres_case import Moved


class WrongStore(Moved):
    def leave_a_job(self, **settings: object) -> None:
        broker = self.cluster.start_broker(**settings)
        self.job = self.submit("work")
        broker.kill()

    def leave_an_unused_store(self, **settings: object) -> None:
        broker = self.cluster.start_broker(**settings)
        self.cluster.start_worker(kinds={"other": "true"}).kill()
        self.assertEqual(self.job_ids(), [])
        broker.kill()

    def another_database(self) -> str:
        self.postgres.sql(f"CREATE DATABASE {self.database}_other")
        address = self.postgres.address_of(f"{self.database}_other")
        self.musterd("--migrate", store=address)
        return address

    def assert_refused(self, words: str, **settings: object) -> None:
        for _ in range(2):  # A supervisor's restart must not get through either.
            status, said = self.capture_failed_start(**settings)
            self.assertEqual(status, 3, said)
            self.assertRegex(said, f"{words}.*--new-store")

    def assert_serves(self, jobs: list[str], **settings: object) -> str:
        broker = self.cluster.start_broker(**settings)
        self.assertEqual(self.job_ids(), jobs)
        broker.stop()
        return broker.log()

    def test_store_removed(self) -> None:
        self.leave_a_job()
        self.assert_refused("last used with PostgreSQL", store=None)
        self.assertIn("with `new-store` set",
                      self.assert_serves([], store=None, new_store="true"))
        self.assert_serves([self.job])

    def test_store_removed_where_the_service_ran_after_its_installation(self) -> None:
        self.leave_an_unused_store(store=None)
        self.leave_a_job()
        self.assert_refused("last used with PostgreSQL", store=None)
        self.restore(self.store)
        self.assert_serves([self.job], store=None)

    def test_store_added(self) -> None:
        self.leave_a_job(store=None)
        self.assert_refused("remove `store`, or move them")
        self.assert_serves([], new_store="true")
        self.assertIn("has a local copy", self.assert_serves([self.job], store=None))

    def test_store_added_after_the_other_host_has_started(self) -> None:
        self.leave_a_job(store=None)
        other_host = self.cluster.folder / "other"
        self.leave_an_unused_store(data=other_host)
        self.assert_refused("remove `store`, or move them")
        self.restore_into_database(self.cluster.data)
        self.assert_serves([self.job], data=other_host)

    def test_settings_count_as_use(self) -> None:
        broker = self.cluster.start_broker(store=None)
        self.muster("limit", "set", "--queue=q", "--concurrency=1")
        broker.stop()
        self.assert_refused("remove `store`")

    def test_another_database_or_shard(self) -> None:
        self.leave_a_job()
        other = self.another_database()
        self.leave_an_unused_store(store=other, data=self.cluster.folder / "other")
        for _ in "before a reboot", "after it":
            self.assert_refused("check `store` and `shard`", store=other)
            self.assert_refused("no jobs for shard 1", shard=1)
            (self.cluster.data / "postgresql/boot").write_text("another\n")
        self.assertNotIn("missing commits", self.assert_serves([self.job]))

    def test_a_database_that_is_emptied_under_a_standby(self) -> None:
        self.leave_a_job()
        broker = self.cluster.start_broker()
        standby = self.start_standby()
        broker.signal(signal.SIGSTOP)
        self.sql("DELETE FROM muster.log")
        broker.kill()
        self.assertEqual(standby.wait(), 3, standby.log())
        self.assert_refused("restore the database")
        self.assert_serves([], new_store="true")
        [aside] = self.cluster.data.glob("aside-*")
        self.restore_into_database(aside)
        self.assert_serves([self.job])

    def test_the_local_copy_as_data_directory(self) -> None:
        self.leave_a_job()
        _, said = self.capture_failed_start(data=self.cluster.data / "postgresql", store=None)
        self.assertIn("only the local copy", said)

    def test_a_standby_warns_of_jobs_that_were_not_moved(self) -> None:
        self.leave_a_job(store=None, data=self.cluster.folder / "standby")
        self.cluster.start_broker()
        self.submit("work")
        self.assertIn("move them with musterd --restore", self.start_standby().log())

    def test_other_brokers_may_use_subfolders(self) -> None:
        self.leave_a_job(store=None)
        self.assert_serves([], store=None, data=self.cluster.data / "second")
        self.assert_serves([self.job], store=None)

    def test_after_a_move_to_the_database(self) -> None:
        self.leave_a_job(store=None)
        self.restore_into_database(self.cluster.data)
        self.assert_refused("were moved to PostgreSQL", store=self.another_database())
        for _ in "with the old data file", "without it":
            said = self.restore_into_database(self.cluster.data, status=2)
            self.assertRegex(said, "already moved to PostgreSQL.*; start the broker")
            self.assertNotIn("`store`", said)
            self.assert_serves([self.job])
            (self.cluster.data / "data.mdb.moved").unlink(missing_ok=True)

    def test_an_interrupted_move_back(self) -> None:
        """The database has recorded the move, but the copy has not become the data file yet."""
        self.leave_a_job()
        self.restore(self.store)
        (self.cluster.data / "postgresql").mkdir()
        (self.cluster.data / "data.mdb").rename(self.cluster.data / "postgresql/data.mdb")
        self.assert_refused("musterd --restore", store=None)
        self.restore(self.store)
        self.assert_serves([self.job], store=None)


if __name__ == "__main__":
    main()
