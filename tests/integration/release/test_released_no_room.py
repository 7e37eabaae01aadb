"""The released libraries keep their spooled jobs while muster web says that the broker has no room,
and deliver them once it has."""
import resource
from collections.abc import Callable

from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.outage import App, OutageCase
from lib.main import main
from lib.released import LAST_RELEASE, copy_library_tests, prepare_subject


class NoRoom(OutageCase):
    settings = {"parked-bytes": 1, "max-payload": "1MiB"}

    def check_spools(self, code: str, make_room: Callable[[], object], first: str = "a") -> None:
        apps = [App(self, language) for language in SUBJECTS]
        for app in apps:
            self.assert_problem(self.ask("POST", "/v1/jobs", app.line(first)), 503, code)
            app.subject = prepare_subject(copy_library_tests(LAST_RELEASE, False), app.name)
            process = app.start()
            for args in first, "b":
                process.spool(args, group_key="g", ordered=True)
            app.gateway.switch("forward")
        for app in apps:
            app.gateway.await_tries(first, 2)
            self.assertEqual(len(app.files()), 2, app.name)
        make_room()
        for app in apps:
            app.await_files()
            self.assertEqual(app.stored(), [first, "b"], app.name)
            self.assertEqual(list(app.folder.glob("refused/*")), [])

    def test_disk_reserve(self) -> None:
        self.cluster.restart_broker(disk_reserve="1000000GiB")
        self.await_all_shards()
        self.check_spools("disk_reserve", self.cluster.restart_broker)

    def test_disk_full(self) -> None:
        used = self.cluster.client().stats()["disk_used_bytes"]
        resource.prlimit(self.cluster.broker.pid, resource.RLIMIT_FSIZE, (used + 300_000,) * 2)
        self.check_spools("disk_full", self.cluster.restart_broker, first="x" * 900_000)

    def test_parked_full(self) -> None:
        jobs = [self.submit("bad", f"--queue={language}") for language in SUBJECTS]
        self.cluster.start_worker(kinds={"bad": "exit 65"}, queues=SUBJECTS)
        for job in jobs:
            self.wait_state(job, "parked")
        self.check_spools("parked_full", lambda: self.muster("parked", "delete", "--all"))


if __name__ == "__main__":
    main()
