"""The current broker opens the databases that the releases have filled: schemas 3, 5, 6 and 8."""
import shutil

from lib.main import main
from lib.sample_store import StoreCase
from lib.samples import DatabaseInThePast, for_each_sample, restore_dump


class Database(StoreCase, DatabaseInThePast):
    def restore_sample(self) -> None:
        self.sql("DROP SCHEMA muster, muster_views CASCADE")
        restore_dump(self.sample.read_dump(), self.address)

    def assert_rows_became_jobs(self) -> None:
        self.wait_inbox_empty()
        job = self.job_by_key("row", "--queue=inbox")
        self.assertEqual((job["state"], job["args"], job["max_attempts"]), ("scheduled", [1], 5))
        if self.sample.format >= 10:
            job = self.job_by_key("saga row", "--queue=inbox")
            self.assertEqual((job["on_failure"], job["handle_cancelled"], job["retain_for"]),
                             ("undo", True, "9h"))

    @for_each_sample("postgres")
    def check_migration_with_the_local_copy_of_a_killed_broker(self) -> None:
        self.restore_sample()
        shutil.copyfile("/proc/sys/kernel/random/boot_id", self.cluster.data / "postgresql/boot")
        if not self.sample.is_since("a71977c"):
            self.assertIn("--migrate", self.run_musterd(status=2).err)
        self.run_musterd("--migrate")
        self.cluster.start_broker()
        self.assert_rows_became_jobs()
        self.assert_data_intact()

    @for_each_sample("postgres", lambda sample: sample.is_since("a71977c"))
    def check_migration_while_a_new_host_serves_the_old_schema(self) -> None:
        self.restore_sample()
        self.cluster.start_broker(data=self.cluster.folder / "new host")
        self.assert_rows_became_jobs()
        self.assert_data_intact()
        self.sql("CREATE VIEW public.uses_it AS SELECT muster.submit('viewed')")
        self.run_musterd("--migrate")
        viewed = self.sql("TABLE public.uses_it")
        newer = self.sql("SELECT muster.submit('k', retain_for => '9 h')")
        self.wait_inbox_empty()
        self.assertEqual((self.job_by_key(viewed)["kind"], self.job_by_key(newer)["retain_for"]),
                         ("viewed", "9h"))

    @for_each_sample("postgres")
    def check_backup(self) -> None:
        self.cluster.data = self.cluster.folder / "new host"
        self.run_musterd("--restore=backup")
        self.start_and_assert_data_intact()

    @for_each_sample("postgres", lambda sample: sample.commit == "322c9a1")
    def check_a_folder_in_which_the_release_has_served_the_wrong_store(self) -> None:
        self.restore_sample()
        self.cluster.data = self.cluster.folder / "misused"
        self.assertIn("last used with PostgreSQL", self.run_musterd(status=3, store=None).err)
        self.assertIn("no jobs for shard 1", self.run_musterd(status=3, shard=1).err)
        self.sql("DELETE FROM muster.inbox")  # Waiting rows would prevent the move.
        self.run_musterd(f"--restore={self.address}", store=None)
        self.cluster.start_broker(store=None)
        self.assert_data_intact()


if __name__ == "__main__":
    main()
