"""Tests batches from the command line, with real workers, and what the broker shows of them."""
import json

from lib import wire
from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for
from lib.terminal import run_in_terminal

KINDS = {"user.import": 'read -r user; [ "$user" != 2 ] || [ -e "$GATES/fixed" ] || exit 65; '
                        'echo "$user"',
         "report.send": '"$MUSTER_BIN/muster" batch results "$MUSTER_AFTER" | wc -l',
         "other": "true"}
USERS = "".join(json.dumps({"args": number}) + "\n" for number in (1, 2, 3))


class Commands(Case):
    def batch_fields(self, name, *keys):
        batch = self.json("batch", "show", name)
        return [batch[key] for key in keys]

    def start_worker(self, name):
        self.cluster.start_worker(name=name, kinds=KINDS, environment={
            "MUSTER_BROKER": self.cluster.endpoints["frontend"]})

    def restore_a_backup(self):
        backup = self.cluster.folder / "backup"
        self.muster("backup", backup)
        self.cluster.broker.stop()
        self.cluster.data = self.cluster.folder / "restored"
        for flag in f"--restore={backup}", "--verify":
            self.run_musterd(flag)
        self.cluster.start_broker(restart_grace="1ms")

    def test_results_cannot_control_a_terminal(self):
        result = {"a\x9b2J": ["\x1b[2J\x7f\u202e\u2066 é"]}
        self.cluster.start_worker(name="echo", kinds={"echo": "cat"})
        submit = "submit", "echo", json.dumps(result), "--batch=b", "--keep-result", "--wait"
        for words in submit, ("batch", "results", "b"), ("batch", "results", "b", "--raw"):
            [line] = run_in_terminal(self.cluster, 100, *words)[1]
            self.assertTrue(line.isprintable(), repr(line))
            shown = json.loads(line)
            self.assertEqual(shown.get("result", shown), result)
        self.assertIn("\u202e", self.muster("batch", "results", "b").out)

    def test_after_accumulates(self):
        for name in "abc":
            self.submit("other", "--batch", name)
        for flags in ("--after=a --after=b,c", "--after a,b --after=b --after c,a",
                      "--after=a --after=a --after=b --after=c"):
            told = self.muster("submit", "report.send", *flags.split())
            self.assertEqual((self.show(told.out.strip())["after"], told.err), (list("abc"), ""))
        for flags in ["--after=a", "--after="], ["--after=a,"], ["--after=", "--after=a"]:
            self.assertIn("must not be empty", self.muster("submit", "k", *flags, status=2).err)
        many = [f"--after=batch{number}" for number in range(33)]
        self.assertIn("more than 32", self.muster("submit", "k", *many, status=2).err)

    def test_from_the_import_to_the_report(self):
        self.muster("submit", "user.import", "--file=-", "--batch=import-17", "--keep-result",
                    stdin=USERS)
        report, clean, alarm = (
            self.submit(kind, "--after=import-17", f"--run-if={when}") for kind, when in
            (("report.send", "completed"), ("other", "ended"), ("other", "failed")))
        self.muster_soon("timed out waiting for the batch", "wait", "--batch=import-17")
        self.start_worker("first")
        waited = self.muster("wait", "--batch=import-17", status=1)
        self.assertEqual(waited.out, "import-17: 2 of 3 completed\n")
        self.assertIn("1 job is parked; see `muster parked list --batch import-17`", waited.err)
        self.muster("wait", clean, alarm)
        [parked] = self.json("parked", "list", "--batch=import-17")
        self.assertRegex(self.muster("batch", "show", "import-17").out,
                         rf"(?s)state +parked\n.*\n{parked['id']} +user.import +default +parked\n")
        self.assertRegex(self.muster("show", report).out,
                         r"(?s)\nafter +import-17\n.*\nwaits +batch\n +it is waiting for batch "
                         r"import-17: 2 of 3 completed, 1 parked; see muster parked list --batch "
                         r"import-17\n")
        [queue] = self.json("queues")
        self.assertEqual((queue["blocked"], queue["oldest_waiting_s"]), (1, 0))
        self.muster("health")

        before = self.json("batch", "list")
        self.restore_a_backup()
        self.assertEqual(self.json("batch", "list"), before)
        self.start_worker("second")
        self.cluster.open_gate("fixed")
        self.muster("retry", "--all", "--batch=import-17")
        self.assertEqual(self.json("wait", "--batch=import-17")["state"], "completed")
        self.assertEqual(self.json("wait", report)[0]["result"], 3)
        lines = self.muster("batch", "results", "import-17").out.splitlines()
        self.assertEqual([json.loads(line)["result"] for line in lines], [1, 2, 3])

    def test_steps_are_cancelled_together(self):
        other = self.submit("k", "--batch=order-170/pay")
        self.submit("k", "--batch=order-17/pay")
        self.submit("k", "--batch=order-17/ship", "--after=order-17/pay")
        self.assertEqual(self.batch_fields("order-17/ship", "state", "after"),
                         ["open", ["order-17/pay"]])
        self.muster("cancel", "--batch=order-17/pay", "--kind=none")
        self.assertEqual(self.batch_fields("order-17/pay", "pending", "cancelled"), [1, False])
        self.muster("cancel", "--batch=order-17/*")
        self.assertIn("was cancelled", self.muster("wait", "--batch=order-17/ship", status=1).err)
        self.assertEqual([job["id"] for job in self.json("list", "--state=ready")], [other])
        _, lines = run_in_terminal(self.cluster, 100, "batch", "list", "order-17/")
        self.assertEqual([line.split()[:7] for line in lines[1:]],
                         [[f"order-17/{step}", "failed", "1", "0", "0", "0", "1"]
                          for step in ("pay", "ship")])
        for status, words in ((3, "wait --batch=typo"), (3, "cancel --batch=typo"),
                              (3, "batch results typo"), (2, "list --batch=a*b"), (2, "wait"),
                              (2, "cancel --batch="), (2, "batch list --state=done")):
            self.muster(*words.split(), status=status)

    def test_a_part_is_not_taken_for_the_whole(self):
        self.submit("other", "--batch=b", "--keep-result")
        [job] = self.cluster.client().submit("other", batch="half", source=1, in_order=1)
        self.cluster.restart_broker(disk_reserve="1000000GiB", restart_grace="1ms")
        self.start_worker("worker")
        self.assertEqual(self.json("wait", "--batch=b")["results_dropped"], 1)
        self.assertIn("missing some results", self.muster("batch", "results", "b", status=5).err)
        self.muster("wait", wire.id_text(job))
        self.muster_soon("timed out waiting for the batch", "wait", "--batch=half")


class Questions(KeyCase):
    settings = {"heartbeat": "5s", "lease": "60s"}
    people = {"one": ("client", "mine"), "anywhere": "worker"}

    def read_all_pages(self, client, symbol, cursor, **fields):
        rows, reply = client.ask(symbol, **fields)
        while reply.more:
            more, reply = client.ask(symbol, **fields, after=getattr(reply, cursor))
            rows += more
        return rows

    def batch_names(self, client, **fields):
        return [batch["name"]
                for batch in self.read_all_pages(client, "BATCHES", "after_name", **fields)]

    def test_pages_filters_and_keys(self):
        admin, limited = self.admin, self.cluster.client(key=self.one)
        members = [job for queue in ("mine", "other") for job in
                   admin.submit("k", [{}] * 6, queue=queue, batch="b/1", keep_result=1)]
        for name in "a", "b", "b/2", "c":
            admin.submit("idle", queue="other", batch=name)
        for _ in range(2):
            admin.submit("idle", [{}] * 500, queue="other", batch="b/2")
        [waiter] = admin.submit("idle", queue="mine", after="b/2", in_order=1)
        self.assertEqual(self.batch_names(admin, limit=1), ["a", "b", "b/1", "b/2", "c"])
        self.assertEqual(self.batch_names(admin, name="b/*", limit=1), ["b/1", "b/2"])
        self.assertEqual(self.batch_names(admin, state="running", limit=1), ["b/2"])
        self.assertEqual(self.batch_names(limited), ["b/1"])
        self.assertLessEqual({"open": 4, "running": 1}.items(),
                             admin.ask("BATCHES", totals=1)[0].items())
        for symbol in "BATCHES", "BATCH_RESULTS":
            self.assertEqual(limited.ask(symbol, name="b/2")[1].code, "denied")
        self.assertEqual([client.jobs([waiter])[waiter]["waits"]["text"]
                          for client in (admin, limited)],
                         ["it is waiting for batch b/2: 0 of 1,001 completed",
                          "it is waiting for its batches"])
        self.assertEqual([len(client.ask("BATCHES", name="b/1")[0][0]["held_by"])
                          for client in (admin, limited)], [10, 6])
        limited.ask("CANCEL", all=1, batch="c*")
        self.assertFalse(admin.ask("BATCHES", name="c")[0][0]["cancelled"])

        worker = self.cluster.raw_worker(queues=["mine", "other"], kinds=["k"], slots=12,
                                         credit=12, key=self.anywhere)
        runs = worker.jobs(12)
        self.assertEqual(admin.ask("BATCHES", name="b/1")[0][0]["held_by"][0],
                         {"id": wire.id_text(members[0]), "kind": "k", "queue": "mine",
                          "state": "running"})
        self.assertEqual([len(admin.all_jobs(state="running", batch=name))
                          for name in ("b", "b*")], [0, 12])
        worker.results(1, runs)
        wait_for(lambda: len(admin.all_jobs(state="completed", batch="b/1")) == 12, "the results")
        for client, count in (admin, 12), (limited, 6):
            rows = self.read_all_pages(client, "BATCH_RESULTS", "after", name="b/1", limit=5)
            self.assertEqual([wire.id_number(row["id"]) for row in rows], members[:count])


if __name__ == "__main__":
    main()
