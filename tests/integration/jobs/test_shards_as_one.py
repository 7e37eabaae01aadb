#!/usr/bin/env python3
"""The commands show three brokers as one system, and report lists of brokers that would split
it."""
import json
import os
import re
import signal
import subprocess

from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase

FILE = "schedules:\n  nightly: {cron: '0 3 * * *', kind: k}\n"


def parse_table(text):
    titles, *rows = (re.split(" +", line) for line in text.split("\n\n")[0].splitlines())
    return [dict(zip(titles, row)) for row in rows]


class AddedUp(ShardsCase):
    def test_queues(self):
        for shard in range(3):
            for _ in range(shard + 1):
                self.submit("k", *self.broker_flag(shard))
        self.submit("k", "--queue=a", "--delay=1h", *self.broker_flag(2))
        self.muster(*self.broker_flag(1), "pause", "default")
        rows = parse_table(self.run_until_all_shards_answer("queues").out)
        self.assertEqual(sorted((row["QUEUE"], row["PAUSED"], row["READY"], row["SCHEDULED"])
                                for row in rows),
                         [("a", "no", "0", "1"), ("default", "partly", "6", "0")])
        self.assertEqual([row["ready"]
                          for row in self.run_until_all_shards_answer("--json", "queues").json()
                          if row["queue"] == "default"], [1, 2, 3])
        self.muster(*self.broker_flag(), "pause", "default")
        self.assertRegex(self.run_until_all_shards_answer("queues").out, r"default +yes +6 ")

    def test_workers(self):
        """Two workers with the same name are shown as two."""
        for _ in range(2):
            brokers = self.endpoint_list(1, 2, socket="backend")
            worker = self.cluster.worker_command(f"--broker={brokers}", name="w", slots=6,
                                                 kinds={"k": 'exec sh "$HANDLERS/gate.sh" gate'})
            self.cluster.start("worker", worker)
        wait_for(lambda: len(self.run_until_all_shards_answer("--json", "workers").json()) == 6,
                 "a row for each broker")
        jobs = [self.submit("k", *self.broker_flag(shard)) for shard in range(3)]
        for job in jobs:
            wait_for(lambda: self.json(*self.broker_flag(), "show", job)["state"] == "running",
                     "it runs")
        shown = self.run_until_all_shards_answer("workers").out
        self.assertEqual([(row["WORKER"], row["SLOTS"], row["KINDS"])
                          for row in parse_table(shown)],
                         [("w", "6", "k")] * 2)
        self.assertEqual(sum(int(row["BUSY"]) for row in parse_table(shown)), 3)
        self.assertEqual(sorted(re.findall("|".join(jobs), shown)), sorted(jobs))
        self.muster(*self.broker_flag(1), "workers", "drain", "w")
        wait_for(lambda: [row["STATE"]
                          for row in parse_table(self.run_until_all_shards_answer("workers").out)]
                 == ["draining"] * 2, "the worst state")
        drained = self.run_until_all_shards_answer("workers", "drain", "w").out
        self.assertEqual(len(drained.splitlines()), 2)
        self.assertEqual(sum(map(int, re.findall(r"draining: (\d)", drained))), 3)

    def test_limits(self):
        told = self.muster(*self.broker_flag(), "limit", "set", "--kind=k", "--concurrency=5")
        self.assertNotIn("BROKERS", told.out)  # All brokers agree, so one row stands for them all.
        self.muster(*self.broker_flag(1), "limit", "set", "--kind=k", "--concurrency=7")
        self.assertEqual([(row["CONCURRENCY"], row["BROKERS"])
                          for row in parse_table(self.run_until_all_shards_answer("limit",
                                                                                  "list").out)],
                         [("5", "2"), ("7", "1")])
        self.assertEqual(len(self.run_until_all_shards_answer("--json", "limit", "list").json()), 3)
        self.assertNotIn("BROKERS", self.muster("limit", "list").out)

    def test_a_hold_at_one_broker_shows(self):
        self.muster(*self.broker_flag(), "limit", "set", "--kind=k", "--concurrency=5")
        for shard in range(3):
            self.muster(*self.broker_flag(shard), "limit", "set", "--kind=k", "--hold=1h")
            self.assertIn("HOLD", self.run_until_all_shards_answer("limit", "list").out,
                          f"at shard {shard}")
            self.muster(*self.broker_flag(shard), "limit", "set", "--kind=k", "--hold=0s")

    def test_a_kind_that_cannot_start_has_one_row(self):
        brokers = self.endpoint_list(1, 2, socket="backend")
        worker = self.cluster.worker_command(f"--broker={brokers}",
                                             "--serve=k=exec ./missing", name="w")
        self.cluster.start("worker", worker)
        for shard in range(3):
            self.submit("k", *self.broker_flag(shard))
        wait_for(lambda: sum(len(row["failing"])
                             for row in self.run_until_all_shards_answer("--json",
                                                                         "workers").json())
                 == 3, "each broker knows")
        self.assertEqual(self.run_until_all_shards_answer("workers").out.count("not_executable"), 1)

    def test_health_is_that_of_the_worst(self):
        self.assertEqual(self.muster(*self.broker_flag(), "health").out, "healthy\n")
        self.assertEqual(self.json(*self.broker_flag(), "health"), {"healthy": True, "reasons": []})
        self.muster(*self.broker_flag(2), "limit", "set", "--queue=default", "--max-waiting=1")
        self.submit("k", *self.broker_flag(2))
        wait_for(lambda: f"warning: queue_full: {self.endpoint_list(2)}: "
                 in self.muster(*self.broker_flag(), "health").err,
                 "the warning of the last broker")
        self.brokers[1].kill()
        self.start_shard(1, disk_reserve="1000TiB")
        wait_for(lambda: self.cluster.muster(*self.broker_flag(), "health").status == 1,
                 "a full disk")
        self.assertRegex(self.muster(*self.broker_flag(), "health", status=1).out,
                         rf"^disk_reserve: {self.endpoint_list(1)}: .*\n$")
        self.brokers[0].kill()
        told = self.json(*self.broker_flag(), "--timeout=3s", "health", status=4)
        self.assertEqual([(one["code"], one["broker"]) for one in told["reasons"]],
                         [("no_broker", self.endpoint_list(0)),
                          ("disk_reserve", self.endpoint_list(1))])
        self.assertFalse(told["healthy"])

    def test_a_broker_that_answers_too_late_is_missing(self):
        """A broker that is back before the command ends is still reported missing, because it was
        not asked."""
        lines = (json.dumps({"kind": "k", "args": n}) + "\n" for n in range(900))
        self.json("submit", "--file=-", stdin="".join(lines))
        self.brokers[1].signal(signal.SIGSTOP)
        with subprocess.Popen(self.cluster.muster_command(*self.broker_flag(0, 1), "--json", "list",
                                                          "--limit=1000"),
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as command:
            # The command blocks here, because the rest of its output does not fit into the pipe.
            os.read(command.stdout.fileno(), 1)
            self.brokers[1].signal(signal.SIGCONT)
            wait_for(lambda: self.json(*self.broker_flag(1), "stats")["clients"] >= 2,
                     "it has connected")
            self.assertIn(f"do not include the broker at {self.endpoint_list(1)}",
                          command.communicate()[1].decode())


class Lists(ShardsCase):
    def start_scheduler(self, name, *shards):
        (file := self.cluster.folder / "schedules.yaml").write_text(FILE)
        program = self.cluster.start_muster(name, *self.broker_flag(*shards), "scheduler", file)
        program.wait_ready("muster scheduler: ready")
        return program

    def test_commands_warn(self):
        for shards, warning in (((1, 0, 2), "does not begin with the lowest"),
                                ((1, 2), "does not include")):
            for words in ["submit", "k"], ["queues"], ["schedule", "list"]:
                wait_for(lambda: self.muster(*self.broker_flag(*shards),
                                             *words).err.count(warning) == 1,
                         f"{words} warns")
        for shards in (0, 2, 1), (0, 2), (1,):
            self.assertNotIn("warning", self.muster(*self.broker_flag(*shards), "queues").err)
        self.brokers[0].kill()
        self.assertNotIn("warning", self.muster(*self.broker_flag(), "queues").err)

    def test_servers_warn_once_when_they_know(self):
        self.brokers[0].kill()
        self.endpoint_list = lambda *_, listed=self.endpoint_list(1, 0, 2): listed
        self.start_web()
        programs = self.web, self.start_scheduler("scheduler")
        self.start_shard(0)
        for program in programs:
            wait_for(lambda: "does not begin with the lowest shard" in program.log(), "a warning")
            program.stop()
            self.assertEqual(program.log().count("lowest shard"), 1)

    def test_a_schedule_at_two_shards(self):
        told = "schedule nightly exists on shards 0 and 2"
        first = self.start_scheduler("first", 0, 1, 2)
        self.muster(*self.broker_flag(1), "schedule", "put", "other", "--every=1h", "--kind=k")
        self.assertEqual(self.muster(*self.broker_flag(), "health").err, "")
        self.assertNotIn("exists on", first.log())
        self.assertIn("schedule nightly exists on", self.start_scheduler("second", 2, 1, 0).log())
        wait_for(lambda: told in self.muster(*self.broker_flag(), "schedule", "list").err,
                 "the list's note")
        warning, = self.json(*self.broker_flag(), "health")["warnings"]
        self.assertEqual(warning["code"], "schedule_duplicate")
        self.assertIn(told, warning["text"])
        self.muster(*self.broker_flag(2), "schedule", "delete", "--source=schedules.yaml")
        self.assertNotIn("exists on", self.muster(*self.broker_flag(), "schedule", "list").err)


if __name__ == "__main__":
    main()
