"""The keys file is read again while all goes on: what is taken out of it, or changed, holds from
the next message on; what was not changed notices nothing."""
import json
import time

from lib import wire
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for


class Reload(KeyCase):
    people = {"ann": "client", "bob": "client", "viewer": "monitor", "worker": "worker",
              "other": "worker"}
    settings = {"heartbeat": "200ms", "lease": "60s"}  # raw peers are silent while others speak

    def job(self, number):
        return self.admin.jobs([number])[number]

    def wait_job(self, number, **wanted):
        def reached():
            job = self.job(number)
            return all(job[key] == value for key, value in wanted.items()) and job
        return wait_for(reached, lambda: f"{wanted}: {self.job(number)}")


class Clients(Reload):
    def test_taken_out(self):
        """The next message is refused, whatever it is, and so is a new connection; others go on."""
        ann, bob = self.cluster.client(key=self.ann), self.cluster.client(key=self.bob)
        [job] = ann.submit("work")
        self.assertEqual(self.keys.change(self.ann)["changed_or_gone"], 1)
        with self.no_effect(*["refused ann frontend denied"] * 5,
                            "connection refused ann frontend"):
            self.assertDenied(ann, "GET", ids=[job])
            self.assertDenied(ann, "CANCEL", ids=[job])
            self.assertDenied(ann, "HEARTBEAT")
            self.assertEqual(ann.submit("work").reason, "denied")
            self.assertDenied(ann, "HELLO", magic="MUSTER", version_min=1, version_max=1,
                              role=wire.ROLE_CLIENT, session=ann.session, number=9)
            ann.connect()
            wait_for(lambda: "connection refused ann frontend" in self.keys.audit(), "refused")
            ann.close()
        self.assertEqual(bob.jobs([job])[job]["state"], "ready")
        self.assertEqual(self.admin.stats()["clients"], 3)

    def test_what_it_waits_for_is_not_told(self):
        """A request that is held, and the ends of its jobs."""
        ann = self.cluster.client(key=self.ann)
        [job] = ann.submit("work", notify=1)
        ann.send("WAIT", 5, ids=[job])
        ann.send("HEARTBEAT")
        ann.expect("HEARTBEAT", beat=False)
        worker = self.cluster.raw_worker(key=self.worker, credit=1)
        worker.jobs(1)
        self.keys.change(self.ann)
        worker.results(1, {job: 1}, result_lengths=[7], results=b"\xa6secret")
        worker.expect("RESULTS_ACK")
        self.assertEqual(self.job(job)["result"], "secret")
        self.assertEqual(ann.nothing_but(), [])

    def test_commands_that_wait(self):
        """They are told."""
        [job] = self.admin.submit("work")
        commands = [self.cluster.start_muster(words[0], *words, environment=self.ann.environment())
                    for words in (("wait", wire.id_text(job)), ("submit", "work", "--wait"))]
        wait_for(lambda: len(self.admin.all_jobs()) == 2 and self.admin.stats()["clients"] == 3,
                 "they wait")
        self.keys.change(self.ann)
        for command in commands:
            self.assertEqual(command.wait(), 5)
            self.assertIn("this key was removed from the broker's keys file", command.log())

    def test_let_in_again(self):
        """Its session, and what it was not told, are as they were."""
        ann = self.cluster.client(key=self.ann)
        [job] = ann.submit("work", notify=1)
        self.keys.change(self.ann)
        self.assertDenied(ann, "GET", ids=[job])
        self.keys.add("ann")
        self.keys.reload()
        self.admin.ask("CANCEL", ids=[job])
        ann.send("GET", ids=[job])
        ann.expect("UNKNOWN", beat=False)
        ann.hello()
        self.assertEqual(ann.expect("DONE").ids, [job])

    def test_role_and_queues(self):
        """A key that may less from now on has to say HELLO, and may less."""
        ann = self.cluster.client(key=self.ann)
        [job] = ann.submit("work")
        self.keys.change(self.ann, self.ann.line.replace("client", "monitor"))
        ann.send("GET", ids=[job])
        ann.expect("UNKNOWN", beat=False)
        ann.hello()
        with self.no_effect("refused ann frontend denied"):
            self.assertDenied(ann, "CANCEL", ids=[job])
            self.assertEqual(ann.jobs([job])[job]["state"], "ready")
        self.keys.lines.pop()
        self.keys.lines.append(f"{self.ann.line} mail")
        self.keys.write()
        self.keys.reload()
        ann.hello()
        with self.no_effect(f"order ann cancel {wire.id_text(job)}",
                            f"order ann cancel 2 jobs, starting with {wire.id_text(job)}"):
            self.assertEqual(ann.all_jobs(), [])
            ann.ask("CANCEL", ids=[job])
            ann.ask("CANCEL", ids=[job, job + 1])

    def test_the_feed(self):
        """Whoever listened with a key that is gone hears no more; the others hear on."""
        command = self.cluster.start_muster("monitor", "--json", "monitor", "job.submitted",
                                            environment=self.viewer.environment())
        wait_for(lambda: "snapshot" in command.out(), "the monitor is there")
        self.admin.submit("before")
        wait_for(lambda: "before" in command.out(), "it is told")
        self.keys.change(self.viewer)
        wait_for(lambda: "connection refused viewer feed" in self.keys.audit(), "it tries again")
        self.feed.events()  # ours is connected again
        self.admin.submit("after")
        self.assertIn("after", [event.get("kind") for event in self.feed.events()])
        self.assertEqual(command.wait(), 5)
        self.assertNotIn("after", command.out())

    def test_rotation(self):
        """Two keys of one name, until all use the new one."""
        old = self.cluster.client(key=self.ann)
        new_key = self.keys.make("ann", "client", "*")  # another pair
        self.keys.lines.append(new_key.line.removesuffix(" *"))
        self.keys.write()
        self.assertEqual(self.keys.reload()["changed_or_gone"], 0)
        new = self.cluster.client(key=new_key)
        [job] = old.submit("work")
        self.assertEqual(new.jobs([job])[job]["state"], "ready")
        self.keys.change(self.ann)
        self.assertDenied(old, "GET", ids=[job])
        self.assertEqual(new.jobs([job])[job]["state"], "ready")

    def test_a_file_without_keys_admits_nobody(self):
        ann = self.cluster.client(key=self.ann)
        self.keys.write("# nobody")
        self.keys.reload()
        self.assertDenied(ann, "QUEUES")
        check = self.cluster.start("check", [*self.cluster.broker_command(), "--only-check"])
        self.assertEqual(check.wait(), 0)
        self.assertIn("nobody can connect", check.log())
        self.cluster.restart_broker()
        self.assertEqual([line["level"] for line in self.keys.said("no keys")], ["warn"])
        self.muster_soon("rejected this key", "queues", status=5,
                         environment=self.ann.environment())
        self.muster_soon("requires keys", "queues", status=4)

    def test_a_file_with_a_fault(self):
        """It is not used: the log names the line, and all is as before."""
        ann = self.cluster.client(key=self.ann)
        good = self.keys.file.read_text()
        for text, words in ((good + "eve client 12\n", ":7: eve: the public key must be 64 hex"),
                            (good + "eve clinet " + "a" * 64, 'did you mean client?'),
                            (good + good, ":7: admin has the same public key as admin above"),
                            (good + f"eve client {'a' * 64} a,b\nx",
                             '"a,b" is not a queue pattern'),
                            (None, "No such file")):
            with self.subTest(words), self.no_effect():
                if text:
                    self.keys.write(text)
                else:
                    self.keys.file.unlink()
                line = self.keys.reload()
                self.assertEqual(line["level"], "error")
                self.assertIn(words, line["reason"])
                self.assertNotIn("\n", line["reason"])
                ann.send("HEARTBEAT")
                ann.expect("HEARTBEAT", beat=False)


class Workers(Reload):
    settings = {"heartbeat": "200ms", "lease": "5s"}  # a job still runs when its worker is denied

    def test_while_a_job_runs(self):
        """Nothing new is handed out to it; the job runs elsewhere when the lease is over; what it
        says of the run, when it is let in again, changes nothing."""
        worker = self.cluster.raw_worker(key=self.worker, credit=2)
        [job] = self.admin.submit("work")
        self.assertEqual(worker.jobs(1), {job: 1})
        self.keys.change(self.worker)
        [more] = self.admin.submit("work")
        worker.send("HEARTBEAT")
        self.assertEqual(worker.expect("ERROR", beat=False).code, "denied")
        worker.results(1, {job: 1})
        self.assertEqual(worker.expect("ERROR", beat=False).code, "denied")
        self.assertEqual(self.job(job)["state"], "running")
        other = self.cluster.raw_worker(key=self.other, credit=2)
        self.assertEqual(other.jobs(2), {more: 1, job: 2})
        self.keys.add("worker", "worker")
        self.keys.reload()
        worker.connect()
        worker.hello(held=[(job, 1, 3000)])
        self.assertEqual(worker.expect("ABANDON").ids, [job])
        worker.results(1, {job: 1})
        worker.expect("RESULTS_ACK")
        self.assertEqual((self.job(job)["state"], self.job(job)["worker"]),
                         ("running", "other/raw-worker"))
        self.assertNotIn("JOBS", [message.symbol for message in worker.backlog])

    def test_another_role_while_a_job_runs(self):
        worker = self.cluster.raw_worker(key=self.worker, credit=1)
        [job] = self.admin.submit("work")
        worker.jobs(1)
        self.keys.change(self.worker, self.worker.line.replace(" worker ", " client "))
        worker.results(1, {job: 1})
        self.assertIn("has the role client, which does not permit",
                      worker.expect("ERROR", beat=False).text)
        self.assertEqual(self.wait_job(job, state="ready")["losses"], 1)

    def test_a_real_worker(self):
        """It says once what is the matter, and comes back when it is let in again, with what it has
        done meanwhile."""
        gate = {"work": 'exec sh "$HANDLERS/gate.sh" gate'}
        worker = self.cluster.start_worker(name="w", kinds=gate,
                                           environment=self.worker.environment())
        [job] = self.admin.submit("work")
        self.wait_handled("start", wire.id_text(job))
        self.keys.change(self.worker)
        wait_for(lambda: "connection refused worker backend" in self.keys.audit(), "it tries")
        self.cluster.open_gate()
        self.wait_handled("end", wire.id_text(job))
        self.assertEqual(worker.log().count("denied"), 1, worker.log())
        self.keys.add("worker", "worker")
        self.keys.reload()
        self.assertEqual(self.wait_job(job, state="completed")["worker"], "worker/w")


class Rate(KeyCase):
    """A key may send so many messages a second: what is more comes later, and is not lost."""

    people = {"ann": "client", "bob": "client", "worker": "worker"}
    settings = {"key-rate": "30", "heartbeat": "5s", "lease": "60s"}

    def test_raw(self):
        ann, bob = self.cluster.client(key=self.ann), self.cluster.client(key=self.bob)
        began = time.monotonic()
        for _ in range(500):  # more than a busy broker may take while it reads them
            ann.send_raw(ann.submit_message("work", [{}]))
        answers = [ann.expect("SUBMIT_ACK", "BUSY", timeout=30, beat=False) for _ in range(500)]
        seconds = int(time.monotonic() - began) + 2  # those that had begun, too
        busy = [one for one in answers if one.symbol == "BUSY"]
        self.assertGreaterEqual(len(busy), 500 - 30 * seconds)
        self.assertGreater(len(busy), 30)
        self.assertEqual({(one.reason, one.retry_ms) for one in busy}, {("busy", 1000)})
        self.assertEqual(len(bob.submit("work")), 1)

    def test_programs(self):
        """80 jobs that cannot go together, and a worker that says so much as well."""
        self.cluster.start_worker(name="w", kinds={"work": "true"},
                                  environment=self.worker.environment())
        lines = "".join(json.dumps({"kind": "work", "meta": str(n)}) + "\n" for n in range(80))
        self.muster("submit", "--file", "-", stdin=lines, environment=self.ann.environment())
        jobs = [wire.id_number(job["id"]) for job in self.admin.all_jobs()]
        ended, _ = self.admin.ask("WAIT", ids=jobs, timeout=60)
        self.assertEqual([(job["state"], job["losses"]) for job in ended], [("completed", 0)] * 80)


if __name__ == "__main__":
    main()
