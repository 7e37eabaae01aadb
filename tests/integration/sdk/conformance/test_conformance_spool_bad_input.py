"""A spool whose folder is missing, read-only or full, or has damaged and foreign files."""
import os
import re
import time
import unittest

from lib.conformance import cases
from lib.conformance.checks import setUpModule  # noqa: F401
from lib.conformance.outage import (BEHIND, EMPTY, ORDERED, App, OutageCase, Process,
                                    in_each_language)
from lib.conformance.outage import load_tests  # noqa: F401
from lib.main import main
from lib.programs import let_time_pass, wait_for

IS_ROOT = os.geteuid() == 0
OBEYING_MODES = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"] if IS_ROOT else []
# A write beyond 64 KiB fails in the middle, as on a full disk.
SMALL_DISK = ["sh", "-c", 'trap "" XFSZ; exec prlimit --fsize=65536 "$@"', "sh"]


class BadInput(OutageCase):
    def assert_bypasses_the_spool(self, app: App, process: Process, args: object) -> None:
        """Checks that the job raises in an outage, and goes straight to muster afterwards."""
        self.assertFits(process.run_out_of_time(process.begin_submit(args)), cases.NOT_STORED)
        process.await_log(str(app.folder))
        self.assertEqual(list(app.folder.glob(".*.jsonl")), [])
        process.configure(fail_fast=False)
        app.gateway.switch("forward")
        self.assertIn("id", process.try_submit(args, spool="always"))

    @in_each_language
    def test_a_deleted_folder_is_made_again(self, app: App) -> None:
        process = app.start()
        process.spool(1)
        app.folder.rename(app.folder.with_name("gone"))
        process.spool(2)
        app.end_outage()
        self.assertIn(2, app.stored())

    @in_each_language
    def test_a_file_in_place_of_the_folder(self, app: App) -> None:
        app.folder.parent.mkdir()
        app.folder.touch()
        self.assert_bypasses_the_spool(app, app.start(), 1)

    @in_each_language
    def test_a_folder_that_cannot_be_made_is_logged_before_an_outage(self, app: App) -> None:
        app.folder.parent.mkdir(0o500)
        process = app.start(wrapper=OBEYING_MODES, MUSTER_URL=self.url)
        self.assertIn("id", process.try_submit(1))
        process.await_log(str(app.folder))

    @in_each_language
    def test_a_read_only_folder(self, app: App) -> None:
        app.leave_file(app.line("left"))
        app.folder.chmod(0o500)
        self.addCleanup(app.folder.chmod, 0o700)
        self.assert_bypasses_the_spool(app, app.start(wrapper=OBEYING_MODES), 1)
        let_time_pass(3.3, "three passes could send the file that they cannot delete")
        self.assertLessEqual(app.gateway.tries_of("left"), 2)
        app.folder.chmod(0o700)
        app.await_files()
        self.assertCountEqual(app.stored(), ["left", 1])

    @in_each_language
    def test_a_full_disk(self, app: App) -> None:
        process = app.start(wrapper=SMALL_DISK)
        self.assert_bypasses_the_spool(app, process, "x" * 100_000)
        self.assertEqual(app.files(), [])
        app.gateway.switch("lose_answer")
        command = process.begin_submit("y" * 100_000)
        app.gateway.await_tries("y" * 100_000, 3)
        app.gateway.switch("forward")
        self.assertIn("id", process.await_answer(command))
        self.assertEqual(len(app.jobs()), 2)

    @in_each_language
    def test_the_limits(self, app: App) -> None:
        app.leave_file(app.line(0))
        process = app.start("200ms")
        process.configure(spool_max_files=2)
        process.spool(1)
        self.assertFits(process.try_submit("over"), cases.NOT_STORED)
        wait_for(lambda: re.search("spool_max_files|spoolMaxFiles", process.program.log()),
                 "the log names the limit")
        self.assertFits(process.try_submit("overtaker", **ORDERED), BEHIND)
        process.configure(spool_max_files=100, spool_max_bytes=process.ask("spool_status")["bytes"])
        self.assertFits(process.try_submit("over", spool="always"), cases.NOT_STORED)
        process.configure(timeout="1m")
        app.end_outage()
        self.assertEqual(app.stored(), [0, 1])
        wait_for(lambda: "spooled" in process.try_submit(2, spool="always"), "room in the spool")

    @unittest.skipUnless(IS_ROOT, "only root can give a file to another user")
    @in_each_language
    def test_another_users_file(self, app: App) -> None:
        foreign = app.leave_file(app.line("foreign"))
        os.chown(foreign, 65534, 65534)
        app.gateway.switch("forward")
        process = app.start()
        process.spool(1, spool="always")
        app.await_files(foreign)
        process.await_log("another user")
        self.assertIn("id", process.try_submit(2, spool=False, **ORDERED))
        self.assertEqual(app.stored(), [1, 2])

    @in_each_language
    def test_what_is_no_spool_file(self, app: App) -> None:
        link, pipe, folder = (app.new_path(size) for size in range(3))
        notes, fresh, stale = (app.folder / name for name in (
            "notes.jsonl", f".{app.new_path().name}", f".{app.new_path(age_s=7200).name}"))
        for file in notes, fresh, stale:
            file.write_bytes(app.line(file.name))
        os.utime(stale, (time.time() - 7200,) * 2)
        link.symlink_to(notes)
        os.mkfifo(pipe)
        folder.mkdir()
        app.gateway.switch("forward")
        app.start().spool(1, spool="always")
        app.await_files(link, pipe, folder)
        wait_for(lambda: not stale.exists(), "the half-written file is deleted")
        self.assertTrue(notes.exists() and fresh.exists())
        self.assertEqual(app.stored(), [1])

    @in_each_language
    def test_damaged_and_refused_lines(self, app: App) -> None:
        bad = [app.line("cut")[:30] + b"\n", b"\0" * 100 + b"\n", b"[1]\n", b"null\n",
               b"[" * 100_000 + b"\n", b'{"kind":"echo","args":"no key"}\n',
               app.line("é").decode().encode("latin-1"), app.line("a", delay="soon"),
               app.line("b", delay={}, after=7, group_key=[], ordered=True),
               app.line("f", delay="9" * 5000 + "d"), app.line("g", expires_in=10**400),
               b'{"args":1,"expires_in":"1s","idempotency_key":"sorted","kind":"echo"}\n',
               app.line("c", colour="red"), app.line("d", idempotency_key="key-0"),
               app.line("e", after=["unknown"], expect=3), app.line("x" * 5_000_000)]
        files = {app.leave_file(app.line(2 * number) + line + app.line(2 * number + 1)): line
                 for number, line in enumerate(bad)}
        files[app.leave_file(b"")] = b""
        process = app.start()
        app.end_outage()
        self.assertEqual(app.stored(), list(range(2 * len(bad))))
        for file, line in files.items():
            self.assertTrue((app.folder / "refused" / file.name).read_bytes() == line, line[:80])
            self.assertTrue((app.folder / f"refused/{file.name}.txt").read_bytes().strip())
            process.await_log(f"refused/{file.name}")
        self.assertEqual(process.ask("spool_status"), {**EMPTY, "refused": len(files)})

    @in_each_language
    def test_a_refused_line_stays_until_it_can_be_set_aside(self, app: App) -> None:
        file = app.leave_file(b"damaged\n" + app.line(1, **ORDERED))
        for number in 2, 3:  # each needs another request
            app.leave_file(app.line(number, **ORDERED))
        empty = app.leave_file(b"", age_s=60)
        (app.folder / "refused").touch()
        process = app.start(MUSTER_URL=self.url)
        process.await_log("refused")
        app.await_files(empty, file)
        self.assertEqual(file.read_bytes(), b"damaged\n")
        (app.folder / "refused").unlink()
        app.await_files()
        self.assertEqual((app.folder / "refused" / file.name).read_bytes(), b"damaged\n")
        self.assertEqual(app.stored(), [1, 2, 3])

    @in_each_language
    def test_a_full_disk_does_not_stop_the_delivery_that_frees_it(self, app: App) -> None:
        line = app.line("x" * 100_000, colour="red")
        invalid = app.leave_file(line, age_s=60)
        for number in range(3):
            app.leave_file(app.line(number, **ORDERED))
        process = app.start(wrapper=SMALL_DISK, MUSTER_URL=self.url)
        app.await_files(invalid)
        process.await_log(str(app.folder))
        self.assertEqual(app.stored(), [0, 1, 2])
        process.program.kill()
        app.start(MUSTER_URL=self.url)
        app.await_files()
        self.assertTrue((app.folder / "refused" / invalid.name).read_bytes() == line)
        self.assertEqual((app.folder / f"refused/{invalid.name}.txt").read_text().count("\n"), 1)

    @in_each_language
    def test_a_refused_job_can_be_mended_and_moved_back(self, app: App) -> None:
        app.gateway.switch("forward")
        process = app.start()
        process.spool(1, after=["unknown"], expect=3, spool="always", **ORDERED)
        process.spool(2, spool="always", **ORDERED)
        app.await_files()
        process.await_log("unknown")
        [file] = app.folder.glob("refused/*.jsonl")
        file.write_bytes(b"\xef\xbb\xbf" + app.line(3)[:-1] + b"\r\n\r\n" + app.line(4)[:-1])
        file.rename(app.folder / file.name)
        app.await_files()
        self.assertEqual(app.stored(), [2, 3, 4])
        self.assertEqual(process.ask("spool_status"), EMPTY)


if __name__ == "__main__":
    main()
