#!/usr/bin/python3
"""Builds a release, and writes those of its samples that are missing, with its own programs and
libraries. Run it as root, so that it can hide the machine's name.

usage: tests/samples/write.py BUILD_FOLDER COMMIT"""
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from typing import Any

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from lib import rails, sample_contents as contents  # noqa: E402
from lib.alerts import Alerts, park_new_jobs  # noqa: E402
from lib.bullmq import BullmqCase  # noqa: E402
from lib.celery import APPLICATIONS as CELERY_APPS, CeleryCase  # noqa: E402
from lib.cluster import Case  # noqa: E402
from lib.conformance import cases  # noqa: E402
from lib.conformance.checks import SUBJECTS  # noqa: E402
from lib.conformance.outage import App, Gateway, OutageCase  # noqa: E402
from lib.imports import ImportCase  # noqa: E402
from lib.ledger import start_scheduler  # noqa: E402
from lib.postgres import BINARIES  # noqa: E402
from lib.programs import LIBC, wait_for  # noqa: E402
from lib.released import (SOURCE, build_release, copy_library_tests, prepare_subject,  # noqa: E402
                          run_checked)
from lib.samples import (KINDS, OPENED_AT, RELEASES, WRITTEN_AT, DatabaseInThePast,  # noqa: E402
                         InThePast, Sample, samples_of)
from lib.sidekiq import APPLICATIONS as SIDEKIQ_APPS, SidekiqCase  # noqa: E402
from lib.stored_steps import WithSteps  # noqa: E402
from lib.web import WebCase  # noqa: E402

CLONE_NEWUTS = 0x04000000
OWN_PATHS = SOURCE, rails.NEWER.resolve().parents[6], pathlib.Path.home(), tempfile.gettempdir()
# The commands that need each store format, and the questions that show what they have stored.
COMMANDS = {
    2: ["submit work [2] --delay=1h", "submit work [3] --expires-in=9h --timeout=1m",
        "schedule put yearly --cron=@yearly --kind=tick", "schedule trigger yearly"],
    3: ["defaults set --kind=k --max-attempts=5", "submit k"],
    4: ["submit work [4] --stall=1h --total-timeout=9h"],
    5: ["submit work [5] --batch=b --keep-result", "submit work [6] --after=b", contents.DEBOUNCED,
        "submit work [7] --group=g --ordered --delay=1h", "submit work [8] --group=g --ordered",
        "limit set --queue=q --concurrency=1 --rate=5/s", "limit set --kind=held --hold=1h"],
    7: ["limit set --queue=small --max-waiting=1"],
    8: ["submit work [9] --on-failure=broken", "defaults set --kind=d --discard-failed"],
    10: [contents.SAGA, "defaults set --kind=brief --retain-for=0s"]}
QUESTIONS = {2: ["list", "queues", "schedule list", "schedule history yearly"],
             3: ["defaults list"],
             5: ["limit list", "groups default", "batch list", "batch results done"],
             11: ["schedule history twice"]}


class Writer(InThePast):
    """A mixin for a Case, whose runTest() writes `sample`."""

    now = WRITTEN_AT
    sample: Sample

    def pack(self, *names: str, answers: Any = None) -> None:
        """Stores these files of the cluster's folder in the sample."""
        folder = self.cluster.folder
        self.assertLess(self.clock.now(), OPENED_AT)
        (folder / "answers.json").write_text(json.dumps(answers))
        archive = run_checked("tar", "-c", "--sort=name", "--numeric-owner", "--owner=0",
                              "--group=0", f"--mtime=@{WRITTEN_AT}", "--exclude=.lock",
                              "--exclude=lock.mdb", "-C", folder, "answers.json", *names)
        for path in OWN_PATHS:
            found = re.search(re.escape(f"{path}/".encode()) + rb"[ -~]*", archive)
            self.assertIsNone(found and found[0], "a sample must not name this machine's paths")
        self.sample.path.parent.mkdir(exist_ok=True)
        self.sample.path.write_bytes(run_checked("xz", input=archive))

    def rows_up_to_format(self, table: dict[int, list[str]]) -> list[str]:
        return [row for number in table if number <= self.sample.format for row in table[number]]


class Filler(Writer, WithSteps):
    """Stores something of every type that the sample's format can hold."""

    settings = {"lease": "10m", "restart-grace": "10m"}

    def run_first_jobs(self) -> str:
        """Returns the ID of a job that waits for its second attempt."""
        worker = self.cluster.start_worker(kinds=contents.HANDLERS)
        batch = ["--batch=done", "--keep-result"] if self.sample.format >= 5 else []
        self.json("submit", "work", "[1]", "--wait", *batch)
        self.json("submit", "fail", "--max-attempts=1", "--wait", status=1)
        self.muster("cancel", self.submit("nobody"))
        failing = self.submit("long" if self.sample.format >= 4 else "fail", "--backoff=fixed:1h")
        wait_for(lambda: self.show(failing)["failures"], "its first attempt has failed")
        self.assertEqual(worker.stop(), 0)
        return failing

    def add_jobs_that_await_retries(self) -> dict[str, str]:
        """Adds a schedule with a missed run and a triggered one, and two versions of a job."""
        self.muster(*contents.GROUP_SCHEDULE)
        self.clock.set(WRITTEN_AT + 180)
        scheduler = start_scheduler(self.cluster, "scheduler")
        wait_for(lambda: self.json("schedule", "history", "twice"), "the missed run")
        self.assertEqual(scheduler.stop(), 0)
        worker = self.cluster.start_worker(kinds=contents.HANDLERS, queues=["retries"])
        jobs = {"triggered": self.json("schedule", "trigger", "twice")[0]["job"],
                "older": self.json(*contents.VERSIONED.split())["id"]}
        wait_for(lambda: all(self.show(job)["failures"] for job in jobs.values()), "both fail")
        self.assertEqual(worker.stop(), 0)
        return {**jobs, "newer": self.json(*contents.VERSIONED.split(), "--delay=9h")["id"]}

    def fill_broker(self) -> dict[str, Any]:
        self.cluster.start_broker()
        answers = {"failing": self.run_first_jobs()}
        self.muster(*contents.KEYED, contents.KEYED_ARGS)
        self.muster("pause", "paused")
        for words in self.rows_up_to_format(COMMANDS):
            self.muster(*words.split())
        if self.sample.is_since("a65423a"):
            self.muster("schedule", "put", "shifted", "--every=7d", "--offset=1h",
                        "--ignore-started", "--kind=tick")
        if self.sample.format >= 11:
            answers["retries"] = self.add_jobs_that_await_retries()
        if self.sample.format >= 9:
            self.add_jobs_with_steps()
            answers.update({"jobs with steps": self.jobs, "steps": self.before})
        return answers

    def ask_restarted_broker(self, **settings: Any) -> dict[str, Any]:
        """A running job looks different after a restart."""
        self.cluster.start_broker(**settings)
        return contents.ask_broker(self, self.rows_up_to_format(QUESTIONS))


class Store(Filler):
    def runTest(self) -> None:
        cluster, answers = self.cluster, self.fill_broker()
        last = "the args of the last commit"
        self.submit("work", json.dumps(last))
        killed = cluster.folder / "killed"
        cluster.broker.kill()
        shutil.copytree(cluster.data, killed)
        if self.sample.is_since("a71977c"):
            self.assertEqual([name for name in ("data.mdb", "data.wal")
                              if last.encode() in (killed / name).read_bytes()], ["data.wal"])
        answers["broker"] = self.ask_restarted_broker()
        self.muster("backup", cluster.folder / "backup")
        self.assertEqual(cluster.broker.stop(), 0)
        cluster.data.rename(cluster.folder / "stopped")
        self.pack("killed", "stopped", "backup", answers=answers)


class Postgres(Filler, DatabaseInThePast):
    now = WRITTEN_AT

    def add_inbox_rows(self) -> None:
        self.sql("SELECT muster.submit('k', '[1]', queue => 'inbox', idempotency_key => 'row',"
                 " delay => '1 h')")
        if self.sample.format >= 10:
            self.sql("SELECT muster.submit('k', on_failure => 'undo', handle_cancelled => true,"
                     " retain_for => '9 h', queue => 'inbox', idempotency_key => 'saga row',"
                     " idempotency_until => 'ended')")

    def runTest(self) -> None:
        cluster, answers = self.cluster, self.fill_broker()
        cluster.broker.kill()
        answers["broker"] = self.ask_restarted_broker()
        self.muster("backup", cluster.folder / "backup")
        cluster.broker.kill()
        self.add_inbox_rows()
        dump = subprocess.check_output([f"{BINARIES}/pg_dump", "-O", self.address], text=True)
        # An older psql does not know these commands.
        (cluster.folder / "dump.sql").write_text(re.sub(r"(?m)^\\(un)?restrict .*\n", "", dump))
        (cluster.data / "postgresql/boot").write_text("an earlier boot\n")
        names = ["dump.sql", "data", "backup"]
        if self.sample.commit == "322c9a1":  # the last release that served the wrong store
            misused = shutil.copytree(cluster.data, cluster.folder / "misused")
            self.assertEqual(cluster.start_broker(data=misused, store=None).stop(), 0)
            names.append("misused")
        self.pack(*names, answers=answers)


class History(Writer, WebCase):
    flags = ["--data=web"]

    def add_jobs_and_runs(self) -> None:
        self.submit("nobody", "--queue=mail")
        self.submit("good", "--wait")
        if self.sample.is_since("3d2612d"):
            self.muster("limit", "set", "--queue=mail", "--each-group", "--concurrency=0")
            self.submit("nobody", "--queue=mail", "--group=g")
        self.muster("schedule", "put", "tick", "--kind=good", "--every=10m", "--overlap=allow")
        self.muster("schedule", "backfill", "tick", "--from=2020-01-15T08:00:00Z",
                    "--to=2020-01-15T09:00:00Z")

    def runTest(self) -> None:
        self.add_jobs_and_runs()
        wait_for(lambda: sum(key.startswith("ready") for key in contents.read_history(
            self, "/v1/history?queue=mail")) >= 3, "three points in the history", 60)
        [calendar] = self.get("/v1/calendar")["schedules"]
        self.assertEqual(self.web.stop(), 0)
        self.cluster.broker.kill()  # The history then no longer changes.
        self.start_web(*self.flags)
        paths = [f"/v1/history?queue={queue}&span={span}"
                 for queue in ("default", "mail") for span in ("1h", "3d")]
        if self.sample.is_since("80aee6c"):
            paths.append("/v1/kinds/history?queue=default&kind=good")
        history = {path: contents.read_history(self, path) for path in paths}
        self.assertEqual(self.web.stop(), 0)
        (self.cluster.folder / "web/watch-secret").unlink(missing_ok=True)
        self.pack("web", answers={"history": history, "calendar": calendar})


class AlertsState(Writer, Case):
    broker_first = False

    def runTest(self) -> None:
        alerts = Alerts(self.cluster, parked={"on": "job.parked"})
        program = contents.start_alerts_with_broker(alerts)
        park_new_jobs(self.cluster, error="delivered")
        alerts.wait_message("parked")
        (self.cluster.folder / "refuse").touch()
        park_new_jobs(self.cluster, error="refused")
        alerts.wait_message("parked", how="refused")
        self.assertEqual(program.stop(), 0)
        park_new_jobs(self.cluster, error="missed")
        self.cluster.broker.kill()
        self.pack("data", "alerts.data")


class Import(Writer, ImportCase):
    def runTest(self) -> None:
        name = self.write_input_file(contents.import_input(self.sample.is_since("a65423a")))
        for kind in contents.IMPORTS:
            self.kill_import_after_bytes(3_000_000, (*contents.import_command(kind), name))
            wait_for(lambda kind=kind: self.jobs_of_kind(kind), "the first jobs are stored")
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.pack("data")


class Spool(Writer, OutageCase):
    def runTest(self) -> None:
        for language in "python", "ruby", "typescript":
            SUBJECTS[language] = prepare_subject(copy_library_tests(self.sample.commit, False),
                                                 language)
            app = App(self, language)
            process = app.start()
            process.spool("later", delay="1h", priority=2, idempotency_key="own")
            process.spool(cases.VALUES)
            process.try_submit([1, 2, 3], "submit_many", group_key="g", ordered=True)
            process.program.kill()
            self.assertEqual(len(app.files()), 3)
        self.pack(*SUBJECTS, answers=["later", cases.VALUES, 1, 2, 3])


class Framework(Writer):
    """Leaves jobs that are ready, delayed or between two tries, and some in a spool if the
    framework supports that."""

    @property
    def libraries(self) -> pathlib.Path:
        return build_release(self.sample.commit) / "client/sdk"

    def outage_environment(self) -> dict[str, str]:
        refusing = Gateway(self.host, self.port)
        self.cluster.peers.append(refusing)
        return {"MUSTER_SPOOL": str(self.folder / "spool"), "MUSTER_URL": refusing.url}

    def stop_after_first_try(self, worker: Any) -> None:
        wait_for(lambda: self.json("list", "--state=scheduled"), "a job waits for its retry", 90)
        self.assertEqual(worker.stop(), 0)

    def pack_with_store(self, *names: str, **answers: Any) -> None:
        answers["broker"] = contents.ask_broker(self, ["list", "schedule list"])
        self.cluster.broker.kill()
        self.pack("data", *names, answers=answers)


class Sidekiq(Framework, SidekiqCase):
    def run_ruby(self, code: str, **more: str) -> None:
        self.run_to_end("ruby", "-Ku", "-r./app", "-e", code, **more)

    def runTest(self) -> None:
        self.use_sidekiq()
        paths = self.environment["RUBYLIB"].replace(str(rails.LIBRARY), f"{self.libraries}/ruby")
        self.environment["RUBYLIB"] = f"{paths}:{SIDEKIQ_APPS}"
        self.write_file("app.rb", contents.SIDEKIQ_APPLICATION)
        self.run_ruby('note("jid", Flaky.perform_async)')
        self.stop_after_first_try(self.start_on_muster("-r", "./app.rb"))
        self.run_ruby("""
            Echo.set(queue: "mail").perform_async("ü", { "n" => [2**63, 0.5, nil] })
            Echo.perform_in(3600, "delayed")
            Unique.perform_async("unique", 1)""")
        self.run_ruby('Echo.perform_async("spooled")', **self.outage_environment())
        self.pack_with_store("spool", "notes")


class Celery(Framework, CeleryCase):
    def runTest(self) -> None:
        self.environment["PYTHONPATH"] = f"{CELERY_APPS}:{self.libraries}/python"
        self.run_python("retry_later.apply_async([7], task_id='retried')")
        self.stop_after_first_try(self.start_worker())
        self.run_python("""
            import datetime
            mark.delay("ü", {"n": [1, None]}, datetime.date(2030, 1, 2))
            mark.apply_async(["delayed"], countdown=3600)
            mark.apply_async(["compressed"], compression="zlib")
            start_flow(1)
            start_flow(2)""")
        self.run_python("mark.delay('spooled')", **self.outage_environment())
        # The result backend has the size of the chord. Its note of the retry has a traceback.
        run_checked("redis-cli", "-s", self.folder / "redis.sock", "-n", 1,
                    input=b"del celery-task-meta-retried\nconfig set rdbcompression no\nsave\n")
        self.pack_with_store("spool", "notes", "dump.rdb")


class Bullmq(Framework, BullmqCase):
    FAIL_AFTER_UPDATE = """
        await queue.add("flaky", %s, { jobId: "%s", attempts: 2, backoff: 3_600_000 });
        const worker = new Worker("shop", async (job) => {
          await job.updateData(%s);
          throw Object.assign(new Error("busy"), { stack: "Error: busy" });
        }, { connection });
        await new Promise((done) => worker.once("failed", done));
        await worker.close();"""
    ADD = """
        await queue.add("ready", { ü: [1, null] }, { jobId: "own" });
        await queue.add("delayed", 2, { delay: 3_600_000, priority: 5 });
        await queue.add("single", 3, { deduplication: { id: "d" } });
        await queue.upsertJobScheduler("leap", { pattern: "0 0 29 2 *" },
                                       { name: "tick", data: { n: 4 } });"""

    def install_library_of_release(self) -> None:
        source = copy_library_tests(self.sample.commit, False) / "client/sdk/typescript"
        library = self.folder / "node_modules/muster-jobs"
        shutil.rmtree(library)
        run_checked("node", source / "scripts/build.js", library / "dist")
        shutil.copy(source / "package.json", library)

    def runTest(self) -> None:
        self.install_library_of_release()
        self.evaluate(self.FAIL_AFTER_UPDATE % ('"before"', "small", '"updated"'))
        if self.sample.is_since("ba36498"):  # It stores only the changed fields of large data.
            self.evaluate(self.FAIL_AFTER_UPDATE % ('{ text: "x".repeat(50_000), n: 1, gone: 1 }',
                                                    "large", "{ text: job.data.text, n: 2 }"))
        self.evaluate(self.ADD + contents.UPSERT_WEEKLY)
        self.pack_with_store(bullmq=self.evaluate(contents.ASK_BULLMQ))


WRITERS = {"store": Store, "postgres": Postgres, "history": History, "alerts": AlertsState,
           "import": Import, "spool": Spool, "sidekiq": Sidekiq, "celery": Celery, "bullmq": Bullmq}


def make_writer(sample: Sample) -> unittest.TestCase:
    writer = WRITERS[sample.kind]()
    writer.sample = sample
    return writer


def main() -> None:
    if len(sys.argv) != 3 or sys.argv[2] not in RELEASES or LIBC.unshare(CLONE_NEWUTS):
        sys.exit(f"{__doc__}\nCOMMIT must be in RELEASES in tests/integration/lib/samples.py.")
    socket.sethostname("localhost")
    build, commit = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
    os.environ.update(TEST_BUILD=str(build), PLAIN_PROGRAMS=f"{build}/bin",
                      MUSTER_BIN=f"{build}/bin")
    os.environ["MUSTER_BIN"] = f"{build_release(commit)}/build/bin"
    missing = [sample for kind in KINDS for sample in samples_of(kind)
               if sample.commit == commit and not sample.path.exists()]
    unittest.TextTestRunner(verbosity=2).run(unittest.TestSuite(map(make_writer, missing)))
    if failed := [sample.name for sample in missing if not sample.path.exists()]:
        sys.exit(f"not written: {', '.join(failed)}")


if __name__ == "__main__":
    main()
