"""Sidekiq, Celery and BullMQ jobs wait while the programs and the library change between a release
and the current version. The applications are those of the release's tests."""
import functools
import pathlib
import shlex
import shutil

from lib import rails
from lib.bullmq import ON_MUSTER, BullmqCase
from lib.celery import CeleryCase
from lib.conformance.outage import Gateway
from lib.main import main
from lib.programs import Program, bin_folder, wait_for
from lib.released import (FIFTH, WithMixed, applications_in, build_release, copy_library_tests,
                          repeat_for_later_releases)
from lib.sdk import run_for_stdout
from lib.sidekiq import SIDEKIQ, SidekiqCase

OLD, NEW = frozenset(["musterd", "muster", "web", "worker"]), frozenset[str]()


class Waiting(WithMixed):
    """A subclass has `use_library`, `leave_jobs` and `finish_jobs`. Its jobs are ready, delayed, or
    between two tries, and some are in the spool if the framework supports that."""

    commit = FIFTH
    broker_first = False
    maxDiff = None

    def start_web(self, *flags: str) -> None:
        if self.cluster.broker:  # In setUp(), the version is not chosen yet.
            super().start_web(*flags)
        else:
            self.url = ""

    def start_version(self, version: frozenset[str]) -> None:
        self.cluster.old = version
        self.cluster.start_broker()
        self.start_web()
        programs = build_release(self.commit) / "build/bin" if version == OLD else bin_folder()
        self.use_library(copy_library_tests(self.commit, version == NEW), {
            "MUSTER_URL": self.url, "MUSTER_BIN": str(programs),
            "MUSTER_BACKEND": self.cluster.endpoints["backend"]})

    def spool_environment(self) -> dict[str, str]:
        return {"MUSTER_SPOOL": str(self.folder / "spool")}

    def outage_environment(self) -> dict[str, str]:
        refusing = Gateway(self.host, self.port)
        self.cluster.peers.append(refusing)
        return {**self.spool_environment(), "MUSTER_URL": refusing.url}

    def run_delayed_jobs(self) -> None:
        """The delayed job and the retry must still be waiting."""
        jobs = [job["id"] for job in self.json("list", "--state=scheduled")]
        self.assertEqual(len(jobs), 2)
        self.muster("run-now", *jobs)

    def await_retry(self) -> None:
        wait_for(lambda: self.json("list", "--state=scheduled"), "a job waits for its retry", 90)

    def check_switch(self, first: frozenset[str], second: frozenset[str],
                     from_backup: bool = False) -> None:
        cluster, backup = self.cluster, self.cluster.folder / "backup"
        self.start_version(first)
        self.leave_jobs()
        if from_backup:
            self.muster("backup", backup)
        self.web.kill()
        cluster.broker.kill()
        if from_backup:
            cluster.old, cluster.data = second, cluster.folder / "restored"
            restore = cluster.start("musterd", cluster.broker_command(restore=backup))
            self.assertEqual(restore.wait(), 0, restore.log())
        self.start_version(second)
        self.run_delayed_jobs()
        self.finish_jobs()
        wait_for(lambda: {job["state"] for job in self.json("list")} == {"completed"},
                 lambda: self.json("list"))

    def test_upgrade(self) -> None:
        self.check_switch(OLD, NEW)

    def test_backup(self) -> None:
        self.check_switch(OLD, NEW, from_backup=True)

    def test_downgrade(self) -> None:
        self.check_switch(NEW, OLD)


@repeat_for_later_releases("SidekiqOf{}")
class Sidekiq(Waiting, SidekiqCase):
    APPLICATION = """
        require "jobs"
        class Flaky < Echo
          sidekiq_retry_in { 3600 }
          def perform = note("try", jid) && notes("try").one? && raise(IOError)
        end
        class NotesRetries
          def call(_, job, _)
            note("retry", job["retry_count"]) if job["retry_count"]
            yield
          end
        end
        Sidekiq.configure_server { |config| config.server_middleware { _1.add(NotesRetries) } }"""

    def use_library(self, tree: pathlib.Path, environment: dict[str, str]) -> None:
        self.use_sidekiq()
        paths = self.environment["RUBYLIB"].split(":")
        paths[paths.index(str(rails.LIBRARY / "lib"))] = f"{tree}/client/sdk/ruby/lib"
        paths.append(str(applications_in(tree, "sidekiq/apps")))
        self.environment.update(environment, RUBYLIB=":".join(paths))
        self.write_file("app.rb", self.APPLICATION)

    def start_worker(self, **more: str) -> Program:
        app = shlex.join([*SIDEKIQ, "-r", "./app.rb", "-q", "default", "-q", "mail"])
        command = [bin_folder() / "muster-worker", f"--broker={self.cluster.endpoints['backend']}",
                   f"--app=exec {app}"]
        return self.cluster.start("worker", command, {**self.environment, **more}, cwd=self.folder)

    def run_ruby(self, code: str, **more: str) -> None:
        self.run_to_end("ruby", "-Ku", "-r./app", "-e", code, **more)

    def leave_jobs(self) -> None:
        worker = self.start_worker()
        self.run_ruby('note("jid", Flaky.perform_async)')
        self.await_retry()
        self.assertEqual(worker.stop(), 0)
        self.run_ruby("""
            Echo.set(queue: "mail").perform_async("ü", { "n" => [2**63, 0.5, nil] })
            Echo.perform_in(3600, "delayed")
            Unique.perform_async("unique", 1)""")
        self.run_ruby('Echo.perform_async("spooled")', **self.outage_environment())

    def finish_jobs(self) -> None:
        self.run_ruby('Unique.perform_async("unique", 2)')
        self.assertEqual(len(self.json("list", "--kind=Unique")), 1)
        self.start_worker(**self.spool_environment())
        self.assertCountEqual(self.await_notes("echo", 4), [
            ["ü", {"n": [2**63, 0.5, None]}], ["delayed"], ["unique", 1], ["spooled"]])
        self.assertEqual(self.await_notes("try", 2), self.notes("jid") * 2)
        self.assertEqual(self.notes("retry"), [[0]])


@repeat_for_later_releases("CeleryOf{}")
class Celery(Waiting, CeleryCase):
    SEND = """
import datetime
mark.delay("ü", {"n": [1, None]}, datetime.date(2030, 1, 2))
mark.apply_async(["delayed"], countdown=3600)
mark.apply_async(["compressed"], compression="zlib")
start_flow(1)
start_flow(2)"""

    def use_library(self, tree: pathlib.Path, environment: dict[str, str]) -> None:
        path = f"{applications_in(tree, 'celery/apps')}:{tree}/client/sdk/python"
        self.environment.update(environment, PYTHONPATH=path)

    def leave_jobs(self) -> None:
        worker = self.start_worker()
        self.run_python("retry_later.apply_async([7], task_id='retried')")
        self.await_retry()
        self.assertEqual(worker.stop(), 0)
        self.run_python(self.SEND)
        self.run_python("mark.delay('spooled')", **self.outage_environment())

    def finish_jobs(self) -> None:
        (self.folder / "gate").write_text("open")
        self.start_worker()
        result = self.run_python("import muster; until(lambda: not muster.spool_status().files)\n"
                                 "print(app.AsyncResult('retried').get(60))",
                                 **self.spool_environment())
        self.assertEqual((result, self.notes("try")), ("7\n", [[7, 0], [7, 1]]))
        self.assertCountEqual(self.await_notes("mark", 4), [
            ["ü", {"n": [1, None]}, "datetime.date(2030, 1, 2)"], ["delayed"], ["compressed"],
            ["spooled"]])
        self.assertCountEqual(self.await_notes("done", 2), [[1, 3], [2, 3]])  # a chain and a chord


@functools.lru_cache
def build_typescript_library(tree: pathlib.Path) -> pathlib.Path:
    source, package = tree / "client/sdk/typescript", tree / "package"
    run_for_stdout("node", source / "scripts/build.js", package / "dist")
    shutil.copy(source / "package.json", package)
    return package


@repeat_for_later_releases("BullmqOf{}")
class Bullmq(Waiting, BullmqCase):
    ADD = """
        await queue.add("flaky", "before", { jobId: "f", attempts: 2, backoff: 3_600_000 });
        const worker = new Worker("shop", async (job) => {
          await job.updateData("updated");
          throw new Error("busy");
        }, { connection });
        await new Promise((done) => worker.once("failed", done));
        await worker.close();
        await queue.add("ready", { ü: [1, null] }, { jobId: "own" });
        await queue.add("delayed", 2, { delay: 3_600_000, priority: 5 });
        await queue.add("single", 3, { deduplication: { id: "d" } });
        await queue.upsertJobScheduler("leap", { pattern: "0 0 29 2 *" },
                                       { name: "tick", data: { n: 4 } });"""
    ADD_AGAIN = """
        await queue.add("ready", "again", { jobId: "own" });
        await queue.add("single", "again", { deduplication: { id: "d" } });
        return [(await queue.getJob("f")).failedReason,
                (await queue.getJobSchedulers()).map((one) => [one.key, one.pattern])];"""
    WORK = """
        new Worker("shop", async (job) => {
          note("ran", job.name, job.data, job.attemptsMade, job.priority);
        }, { connection });"""

    def use_library(self, tree: pathlib.Path, environment: dict[str, str]) -> None:
        self.environment = environment
        self.folder = self.make_project("old" if self.cluster.old else "new")
        if self.cluster.old:
            library = self.folder / "node_modules/muster-jobs"
            shutil.rmtree(library)
            shutil.copytree(build_typescript_library(tree), library)
        for script in applications_in(tree, "bullmq/apps").glob("*.cjs"):
            shutil.copy(script, self.folder)

    def leave_jobs(self) -> None:
        self.evaluate(self.ADD, **self.environment)

    def finish_jobs(self) -> None:
        self.assertEqual(self.evaluate(self.ADD_AGAIN, **self.environment),
                         ["busy", [["leap", "0 0 29 2 *"]]])
        self.assertEqual(len(self.json("list")), 4)
        [schedule] = self.json("schedule", "list")
        self.muster("schedule", "trigger", schedule["name"])
        self.start_node(*ON_MUSTER, "shop.cjs", "eval", self.WORK, **self.environment)
        self.assertCountEqual(self.await_notes("ran", 5), [
            ["flaky", "updated", 1, 0], ["ready", {"ü": [1, None]}, 0, 0], ["delayed", 2, 0, 5],
            ["single", 3, 0, 0], ["tick", {"n": 4}, 0, 0]])


if __name__ == "__main__":
    main()
