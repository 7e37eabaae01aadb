#!/usr/bin/env python3
"""Tests the current programs together with released ones: each part old among new ones and new
among old ones, data that moves to the new broker and back, and a C program that was built with the
released headers."""
import json
import os
import re
import subprocess
import unittest

from lib import wire
from lib.cluster import Case
from lib.job_options import sample_flag_args
from lib.main import main
from lib.programs import NotReady, bin_folder, preloaded, wait_for
from lib.released import (FIRST, FOURTH, NEWEST, SECOND, SIXTH, SOURCE, THIRD, WithMixed,
                          build_release, repeat_for_later_releases)
from lib.web_access import TokenCase

PARTS = ("musterd", "worker", "muster", "scheduler", "monitor")
KINDS = {"work": "cat", "fail": "exit 3", "nap": "sleep 60"}
TOLD = ("id", "kind", "queue", "state", "priority", "args", "created_at", "run_at", "max_attempts",
        "failures", "losses", "error", "attempts")
TOLD_OF_ATTEMPTS = ("attempt", "worker", "started_at", "ended_at", "outcome", "code", "message",
                    "exit_status", "signal", "log")
# A handler that reports progress and a checkpoint, fails until a condition holds, and returns the
# checkpoint from which it resumed.
LONG = """{ echo 'progress 1/2'; echo 'checkpoint 7'; } >&3
    [ %s ] || exit 1
    echo "${MUSTER_CHECKPOINT-0}" """
SCHEDULES = """
schedules:
  each-second: {every: 1s, kind: tick}
"""


def setUpModule():
    build_release(NEWEST)  # In a clone without history, this skips the file.


class MixedParts(WithMixed, Case):
    """Runs jobs through their life in a mixed cluster."""

    commit = FIRST
    broker_first = False

    def exercise_cluster(self):
        cluster = self.cluster
        cluster.start_broker()
        monitor = cluster.start_muster("monitor", "--json", "monitor", "job", "schedule")
        wait_for(monitor.out, "the monitor's snapshot")
        self.exercise_jobs(monitor)
        self.exercise_operator_commands()
        self.exercise_schedules()
        wait_for(lambda: all(f'"topic":"{topic}' in monitor.out() for topic in (
            "job.completed.default", "job.parked.default", "job.cancelled.default",
            "schedule.fired")), lambda: monitor.out()[-3000:])

    def exercise_jobs(self, monitor):
        worker = self.cluster.start_worker(kinds={**KINDS, "tick": "true"})
        done = self.json("submit", "work", '{"a": [1, "x"]}', "--wait")
        self.assertEqual((done["state"], done["result"]), ("completed", {"a": [1, "x"]}))
        lines = "".join(json.dumps({"kind": "never", "args": n}) + "\n" for n in range(600))
        told = self.json("submit", "--file=-", "--idempotency-key=file", stdin=lines)
        self.assertEqual(told["submitted"], 600)
        told = self.json("submit", "--file=-", "--idempotency-key=file", stdin=lines)
        self.assertEqual(told["duplicates"], 600)
        nap = self.submit("nap")
        self.assert_run_survives_broker_restart(nap)
        self.submit_until_monitor_reconnects(monitor)
        self.json("cancel", nap)
        self.wait_state(nap, "cancelled")
        self.assertTrue(worker.alive())

    def assert_run_survives_broker_restart(self, running):
        """The worker keeps its job over a restart of the broker."""
        self.wait_state(running, "running")
        self.cluster.restart_broker()
        self.wait_state(running, "running")

    def submit_until_monitor_reconnects(self, monitor):
        """Waits until the monitor has reconnected to the broker, because it misses earlier
        events."""
        jobs = []

        def submit_and_check_monitor():
            jobs.append(self.submit("work"))
            return any(job in monitor.out() for job in jobs)
        wait_for(submit_and_check_monitor, "the monitor is back")

    def exercise_operator_commands(self):
        failed = self.json("submit", "fail", "--max-attempts=1", "--wait", status=1)["id"]
        self.assertEqual([job["id"] for job in self.json("parked", "list")], [failed])
        self.json("parked", "retry", failed)
        self.wait_state(failed, "parked")
        waiting = self.submit("work", "--queue=other")
        self.json("pause", "other")
        self.json("resume", "other")
        self.assertEqual(self.show(waiting)["state"], "ready")  # No worker serves that queue.
        self.json("cancel", waiting)
        self.assertEqual({one["queue"] for one in self.json("queues")}, {"default", "other"})
        self.assertEqual(len(self.json("workers")), 1)

    def exercise_schedules(self):
        path = self.cluster.folder / "schedules.yaml"
        path.write_text(SCHEDULES)
        self.cluster.start_muster("scheduler", "scheduler", path)
        wait_for(lambda: any(row["verdict"] == "fired" for row in self.schedule_history()), "a run")

    def schedule_history(self):
        answer = self.cluster.muster("--json", "schedule", "history", "each-second")
        return answer.json() if answer.status == 0 else []


def make_test_with_old_parts(*parts):
    def test(self):
        self.cluster.old = frozenset(parts)
        self.exercise_cluster()
    return test


class Parts(MixedParts):
    """Any two parts meet as old and new, both ways round."""


for part in PARTS:
    setattr(Parts, f"test_old_{part}", make_test_with_old_parts(part))
    setattr(Parts, f"test_new_{part}", make_test_with_old_parts(*(set(PARTS) - {part})))


class PartsOfThird(Parts):
    commit = THIRD


@repeat_for_later_releases("PartsOf{}")
class PartsOfFourth(MixedParts):
    """Each part talks only to the broker, so these two clusters have all mixed connections."""

    commit = FOURTH
    test_old_musterd = make_test_with_old_parts("musterd")
    test_new_musterd = make_test_with_old_parts(*(set(PARTS) - {"musterd"}))


@repeat_for_later_releases("WebOf{}")
class Web(WithMixed, TokenCase):
    """Tests muster web with a released broker. The first release has no muster web of its own."""

    commit = THIRD
    broker_first = False

    def start_web(self, *flags):
        self.cluster.start_broker()
        super().start_web(*flags)

    def test_old_and_new(self):
        self.cluster.start_worker(kinds=KINDS)
        self.make_token("team", "--role", "operate", "--queue", "default")
        self.submit("work", "--queue=other", "--batch=other")
        team = self.auth_header("team")
        for old in "web", "musterd":
            with self.subTest(old=old):
                self.connection.close()
                self.web.stop()
                self.cluster.broker.stop()
                self.cluster.old = frozenset([old])
                self.start_web()
                member = {"kind": "work", "args": [1], "batch": old}
                job = self.post("/v1/jobs", member, 201, **team)["id"]
                self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s", **team)["result"], [1])
                self.assertEqual(self.get(f"/v1/batches/{old}", **team)["completed"], 1)
                self.post("/v1/jobs", {**member, "batch": "other"}, 403, **team)
        page = self.get("/v1/batches?limit=1&after=musterd", **team)
        self.assertEqual(([one["name"] for one in page["batches"]], page["next"]), (["web"], None))


class Newer(WithMixed, Case):
    """Tests features that the first release does not know."""

    broker_first = False
    commit = FIRST

    def test_orders(self):
        """Newer orders are not sent to the released broker."""
        self.cluster.old = frozenset(["musterd"])
        self.cluster.start_broker()
        for order in ("retry", "--all"), ("workers", "drain", "w"), ("list", "--newest"), \
                ("list", "--text", "x"), ("list", "--ended"), ("run-now", "0000000000001"), \
                ("queues", "delete", "q"):
            answer = self.cluster.muster("--json", *order)
            self.assertEqual((answer.status, answer.error()["code"]), (5, "unknown_type"))
            self.assertIn("too old", answer.error()["error"])

    def test_failure_options(self):
        """The options for failures are refused, because the released broker would ignore them."""
        self.cluster.old = frozenset(["musterd"])
        self.cluster.start_broker()
        for command in ("submit", "k"), ("schedule", "put", "s", "--every=1h", "--kind=k"), \
                ("defaults", "set", "--kind=k"):
            for flag in "--on-failure=broken", "--discard-failed":
                self.assertIn("too old", self.cluster.muster(*command, flag).err, command)
        self.assertEqual(self.json("list") + self.json("schedule", "list"), [])

    def test_versions(self):
        """A released broker or worker reports no commit, and a released worker no version."""
        for old in "worker", "musterd":
            with self.subTest(old=old):
                self.cluster.old = frozenset([old])
                self.cluster.data = self.cluster.folder / f"data-{old}"
                self.cluster.start_broker()
                worker = self.cluster.start_worker(kinds=KINDS)
                [listed] = self.json("workers")
                self.assertEqual((listed.get("version"), listed.get("commit")), (None, None))
                self.assertRegex(self.muster("workers").out, r" - +-\n$")
                self.assertEqual(self.json("brokers")[0]["commit"] is None, old == "musterd")
                worker.stop()
                self.cluster.broker.stop()

    def test_trace(self):
        """A job with a trace runs with a released worker or broker too, but its handler then gets
        no trace."""
        command = {"trace": "printenv TRACEPARENT || true"}
        for old, result in ("worker", None), ("musterd", None), ("", wire.TRACEPARENT):
            with self.subTest(old=old):
                self.cluster.old = frozenset([old])
                self.cluster.data = self.cluster.folder / f"data-{old}"
                self.cluster.start_broker()
                worker = self.cluster.start_worker(kinds=command)
                job = self.json("submit", "trace", "--traceparent", wire.TRACEPARENT, "--wait")
                self.assertEqual((job["state"], job["result"]), ("completed", result))
                worker.stop()
                self.cluster.broker.stop()

    def test_long_work(self):
        """A released worker or broker knows no checkpoints, so the job starts over."""
        for old, result, done in ("worker", 0, None), ("musterd", 0, None), ("muster", 7, 1):
            with self.subTest(old=old):
                self.cluster.old = frozenset([old])
                self.cluster.data = self.cluster.folder / f"data-{old}"
                self.cluster.start_broker()
                worker = self.cluster.start_worker(kinds={"long": LONG % '"$MUSTER_ATTEMPT" = 2'})
                job = self.json("submit", "long", "--backoff=fixed:1ms", "--wait")
                self.assertEqual((job["state"], job["result"], job["failures"]),
                                 ("completed", result, 1))
                self.cluster.old = self.cluster.old - {"muster"}
                self.assertEqual((self.show(job["id"]).get("progress") or {}).get("done"), done)
                worker.stop()
                self.cluster.broker.stop()

    def test_a_checkpoint_survives_a_released_worker(self):
        """The released worker runs the job from the start. The next current worker resumes at the
        first one's checkpoint."""
        self.cluster.start_broker()
        job = self.submit("long", "--backoff=fixed:1h")
        for attempts, old in enumerate(("", "worker", ""), 1):
            self.cluster.old = frozenset([old])
            worker = self.cluster.start_worker(kinds={"long": LONG % '-e "$GATES/gate"'})
            if attempts == 3:
                break
            wait_for(lambda count=attempts: len(self.show(job)["attempts"]) == count,
                     lambda: self.show(job))
            worker.stop()
            if attempts == 2:
                self.cluster.open_gate()
            self.muster("retry", job)
        self.assertEqual(self.wait_state(job, "completed")["result"], 7)


class Data(WithMixed, Case):
    """Tests the data directory with the first releases, which lack some of its contents."""

    broker_first = False
    commit = FIRST

    def test_after_a_crash(self):
        """The first two releases cannot read the write-ahead log, and refuse the data until the
        current broker has stopped cleanly."""
        cluster = self.cluster
        for commit in FIRST, SECOND:
            program = build_release(commit) / "build/bin/musterd"
            cluster.start_broker()
            jobs = [self.submit("work") for _ in range(3)]
            cluster.broker.kill()
            for flags in (["--verify"], cluster.broker_command()[1:]):
                older = cluster.start("musterd", [program, f"--data={cluster.data}", *flags])
                self.assertEqual(older.wait(), 3)
                self.assertIn("newer version", older.log())
            cluster.start_broker()
            jobs += [self.submit("work") for _ in range(3)]
            self.assertEqual(cluster.broker.stop(), 0)
            older = cluster.start("musterd", [program, *cluster.broker_command()[1:]])
            self.assertEqual([job["id"] for job in self.json("list")][-6:], jobs)
            self.assertEqual(older.stop(), 0)

    def test_compacting_after_a_crash_is_a_way_back(self):
        cluster = self.cluster
        cluster.start_broker()
        jobs = [self.submit("work") for _ in range(3)]
        cluster.broker.kill()
        self.assertEqual(cluster.start("musterd", [cluster.broker_command()[0], "--compact",
                                                   f"--data={cluster.data}"]).wait(), 0)
        cluster.old = frozenset(["musterd"])
        cluster.start_broker()
        self.assertEqual([job["id"] for job in self.json("list")], jobs)

    def test_failing_jobs_are_counted(self):
        """The count of failing jobs stays right even if the release, which does not keep it, runs
        in between."""
        cluster = self.cluster
        for number, old in enumerate([("musterd",), (), ("musterd",), ()], 1):
            cluster.old = frozenset(old)
            cluster.start_broker()
            if number == 1:
                cluster.start_worker(kinds=KINDS)
            job = self.submit("fail", "--backoff=fixed:1h")
            wait_for(lambda job=job: self.json("show", job)["failures"], "it has failed")
            if old:
                self.assertIn("too old", self.muster("list", "--failing", status=5).err)
            else:
                self.assertEqual(self.json("queues")[0]["failing"], number)
                self.assertEqual(len(self.json("list", "--failing")), number)
            cluster.broker.stop()

    def test_defaults(self):
        """The first default that is set upgrades the data's format, because the released broker
        would forget the default."""
        cluster = self.cluster
        cluster.old = frozenset(["musterd"])
        cluster.start_broker()
        before = self.show(self.submit("k", "--max-attempts=7"))
        cluster.broker.stop()
        cluster.old = frozenset()
        cluster.start_broker()
        self.json("defaults", "set", "--kind=k", "--max-attempts=5")
        cluster.old = frozenset(["muster"])
        self.assertEqual(self.show(self.submit("k"))["max_attempts"], 5)
        self.assertEqual(self.show(self.submit("k", "--max-attempts=25"))["max_attempts"], 25)
        self.assertEqual(self.show(before["id"])["max_attempts"], 7)
        cluster.broker.stop()
        cluster.old = frozenset(["musterd"])
        older = cluster.start("musterd", cluster.broker_command())
        self.assertNotEqual(older.wait(), 0)
        self.assertIn("newer version", older.log())


class AnyRelease(WithMixed, Case):
    """These cases hold whether or not the release knows the features that they use."""

    commit = FIRST
    broker_first = False

    def test_data(self):
        cluster = self.cluster
        cluster.old = frozenset(["musterd"])
        cluster.start_broker()
        self.json("submit", "fail", "--max-attempts=1", "--queue=failed")
        worker = cluster.start_worker(kinds=KINDS, queues=["failed"])
        wait_for(lambda: self.json("parked", "list"), "a parked job")
        worker.stop()
        self.submit("later", "--delay=1h", "--meta", "m")
        self.submit("never", '{"n": 1}', "--idempotency-key=k", "--priority=2")
        self.submit("never", "--queue=held")
        self.json("pause", "held")
        self.json("schedule", "put", "yearly", "--cron=0 0 1 1 *", "--kind=tick")
        before = self.read_state()
        self.assertEqual([job["state"] for job in before["jobs"]],
                         ["parked", "scheduled", "ready", "ready"])
        for old in (), ("musterd",), ():
            cluster.broker.stop()
            cluster.old = frozenset(old)
            cluster.start_broker()
            self.assertEqual(self.read_state(), before)
            told = self.json("submit", "never", '{"n": 1}', "--idempotency-key=k", "--priority=2")
            self.assertTrue(told["duplicate"])
            # Each version must read what the other has written.
            self.submit("work", "--queue=held")
            before = self.read_state()

    def test_data_after_a_deleted_queue(self):
        self.cluster.start_broker()
        job = self.submit("k")
        self.muster("cancel", job)
        self.muster("queues", "delete", "default")
        self.assertEqual(self.cluster.broker.stop(), 0)
        self.cluster.old = frozenset(["musterd"])
        self.cluster.start_broker()
        self.assertEqual((self.json("queues"), self.show(job)["queue"]), ([], "default"))

    def test_options(self):
        """For a job with any one option, the released broker either shows the option or refuses the
        data as too new."""
        cluster = self.cluster
        for key, flag, kind, _, place in wire.JOB_OPTIONS:
            if place not in wire.KEPT:
                continue
            with self.subTest(option=key):
                cluster.data = cluster.folder / key
                cluster.old = frozenset()
                cluster.start_broker()
                job = self.submit("k", *sample_flag_args(flag, kind))
                cluster.broker.stop()
                cluster.old = frozenset(["musterd"])
                try:
                    cluster.start_broker()
                except NotReady:
                    self.assertIn("newer version", cluster.programs[-1].log())
                else:
                    self.assertEqual(self.show(job)["state"], "ready")
                    cluster.broker.stop()

    def test_events(self):
        """The released monitor shows topics that were added later, and keeps running."""
        self.cluster.old = frozenset(["monitor"])
        self.cluster.start_broker()
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "worker", "job")
        wait_for(monitor.out, "the monitor's snapshot")
        self.cluster.start_worker(kinds=KINDS)
        self.json("workers", "drain", "worker")
        self.json("workers", "resume", "worker")
        job = self.submit("work")
        wait_for(lambda: f'"job.completed.default","id":"{job}"' in monitor.out(), monitor.out)
        self.assertIn('"topic":"worker.drained"', monitor.out())
        self.assertNotIn('"gap"', monitor.out())

    def read_state(self):
        schedules = [(one["name"], one["next"]) for one in self.json("schedule", "list")]
        paused = {one["queue"]: one["paused"] for one in self.json("queues")}
        jobs = [{key: job[key] for key in TOLD} for job in self.json("list")]
        for job in jobs:
            job["attempts"] = [{key: one[key] for key in TOLD_OF_ATTEMPTS}
                               for one in job["attempts"]]
        return {"jobs": jobs, "schedules": schedules, "paused": paused}


@repeat_for_later_releases("{}Release")
class SixthRelease(AnyRelease):
    commit = SIXTH


class Library(Case):
    commit = FIRST

    def test_symbols_keep_their_versions(self):
        then, today = (set(re.findall(r" [A-Z] (muster_\w+@@\w+)", subprocess.check_output(
            ["nm", "-D", "--defined-only", build / "libmuster.so"], text=True)))
                       for build in (build_release(self.commit) / "build", bin_folder().parent))
        self.assertTrue(then)
        self.assertEqual(then - today, set())

    def test_a_program_of_then(self):
        """A program compiled with the released headers and library runs with the current
        library."""
        program = self.cluster.folder / "consumer"
        source = build_release(self.commit)
        build = source / "build"
        subprocess.run(["cc", "-std=c99", SOURCE / "tests/consumer/consumer.c",
                        f"-I{source / 'client/include'}", f"-L{build}", "-lmuster", "-pthread",
                        "-o", program], check=True)
        sanitizer = subprocess.check_output(["cc", "-print-file-name=libasan.so"], text=True)
        today = preloaded(sanitizer.strip(), LD_LIBRARY_PATH=str(bin_folder().parent))
        for environment in {"LD_LIBRARY_PATH": str(build)}, today:
            ends = self.cluster.endpoints
            done = subprocess.run([program, ends["frontend"], ends["backend"]], text=True,
                                  capture_output=True, check=False, timeout=60,
                                  env={**os.environ, **environment})
            self.assertIn("completed 42", done.stdout, done.stderr)


@repeat_for_later_releases("LibraryOf{}")
class LibraryOfThird(Library):
    commit = THIRD


if __name__ == "__main__":
    unittest.TestCase.maxDiff = None
    main()
