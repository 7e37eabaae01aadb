#!/usr/bin/env python3
"""One client of two brokers with different shards: who has which job, and what one that is away
costs."""
import json
import shutil
import unittest

from lib import wire
from lib.cluster import ANYWHERE, READY, Case
from lib.keys import Keys
from lib.main import main
from lib.programs import wait_for

DIGITS = "0123456789abcdefghjkmnpqrstvwxyz"


def number(text):
    value = 0
    for digit in text:
        value = value * 32 + DIGITS.index(digit)
    return value


class Shards(Case):
    def setUp(self):
        super().setUp()
        self.second = self.start_second()
        self.both = f"{self.cluster.endpoints['frontend']},{self.second_endpoints['frontend']}"

    def start_second(self, shard=2, **settings):
        ends = getattr(self, "second_endpoints", None) or ANYWHERE
        flags = {"data": self.cluster.folder / "data2", "shard": shard, **ends,
                 **settings}
        command = [self.cluster.broker_command()[0],
                   *(f"--{key}={value}" for key, value in flags.items())]
        program = self.cluster.start("musterd2", command)
        ready = program.wait_ready(READY)
        self.second_endpoints = dict(zip(("frontend", "backend", "feed"), ready.groups()))
        return program

    def at_both(self, *words, **more):
        """Lists again if one was too slow to be found in the first second."""
        def whole():
            answer = self.muster("--json", "--broker", self.both, *words, **more)
            return "results do not include" not in answer.err and [answer.json()]
        return wait_for(whole, "both brokers")[0]

    def ids(self, *words):
        return [job["id"] for job in self.at_both("list", *words)]

    def newest(self):
        """All, page after page."""
        found = page = self.ids("--newest", "--limit=350")
        while page:
            page = self.ids("--before", found[-1], "--limit=350")
            found += page
        return found

    def submit_some(self, count):
        """The ids, by shard."""
        lines = "".join(json.dumps({"kind": "k", "args": {"n": n}}) + "\n" for n in range(count))
        done = self.at_both("submit", "--file=-", stdin=lines)
        self.assertEqual(done["submitted"], count)
        jobs = self.ids("--limit", count)
        self.assertEqual(jobs, sorted(jobs))
        self.assertEqual(len(set(jobs)), count)
        self.assertEqual(self.newest(), self.ids("--limit=5000")[::-1])
        return {shard: [job for job in jobs if number(job) & 0xff == shard] for shard in (0, 2)}

    def test_jobs_are_at_one_broker_each(self):
        ids = [self.at_both("submit", "k")["id"] for _ in range(4)]
        self.assertEqual({number(job) & 0xff for job in ids} - {0, 2}, set())
        jobs = self.submit_some(900)
        self.assertEqual(len(jobs[0]) + len(jobs[2]), 900)
        found = self.ids("--text", "n 12", "--newest")
        newest = self.at_both("list", "--newest", "--limit=900")
        self.assertEqual(found, [job["id"] for job in newest if "12" in str(job["args"])])
        one = {job["id"] for job in self.json("list", "--limit", 1000)}
        self.assertEqual({number(job) & 0xff for job in one}, {0} if one else set())
        # Whatever the order, each is found where it is.
        mixed = [job for pair in zip(jobs[0], jobs[2]) for job in pair] or ids
        for job in mixed[:6]:
            self.assertEqual(self.at_both("show", job)["id"], job)

    def test_orders_go_to_both(self):
        self.json("submit", "k", "--queue=slow")
        self.at_both("pause", "slow")  # the second does not know it
        self.json("--broker", self.second_endpoints["frontend"], "submit", "k", "--queue=slow")
        self.at_both("pause", "slow")
        self.assertEqual(self.muster("--json", "--broker", self.both, "pause", "none",
                                     status=3).error()["code"], "not_found")
        for broker in (self.cluster.endpoints, self.second_endpoints):
            queues = self.json("--broker", broker["frontend"], "queues")
            self.assertTrue(all(queue["paused"] for queue in queues if queue["queue"] == "slow"))
        self.assertGreaterEqual(self.at_both("cancel", "--queue=slow")["cancelled"], 2)

    def test_one_that_is_away_gets_nothing_and_stops_nobody(self):
        self.second.kill()
        ids = [self.at_both("submit", "k")["id"] for _ in range(3)]
        self.assertEqual({number(job) & 0xff for job in ids}, {0})
        self.start_second()
        self.cluster.broker.kill()
        self.assertEqual(number(self.at_both("submit", "k")["id"]) & 0xff, 2)

    def test_what_is_missing_is_told(self):
        """Lists are those of the brokers that answer; who is away is named beside them."""
        away = self.second_endpoints["frontend"]
        here, there = (self.json("--broker", broker, "submit", "k")["id"]
                       for broker in self.both.split(","))
        self.assertEqual(self.muster("--broker", self.both, "list", status=0).err, "")
        self.second.kill()
        for words in ("list",), ("parked", "list"), ("queues",), ("workers",):
            answer = self.muster("--broker", self.both, *words, status=0)
            self.assertEqual(answer.err.strip(), "muster: these results do not include "
                             f"the broker at {away}: connection refused")
            answer = self.muster("--json", "--broker", self.both, *words, status=0)
            self.assertIn(away, json.loads(answer.err)["note"])
            json.loads(answer.out)
        answer = self.muster("--broker", self.both, "show", "--idempotency-key=k", status=4)
        self.assertIn(away, answer.err)
        # Orders do what can be done, and say where it was not.
        hurry = ("--broker", self.both, "--timeout=3s")
        answer = self.muster(*hurry, "pause", "default", status=4)
        self.assertRegex(answer.err, f"cannot reach the broker at {away}: .*; "
                                     "the other brokers are reachable")
        self.assertTrue(self.json("queues")[0]["paused"])
        for words in (["cancel"], ["parked", "delete"], ["retry"]):
            answer = self.muster(*hurry, *words, "--all", "--text", "nothing", status=4)
            self.assertRegex(answer.err, f"cannot reach the broker at {away}: .*; "
                                         "the other brokers are reachable")
        for command in "cancel", "wait":
            answer = self.muster(*hurry, command, there, here, status=4)
            self.assertEqual(answer.out.split(), [here, "cancelled"])
            self.assertIn(f"job {there}: cannot reach the broker", answer.err)
            self.assertIn(away, answer.err)

    def test_one_that_refuses(self):
        """It has other keys: what the others have is told all the same."""
        here, there = (self.json("--broker", broker, "submit", "k")["id"]
                       for broker in self.both.split(","))
        self.second.kill()
        keys = Keys(self.cluster)
        self.start_second(key=keys.broker.path, keys=keys.file)
        shown = self.muster("--json", "--broker", self.both, "--timeout=3s", "cancel", here, there,
                            status=4)
        self.assertEqual([job["state"] for job in shown.json() if job["id"] == here],
                         ["cancelled"])

    def test_one_that_refuses_the_key(self):
        """It is named, with the reason."""
        keys = Keys(self.cluster)
        others, refuses = self.cluster.folder / "others", self.second_endpoints["frontend"]
        others.write_text(keys.make("somebody").line + "\n")
        self.second.kill()
        self.start_second(key=keys.broker.path, keys=others)
        self.cluster.restart_broker()
        self.cluster.environment.update(keys.admin.environment())
        self.json("submit", "k")
        queues = self.muster("--broker", self.both, "queues", status=0)
        self.assertIn("default", queues.out)
        self.assertIn(f"results do not include the broker at {refuses}: the broker rejected "
                      "this key", queues.err)
        answer = self.muster("--broker", self.both, "--timeout=3s", "cancel", "--all", status=5)
        self.assertIn(f"muster: {refuses}: the broker rejected this key", answer.err)

    def test_commands_about_one_broker(self):
        """They name the one whose answer it is, the first to be connected, or ask for one."""
        one = f"results from the broker at ({self.both.replace(',', '|')}); choose another one"
        for command in (["stats"], ["monitor", "--count=1", "broker.beat"]):
            self.assertRegex(self.muster("--broker", self.both, *command, status=0).err, one)
        backup = self.muster("--broker", self.both, "backup", self.cluster.folder / "b", status=2)
        self.assertIn("`muster backup` works with one broker at a time", backup.err)

    def test_equal_shards_are_told(self):
        self.second.kill()
        shutil.rmtree(self.cluster.folder / "data2")
        self.start_second(shard=0)
        jobs = [self.json("--broker", broker, "submit", "k")["id"]
                for broker in self.both.split(",")]
        answer = self.muster("--json", "--broker", self.both, "list", status=0)
        alike = "have the same shard, 0,.*give each broker its own shard"
        self.assertRegex(answer.err, alike)
        self.assertEqual([job["id"] for job in answer.json()], sorted(jobs))
        # By ids, where a job is looked for in vain: the other one may have it.
        missing = wire.id_text(2**62 + 1)
        for command in "show", "cancel":
            answer = self.muster("--broker", self.both, command, missing, status=3)
            self.assertRegex(answer.err, alike)

    def test_a_broker_that_is_named_twice(self):
        """It is asked once."""
        job, twice = self.json("submit", "k")["id"], ",".join(2 * [self.both.split(",")[0]])
        self.assertEqual([one["id"] for one in self.json("--broker", twice, "list")], [job])
        self.assertEqual([one["ready"] for one in self.json("--broker", twice, "queues")], [1])

    def test_a_key_is_submitted_once(self):
        """Whoever is named first, whatever else is submitted, by file or alone."""
        lines = "".join(json.dumps({"kind": "k", "args": n}) + "\n" for n in range(3000))
        other = ",".join(reversed(self.both.split(",")))
        words = ("submit", "--file=-", "--idempotency-key=import")
        first = self.at_both(*words, stdin=lines)
        self.assertEqual((first["submitted"], first["duplicates"]), (3000, 0))
        self.json("--broker", other, "submit", "k")
        again = self.json("--broker", other, *words, stdin=lines)
        self.assertEqual((again["submitted"], again["duplicates"]), (0, 3000))
        jobs = [job for job in self.at_both("list", "--limit", 5000) if job["args"] != {}]
        self.assertEqual({number(job["id"]) & 0xff for job in jobs}, {0, 2})
        for job in jobs[:2] + jobs[-2:]:
            told = self.json("--broker", other, "submit", "k", job["args"], "--idempotency-key",
                             f"import/{job['args'] + 1}")
            self.assertEqual((told["id"], told["duplicate"]), (job["id"], True))

    def keys_of_the_second(self, count):
        """Idempotency keys that belong to the second broker."""
        found = []
        for key in map("key-{}".format, range(200)):
            if number(self.at_both("submit", "k", "--idempotency-key", key)["id"]) & 0xff == 2:
                found.append(key)
            if len(found) == count:
                return found
        raise AssertionError("no key belongs to the second broker")

    def test_a_key_waits_for_its_broker(self):
        """It is not run at another one, and people hear why nothing happens."""
        key, = self.keys_of_the_second(1)
        away = self.second_endpoints["frontend"]
        words = ("submit", "k", "--idempotency-key", key)
        self.second.kill()
        hint = "waiting for the broker at"  # only if the other one is connected soon
        answer = self.muster_soon(hint, "--broker", self.both, *words, status=4)
        self.assertEqual(answer.out, "")
        waits, failed = answer.err.splitlines()
        self.assertRegex(waits, f"is waiting for the broker at {away}.*idempotency key")
        self.assertRegex(failed, f"not acknowledged: the broker at {away}")
        answer = self.muster("--json", "--broker", self.both, "--timeout=1500ms", *words, status=4)
        self.assertEqual(answer.error()["code"], "no_broker")
        line = json.dumps({"kind": "k", "idempotency_key": key}) + "\n"
        answer = self.muster_soon(hint, "--broker", self.both, "submit", "--file=-", stdin=line,
                                  status=4)
        self.assertRegex(answer.err, f"jobs are waiting for the broker at {away}")
        self.assertIn(away, answer.err.splitlines()[1])

        waiting = self.cluster.start_muster("waiting", "--broker", self.both, "--timeout=60s",
                                            *words)
        wait_for(lambda: "is waiting for the broker" in waiting.log(), "it says that it waits")
        self.start_second()
        self.assertEqual(waiting.wait(), 0)
        self.assertEqual(number(waiting.out().strip()) & 0xff, 2)
        self.assertIn("duplicate: ready", waiting.log())

    def test_workers_serve_both(self):
        worker = self.cluster.start_worker(f"--broker={self.second_endpoints['backend']}",
                                           kinds={"k": "cat"})
        worker.wait_ready(r"ready ", count=1)
        jobs = self.submit_some(40)
        done = self.at_both("wait", *(jobs[0] + jobs[2]))
        self.assertEqual({job["state"] for job in done}, {"completed"})

    def test_busy_with_jobs_of_the_other(self):
        """A worker whose slots one broker's jobs take is busy, and drains nowhere."""
        self.cluster.start_worker(f"--broker={self.second_endpoints['backend']}", slots=1,
                                  kinds={"gate": 'exec sh "$HANDLERS/gate.sh" gate'})
        second = ("--broker", self.second_endpoints["frontend"])
        first = self.submit("gate")
        self.wait_state(first, "running")
        for _ in range(3):  # what it is given before it knows goes back
            other = self.json(*second, "submit", "gate")["id"]
        told = wait_for(lambda: self.json(*second, "show", other)["waits"], "it waits")
        self.assertIn(told["reason"], ("no_credit", "behind"))
        wait_for(lambda: {worker["state"] for worker in self.at_both("workers")} == {"alive"},
                 lambda: self.at_both("workers"))  # not suspect, as for a moment on a busy machine
        self.cluster.open_gate()
        self.at_both("wait", first, other)

    def test_drained_at_both(self):
        """A worker of both gets jobs of neither; one that serves one is found there."""
        self.cluster.start_worker(f"--broker={self.second_endpoints['backend']}",
                                  name="of-both", kinds={"k": "cat"})
        self.cluster.start_worker(name="of-one", kinds={"other": "cat"})
        wait_for(lambda: len(self.at_both("workers")) == 3, lambda: self.at_both("workers"))
        told = self.at_both("workers", "drain", "of-both")
        self.assertEqual([(one["name"], one["drained"]) for one in told], [("of-both", True)] * 2)
        jobs = sum(self.submit_some(40).values(), [])
        self.assertEqual({job["waits"]["reason"] for job in self.at_both("list")}, {"drained"})
        self.assertEqual(len(self.at_both("workers", "drain", "of-one")), 1)
        self.at_both("workers", "resume", "of-both")
        self.assertEqual({job["state"] for job in self.at_both("wait", *jobs)}, {"completed"})
        self.second.kill()
        answer = self.muster("--broker", self.both, "--timeout=2s", "workers", "drain", "of-both",
                             status=4)
        self.assertRegex(answer.out,
                         r"^of-both \(session \S+\) drained; no jobs are running\n$")
        self.assertIn("cannot reach the broker at", answer.err)


if __name__ == "__main__":
    main()
