"""When a person cancels or deletes a job, its idempotency key becomes free as soon as the job no
longer runs."""
from lib import wire
from lib.cluster import Case
from lib.main import main

NEW, DUPLICATE, CONFLICT = range(3)


class FreedKeys(Case):
    settings = {"lease": "1m"}  # The raw workers here send no heartbeats.

    def submit_for_key_outcome(self, body, key="k"):
        """Sends a SUBMIT with this key, and returns the answer's (outcome, job ID)."""
        client = self.cluster.client()
        client.send_raw(client.submit_message("work", [body], keys=[key]))
        answer = client.expect("SUBMIT_ACK")
        return (answer.outcomes or [NEW])[0], wire.id_text(answer.job_ids()[0])

    def test_by_hand(self):
        """After a job was cancelled or deleted, singly or in bulk, the same submit creates a new
        job."""
        self.cluster.start_worker(kinds={"bad": "exit 9"})
        ways = [("work", "cancel", "ID"), ("work", "cancel", "--queue", "default"),
                ("work", "cancel", "--all"), ("bad", "parked", "delete", "ID"),
                ("bad", "parked", "delete", "--all")]
        for number, (kind, *way) in enumerate(ways):
            words = (kind, "--idempotency-key", f"k{number}", "--max-attempts", "1")
            job = self.submit(*words)
            if kind == "bad":
                self.wait_state(job, "parked")
            self.assertEqual(self.submit(*words), job, way)
            self.muster(*(job if word == "ID" else word for word in way))
            self.assertNotEqual(self.submit(*words), job, way)

    def test_not_by_hand(self):
        """A job keeps its key if its handler completes or discards it, or if it expires."""
        worker = self.cluster.raw_worker(credit=1)
        for number, outcome in enumerate((wire.COMPLETED, wire.DISCARDED), 1):
            job = self.submit_for_key_outcome({}, f"k{number}")[1]
            worker.results(number, worker.jobs(1), outcome=outcome)
            worker.expect("RESULTS_ACK")
            self.assertIn(self.show(job)["state"], ("completed", "cancelled"))
            self.assertEqual(self.submit_for_key_outcome({}, f"k{number}"), (DUPLICATE, job))
        expires = ("other", "--queue", "q", "--idempotency-key", "k", "--expires-in", "1ms")
        job = self.submit(*expires)
        self.wait_state(job, "expired")
        self.assertEqual(self.submit(*expires), job)

    def test_while_it_runs(self):
        """A cancelled job keeps its key until its run has stopped, whatever args the new submit
        has."""
        worker = self.cluster.raw_worker(credit=1)
        job = self.submit_for_key_outcome({})[1]
        runs = worker.jobs(1)
        self.muster("cancel", job)
        worker.expect("CANCEL")
        self.assertTrue(self.show(job)["stopping"])
        self.assertEqual(self.submit_for_key_outcome({}), (DUPLICATE, job))
        self.assertEqual(self.submit_for_key_outcome("other"), (CONFLICT, job))
        worker.results(1, runs)
        worker.expect("RESULTS_ACK")
        self.assertEqual(self.submit_for_key_outcome("other")[0], NEW)

    def test_over_a_restart(self):
        """After a restart, the broker tracks the cancelled run again as soon as its worker
        reconnects."""
        worker = self.cluster.raw_worker(credit=1)
        job = self.submit_for_key_outcome({})[1]
        runs = worker.jobs(1)
        self.muster("cancel", job)
        worker.expect("CANCEL")
        self.cluster.restart_broker(restart_grace="1h")
        self.assertEqual(self.submit_for_key_outcome({}), (DUPLICATE, job))
        worker.hello(held=[(one, run, 10) for one, run in runs.items()], wait=False)
        worker.expect("CANCEL", timeout=30)
        worker.expect("WELCOME")
        self.assertTrue(self.show(job)["stopping"])
        self.assertEqual(self.submit_for_key_outcome({}), (DUPLICATE, job))
        worker.results(1, runs, outcome=wire.COMPLETED)
        worker.expect("RESULTS_ACK")
        self.assertEqual((self.submit_for_key_outcome({})[0], self.show(job)["state"]),
                         (NEW, "cancelled"))


if __name__ == "__main__":
    main()
