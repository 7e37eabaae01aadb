"""musterd --salvage on a data file without its meta pages, which say how large its pages are and
which rows are current."""
import os
import struct

from lib.main import main
from lib.programs import preload
from lib.salvage import Salvaging


class Headless(Salvaging):
    def lose_head_and_salvage(self, pages=(0, 1)):
        """Returns the page size of the file, and the report."""
        self.assertEqual(self.cluster.broker.stop(), 0)
        with open(self.cluster.data / "data.mdb", "r+b") as file:
            [page_bytes] = struct.unpack_from("I", file.read(64), 40)
            for page in pages:
                os.pwrite(file.fileno(), bytes(page_bytes), page * page_bytes)
        self.run_musterd("--salvage")
        self.cluster.start_broker()
        return page_bytes, (self.cluster.data / "damaged-1/REPORT").read_text()

    def put_schedule(self, name, kind="digest"):
        self.muster("schedule", "put", name, "--cron", "0 9 1 1 *", "--kind", kind)

    def schedules(self):
        found = self.cluster.client().ask("SCHEDULES")[0]["schedules"]
        return {schedule["name"]: schedule for schedule in found}

    def test_settings_are_saved_and_named(self):
        self.cluster.start_broker()
        self.put_schedule("digest")
        for flags in ("--kind crm.call", "--queue sync", "--queue sync --each-group",
                      "--queue sync --group shop"):
            self.muster("limit", "set", *flags.split(), "--concurrency", "3")
        self.muster("defaults", "set", "--kind", "crm.call", "--max-attempts", "7")
        before = self.json("limit", "list"), self.json("defaults", "list")
        _, report = self.lose_head_and_salvage()
        self.assertEqual((self.json("limit", "list"), self.json("defaults", "list")), before)
        self.assertTrue(self.schedules()["digest"]["paused"])
        self.assertIn("paused: schedule digest, which may have been changed", report)
        for name in ("limit for kind crm.call", "limit for queue sync",
                     "defaults for kind crm.call", "limit for each group in queue sync",
                     "limit for group shop in queue sync"):
            self.assertIn(f"may be outdated: {name}\n", report)

    def test_the_newest_schedule_survives_the_loss_of_either_meta_page(self):
        for page in 0, 1:
            self.cluster.data = self.cluster.folder / f"without-{page}"
            self.cluster.start_broker()
            self.put_schedule("first")
            self.put_schedule("last")
            self.lose_head_and_salvage([page])
            self.assertEqual(set(self.schedules()), {"first", "last"})
            self.cluster.broker.stop()

    def test_the_file_of_a_machine_with_larger_pages(self):
        for system, used in (16384, 16384), (65536, 32768):
            self.cluster.data = self.cluster.folder / f"pages-{system}"
            self.cluster.environment.update(preload("page_size", PAGE_BYTES=str(system)))
            self.cluster.start_broker()
            self.cluster.client().submit("mail", [{}] * 300)
            self.assertEqual(self.lose_head_and_salvage()[0], used)
            self.assertEqual(self.json("stats")["parked"], 300)
            self.cluster.broker.stop()


if __name__ == "__main__":
    main()
