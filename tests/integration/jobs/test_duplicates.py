"""When a submit repeats an idempotency key, the answer names the job that has the key, and that
job's state."""
import json

from lib.cluster import Case
from lib.main import main

KEY = ("--idempotency-key", "key")


class Duplicates(Case):
    def resubmit_and_assert_duplicate(self, job, said, *words, **told):
        """Repeats the submit, and checks both forms of the answer: the text, with only the ID on
        stdout, and the JSON, which also has the fields in `told`."""
        answer = self.muster("submit", "work", *KEY, *words)
        self.assertEqual((answer.out, answer.err), (f"{job}\n", f"{job} duplicate: {said}\n"))
        self.assertEqual(self.json("submit", "work", *KEY, *words),
                         {"id": job, "duplicate": True, **told})

    def test_the_state_is_told(self):
        first = self.muster("submit", "work", *KEY, "--delay", "1h")
        job = first.out.strip()
        self.assertEqual(first.err, "")
        self.resubmit_and_assert_duplicate(job, "scheduled", state="scheduled", stopping=False)
        job = self.submit("work", *KEY, "--queue=a")
        self.resubmit_and_assert_duplicate(job, "ready", "--queue=a", state="ready", stopping=False)
        self.cluster.start_worker(kinds={"work": 'trap "" TERM; exec sh "$HANDLERS/gate.sh" gate'},
                                  queues=["a"])
        self.wait_handled("start", job)  # From here on, the handler ignores a cancel.
        self.resubmit_and_assert_duplicate(job, "running", "--queue=a", state="running",
                                           stopping=False)
        self.json("cancel", job)  # The handler ignores the cancel, so the run goes on.
        self.resubmit_and_assert_duplicate(job, "stopping", "--queue=a", state="cancelled",
                                           stopping=True)

    def test_a_job_is_shown_by_its_key(self):
        self.cluster.start_worker(kinds={"work": "echo 7"})
        done = self.json("submit", "work", *KEY, "--wait")["id"]
        self.assertEqual(self.json("show", *KEY), self.show(done))
        other = self.submit("later", *KEY, "--queue=other")
        answer = self.muster("show", *KEY, status=2)
        self.assertIn("2 queues have a job with this key: add --queue", answer.err)
        self.assertEqual(self.json("show", *KEY, "--queue=other")["id"], other)
        self.assertEqual(self.json("show", *KEY, "--queue=default")["id"], done)
        self.assertIn("no job has", self.muster("show", "--idempotency-key=none", status=3).err)
        for wrong in ((done, *KEY), (), (done, "--queue=other")):
            self.assertIn("specify either", self.muster("show", *wrong, status=2).err)

    def test_waiting_for_a_duplicate(self):
        self.cluster.start_worker(kinds={"work": "echo 7"})
        job = self.json("submit", "work", *KEY, "--wait")
        self.assertNotIn("duplicate", job)
        answer = self.muster("submit", "work", *KEY, "--wait")
        self.assertEqual((answer.out, answer.err), ("7\n", f"{job['id']} duplicate: completed\n"))
        self.assertEqual(self.json("submit", "work", *KEY, "--wait"), {**job, "duplicate": True})

    def test_no_longer_kept(self):
        self.cluster.broker.stop()
        self.cluster.start_broker(retain_jobs=1)
        self.cluster.start_worker(kinds={"work": "echo 7"})
        job = self.json("submit", "work", *KEY, "--wait")["id"]
        for _ in range(400):
            if self.cluster.muster("show", job).status == 3:
                break
            self.json("submit", "work", "--wait")
        self.resubmit_and_assert_duplicate(job, "finished and no longer retained", state=None,
                                           stopping=False)

    def test_conflict(self):
        """The same key with other args is refused, and the error names the job that has the key."""
        job = self.submit("work", *KEY)
        answer = self.muster("submit", "work", '"other"', *KEY, status=5)
        self.assertEqual(answer.out, "")
        self.assertRegex(answer.err, f"different args; see job {job} .ready")
        error = self.muster("--json", "submit", "work", '"other"', *KEY, status=5).error()
        self.assertEqual((error["code"], error["id"], error["state"]),
                         ("key_conflict", job, "ready"))
        lines = json.dumps({"kind": "work", "args": "other", "idempotency_key": "key"}) + "\n"
        answer = self.muster("submit", "--file=-", stdin=lines, status=1)
        self.assertRegex(answer.err, f"^line 1: .*see job {job}\n$")


if __name__ == "__main__":
    main()
