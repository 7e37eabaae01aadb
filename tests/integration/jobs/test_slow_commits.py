"""Tests `submit --file` and `import` while one commit takes longer than the usual timeout."""
import json
import shutil

from lib.cluster import Case
from lib.main import main
from lib.programs import Program, preload, wait_for
from lib.relay import Link

LINES = 100
WAITING = "no response from the broker for 5 s; waiting up to 60 s"
NO_BROKER, REFUSED, TIMEOUT = 4, 5, 6


class SlowCommits(Case):
    broker_first = False

    def setUp(self) -> None:
        super().setUp()
        self.hold = self.cluster.folder / "hold"
        self.cluster.environment.update(preload("hold_sync", HOLD_SYNC_FILE=str(self.hold)))
        self.cluster.start_broker()
        self.file = self.cluster.folder / "jobs.ndjson"
        # This is more than a client may send without an acknowledgement.
        self.file.write_text((json.dumps({"args": "x" * 100_000}) + "\n") * LINES)

    def start(self, name: str, *words: object) -> Program:
        clock = preload("sleep_clock", SKIP_CLOCK=str(self.cluster.folder / f"{name}.skipped"))
        return self.cluster.start_muster(name, *words, f"--queue={name}", environment=clock)

    def wait_until_it_waits(self, command: Program) -> None:
        wait_for(lambda: WAITING in command.log() or not command.alive(), command.log)
        self.assertTrue(command.alive(), command.log())

    def start_upload(self, name: str, *words: object) -> tuple[Program, Link]:
        """Returns when the command is sending its first job, which the link holds back."""
        link = Link()
        self.addCleanup(link.close)
        link.up.stall(after_bytes=10_000)
        command = self.start(name, "--broker", link.to(self.cluster.endpoints["frontend"]), *words)
        wait_for(link.up.is_stalled, command.log)
        return command, link

    def test_they_wait_for_a_slow_commit_but_not_forever(self) -> None:
        submit = "submit", "k", "--file", self.file
        import_ = "import", self.file, "--kind=k", "--each"
        uploads = [self.start_upload("file", *submit),
                   self.start_upload("import", *import_, "--batch=a"),
                   self.start_upload("overdue", *submit),
                   self.start_upload("limited", "--timeout=5s", *submit)]
        self.hold.touch()
        for _, link in uploads:
            link.resume()
        *patient, overdue, limited = (command for command, _ in uploads)
        # These two connect during the commit.
        late_import = self.start("late-import", *import_, "--batch=b")
        patient.append(self.start("late-file", *submit))
        for command in *patient, overdue:
            self.wait_until_it_waits(command)

        (self.cluster.folder / "overdue.skipped").write_text("x" * 60)
        for command in overdue, limited:
            self.assertIn(command.wait(), (NO_BROKER, REFUSED, TIMEOUT))
            self.assertIn("sent but not acknowledged", command.log())

        self.hold.unlink()
        for command in *patient, late_import:
            self.assertEqual(command.wait(), 0, command.log())
            ready = {queue["queue"]: queue["ready"] for queue in self.json("queues")}
            self.assertEqual(ready[command.name], LINES)

    def test_no_extra_time_for_a_full_disk_or_a_wrong_address(self) -> None:
        total = shutil.disk_usage(self.cluster.folder).total
        self.cluster.restart_broker(disk_reserve=total)
        submit = "submit", "k", "--file", self.file
        full = self.start("full", *submit)
        absent = self.start("absent", f"--broker=ipc://{self.cluster.folder}/none", *submit)
        for command, status in (full, REFUSED), (absent, NO_BROKER):
            self.assertEqual(command.wait(), status, command.log())
            self.assertNotIn(WAITING, command.log())


if __name__ == "__main__":
    main()
