"""An application is deployed during an outage, so one version of a library delivers the spool files
that another has written."""
import shlex
import shutil
import time
from datetime import datetime

from lib.conformance import cases
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.outage import App, OutageCase, in_each_language
from lib.main import main
from lib.released import FIFTH, copy_library_tests, prepare_subject, repeat_for_later_releases


@repeat_for_later_releases("SpoolOf{}")
class Spool(OutageCase):
    commit = FIFTH

    def setUp(self) -> None:
        tree = copy_library_tests(self.commit, False)
        self.released = {language: prepare_subject(tree, language) for language in SUBJECTS}
        super().setUp()

    def check_delivery(self, app: App, writer: object, reader: object) -> None:
        app.subject = writer
        process, began = app.start(), time.time()
        process.spool("later", delay="1h", priority=2, idempotency_key="own")
        process.spool(cases.VALUES)
        process.try_submit([1, 2, 3], "submit_many", group_key="g", ordered=True)
        process.program.kill()
        self.assertEqual(len(app.files()), 3)
        # A killed Node.js process may leave its lock behind, a socket that cannot be copied.
        backup = shutil.copytree(app.folder, app.folder.with_name("backup"),
                                 ignore=shutil.ignore_patterns(".lock"))

        app.subject = reader
        app.gateway.switch("forward")
        # The jobs have been stored by the time the backup is delivered, so it must add none.
        for app.folder in app.folder, backup:
            app.start(MUSTER_SPOOL=str(app.folder))
            app.await_files()
            self.assertEqual(list(app.folder.glob("refused/*")), [])
            self.assertCountEqual(app.stored(), ["later", cases.VALUES, 1, 2, 3])
        jobs = app.jobs()
        self.assertEqual([job["args"] for job in jobs if job["ordered"]], [1, 2, 3])
        later = self.json("show", f"--queue={app.name}", "--idempotency-key=own")
        self.assertFits(later, {"args": "later", "state": "scheduled", "priority": 2})
        due = datetime.fromisoformat(later["run_at"]).timestamp()
        self.assertTrue(began - 1 < due - 3600 < time.time(), later["run_at"])

        self.cluster.start_worker(f"--app=exec {shlex.quote(str(reader))} work 4",
                                  name=f"worker-{app.name}", queues=[app.name])
        self.muster("run-now", later["id"])
        for job in jobs:
            self.assertEqual(self.wait_state(job["id"], "completed")["result"], job["args"])

    @in_each_language
    def test_upgrade(self, app: App) -> None:
        self.check_delivery(app, self.released[app.name], SUBJECTS[app.name])

    @in_each_language
    def test_downgrade(self, app: App) -> None:
        self.check_delivery(app, SUBJECTS[app.name], self.released[app.name])


if __name__ == "__main__":
    main()
